//! The moments of a recorded test case at which a fault could have struck, and the steps that make it strike there. It does no I/O.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_generator::failpoints::THEN;
use partita_nemesis::disk::{Extent, RecordedCall, Tree};
use partita_nemesis::fault::{self, Failpoint};

use crate::plan::{FaultStep, TestCaseStep, failpoints};

/// What ties a test case to the recording of its disk.
#[derive(Debug, Default)]
pub(super) struct Marks {
    /// From each of these positions on, the history has so many events. A call counts before it is sent, and its answer only after it
    /// has come. So a crash is never blamed for an answer that it would have prevented.
    pub(super) events: Vec<(usize, usize)>,
    pub(super) spans: Vec<Span>,
}

/// A part of a test case in which steps can have one more fault. They can't while another waits for its call.
#[derive(Clone, Debug)]
pub(super) struct Span {
    pub(super) positions: Range<usize>,
    /// How many steps had begun by its end.
    pub(super) steps: usize,
    pub(super) during: During,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum During {
    /// The last of its steps.
    Step,
    /// The instant after that.
    Rest,
    /// The instant after the last of its steps, while the failed call of the step at this position is in force.
    FailedCall(usize),
    /// The restart after the crash of this step.
    Recovery(usize),
}

#[derive(Clone, Debug)]
pub(super) struct Moment<'a> {
    pub(super) span: &'a Span,
    /// The calls that a failpoint counts, up to the one at which it strikes. There are none between two steps.
    calls: &'a [RecordedCall],
    pub(super) is_after: bool,
    /// Whether its step makes such a call again, as a compaction does for its next table.
    pub(super) comes_again: bool,
}

impl<'a> Moment<'a> {
    pub(super) fn call(&self) -> Option<&'a RecordedCall> {
        self.calls.last()
    }

    pub(super) fn position(&self) -> usize {
        match self.call() {
            Some(call) if self.is_after => call.positions.end,
            Some(call) => call.positions.start,
            None => self.span.positions.end,
        }
    }

    fn failpoint(&self) -> Option<Failpoint> {
        let (call, earlier) = self.calls.split_last()?;
        Some(Failpoint::at(earlier, call, self.is_after))
    }
}

/// A data directory that a crash could have left.
#[derive(Clone)]
pub(super) struct CrashState {
    pub(super) tree: Tree,
    /// How many events the test case had by then.
    pub(super) events: usize,
    /// How often the node had been started, which decides its next options.
    pub(super) starts: usize,
    /// Says which bit is flipped, if one is. The store may then answer with errors, and the events end with its restart.
    pub(super) damage: Option<String>,
}

/// A test case that is over.
pub(super) struct Lived {
    /// A fault that never struck is `None`.
    pub(super) steps: Vec<Option<TestCaseStep>>,
    pub(super) marks: Marks,
    pub(super) calls: Vec<RecordedCall>,
    /// The positions at which the node was started.
    pub(super) starts: Vec<usize>,
}

impl Lived {
    fn calls_in(&self, span: &Span) -> &[RecordedCall] {
        let Range { mut start, end } = span.positions;
        if let During::Recovery(_) = span.during {
            // After several starts, it is not known which one a failpoint would follow.
            start = match self.starts[self.starts_by(start)..self.starts_by(end)] {
                [only] => only,
                _ => end,
            };
        }
        let before = |position| self.calls.partition_point(|it| it.positions.start < position);
        &self.calls[before(start)..before(end)]
    }

    /// All after so many steps.
    pub(super) fn moments(&self, after: usize) -> Vec<Moment<'_>> {
        let mut moments = Vec::new();
        for span in self.marks.spans.iter().filter(|it| it.steps > after) {
            if let During::Rest | During::FailedCall(_) = span.during {
                moments.push(Moment {
                    span,
                    calls: &[],
                    is_after: false,
                    comes_again: false,
                });
            }
            let (calls, mut later) = (self.calls_in(span), BTreeSet::new());
            for (at, call) in calls.iter().enumerate().rev() {
                let (calls, comes_again) = (&calls[..=at], !later.insert(call.point.place()));
                moments.extend([false, true].map(|is_after| Moment {
                    span,
                    calls,
                    is_after,
                    comes_again,
                }));
            }
        }
        moments
    }

    pub(super) fn starts_by(&self, position: usize) -> usize {
        self.starts.partition_point(|&it| it <= position)
    }

    pub(super) fn events_by(&self, position: usize) -> usize {
        let events = &self.marks.events;
        let known = &events[..events.partition_point(|it| it.0 <= position)];
        known.last().map_or(0, |it| it.1)
    }

    /// The earlier fault of which a crash in this span is a part.
    pub(super) fn fault_of(&self, span: &Span) -> Option<(usize, &FaultStep)> {
        let (During::FailedCall(at) | During::Recovery(at)) = span.during else {
            return None;
        };
        match &self.steps[at] {
            Some(TestCaseStep::Fault(step)) => Some((at, step)),
            _ => None,
        }
    }

    /// What the store is at in this span, as in `batch`, `maintain("flush")` or `kill`.
    pub(super) fn activity(&self, span: &Span) -> &str {
        match (span.during, &self.steps[span.steps - 1]) {
            (During::Recovery(_), _) | (_, None) => "recovery",
            (_, Some(TestCaseStep::Call(text)))
                if text.starts_with(partita_history::ordered_map::MAINTAIN) =>
            {
                text
            }
            (_, Some(step)) => step.function(),
        }
    }

    /// What this crash takes from the disk. As a part of an earlier fault, it has no seed of its own.
    pub(super) fn loss(&self, moment: &Moment<'_>, crash: &FaultStep) -> Option<Extent> {
        match (moment.span.during, self.fault_of(moment.span)) {
            (During::Recovery(_), Some((_, first))) => fault::loss(&first.fault, first.seed + 1, false),
            (_, Some((_, failed))) => fault::loss(&crash.fault, failed.seed, true),
            (_, None) => fault::loss(&crash.fault, crash.seed, false),
        }
    }

    /// The steps up to this moment, with a fault that strikes then.
    pub(super) fn steps_with(&self, moment: &Moment<'_>, mut fault: FaultStep) -> Vec<TestCaseStep> {
        let mut steps = self.steps[..moment.span.steps].to_vec();
        match (self.fault_of(moment.span), moment.failpoint()) {
            (None, None) => steps.push(Some(TestCaseStep::Fault(fault))),
            (None, Some(failpoint)) => {
                fault.settings = failpoints::with(&fault.settings, failpoint.to_string());
                steps.insert(steps.len() - 1, Some(TestCaseStep::Fault(fault)));
            }
            (Some((at, first)), failpoint) => {
                let settings = match Failpoint::of(&first.settings).zip(failpoint) {
                    Some((own, next)) => failpoints::with(&first.settings, own.and_then(next).to_string()),
                    None => failpoints::with_word(&first.settings, THEN, fault.fault),
                };
                steps[at] = Some(TestCaseStep::Fault(FaultStep {
                    settings,
                    ..first.clone()
                }));
            }
        }
        steps.into_iter().flatten().collect()
    }

    /// The steps after this moment, until so many of them have used the disk.
    pub(super) fn later_steps(
        &self,
        moment: &Moment<'_>,
        writing: usize,
    ) -> impl Iterator<Item = &TestCaseStep> {
        let first = moment.span.steps;
        let mut later = self
            .marks
            .spans
            .iter()
            .filter(|it| it.steps > first && !self.calls_in(it).is_empty());
        let end = later.nth(writing - 1).map_or(self.steps.len(), |it| it.steps);
        self.steps[first..end].iter().flatten()
    }
}
