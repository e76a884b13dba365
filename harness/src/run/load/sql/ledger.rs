//! Decides which test cases go into the history, and counts the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use partita_checker::sql::{
    Level, Record, SHRINK, Shrinking, TALLY, TEST_CASE, Tally, TestCase, TestCaseVerdict,
};
use partita_history::{EventType, OpEvent, Value, counted};
use partita_sql_workload::{Failure, Played};

use crate::run::observe::recorder::Recorder;
use crate::run::progress::Counts;

/// How many valid test cases are recorded. As many again are recorded that end in a crash.
const VALID_KEPT: u64 = 200;
/// How many test cases are recorded for each reason not to judge them, and how many violations that were not shrunk.
const OTHERS_KEPT: u64 = 30;
/// Shrinking what was seen before may take one part in so many of the time.
const REPEATS_SHARE: u32 = 3;

/// A test case that has failed.
pub(super) struct Found {
    pub(super) drawn: Played,
    pub(super) shrunk: Option<Played>,
    pub(super) shrinking: Shrinking,
}

impl Found {
    pub(super) fn smallest(&self) -> &Played {
        self.shrunk.as_ref().unwrap_or(&self.drawn)
    }
}

pub(super) struct Ledger {
    recorder: Arc<Recorder>,
    level: Level,
    /// What the history does not have yet.
    pub(super) tally: Tally,
    /// The counts of all test cases: `ok` were judged, `info` were not, and `fail` did not begin.
    pub(super) counts: Counts,
    pub(super) last_error: Option<Failure>,
    /// Why the statements with known answers allow no pass.
    pub(super) control: Option<String>,
    /// The test case of the violation that the report will show first.
    pub(super) first: Option<(Shrinking, TestCase)>,
    kept: BTreeMap<&'static str, u64>,
    /// For each shrunk test case: its forms, whether it crashes, and its anomaly.
    seen: BTreeSet<(Vec<String>, bool, &'static str)>,
    spent_on_repeats: Duration,
    /// The known findings. They are recorded last, so that a report begins with a new one.
    known: Vec<Found>,
}

impl Ledger {
    pub(super) fn new(recorder: Arc<Recorder>, level: Level) -> Ledger {
        Ledger {
            recorder,
            level,
            tally: Tally::default(),
            counts: Counts::default(),
            last_error: None,
            control: None,
            first: None,
            kept: BTreeMap::new(),
            seen: BTreeSet::new(),
            spent_on_repeats: Duration::ZERO,
            known: Vec::new(),
        }
    }

    fn write(&self, f: &'static str, kind: EventType, value: Value) {
        for (kind, value) in [(EventType::Invoke, Value::Null), (kind, value)] {
            // The recorder keeps the error, and the load ends on it.
            let _ = self.recorder.operation(OpEvent::new(0, kind, f, value));
        }
    }

    fn has_room(&mut self, kind: &'static str, most: u64) -> bool {
        let kept = self.kept.entry(kind).or_default();
        *kept += 1;
        *kept <= most
    }

    /// Notes a test case. One that has failed is returned instead, for [`Ledger::found`] or [`Ledger::pass_over`].
    pub(super) fn note(&mut self, played: Result<Played, Failure>) -> Option<Played> {
        self.counts.invoked += 1;
        let played = match played {
            Ok(played) => played,
            Err(failure) => {
                self.counts.fail += 1;
                self.tally.skip("not-begun", 1);
                self.last_error = Some(failure);
                return None;
            }
        };
        let is_judged = !matches!(played.verdict, TestCaseVerdict::NotJudged(_));
        self.counts.ok += u64::from(is_judged);
        self.counts.info += u64::from(!is_judged);
        let is_kept = match &played.verdict {
            TestCaseVerdict::Invalid(_) => return Some(played),
            TestCaseVerdict::Valid if played.record.life.crash => self.has_room("crash", VALID_KEPT),
            TestCaseVerdict::Valid => self.has_room("valid", VALID_KEPT),
            TestCaseVerdict::NotJudged(why) => self.has_room(why.name(), OTHERS_KEPT),
        };
        match is_kept {
            true => self.write(TEST_CASE, EventType::Ok, played.record.to_value()),
            false => self.tally.count(&played.record, &played.verdict),
        }
        None
    }

    /// Whether repeats have had their share of the time, and this test case has all that one of them needs.
    pub(super) fn looks_like_a_repeat(&self, Record { life: test_case, .. }: &Record) -> bool {
        let has = |form: &String| {
            test_case.schema_forms.contains(form)
                || test_case
                    .steps
                    .iter()
                    .any(|step| step.forms.split(' ').any(|it| it == form))
        };
        self.spent_on_repeats * REPEATS_SHARE > Duration::from_nanos(self.recorder.now())
            && self
                .seen
                .iter()
                .any(|(forms, crash, _)| *crash == test_case.crash && forms.iter().all(has))
    }

    pub(super) fn pass_over(&mut self) {
        self.tally.invalid += 1;
        self.tally.passed_over += 1;
    }

    /// Notes a violation whose shrinking `took` so long. Returns a line about it, if it is the first of its kind.
    pub(super) fn found(&mut self, found: Found, is_known: bool, took: Duration) -> Option<String> {
        let Played {
            record,
            verdict: TestCaseVerdict::Invalid(violation),
        } = found.smallest()
        else {
            return None;
        };
        let name = violation.anomaly.name();
        let is_first = match found.shrinking {
            Shrinking::Done => self
                .seen
                .insert((violation.forms.clone(), record.life.crash, name)),
            _ => self.has_room(if is_known { "known" } else { "not shrunk" }, OTHERS_KEPT),
        };
        if !is_first {
            self.tally.invalid += 1;
            self.spent_on_repeats += took;
            return None;
        }
        let parts = violation
            .forms
            .iter()
            .map(String::as_str)
            .chain(record.life.crash.then_some("a crash"));
        let size = counted(record.life.steps.len() as u64, "statement");
        let line = format!(
            "{name} in {size}{}",
            String::from_iter(parts.map(|it| format!(", {it}")))
        );
        match is_known {
            true => self.known.push(found),
            false => self.record(&found),
        }
        Some(line)
    }

    fn record(&mut self, found: &Found) {
        self.write(TEST_CASE, EventType::Ok, found.drawn.record.to_value());
        match (&found.shrunk, found.shrinking) {
            (Some(shrunk), _) => self.write(SHRINK, EventType::Ok, shrunk.record.to_value()),
            (None, Shrinking::NotRepeated) => self.write(SHRINK, EventType::Fail, Value::Null),
            (None, _) => {}
        }
        if self.first.as_ref().is_none_or(|first| found.shrinking < first.0) {
            self.first = Some((found.shrinking, found.smallest().record.life.clone()));
        }
    }

    pub(super) fn write_tally(&mut self) {
        if self.tally != Tally::default() {
            let tally = Tally {
                level: Some(self.level),
                ..std::mem::take(&mut self.tally)
            };
            self.write(TALLY, EventType::Ok, tally.to_value());
        }
    }

    pub(super) fn finish(&mut self) {
        for found in std::mem::take(&mut self.known) {
            self.record(&found);
        }
        self.write_tally();
    }
}
