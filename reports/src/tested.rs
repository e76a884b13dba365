//! How hard a run tested, and when a pass is weak for it. The thresholds stand here, and with their reasons in
//! docs/reports.md.

use partita_history::History;

use crate::outages::{Outages, outages};
use crate::run::{Summary, Tested};
use crate::write_ops::Writes;

/// From this length on, a stretch without success counts and is listed, in nanoseconds: a little longer than clients
/// that work as they should ever wait.
pub(crate) const STRETCH_NS_MIN: u64 = 500_000_000;

/// A pass is weak below this share of the rate that was asked for. Clients wait while a fault keeps the system from
/// answering, so under the default faults a half or a third is ordinary.
const RATE_SHARE_MIN: f64 = 0.25;
/// A pass is weak if for more than this share of the time nothing succeeded: who answers nothing can't answer wrongly.
/// Elections cost half a second to a second, and the default faults force one every two or three seconds.
const WITHOUT_SHARE_MAX: f64 = 0.45;
/// A pass is weak if fewer than this share of the planned faults were injected.
const FAULTS_SHARE_MIN: f64 = 0.5;

/// How hard a run tested whose rates, faults and checks are known; none where nothing was asked.
pub fn tested(summary: &Summary, history: &History) -> Option<Tested> {
    if history.is_empty() {
        return None;
    }
    let all = outages(history.operations(), u64::MAX, STRETCH_NS_MIN);
    let writes = Writes::of(&summary.checks, history).map(|writes| {
        let operations = history.operations().filter(|operation| writes.has(operation));
        outages(operations, u64::MAX, STRETCH_NS_MIN)
    });
    let rate = &summary.rate;
    let rate_share = (rate.asked > 0.0).then(|| rate.invoked / rate.asked);
    let mut why = Vec::new();
    if let Some(share) = rate_share.filter(|share| *share < RATE_SHARE_MIN) {
        why.push(format!("{:.0} % of the requested rate", 100.0 * share));
    }
    let is_long = |served: &&Outages| served.without_ns() as f64 > WITHOUT_SHARE_MAX * served.asked_ns as f64;
    if Some(&all).filter(is_long).is_some() {
        why.push(format!("no operation succeeded for {}", part(&all)));
    } else if let Some(writes) = writes.as_ref().filter(is_long) {
        why.push(format!("no write succeeded for {}", part(writes)));
    }
    let faults = summary.faults.values();
    let (planned, took) = faults.fold((0, 0), |(planned, took), count| {
        (planned + count.planned, took + count.took + count.uncertain)
    });
    if (took as f64) < FAULTS_SHARE_MIN * planned as f64 {
        why.push(format!("{took} of {planned} planned faults were injected"));
    }
    let ms = |ns: u64| ns / 1_000_000;
    Some(Tested {
        weakly: !why.is_empty(),
        why,
        rate_share,
        asked_ms: ms(all.asked_ns),
        without_success_ms: ms(all.without_ns()),
        longest_without_success_ms: ms(all.longest_ns),
        without_write_ms: writes.as_ref().map(|writes| ms(writes.without_ns())),
        longest_without_write_ms: writes.as_ref().map(|writes| ms(writes.longest_ns)),
    })
}

/// What to change so that a weak run tests more.
pub(crate) fn remedy(summary: &Summary, tested: &Tested) -> String {
    let without_ms = tested
        .without_success_ms
        .max(tested.without_write_ms.unwrap_or(0));
    let without = without_ms as f64 / tested.asked_ms.max(1) as f64;
    let has_faults = summary
        .faults
        .values()
        .any(|count| count.took + count.uncertain > 0);
    let is_slow = tested.rate_share.is_some_and(|share| share < RATE_SHARE_MIN);
    if without > WITHOUT_SHARE_MAX && has_faults {
        "give the system more time between faults: a longer --time-limit, a longer --nemesis-interval, or fewer faults \
         in the schedule"
            .into()
    } else if without > WITHOUT_SHARE_MAX {
        "see the clients' errors in the report; if they are timeouts, raise --operation-timeout".into()
    } else if is_slow {
        let reached = (2.0 * summary.rate.invoked).ceil();
        format!("raise --concurrency, or ask for what the system can do: --rate {reached}")
    } else {
        "see in the report why faults were skipped; if they met each other, raise --nemesis-interval".into()
    }
}

/// `10 of 21 s`.
fn part(served: &Outages) -> String {
    let (part, all) = (served.without_ns() as f64 / 1e9, served.asked_ns as f64 / 1e9);
    let digits = usize::from(all < 20.0);
    format!("{part:.digits$} of {all:.digits$} s")
}

#[cfg(test)]
mod tests {
    use partita_history::{Event, EventType, OpEvent, Value};

    use super::*;
    use crate::run::{FaultCount, Rate};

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
