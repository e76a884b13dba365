//! One run of a host, with its verdict and its findings.

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::ExitStatus;
use std::sync::LazyLock;
use std::time::SystemTime;

use anyhow::anyhow;
use humantime::format_rfc3339_seconds;
use partita_history::{History, OpEvent, printable};
use partita_simulator::{Difference, HostRun, Phase, Scenario, Shown};
use partita_stored_run::evidence::Evidence;
use partita_stored_run::node_record::NodeRecord;
use partita_stored_run::{CheckKind, RunFile, Summary};
use regex::Regex;

use super::had::Had;
use super::lanes::Task;
use super::process::End;
use super::{Hosted, WORKLOAD, evidence};
use crate::judge::trace_file::Trace;
use crate::judge::violations::{self, Violation};
use crate::simulate::{fault_events, run_directory, scenario_file};
use crate::triage::known::Suppression;
use crate::triage::signature::Signature;
use crate::triage::trigger::{Need, Trigger, defaults, without_milder};
use crate::triage::{Case, known};

/// A line of a source file, as stack traces name it.
static PLACE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"[A-Za-z0-9_]+\.[a-z]+(:|, line )[0-9]+").expect("a valid pattern"));

/// A run with its verdict.
pub(crate) struct Judged {
    /// With the faults that it drew.
    pub(crate) scenario: Scenario,
    /// Whether its seed drew them, and it was not a stored scenario.
    pub(super) is_drawn: bool,
    /// Whether it has ended in an endless loop. That takes too long to be shrunk.
    pub(super) has_looped: bool,
    pub(crate) run: HostRun,
    pub(super) operations: Vec<OpEvent>,
    pub(super) evidence: Evidence,
    pub(super) record: NodeRecord,
    pub(crate) summary: Summary,
    /// In the order of time.
    violations: Vec<Violation>,
    /// The invariants that its trace had the events for, and those that it had not.
    pub(super) checked: Vec<&'static str>,
    pub(super) unchecked: Vec<&'static str>,
    /// The invariants whose doubtful steps are all that its trace leaves open.
    doubted: BTreeSet<&'static str>,
    /// What was wrong with the host, if it hung or wrote nonsense. The run is judged up to there.
    pub(crate) error: Option<String>,
}

/// A run that another has led to, with the findings that count. If it has none, the host has failed.
pub(super) type Further = (Vec<Case>, Judged);

impl Judged {
    /// Judges a run, after which the host's process has come to this `end`, or lives on.
    ///
    /// # Errors
    /// When it can't be judged.
    pub(super) fn of(hosted: &Hosted, task: Task, run: HostRun, end: Option<End>) -> anyhow::Result<Judged> {
        let model = hosted.model(&task.scenario)?;
        // A panic has the same signature whether or not the host has survived it.
        let end = end.or_else(|| {
            Some(End::Crashed(
                ExitStatus::from_raw(1 << 8),
                run.caught_panic.clone()?,
            ))
        });
        let (mut crash, mut looped, mut error) = (None, None, None);
        match end {
            Some(End::Crashed(status, errors)) => crash = Some(evidence::crash(&run, status, &errors)),
            Some(End::Looped(stack)) => looped = Some(stack),
            Some(End::Broken(why)) => error = Some(why),
            None => {}
        }
        let scenario = Scenario {
            schedule: run.recorded.schedule.clone(),
            ..task.scenario
        };
        let (mut evidence, record) = evidence::of_run(hosted, (&scenario, model), &run, crash);
        if let Some(stack) = &looped {
            evidence = evidence::with_loop(evidence, &run, stack);
        }
        let operations = evidence::operations(&run, model);
        let history = History::from_events(run_directory::events(&operations, &run.faults))?;
        let trace = (hosted.host.writes_trace || !run.trace.is_empty())
            .then(|| Trace::of_text(&run.trace))
            .transpose()?;
        let report = trace.as_ref().map(|it| &it.report);
        if let Some((line, why)) = report.and_then(|it| it.malformed.as_ref()) {
            let line = run
                .trace
                .lines()
                .nth(usize::try_from(*line)? - 1)
                .unwrap_or_default();
            let (line, why) = (printable(line), printable(why));
            error.get_or_insert(anyhow!(
                "the host wrote the event `{line:.300}`, which can't be read: {why}"
            ));
        }
        let checked = report.map(|it| it.checked.clone()).unwrap_or_default();
        let unchecked = report
            .iter()
            .flat_map(|it| &it.unchecked)
            .map(|it| it.0)
            .collect();
        let whole = trace.as_ref().filter(|it| it.report.beyond_limit.is_none());
        let doubted = whole.map(|it| it.doubted.clone()).unwrap_or_default();
        let summary = crate::judge::judge_in_memory(&evidence, &history, (&record, trace), model)?;
        Ok(Judged {
            violations: violations::in_order(&evidence, &summary, WORKLOAD),
            error: error.map(|it| format!("in seed {}, {it:#}", scenario.seed)),
            scenario,
            is_drawn: task.is_drawn,
            has_looped: looped.is_some(),
            run,
            operations,
            evidence,
            record,
            summary,
            checked,
            unchecked,
            doubted,
        })
    }

    /// Whether the host did exactly the same in both.
    pub(crate) fn is_like(&self, other: &Judged) -> bool {
        self.run.recorded.report.trace == other.run.recorded.report.trace
    }

    /// Where a second run of its scenario has first differed.
    pub(super) fn difference(&self, again: &Judged) -> Option<Difference> {
        self.run.transcript.first_difference(&again.run.transcript)
    }

    /// Its scenario as that is stored: with the fingerprint of this run, and the finding that it is to show.
    pub(super) fn scenario_showing(&self, case: Option<&Case>) -> Scenario {
        let mut scenario = self.scenario.clone();
        if let Some(host) = &mut scenario.host {
            host.shown = Some(Shown {
                fingerprint: self.fingerprint(),
                symptom: case.map(|it| it.symptom.clone()),
            });
        }
        scenario
    }

    pub(super) fn fingerprint(&self) -> String {
        format!("{:016x}", self.run.recorded.report.trace)
    }

    pub(super) fn had<'a>(&self, hosted: &'a Hosted) -> Had<'a> {
        let injected = self.run.faults.iter().filter(|it| it.phase == Phase::Injected);
        let voters = self.run.voters.iter().map(|(count, at_us)| (*count, *at_us));
        Had::new(hosted, &self.scenario, injected.map(fault_events::event), voters)
    }

    /// A case for each finding, so that a known one hides no other.
    pub(crate) fn cases(&self, hosted: &Hosted) -> Vec<Case> {
        if self.violations.is_empty() {
            return Vec::new();
        }
        let mut cases = hosted.cases(&self.had(hosted), &self.violations);
        for case in cases.iter_mut().filter(|it| it.signature.crash().is_some()) {
            let mut crashes = self.evidence.exits.crashes.iter();
            let own = crashes.find(|it| it.message == case.signature.message);
            let places = own.into_iter().flat_map(|it| PLACE.find_iter(&it.last_words));
            case.raised_at = Vec::from_iter(places.map(|it| it.as_str())).join(", ");
        }
        cases
    }

    /// Whether it has doubtful steps, and each would be suppressed as a violation. Safe or not, none of them is then new.
    pub(super) fn has_known_doubts(&self, hosted: &Hosted) -> bool {
        let is_known = |invariant: &&str| {
            let symptom = Suppression {
                check: CheckKind::Consensus.name().into(),
                family: (*invariant).into(),
                ..Suppression::default()
            };
            hosted.hiding(&symptom, &self.had(hosted).all()).is_some()
        };
        !self.doubted.is_empty() && self.doubted.iter().all(is_known)
    }

    /// The signatures of its violations, also of those that have followed others.
    pub(super) fn signatures(&self) -> BTreeSet<&Signature> {
        self.violations.iter().map(|it| &it.signature).collect()
    }

    /// Its case with this signature, unless another violation can have caused that.
    pub(super) fn case(&self, hosted: &Hosted, signature: &Signature) -> Option<Case> {
        self.cases(hosted)
            .into_iter()
            .find(|it| it.signature == *signature)
    }
}

impl Hosted {
    /// The [cases](Judged::cases) of a stored run. The host does not run, since it may have changed. Such a run does not tell how many
    /// voters were left, so a suppression that needs few does not match.
    ///
    /// # Errors
    /// When the run can't be read.
    pub(crate) fn cases_of_run(&self, run: &Path) -> anyhow::Result<Vec<Case>> {
        let scenario = scenario_file::read(&RunFile::Scenario.of(run))?;
        let stored = partita_stored_run::load(run)?;
        let had = Had::new(
            self,
            &scenario,
            stored.history.faults.into_iter(),
            std::iter::empty(),
        );
        let violations = violations::of(run, &stored.summary, WORKLOAD);
        let (mut cases, text) = (self.cases(&had, &violations), scenario_file::text(&scenario)?);
        for case in &mut cases {
            (case.plan, case.saved_plan) = (RunFile::Scenario.name().into(), text.clone());
            // Its seed is the only try that is known.
            case.tries.add(1, 1);
        }
        Ok(cases)
    }

    fn cases(&self, had: &Had<'_>, violations: &[Violation]) -> Vec<Case> {
        let now = || format_rfc3339_seconds(SystemTime::now()).to_string();
        let case = |it: &Violation| {
            let events = had.events(it.site.latest().map_or(u64::MAX, |it| it / 1_000));
            let (faults, circumstances): (Trigger, _) =
                events.into_iter().partition(|it| matches!(it, Need::Fault(_)));
            let trigger = &without_milder(&faults) | &had.unusual();
            let mut case = Case {
                symptom: it.signature.line(),
                is_telling: it.signature.is_telling(),
                defaults: defaults(&self.host.variables, &trigger),
                circumstances,
                trigger,
                signature: it.signature.clone(),
                site: it.site.clone(),
                anomalies: vec![it.name.clone()],
                story: it.story.clone(),
                object: WORKLOAD.into(),
                workload: WORKLOAD.into(),
                is_simulated: true,
                count: 1,
                recent: 1,
                first_seen: now(),
                last_seen: now(),
                ..Case::default()
            };
            case.known = known::note(&self.suppressions, &case);
            case
        };
        let findings = violations::findings(violations).into_iter();
        let with_followed = |(first, followed): (_, Vec<_>)| Case {
            followed: followed.into_iter().map(case).collect(),
            ..case(first)
        };
        findings.map(with_followed).collect()
    }
}
