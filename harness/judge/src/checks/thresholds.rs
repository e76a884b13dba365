//! Checks the [figures](crate::gossip_stats) of a run against the thresholds in its plan.

use partita_history::object;
use partita_stored_run::CheckOutcome::{self, Invalid, Undecided};
use partita_stored_run::{EndReason, Held};

use super::Case;
use crate::actual_message_latency::LATENESS_MAX;
use crate::gossip_stats::{Figures, StableLatency};

pub(super) fn availability(run: &Case<'_>) -> Option<CheckOutcome> {
    let least = run.evidence.expected.thresholds.availability?;
    Some(judge(run, "the availability", |figures| {
        let it = figures.availability?;
        let text = match least < 1.0 {
            true => format!("{}, and a share of {least} must", it.describe()),
            false => format!("{}, and all must", it.describe()),
        };
        if it.ok_fraction >= least {
            return Some(Held::new(text, "over", it.invoked, "operation").into());
        }
        let errors = run
            .history
            .operations()
            .filter(|operation| operation.f != object::CRASH);
        let first = errors.filter_map(|it| Some((it.f, it.node?, it.error?))).next();
        let first = first.map_or(String::new(), |(f, node, error)| {
            format!(
                "; the first error was for `{f}` at {node}: {}",
                partita_history::printable(error)
            )
        });
        Some(Invalid(format!("availability is too low: {text}{first}")))
    }))
}

pub(super) fn messages(run: &Case<'_>) -> Option<CheckOutcome> {
    let most = run.evidence.expected.thresholds.max_msgs_per_op?;
    Some(judge(run, "the number of messages per operation", |figures| {
        let messages = figures.messages?;
        let per_op = messages.servers.per_op?;
        let text = format!("servers sent {per_op:.2} messages per operation, and the limit is {most}");
        Some(if per_op <= most {
            Held::new(text, "over", messages.operations, "operation").into()
        } else {
            Invalid(format!("too many messages: {text}"))
        })
    }))
}

pub(super) fn median_latency(run: &Case<'_>) -> Option<CheckOutcome> {
    let most = run.evidence.expected.thresholds.max_median_latency_ms?;
    Some(latency(run, "the median stable latency", most, |it| it.median_ms))
}

pub(super) fn stable_latency(run: &Case<'_>) -> Option<CheckOutcome> {
    let most = run.evidence.expected.thresholds.max_stable_latency_ms?;
    Some(latency(run, "the greatest stable latency", most, |it| it.max_ms))
}

fn latency(run: &Case<'_>, name: &str, most: u64, pick: fn(StableLatency) -> u64) -> CheckOutcome {
    judge(run, name, |figures| {
        let latency = pick(figures.stable_latency?);
        let text = format!("{name} is {latency} ms, and the limit is {most} ms");
        let lateness = run.evidence.nodes.messages.and_then(|stats| stats.lateness);
        let late = lateness.map(|(_, p99)| p99).filter(|&p99| p99 > LATENESS_MAX);
        // An element passes each node once at most, and has no time for more hops than its latency allows.
        let hops = (run.evidence.run.nodes.len() as u64)
            .min(latency / run.evidence.expected.thresholds.latency_ms.max(1));
        Some(match late.map(|late| late.as_millis() as u64) {
            _ if latency <= most => {
                Held::new(text, "over", run.evidence.load.ok, "successful operation").into()
            }
            Some(late) if latency - most <= late * hops => Undecided(format!(
                "not judged: {text}, but this machine was too busy, and delivered messages up to {late} ms late"
            )),
            _ => Invalid(format!("too slow: {text}")),
        })
    })
}

/// A threshold whose figure is missing never passes.
fn judge(run: &Case<'_>, name: &str, compare: impl Fn(&Figures) -> Option<CheckOutcome>) -> CheckOutcome {
    if run.evidence.ended() != EndReason::TimeLimit {
        return Undecided(format!("{name} was not judged, because the load ended early"));
    }
    let outcome = run.measured.figures.as_ref().and_then(compare);
    outcome.unwrap_or_else(|| Undecided(format!("{name} could not be measured")))
}
