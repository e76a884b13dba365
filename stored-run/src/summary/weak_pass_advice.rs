//! The stored form of how hard a run tested, and the advice for a weak pass. [`crate::measures`] decides both.

use crate::measures::{Effort, Strength};
use crate::{Summary, Tested};

impl Summary {
    /// The load and the faults of the run, from which follows how hard it tested.
    pub fn effort(&self) -> Effort {
        let planned = self.faults.values().map(|count| count.planned).sum();
        let injected = self
            .faults
            .values()
            .map(|count| count.took + count.uncertain)
            .sum();
        Effort::new(self.rate.asked, self.rate.invoked, planned, injected)
    }
}

impl From<Strength> for Tested {
    fn from(strength: Strength) -> Tested {
        let (all, writes, ms) = (strength.all, strength.writes.as_ref(), |ns: u64| ns / 1_000_000);
        Tested {
            weakly: !strength.weaknesses.is_empty(),
            why: strength.weaknesses,
            rate_share: strength.rate_share,
            asked_ms: ms(all.asked_ns),
            without_success_ms: ms(all.without_ns()),
            longest_without_success_ms: ms(all.longest_ns),
            without_write_ms: writes.map(|writes| ms(writes.without_ns())),
            longest_without_write_ms: writes.map(|writes| ms(writes.longest_ns)),
        }
    }
}

/// What to change so that a weak run tests more. There is nothing if only a check of the nodes has made it weak.
pub(crate) fn remedy(summary: &Summary, tested: &Tested) -> Option<String> {
    let outages_ms = tested
        .without_success_ms
        .max(tested.without_write_ms.unwrap_or(0));
    let outage_share = outages_ms as f64 / tested.asked_ms.max(1) as f64;
    summary.effort().remedy_of_load(outage_share, tested.rate_share)
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, EventType, History, OpEvent, Value};

    use super::*;
    use crate::{FaultCount, Rate};

    fn tested(summary: &Summary, history: &History) -> Option<Tested> {
        summary
            .effort()
            .strength(&summary.checks, history)
            .map(Tested::from)
    }

    /// Twenty operations a second for so many seconds, of which those of the first seconds time out.
    fn history(out_s: u64, all_s: u64) -> History {
        let mut history = History::default();
        for at in (0..all_s * 1_000).step_by(50) {
            let ended = if at < out_s * 1_000 {
                EventType::Info
            } else {
                EventType::Ok
            };
            for (kind, ms) in [(EventType::Invoke, at), (ended, at + 40)] {
                let event = OpEvent {
                    index: 0,
                    time: ms * 1_000_000,
                    process: at,
                    kind,
                    f: "write".into(),
                    key: None,
                    value: Value::Int(1),
                    observed: None,
                    node: None,
                    error: None,
                };
                history.push(Event::Op(event)).unwrap();
            }
        }
        history
    }

    fn summary(asked: f64, invoked: f64, planned: u64, took: u64) -> Summary {
        let count = FaultCount {
            planned,
            took,
            ..FaultCount::default()
        };
        Summary {
            rate: Rate {
                asked,
                invoked,
                ok: invoked,
            },
            faults: [("kill".to_owned(), count)].into(),
            ..Summary::default()
        }
    }

    #[test]
    fn a_pass_is_weak_for_each_of_these() {
        let why = |summary: &Summary, history: &History| {
            let tested = tested(summary, history).unwrap();
            assert_eq!(tested.weakly, !tested.why.is_empty());
            tested.why.join(", ")
        };
        let ordinary = summary(500.0, 190.0, 4, 4);
        assert_eq!(why(&ordinary, &history(6, 21)), "");
        assert_eq!(
            why(&summary(500.0, 63.0, 4, 4), &history(10, 21)),
            "13 % of the requested rate, no operation succeeded for 10 of 21 s"
        );
        assert_eq!(
            why(&summary(500.0, 190.0, 9, 3), &history(0, 5)),
            "3 of 9 planned faults were injected"
        );
        assert_eq!(
            why(&summary(0.0, 3.0, 0, 0), &history(0, 5)),
            "",
            "nothing was asked for"
        );
        assert_eq!(tested(&ordinary, &History::default()), None);
    }

    #[test]
    fn a_weak_pass_says_what_to_change() {
        for (summary, history, expected) in [
            (
                summary(500.0, 63.0, 4, 4),
                history(10, 21),
                "a longer --time-limit",
            ),
            (summary(500.0, 63.0, 0, 0), history(10, 21), "--operation-timeout"),
            (summary(500.0, 63.0, 4, 4), history(0, 5), "--rate 126"),
            (
                summary(500.0, 190.0, 9, 3),
                history(0, 5),
                "why faults were skipped",
            ),
        ] {
            let tested = tested(&summary, &history);
            let summary = Summary {
                tested,
                verdict: partita_checker::Verdict::Valid,
                ..summary
            };
            let weakness = summary.weakness().unwrap();
            assert!(weakness.contains(expected), "{weakness}");
        }
    }

    #[test]
    fn reads_alone_do_not_make_a_strong_pass() {
        let mut history = history(10, 21);
        for at in (0..21_000).step_by(70) {
            for (kind, ms) in [(EventType::Invoke, at), (EventType::Ok, at + 1)] {
                let event = OpEvent {
                    index: 0,
                    time: ms * 1_000_000,
                    process: 1_000_000,
                    kind,
                    f: "read".into(),
                    key: None,
                    value: Value::Int(1),
                    observed: None,
                    node: None,
                    error: None,
                };
                history.push(Event::Op(event)).unwrap();
            }
        }
        let mut summary = summary(500.0, 190.0, 0, 0);
        assert!(
            !tested(&summary, &history).unwrap().weakly,
            "which are the writes is not known"
        );
        summary.checks = vec![partita_checker::Analysis {
            model: "register".into(),
            ..partita_checker::Analysis::default()
        }];
        let tested = tested(&summary, &history).unwrap();
        assert_eq!(tested.why, ["no write succeeded for 10 of 21 s"]);
        assert_eq!(
            (tested.without_success_ms, tested.without_write_ms),
            (0, Some(10_040))
        );
    }
}
