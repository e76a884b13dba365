//! Shows how shrinking goes: in one line that a terminal rewrites, and now and then in a log.

use std::cell::Cell;
use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};

use crate::plan::Plan;
use crate::reproduce::shrink::Progress;
use crate::run::progress::Progress as Console;
use crate::text::units::counted;

/// A log gets the line after this long, and then after twice as long each time, up to [`LOG_EVERY_MAX`].
const LOG_AFTER: Duration = Duration::from_secs(15);
const LOG_EVERY_MAX: Duration = Duration::from_secs(120);

pub(super) struct StatusLine<'a> {
    console: &'a Console,
    /// How many characters fit on a line. A terminal can't rewrite one that has wrapped.
    width: usize,
    began: Instant,
    /// When a log gets its next line.
    next: Cell<Duration>,
}

impl<'a> StatusLine<'a> {
    pub(super) fn new(console: &'a Console, width: usize) -> StatusLine<'a> {
        StatusLine {
            console,
            width: width.saturating_sub(1),
            began: Instant::now(),
            next: Cell::new(LOG_AFTER),
        }
    }

    pub(super) fn show(&self, progress: &Progress<'_>) {
        let (text, elapsed) = (text(progress), self.began.elapsed());
        if !matches!(progress, Progress::Status { .. }) {
            self.console.line(&text);
        } else if stderr().is_terminal() {
            self.console
                .for_now(&String::from_iter(text.chars().take(self.width)));
        } else if elapsed >= self.next.get() {
            self.next.set(elapsed + elapsed.min(LOG_EVERY_MAX));
            self.console.line(&text);
        }
    }
}

impl Drop for StatusLine<'_> {
    fn drop(&mut self) {
        self.console.make_room();
    }
}

pub(in crate::cli) fn text(progress: &Progress<'_>) -> String {
    match *progress {
        Progress::Begins(time) => format!(
            "repeating and shrinking have {}; Ctrl-C keeps the smallest plan so far",
            humantime::format_duration(time)
        ),
        Progress::Trimmed { faults, of } => format!(
            "{faults} of {} had not struck before the violation; the search begins with the rest",
            counted(of as u64, "fault")
        ),
        Progress::Status { what, runs, best } => {
            format!("after {}: {}; {what}", counted(runs, "run"), size(best))
        }
        Progress::CutShort => "the search ends early, so a smaller plan may exist".to_owned(),
        Progress::Broke(why) => format!("a run broke, so no more are made: {why}"),
    }
}

fn size(plan: &Plan) -> String {
    if let Some(steps) = &plan.steps {
        return counted(steps.len() as u64, "step");
    }
    let load = match &plan.requests {
        Some(requests) => counted(requests.len() as u64, "request"),
        None => format!("{:.1} s", plan.time_limit_ms as f64 / 1000.0),
    };
    format!(
        "{}, {}, {}, {load}",
        counted(plan.faults.len() as u64, "fault"),
        counted(plan.nodes.len() as u64, "node"),
        counted(plan.concurrency.into(), "client")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_told_on_the_way() {
        let best = &crate::plan::tests::plan("partition");
        let lines = [
            Progress::Begins(Duration::from_secs(300)),
            Progress::Trimmed { faults: 5, of: 15 },
            Progress::Status {
                what: "trying fewer faults",
                runs: 12,
                best,
            },
            Progress::CutShort,
            Progress::Broke("no network"),
        ];
        assert_eq!(
            lines.each_ref().map(text),
            [
                "repeating and shrinking have 5m; Ctrl-C keeps the smallest plan so far",
                "5 of 15 faults had not struck before the violation; the search begins with the rest",
                "after 12 runs: 15 faults, 5 nodes, 10 clients, 30.0 s; trying fewer faults",
                "the search ends early, so a smaller plan may exist",
                "a run broke, so no more are made: no network",
            ]
        );
    }
}
