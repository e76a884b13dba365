//! The runs that are under way: what is told of them, and what their ends teach about the time and the machine.

use std::collections::BTreeMap;

use partita_checker::Verdict;
use partita_generator::hunt::strategy_schedule::Lasted;
use partita_stored_run::EndReason;

use super::{Hunting, Planned, REPLAY, Ran};
use crate::os::busy_machine;
use crate::registry::name_lookup::spelling;

/// A run has starved if the machine has held it up for more than this share of its load. Brief waits come at each restart.
const HELD_UP_MAX: f64 = 0.25;

/// What a hunt is doing, and what has come of it since it was started or resumed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Activity {
    /// The strategy of each run that is under way, the oldest first.
    pub(crate) running: Vec<String>,
    /// Whether a violation is shrunk, or will be when those have ended.
    pub(crate) is_shrinking: bool,
    pub(crate) ended: u64,
    pub(crate) findings: u64,
    pub(crate) suppressed: u64,
}

#[derive(Default)]
pub(super) struct UnderWay {
    /// By id: the strategy of each run, and the most that were under way at a time since it began.
    runs: BTreeMap<u64, (String, usize)>,
    begun: u64,
}

impl UnderWay {
    pub(super) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }
}

impl Hunting<'_> {
    /// Returns the id of the run.
    pub(super) fn begin(&mut self, planned: &Planned) -> u64 {
        let name = match &planned.schedule.strategy {
            Some(strategy) => strategy,
            None if planned.number == REPLAY => "an earlier finding",
            None => spelling("workloads", planned.plan.workload.name()),
        };
        let UnderWay { runs, begun } = &mut self.under_way;
        *begun += 1;
        runs.insert(*begun, (name.to_owned(), 0));
        let running = runs.len();
        runs.values_mut().for_each(|it| it.1 = it.1.max(running));
        self.hunt.session.most_running = self.hunt.session.most_running.max(running);
        self.show();
        self.under_way.begun
    }

    pub(super) fn end(&mut self, id: u64, planned: &Planned, ran: &Ran) {
        let (_, jobs) = self.under_way.runs.remove(&id).unwrap_or_default();
        let finished = ran.ended.as_ref().ok();
        if let Some(charge) = planned.charge {
            let lasted = match finished.map(|it| &it.0) {
                Some(it) if it.verdict == Verdict::Invalid && ran.unconfirmed.is_none() => {
                    Lasted::UntilViolation
                }
                Some(it) if it.end_reason() != EndReason::Interrupted && it.verdict != Verdict::Invalid => {
                    Lasted::Fully
                }
                _ => Lasted::Partly,
            };
            let ms = u64::try_from(ran.took.as_millis()).unwrap_or(u64::MAX);
            self.hunt
                .dir
                .corpus
                .effort
                .strategies
                .settle(charge, Some((ms, lasted)));
        }
        if let Some(room) = &mut self.room {
            // Dense faults, too, leave few successes.
            let has_trouble = ran.unconfirmed.is_some()
                || finished.is_none_or(|(outcome, _, result)| {
                    result.is_starved && outcome.end_reason() == EndReason::TimeLimit
                });
            let is_held_up = finished.is_some_and(|it| it.2.held_up > HELD_UP_MAX);
            room.ended(jobs, is_held_up || has_trouble && busy_machine::may_be_to_blame());
        }
        self.hunt.session.jobs = self
            .how
            .jobs
            .or(self.room.as_ref().map(|it| it.jobs()))
            .unwrap_or(1);
    }

    pub(super) fn show(&self) {
        let (corpus, session) = (&self.hunt.dir.corpus, &self.hunt.session);
        let recent = || corpus.cases.iter().filter(|it| it.recent > 0);
        let findings = recent().filter(|it| it.fails()).count();
        (self.how.on_activity)(Activity {
            running: self.under_way.runs.values().map(|it| it.0.clone()).collect(),
            is_shrinking: !self.unshrunk.is_empty(),
            ended: corpus.begun() - session.before,
            findings: findings as u64,
            suppressed: (recent().count() - findings) as u64,
        });
    }
}
