//! What a failed run knows about its violation: when it happened, and which faults and requests were near.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_checker::Anomaly;
use partita_history::{FaultPhase, ReadError};
use partita_stored_run::{RunFile, Site, Summary};

use crate::judge::violations::{self, Violation};
use crate::os::files;
use crate::plan::Plan;
use crate::run::observe::hits;
use crate::triage::Case;
use crate::triage::signature::Signature;

/// A violation in a run. All times are milliseconds since the load began.
#[derive(Clone, Debug, Default)]
pub(super) struct Sighting {
    /// The directory of the run.
    pub(super) run: PathBuf,
    /// When it was certain. That may be after the load.
    pub(super) certain_ms: u64,
    /// When the last operation of the load began that the answer then contradicted, such as the write that was lost.
    pub(super) contradicted_ms: Option<u64>,
    /// The faults that were injected, by id. Their times may be far from those in the plan.
    pub(super) faults: BTreeMap<u64, Span>,
    /// In virtual time, the requests of the load.
    pub(super) requests: Vec<Request>,
    pub(super) hits: Vec<partita_stored_run::hit::Hit>,
    /// The keys and arguments of the violation's operations, as a request might spell them.
    pub(super) data: BTreeSet<String>,
    /// Whether its run has waited too briefly to tell work that is stuck from work that is late.
    pub(super) has_short_waits: bool,
    /// Its story, its site, and what has followed it.
    pub(super) told: Case,
    /// The names of the violations with its signature, its own first.
    pub(super) names: Vec<String>,
}

/// When a fault was due, when it struck, and when it had been healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) due_ms: u64,
    pub(super) began_ms: u64,
    pub(super) ended_ms: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub(super) client: u32,
    pub(super) at_ms: u64,
    pub(super) nearness: Nearness,
}

/// How much a request has to do with the violation; the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Nearness {
    InCounterexample,
    OnItsKey,
    Elsewhere,
}

/// The violations of a run, in the order of time.
pub(super) struct Violations(Summary, Vec<Violation>);

impl Violations {
    /// The story of each anomaly also tells the state of the nodes, as the run's report does.
    pub(super) fn read(run: &Path, plan: &Plan) -> anyhow::Result<Violations> {
        let summary = partita_stored_run::verdict(run)?;
        let mut all = violations::of(run, &summary, plan.workload.object());
        if all.iter().any(|it| it.anomaly.is_some())
            && let Ok(run) = partita_stored_run::load(run)
        {
            let report = partita_reports::Report::new(&run, &[]);
            for it in &mut all {
                let state = it.anomaly.as_ref().and_then(|it| report.state_of_nodes(it));
                it.story.extend(state.map(|state| format!(" {state}")));
            }
        }
        Ok(Violations(summary, all))
    }

    /// Whether most of the run was a wait for work that stood still.
    pub(super) fn has_waited(&self, plan: &Plan) -> bool {
        let after_load =
            std::time::Duration::from_millis(self.0.duration_ms.saturating_sub(plan.time_limit_ms));
        plan.target.facts().works_in_background && after_load.as_secs() >= 30
    }

    pub(super) fn findings(&self) -> Vec<(&Violation, Vec<&Violation>)> {
        violations::findings(&self.1)
    }

    /// Whether it has this violation, and nothing else in it can have caused that.
    pub(super) fn has_finding(&self, signature: &Signature) -> bool {
        self.1.iter().any(|it| it.is_finding() && it.has(signature))
    }

    /// What a finding tells of a violation. Its site is never empty, since that would stand for another run.
    pub(super) fn told(&self, violation: &Violation) -> Case {
        let by_the_end = Site {
            until: Some(self.0.duration_ms * 1_000_000),
            ..Site::default()
        };
        Case {
            signature: violation.signature.clone(),
            anomalies: vec![violation.name.clone()],
            story: violation.story.clone(),
            site: Some(violation.site.clone())
                .filter(|it| *it != Site::default())
                .unwrap_or(by_the_end),
            ..Case::default()
        }
    }

    /// The times and the names of the earliest violation with this signature that is explained, if there is one.
    fn earliest(&self, signature: &Signature, load_ms: u64) -> Option<(Sighting, Option<&Anomaly>)> {
        let is_there = self.1.iter().any(|it| it.signature == *signature);
        let alike =
            || (self.1.iter()).filter(|it| it.has(signature) && (!is_there || it.signature == *signature));
        let first = alike().min_by_key(|it| it.anomaly.is_none())?;
        let certain_ms = first.site.latest().map_or(self.0.duration_ms, milliseconds);
        let others = first.anomaly.iter().flat_map(|anomaly| {
            anomaly
                .involved
                .iter()
                .filter(|it| it.operation != anomaly.culprit)
        });
        let mut names = Vec::from_iter(BTreeSet::from_iter(alike().map(|it| it.name.clone())));
        names.sort_by_key(|it| *it != first.name);
        let own = self
            .findings()
            .into_iter()
            .find(|it| it.0.signature == first.signature);
        let followed = own.map_or(Vec::new(), |it| it.1);
        let sighting = Sighting {
            certain_ms,
            names,
            told: Case {
                followed: followed.into_iter().map(|it| self.told(it)).collect(),
                ..self.told(first)
            },
            contradicted_ms: others
                .map(|it| milliseconds(it.invoked_ns))
                .filter(|&at_ms| at_ms < load_ms && at_ms <= certain_ms)
                .max(),
            ..Sighting::default()
        };
        Some((sighting, first.anomaly.as_ref()))
    }

    /// The earliest violation with this signature in the run of a plan, if there is one.
    pub(super) fn sighting(
        &self,
        signature: &Signature,
        run: &Path,
        plan: &Plan,
    ) -> anyhow::Result<Option<Sighting>> {
        let Some((mut sighting, anomaly)) = self.earliest(signature, plan.time_limit_ms) else {
            return Ok(None);
        };
        run.clone_into(&mut sighting.run);
        let file = RunFile::Faults.of(run);
        sighting.faults = spans(&files::read(&file)?, self.0.duration_ms)
            .with_context(|| format!("`{}`", file.display()))?;
        sighting.hits = hits::read(run);
        let involved = anomaly.iter().flat_map(|it| &it.involved);
        let data = involved.flat_map(|it| it.key.iter().chain([&it.argument]));
        sighting.data = data
            .map(|it| it.to_string().replace('"', ""))
            .filter(|it| it.len() > 1 && it != "null")
            .collect();
        if plan.virtual_time {
            sighting.requests = requests(run, plan, anomaly)?;
        }
        Ok(Some(sighting))
    }
}

fn milliseconds(nanoseconds: u64) -> u64 {
    nanoseconds / 1_000_000
}

/// The faults that were injected, by the lines of `faults.jsonl`. One that was never healed lasted until `end_ms`.
fn spans(lines: &str, end_ms: u64) -> Result<BTreeMap<u64, Span>, ReadError> {
    let history = partita_history::jsonl::read(lines.as_bytes(), false)?;
    let planned = history
        .faults
        .iter()
        .filter(|it| it.value.phase == FaultPhase::Planned);
    let due = BTreeMap::from_iter(planned.map(|it| (it.value.id, milliseconds(it.value.started))));
    let spans = history.applied_faults().map(|it| {
        let (id, began_ms) = (it.event.value.id, milliseconds(it.possible().start));
        let span = Span {
            due_ms: due.get(&id).copied().unwrap_or(began_ms),
            began_ms,
            ended_ms: it.healed.map_or(end_ms.max(began_ms), |it| milliseconds(it.time)),
        };
        (id, span)
    });
    Ok(spans.collect())
}

fn requests(run: &Path, plan: &Plan, anomaly: Option<&Anomaly>) -> anyhow::Result<Vec<Request>> {
    let history = crate::reproduce::exact_replay::history(run)?;
    let history = partita_history::jsonl::read(history, false).context("can't read the history")?;
    let involved = anomaly.map_or(&[][..], |it| &it.involved);
    let requests = history.operations().map(|operation| {
        let is_it = |process, time| (process, time) == (operation.process, operation.invoked.time);
        Request {
            // After an unknown outcome, a client goes on as the process that is as much higher as there are clients.
            client: (operation.process % u64::from(plan.concurrency)) as u32,
            at_ms: milliseconds(operation.invoked.time),
            nearness: if involved.iter().any(|it| is_it(it.process, it.invoked_ns)) {
                Nearness::InCounterexample
            } else if involved.iter().any(|it| it.key.as_ref() == operation.key) {
                Nearness::OnItsKey
            } else {
                Nearness::Elsewhere
            },
        }
    });
    Ok(requests.filter(|it| it.at_ms < plan.time_limit_ms).collect())
}

#[cfg(test)]
mod tests {
    use partita_checker::{Analysis, Verdict};
    use partita_history::{Call, History};

    use super::*;

    /// A check that failed, with anomalies that each have a name, the millisecond of a write and that of a read.
    fn failed(checker: &str, model: &str, anomalies: &[(&str, u64, u64)]) -> Analysis {
        let anomaly = |&(name, write_ms, read_ms): &(&str, u64, u64)| {
            let call = |f, ms: u64| Call::new(0, ms * 1_000_000..(ms + 1) * 1_000_000, f, 1).returned(1);
            let history = History::from_calls(vec![call("write", write_ms), call("read", read_ms)]).unwrap();
            Anomaly::new(&history, name, vec![0, 1], "")
        };
        Analysis {
            checker: checker.into(),
            model: model.into(),
            verdict: Verdict::Invalid,
            reason: checker.into(),
            anomalies: anomalies.iter().map(anomaly).collect(),
            ..Analysis::default()
        }
    }

    fn run(checks: &[&Analysis]) -> Violations {
        let summary = Summary {
            checks: checks.iter().map(|&check| check.clone()).collect(),
            duration_ms: 9_000,
            ..Summary::default()
        };
        let all = violations::of(Path::new("none"), &summary, "list");
        Violations(summary, all)
    }

    fn is_alike(original: &[&Analysis], later: &[&Analysis]) -> bool {
        let signature = run(original).findings()[0].0.signature.clone();
        run(later).earliest(&signature, 8_000).is_some()
    }

    #[test]
    fn a_loss_is_the_same_under_related_names_but_not_under_others() {
        let named = |name| failed("linearizability", "list", &[(name, 1, 5)]);
        let lost = named("lost write");
        for name in ["lost write", "stale read", "list became shorter"] {
            assert!(is_alike(&[&lost], &[&named(name)]), "{name}");
        }
        for name in ["read from nowhere", "write applied twice", "failed write visible"] {
            assert!(!is_alike(&[&lost], &[&named(name)]), "{name}");
        }
        for checker in ["processes", "replicas", "recovery"] {
            let other = failed(checker, "", &[]);
            assert!(!is_alike(&[&lost], &[&other]), "{checker}");
            assert!(is_alike(&[&lost, &other], &[&other, &lost]), "{checker}");
            assert!(is_alike(&[&other], &[&other]), "{checker}");
        }
    }

    #[test]
    fn each_name_of_a_script_stands_alone() {
        let named = |names: &[&str]| {
            failed(
                "booking",
                "booking.py",
                &Vec::from_iter(names.iter().map(|&name| (name, 1, 5))),
            )
        };
        let both = named(&["double booking", "no confirmation"]);
        assert!(!is_alike(&[&both], &[&named(&["no confirmation"])]));
        assert!(is_alike(&[&named(&["no confirmation"])], &[&both]));
    }

    #[test]
    fn a_crash_is_no_repeat_of_a_late_recovery_and_the_deciding_check_comes_first() {
        let [crash, late] = ["processes", "recovery"].map(|checker| failed(checker, "", &[]));
        assert!(!is_alike(&[&late], &[&crash, &late]));
        let mut told = run(&[
            &failed("linearizability", "list", &[("lost write", 1, 5)]),
            &crash,
        ]);
        told.0.target = "maelstrom".into();
        assert_eq!(
            violations::of(Path::new("none"), &told.0, "list")[0]
                .signature
                .check,
            "processes"
        );
    }

    #[test]
    fn the_earliest_violation_of_its_family_gives_the_times() {
        let times = |check: Analysis| {
            let violations = run(&[&check]);
            let (seen, _) = violations
                .earliest(&violations.findings()[0].0.signature, 8_000)
                .unwrap();
            (seen.contradicted_ms, seen.certain_ms)
        };
        let of_list = |anomalies| times(failed("linearizability", "list", anomalies));
        let several = [
            ("lost write", 5_000, 8_500),
            ("read from nowhere", 3_500, 4_500),
            ("stale read", 3_000, 4_000),
        ];
        assert_eq!(of_list(&several), (Some(3_000), 4_001));
        assert_eq!(of_list(&[("lost write", 8_200, 8_500)]), (None, 8_501));
        assert_eq!(times(failed("processes", "", &[])), (None, 9_000));
    }

    #[test]
    fn a_fault_has_the_times_at_which_it_really_came_and_a_skipped_one_has_none() {
        let line = |id, phase, outcome: Option<&str>, ms: u64| {
            let value =
                serde_json::json!({"id": id, "phase": phase, "outcome": outcome, "started": ms * 1_000_000});
            format!(
                "{}\n",
                serde_json::json!({"time": (ms + 50) * 1_000_000, "process": "nemesis", "type": "fault", "f": "kill", "value": value})
            )
        };
        let lines = [
            line(4, "planned", None, 100),
            line(5, "planned", None, 200),
            line(5, "injected", Some("skipped"), 200),
            line(4, "injected", Some("took"), 700),
            line(4, "healed", Some("took"), 900),
            line(6, "injected", Some("uncertain"), 1_000),
        ];
        let span = |due_ms, began_ms, ended_ms| Span {
            due_ms,
            began_ms,
            ended_ms,
        };
        assert_eq!(
            spans(&lines.concat(), 2_000).unwrap(),
            [(4, span(100, 700, 950)), (6, span(1_000, 1_000, 2_000))].into()
        );
    }
}
