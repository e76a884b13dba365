//! Turns the run of several clients on an ordered map into a test case. If that fails too, it shrinks far sooner, and always to much
//! the same.

use anyhow::Context;
use partita_generator::failpoints::THEN;
use partita_generator::settings::Settings;
use partita_history::Outcome;
use partita_history::ordered_map::{MAINTAIN, REOPEN, RESTART, argument, written};
use partita_nemesis::fault::{self, Failpoint};
use partita_workloads::ordered_map::has_test_cases;

use super::other_ways::fill;
use super::plan_reductions::changed;
use super::search::Search;
use super::sighting::Sighting;
use crate::plan::{FaultStep, Plan, TestCaseStep, failpoints, is_crash, is_step};
use crate::registry::name_lookup;
use crate::reproduce::starts::{self, Heir};
use crate::run::clients::maintenance;
use crate::triage::trigger::{STOP, with_milder_faults};

/// The test cases have so many of the last steps before the violation. A longer one would not shrink in time.
const LENGTHS: [usize; 3] = [40, 160, 2_000];
/// A crash may do harm only in some states of the store. So some test cases have the last one [`CRASHES`] times, each after so many calls.
const GAPS: [usize; 2] = [13, 47];
const CRASHES: usize = 6;
const MS: u64 = 1_000_000;
/// How many later calls follow, since a failpoint may come later than it did. They may all be reads, so as many puts are added.
const AFTERWARDS: usize = 30;
/// Most test cases leave out earlier reads, since they read all after each restart. One keeps them, as a read may fill a cache.
const LAST_READS_MS: u64 = 30;

/// When a fault strikes in a test case, if it had a failpoint in the run.
#[derive(Clone, Copy, PartialEq)]
enum Aim {
    /// After all calls that the old process has answered. After a failed call, that may be much later.
    AtRestart,
    /// Between two calls, where it struck. Most bugs need no more, and the call to the disk may not come in a short test case.
    BetweenCalls,
    /// The fault begins to wait just before the point where it struck in the run.
    NextCall,
    /// The fault counts calls as it did in the run.
    AsPlanned,
}

impl Search<'_, '_> {
    /// Makes a test case the best plan, if one fails that does what the best run did.
    pub(super) fn turn_into_test_case(&mut self) -> anyhow::Result<()> {
        if !is_possible(self.plan()) || self.trials.is_over() {
            return Ok(());
        }
        let test_cases = test_cases(self.plan(), &self.trials.best().sighting)?;
        self.once(|search| search.improve("trying it with one call at a time", test_cases))
            .map(drop)
    }
}

/// Whether the plan has clients whose calls a test case could make.
pub(super) fn is_possible(plan: &Plan) -> bool {
    plan.records_restarts() && plan.test_case().is_none() && !plan.draws_steps()
}

/// Test cases that do what the run did until its violation, one call at a time; the shortest first.
fn test_cases(plan: &Plan, found: &Sighting) -> anyhow::Result<Vec<Plan>> {
    let history = crate::reproduce::exact_replay::history(&found.run)?;
    let history = partita_history::jsonl::read(history, false).context("can't read the history")?;
    let (mut timed, mut spaces, mut unanswered) = (Vec::new(), Vec::new(), Vec::new());
    let (mut early_reads, mut restarts) = (Vec::new(), Vec::new());
    for (row, operation) in history.rows().zip(history.operations()) {
        let (step, at_ns) = (
            TestCaseStep::Call(written(row.f(), row.input())),
            operation.invoked.time,
        );
        let is_read = ["get", "scan", "range", "reverse-range"].contains(&row.f());
        let ended_ms = operation.completed.map_or(at_ns, |it| it.time) / MS;
        let is_early = is_read && ended_ms + LAST_READS_MS < found.certain_ms;
        if row.f() == "create-space" {
            spaces.extend((!spaces.contains(&step)).then_some(step));
        } else if row.f() == RESTART {
            restarts.push(at_ns);
        } else if is_early {
            early_reads.push((at_ns, step));
        } else if step.call().is_some_and(|op| op.f != REOPEN) && row.outcome() != Outcome::Fail {
            unanswered.extend((row.outcome() == Outcome::Info).then(|| (at_ns, step.clone())));
            timed.push((at_ns, step));
        }
    }
    for made in maintenance::read(&found.run)
        .into_iter()
        .filter(|it| it.outcome != Outcome::Fail)
    {
        let call = written(MAINTAIN, &argument(MAINTAIN, [made.call.as_str().into()]));
        timed.push((made.began, TestCaseStep::Call(call)));
    }
    timed.sort_by_key(|(at_ns, _)| *at_ns);
    timed.truncate(timed.partition_point(|(at_ns, _)| *at_ns / MS <= found.certain_ms) + AFTERWARDS);
    let workload = name_lookup::workloads()
        .find(|it| has_test_cases(*it))
        .map(|it| it.name().to_owned());
    let all = |aim: Aim, left_out: &[(u64, TestCaseStep)], reads: &[(u64, TestCaseStep)]| {
        let mut timed = [faults(plan, found, aim, &restarts), timed.clone(), reads.to_vec()].concat();
        timed.retain(|it| !left_out.contains(it));
        timed.sort_by_key(|(at_ns, _)| *at_ns);
        Vec::from_iter(timed.into_iter().map(|it| it.1))
    };
    let test_case = |(last, starts): (Vec<TestCaseStep>, Vec<usize>)| {
        let mut steps = [spaces.clone(), last].concat();
        if steps.iter().any(TestCaseStep::is_aimed) {
            steps.extend(fill(&steps, steps.len() - 1, AFTERWARDS));
        }
        changed(plan, |request| {
            request.steps = Some(steps);
            request.variables = starts::variables_of(&plan.variables, &starts);
            (request.workload, request.min_ok) = (workload.clone(), Some(0));
            (request.concurrency, request.requests) = (Some(1), None);
            (
                request.faults,
                request.nemesis,
                request.schedule,
                request.crash_points,
            ) = Default::default();
        })
    };
    // In a test case, a call that a crash has cut off would end before it, and might sync what was lost.
    let ways = [
        all(Aim::AtRestart, &unanswered, &[]),
        all(Aim::BetweenCalls, &unanswered, &[]),
        all(Aim::NextCall, &[], &[]),
        all(Aim::NextCall, &unanswered, &early_reads),
        all(Aim::AsPlanned, &[], &[]),
    ];
    let ends = LENGTHS
        .iter()
        .flat_map(|length| ways.iter().map(move |all| end(all, length + AFTERWARDS)));
    let often = GAPS.iter().filter_map(|&gap| crashing_often(&ways[0], gap));
    Ok(ends.chain(often).filter_map(test_case).collect())
}

/// The last `length` steps, and the numbers of their starts.
fn end(all: &[TestCaseStep], length: usize) -> (Vec<TestCaseStep>, Vec<usize>) {
    let from = all.len().saturating_sub(length);
    let left = |at| if at < from { 0 } else { usize::MAX };
    (all[from..].to_vec(), starts::remaining(all, Heir::Later, left))
}

/// The calls before the last restart, with that after every `gap` of them; and the number of the start that it has ended.
fn crashing_often(all: &[TestCaseStep], gap: usize) -> Option<(Vec<TestCaseStep>, Vec<usize>)> {
    let last = all.iter().rposition(|it| starts::count(it) > 0)?;
    let calls = Vec::from_iter(all[..last].iter().filter(|it| starts::count(it) == 0));
    let rounds = calls.rchunks(gap).take(CRASHES).rev();
    let steps = rounds.flat_map(|calls| calls.iter().copied().chain([&all[last]]));
    Some((
        steps.cloned().collect(),
        vec![all[..last].iter().map(starts::count).sum()],
    ))
}

/// The faults that restart the store, as steps with their times. `restarts` are the times at which the history has one.
fn faults(plan: &Plan, found: &Sighting, aim: Aim, restarts: &[u64]) -> Vec<(u64, TestCaseStep)> {
    let steps = plan.faults.iter().filter_map(|planned| {
        let span = found
            .faults
            .get(&planned.id)
            .filter(|it| it.began_ms <= found.certain_ms)?;
        let is_aimed = matches!(aim, Aim::NextCall | Aim::AsPlanned);
        let began = span.began_ms * MS;
        let restarted = restarts.iter().find(|&&it| aim == Aim::AtRestart && it >= began);
        let between = restarted.copied().unwrap_or(began);
        // A store that exits at a failed call has crashed there.
        let restart = planned.settings.text(THEN).filter(|_| !is_aimed);
        let fits = if is_aimed { is_step } else { is_crash };
        let fault = with_milder_faults(restart.unwrap_or(&planned.fault))
            .filter(|&name| name == planned.fault || plan.may_replace(&planned.fault, name))
            .find(|&name| name == STOP || fault::find(name).is_some_and(fits))?
            .to_owned();
        let (at_ns, settings) = match Failpoint::of(&planned.settings).filter(|_| is_aimed) {
            _ if fault == STOP => return Some((between, TestCaseStep::reopen())),
            Some(_) if aim == Aim::AsPlanned => (span.due_ms * MS, planned.settings.clone()),
            Some(it) => (
                span.began_ms.saturating_sub(LAST_READS_MS).max(span.due_ms) * MS,
                failpoints::with(
                    &planned.settings,
                    it.at_first_call().within_usual_time().to_string(),
                ),
            ),
            None => (between, Settings::default()),
        };
        Some((
            at_ns,
            TestCaseStep::Fault(FaultStep {
                fault,
                seed: planned.seed,
                settings,
            }),
        ))
    });
    steps.collect()
}
