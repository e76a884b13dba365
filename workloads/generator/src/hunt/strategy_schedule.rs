//! Which strategy is next. Strategies share the real time of a hunt by their weights, so one with long runs has fewer of them.
//!
//! Each strategy owes the time of its last run, and pays that off at a rate that is its weight. The first to be free of debt has the
//! next turn. A hunt stores the debts, so one night goes on where the last has stopped.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::turns::Share;

/// Until one was timed, a run is taken to last this percentage of its load. The nodes must also start, recover and be read.
const USUAL_PERCENT: u64 = 120;

/// The accounts of the strategies, by their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StrategySchedule(BTreeMap<String, Account>);

/// What a strategy has had, and what has come of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Account {
    /// The strategy's runs that have ended.
    #[serde(rename = "episodes")]
    pub runs: u64,
    /// The real time of those runs.
    pub ms: u64,
    /// The runs that had a violation.
    pub violated: u64,
    /// The runs that were drawn, whether or not they have ended.
    turns: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    owed_ms: Option<u64>,
    /// How long its latest runs took, in percent of their planned load.
    #[serde(skip_serializing_if = "Option::is_none")]
    percent: Option<u64>,
}

/// What a strategy was charged for a run that has yet to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Charge {
    pub(super) strategy: &'static str,
    pub(super) load_ms: u64,
    pub(super) expected_ms: u64,
}

/// How a run has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lasted {
    /// The run has reached its end, so its time tells how long the next will take.
    Fully,
    /// The run had a violation, and mostly ended at that.
    UntilViolation,
    /// The run broke, or was cut short.
    Partly,
}

impl StrategySchedule {
    /// The strategies that have had a run.
    pub fn accounts(&self) -> impl Iterator<Item = (&str, Account)> {
        let had = self.0.iter().filter(|(_, it)| it.runs > 0);
        had.map(|(name, it)| (name.as_str(), *it))
    }

    /// Each run that has ended was drawn. An account of an earlier release has only the first count.
    pub fn count_ended_runs_as_turns(&mut self) {
        self.0
            .values_mut()
            .for_each(|it| it.turns = it.turns.max(it.runs));
    }

    /// How many runs of this strategy were drawn.
    pub(super) fn turns(&self, strategy: &str) -> u64 {
        self.0.get(strategy).map_or(0, |it| it.turns)
    }

    /// The real time of this strategy's runs that have ended.
    pub(super) fn ms(&self, strategy: &str) -> u64 {
        self.0.get(strategy).map_or(0, |it| it.ms)
    }

    /// A new strategy begins halfway, as in the method of Sainte-Laguë. So the heavier ones come first.
    fn owed_ms(&self, strategy: &str, usual_ms: u64) -> u64 {
        let owed = self.0.get(strategy).and_then(|it| it.owed_ms);
        owed.unwrap_or(usual_ms.div_ceil(2))
    }

    /// How long it is until a strategy is due, on a scale of its own. `None` if it has no more turns.
    fn wait(&self, (strategy, share): &(&str, Share), usual_ms: u64) -> Option<f64> {
        match share.opens && self.turns(strategy) == 0 {
            true => Some(0.0),
            false => (share.weight > 0.0).then(|| self.owed_ms(strategy, usual_ms) as f64 / share.weight),
        }
    }

    /// The positions of these strategies, in the order in which they are due. `usual_ms` is the length of a usual load.
    pub(super) fn order(&self, shares: &[(&str, Share)], usual_ms: u64) -> Vec<usize> {
        let usual_ms = self.expected_ms("", usual_ms);
        let waits = shares.iter().enumerate();
        let mut waits = Vec::from_iter(waits.filter_map(|(at, it)| Some((at, self.wait(it, usual_ms)?))));
        waits.sort_by(|a, b| a.1.total_cmp(&b.1));
        waits.into_iter().map(|(at, _)| at).collect()
    }

    pub(super) fn has_timed(&self, strategy: &str) -> bool {
        self.0.get(strategy).is_some_and(|it| it.percent.is_some())
    }

    /// How long a run of this strategy will take. One that was never timed is taken to be like the median strategy.
    pub fn expected_ms(&self, strategy: &str, load_ms: u64) -> u64 {
        let mut all = Vec::from_iter(self.0.values().filter_map(|it| it.percent));
        all.sort_unstable();
        let own = self.0.get(strategy).and_then(|it| it.percent);
        let percent = own.or(all.get(all.len() / 2).copied());
        load_ms.saturating_mul(percent.unwrap_or(USUAL_PERCENT)) / 100
    }

    /// Gives the turn to the strategy of this charge. One that was passed over saves nothing up, or it would later push all others aside.
    pub(super) fn begin(&mut self, shares: &[(&str, Share)], usual_ms: u64, charge: Charge) {
        let usual_ms = self.expected_ms("", usual_ms);
        let own = shares.iter().find(|it| it.0 == charge.strategy);
        let waited = own.and_then(|it| self.wait(it, usual_ms)).unwrap_or(0.0);
        for (strategy, share) in shares.iter().filter(|it| it.1.weight > 0.0) {
            let paid = (waited * share.weight).round() as u64;
            let owed = self.owed_ms(strategy, usual_ms).saturating_sub(paid);
            self.0.entry((*strategy).to_owned()).or_default().owed_ms = Some(owed);
        }
        let account = self.0.entry(charge.strategy.to_owned()).or_default();
        account.turns += 1;
        account.owed_ms = Some(account.owed_ms.unwrap_or(0).saturating_add(charge.expected_ms));
    }

    /// Replaces the expected time of a run with its real one. One that was drawn and never run has taken none.
    pub fn settle(&mut self, charge: Charge, ran: Option<(u64, Lasted)>) {
        let (account, ms) = (
            self.0.entry(charge.strategy.to_owned()).or_default(),
            ran.map_or(0, |it| it.0),
        );
        let owed = account.owed_ms.unwrap_or(0).saturating_add(ms);
        account.owed_ms = Some(owed.saturating_sub(charge.expected_ms));
        let Some((_, lasted)) = ran else { return };
        account.runs += 1;
        account.ms += ms;
        account.violated += u64::from(lasted == Lasted::UntilViolation);
        if lasted == Lasted::Fully {
            let percent = ms.saturating_mul(100) / charge.load_ms.max(1);
            account.percent = Some(account.percent.map_or(percent, |old| old.midpoint(percent)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOAD_MS: u64 = 10_000;

    fn shares(weights: [f64; 3]) -> Vec<(&'static str, Share)> {
        let named = ["a", "b", "c"].into_iter().zip(weights);
        Vec::from_iter(named.map(|(name, weight)| (name, Share { weight, opens: false })))
    }

    /// Takes turns, `jobs` at a time. Each strategy's runs take so many seconds, whatever was planned. Returns whose turns they were.
    fn take(
        strategies: &mut StrategySchedule,
        weights: [f64; 3],
        seconds: [u64; 3],
        jobs: usize,
        turns: usize,
    ) -> Vec<usize> {
        let (shares, mut running) = (shares(weights), Vec::new());
        Vec::from_iter((0..turns).map(|_| {
            let at = strategies.order(&shares, LOAD_MS)[0];
            let charge = Charge {
                strategy: shares[at].0,
                load_ms: LOAD_MS,
                expected_ms: strategies.expected_ms(shares[at].0, LOAD_MS),
            };
            strategies.begin(&shares, LOAD_MS, charge);
            running.push((charge, seconds[at] * 1_000));
            if running.len() == jobs {
                let (charge, ms) = running.remove(0);
                strategies.settle(charge, Some((ms, Lasted::Fully)));
            }
            at
        }))
    }

    #[test]
    fn seconds_follow_the_weights_however_long_the_runs_are() {
        for jobs in [1, 5] {
            let mut strategies = StrategySchedule::default();
            take(&mut strategies, [3.0, 1.0, 1.0], [12, 60, 3], jobs, 1_000);
            let all: u64 = strategies.accounts().map(|it| it.1.ms).sum();
            let percents = strategies
                .accounts()
                .map(|it| (it.1.ms as f64 * 100.0 / all as f64).round());
            for (percent, expected) in percents.zip([60.0, 20.0, 20.0]) {
                assert!((percent - expected).abs() <= 1.0, "{strategies:?}");
            }
            assert_eq!(strategies.expected_ms("b", LOAD_MS), 60_000);
        }
    }

    #[test]
    fn a_stored_strategy_schedule_goes_on_where_it_has_stopped() {
        let night = |strategies: &mut StrategySchedule, turns| {
            take(strategies, [3.0, 1.0, 1.0], [12, 60, 3], 1, turns)
        };
        let mut strategies = StrategySchedule::default();
        let first = night(&mut strategies, 7);
        let mut stored = serde_json::from_str(&serde_json::to_string(&strategies).unwrap()).unwrap();
        assert_eq!(
            [first, night(&mut stored, 30)].concat(),
            night(&mut StrategySchedule::default(), 37)
        );
    }

    #[test]
    fn a_strategy_that_is_new_to_an_old_hunt_gets_only_its_share() {
        let old = r#"{"a": {"episodes": 900, "ms": 9000000}, "b": {"episodes": 900, "ms": 9000000}}"#;
        let mut strategies: StrategySchedule = serde_json::from_str(old).unwrap();
        strategies.count_ended_runs_as_turns();
        assert_eq!(take(&mut strategies, [1.0; 3], [12; 3], 1, 6), [0, 1, 2, 0, 1, 2]);
        assert_eq!(strategies.turns("a"), 902);
    }
}
