//! The share of a hunt that goes to the host of its definition. What the simulator finds there counts like any other finding.

use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use partita_checker::Verdict;
use partita_simulator::Scenario;
use rand::RngExt;
use serde::Serialize;

use super::budget::Budget;
use super::saved_state::StoredViolation;
use super::{FAULTS, Hunt, TAG};
use crate::plan::{Plan, RunRequest};
use crate::run::lock;
use crate::search::driver::Driver;
use crate::search::host::claims::{self, Claim};
use crate::search::host::search::{HostSearch, Totals};
use crate::search::host::{Hosted, promises};
use crate::search::tally::Tally;
use crate::text::units::counted;
use crate::triage::Case;

/// Beside real nodes, the host gets one part in so many of the budget.
const ONE_IN: u32 = 4;
/// The longest time for shrinking one finding. Most take a few seconds.
const SHRINK_TIME: Duration = Duration::from_secs(20);

/// What the simulator has done in this night.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Simulated {
    pub(crate) seeds: u64,
    pub(crate) elections: u64,
    pub(crate) operations: u64,
    /// The verdict of the simulation alone.
    pub(crate) verdict: Verdict,
    pub(crate) reason: String,
    pub(crate) not_tested: Vec<String>,
    pub(crate) warning: Option<String>,
    pub(crate) suppressions: Vec<Claim>,
}

impl Simulated {
    pub(crate) fn text(&self) -> String {
        let (seeds, elections) = (counted(self.seeds, "seed"), counted(self.elections, "election"));
        let gaps = self
            .not_tested
            .iter()
            .map(|it| format!("  not simulated: {it}\n"));
        let warning = self.warning.iter().map(|it| format!("  {it}\n"));
        let operations = counted(self.operations, "operation");
        format!(
            "  simulated: {seeds}, with {elections} and {operations}\n{}{}",
            claims::text(&self.suppressions),
            String::from_iter(gaps.chain(warning))
        )
    }
}

/// What a hunt does with the host of its definition.
pub(crate) enum HostUse {
    /// The definition has none.
    Absent,
    Searched(Box<Hosted>),
    /// The hunt runs only the processes, for the reason in this clause.
    LeftOut(String),
}

/// A hunt that names its own faults, programs or cluster is about those alone.
///
/// # Errors
/// When the definition or its suppressions can't be read, or it has only a host, which can't obey the plan.
pub(crate) fn hosted(plan: &Plan, varies_nodes: bool) -> anyhow::Result<HostUse> {
    let named = plan.target_as_named();
    if !partita_targets::is_definition(named) {
        return Ok(HostUse::Absent);
    }
    let Some(host) = partita_targets::host(Path::new(named)).map_err(anyhow::Error::msg)? else {
        return Ok(HostUse::Absent);
    };
    let nodes = (!varies_nodes).then_some(plan.nodes.len());
    let mut request = plan.shortest_request();
    // These are a hunt's own defaults.
    if request.nemesis == [FAULTS] {
        request.nemesis = RunRequest::default().nemesis;
    }
    request
        .time_limit_ms
        .take_if(|it| *it == super::RUN_SECONDS * 1000);
    let most = partita_simulator::Options::HOST_VOTERS_MAX;
    let of_size = (nodes > Some(most)).then(|| format!("a simulation can't obey --nodes above {most}"));
    let of_place = (!plan.placement.is_local()).then(|| "the nodes already run".to_owned());
    match promises::obstacle(&host, &request.given(), request.consistency)
        .or(of_size)
        .or(of_place)
    {
        None => {
            let mut hosted = Hosted::required(named, nodes, &plan.variables)?;
            (hosted.max_outage_ms, hosted.consistency) = (request.max_outage_ms, request.consistency);
            Ok(HostUse::Searched(Box::new(hosted)))
        }
        Some(why) if host.has_nodes => Ok(HostUse::LeftOut(why)),
        Some(why) => anyhow::bail!("{why}: leave it out (docs/reference/ways.md)"),
    }
}

/// The scenario of an earlier finding. If it goes differently now, the finding is sought further only as long as that is open.
fn scenario_of(case: &Case) -> Option<Scenario> {
    let mut scenario: Scenario = serde_json::from_str(&case.saved_plan).ok()?;
    let is_open = case.known.is_none() && !case.is_probably_fixed();
    let shown = scenario.host.as_mut()?.shown.get_or_insert_default();
    shown.symptom = is_open.then(|| case.symptom.clone());
    Some(scenario)
}

/// What a hunt had before its simulation. The totals of that are added to it anew each time.
struct Before {
    cases: Vec<Case>,
    found: Vec<StoredViolation>,
    seconds: f64,
}

impl Hunt {
    /// The host that this hunt searches. Its result names one that it leaves out.
    ///
    /// # Errors
    /// As [`hosted`].
    pub(crate) fn hosted(&mut self) -> anyhow::Result<Option<Hosted>> {
        match hosted(&self.plan, self.dir.corpus.varied.contains("nodes"))? {
            HostUse::Searched(hosted) => return Ok(Some(*hosted)),
            HostUse::LeftOut(why) => self.session.without_host = Some(why),
            HostUse::Absent => {}
        }
        Ok(None)
    }

    /// Searches the host for its share of the budget, beginning with the scenarios of earlier findings. Each new finding is stored at once,
    /// and `on_save` is then called.
    ///
    /// # Errors
    /// When the host can't be started, hangs or writes nonsense. Its findings until then are stored.
    pub(crate) fn simulate(
        &mut self,
        hosted: &mut Hosted,
        (jobs, budget): (Option<usize>, Budget),
        is_interrupted: &(dyn Fn() -> bool + Sync),
        on_save: &(dyn Fn(&Hunt) + Sync),
        progress: &mut dyn FnMut(&Tally),
    ) -> anyhow::Result<()> {
        hosted.suppressions.clone_from(&self.suppressions);
        let (corpus, runs) = (&self.dir.corpus, self.dir.runs());
        let share = budget.total / if hosted.host.has_nodes { ONE_IN } else { 1 };
        // Each night has seeds of its own, also if the one before it was killed.
        let night = format!(
            "host after {} nights and {} s",
            corpus.nights.len(),
            corpus.seconds
        );
        let first = u64::from(partita_generator::random(self.plan.seed, &night).random::<u32>()) << 16;
        let earlier = corpus.cases.iter().filter(|it| it.is_simulated);
        let scenarios = earlier
            .filter_map(scenario_of)
            .map(|it| hosted.adopt(it))
            .collect();
        let before = Before {
            cases: corpus.cases.clone(),
            found: corpus.found.clone(),
            seconds: corpus.seconds,
        };
        let hunt = Mutex::new(self);
        let on_finding = |totals: &Totals| {
            let mut hunt = lock(&hunt);
            hunt.record(&before, totals, budget);
            let saved = hunt.dir.save();
            on_save(&hunt);
            saved
        };
        let search = HostSearch {
            hosted,
            driver: Driver {
                jobs: jobs.unwrap_or(usize::MAX).min(crate::os::jobs::cores()),
                time: Some(share),
                keeps_going: budget.keeps_going,
                is_interrupted,
            },
            scenarios,
            seeds: first..u64::MAX,
            shrink_time: budget.shrink_time.unwrap_or(SHRINK_TIME),
            all_shrink_time: budget
                .for_shrinking(Duration::ZERO)
                .map_or(Duration::MAX, |it| it.min(share / 2).max(share / 8)),
            runs: &runs,
            tag: Some(TAG),
            on_finding: &on_finding,
        };
        let mut searched = search.run(progress)?;
        search.shrink_examples(&mut searched);

        let mut hunt = lock(&hunt);
        let seen = hunt.record(&before, &searched.totals, budget);
        for (at, case) in hunt.dir.corpus.cases.iter_mut().enumerate() {
            if case.is_simulated && !seen.contains(&at) {
                match searched.tested.tries_of(case) {
                    Ok(misses) => case.tries.add(0, misses),
                    Err(obstacle) => case.obstacle = Some(obstacle),
                }
            }
        }
        let saved = hunt.dir.save();
        (searched.totals.error).map_or(saved, |it| Err(anyhow::Error::msg(it)))
    }

    /// Takes in what the simulation has done so far. Returns the positions of the cases that it has seen.
    fn record(&mut self, before: &Before, totals: &Totals, budget: Budget) -> Vec<usize> {
        let (verdict, reason) = totals.summary().judged();
        self.session.simulated = Some(Simulated {
            seeds: totals.tally.finished,
            elections: totals.elections,
            operations: totals.operations,
            verdict,
            reason,
            not_tested: totals.gaps(),
            warning: totals
                .warnings()
                .into_iter()
                .reduce(|all, it| format!("{all}; {it}")),
            suppressions: totals.claims.clone(),
        });
        let corpus = &mut self.dir.corpus;
        corpus.seconds = before.seconds + budget.began.elapsed().as_secs_f64();
        (corpus.cases, corpus.found) = (before.cases.clone(), before.found.clone());
        let number = corpus.begun() + 1;
        let add = |case: &Case| {
            let name = case.run.file_name().unwrap_or_default();
            corpus.found.extend(case.has_run().then(|| StoredViolation {
                run: name.to_string_lossy().into(),
                findings: case.anomalies.clone(),
            }));
            let case = Case {
                run: Path::new("runs").join(name),
                first: number,
                last: number,
                ..case.clone()
            };
            case.add_to(&mut corpus.cases)
        };
        totals.cases.iter().map(add).collect()
    }
}
