//! One fault, or one thing that it hit, as a clause.

use partita_history::{FaultEvent, FaultOutcome, clock};
use partita_stored_run::cause::{CLIENTS, CauseFiles};
use partita_stored_run::hit::{Exchange, Message, Stall, What};
use partita_stored_run::timeline::leads;
use partita_stored_run::traffic::{self, DUE_US, Fate};

use crate::display;

/// How much of a message or a log line stands in a sentence, in characters.
const QUOTE_MAX: usize = 110;
/// A message that was under way for so long is told as late, in microseconds.
const LATE_US: u64 = 10_000;

/// A fault in terms of its event, if it has just one.
pub(super) fn with_event(cause_files: &CauseFiles, injected: &FaultEvent) -> String {
    let id = injected.value.id;
    let is_pinned = cause_files.pinned_hit(id).is_some();
    match cause_files.only_hit(id).map(|it| &it.what) {
        None => in_one_function(cause_files, id).unwrap_or_else(|| fault(injected)),
        Some(What::Stall(it)) if is_pinned => stall(it),
        Some(What::Stall(it)) => format!("{}, and {}", fault(injected), stall(it)),
        Some(What::Exchange(it)) if is_pinned && nodes_were(injected).is_none() => {
            format!("{} ({}){}", fate(it), injected.f, again(it))
        }
        Some(What::Exchange(it)) => format!("{}, and {}{}", fault(injected), fate(it), again(it)),
    }
}

/// All stalls of a fault, if they were in the same function.
fn in_one_function(cause_files: &CauseFiles, id: u64) -> Option<String> {
    let stalls = Vec::from_iter(cause_files.hits.iter().filter_map(|hit| match &hit.what {
        What::Stall(it) if hit.fault == id => Some(it),
        _ => None,
    }));
    let longest = stalls.iter().max_by_key(|it| it.us)?;
    let function = longest
        .function
        .as_ref()
        .filter(|_| stalls.iter().all(|it| it.function == longest.function))?;
    let nodes = Vec::from_iter(std::collections::BTreeSet::from_iter(
        stalls.iter().map(|it| it.node.as_str()),
    ));
    Some(format!(
        "threads of {} were held for up to {} in `{}`",
        nodes.join(", "),
        span(longest.us),
        display::clip(function, QUOTE_MAX)
    ))
}

/// What it did to processes or disks, with its failpoint.
pub(super) fn nodes_were(fault: &FaultEvent) -> Option<&str> {
    let were = fault.value.effect.as_ref()?.nodes_were.as_str();
    (!were.is_empty() && !fault.value.nodes.is_empty()).then_some(were)
}

/// `the leader n1 was killed`
pub(super) fn fault(fault: &FaultEvent) -> String {
    let value = &fault.value;
    let is_leader = |node: &String| value.roles.get(node).is_some_and(|role| leads(role));
    let is_sure = value.outcome == Some(FaultOutcome::Confirmed);
    let Some(were) = nodes_were(fault) else {
        let verb = if is_sure {
            "there was"
        } else {
            "there may have been"
        };
        let what = (!value.what.is_empty()).then(|| format!(" ({})", display::clip(&value.what, QUOTE_MAX)));
        let leader = value.nodes.iter().find(|it| is_leader(it));
        let leader = leader.map_or(String::new(), |node| format!(" when {node} led"));
        return format!(
            "{verb} {}{}{leader}",
            display::a(&fault.f),
            what.unwrap_or_default()
        );
    };
    let (who, verb) = match &value.nodes[..] {
        [one] if is_leader(one) => (format!("the leader {one}"), "was"),
        [one] => (one.clone(), "was"),
        [others @ .., last] if others.len() < 5 => (format!("{} and {last}", others.join(", ")), "were"),
        many => (format!("{} nodes", many.len()), "were"),
    };
    let verb = if is_sure { verb } else { "may have been" };
    format!("{who} {verb} {}", display::clip(were, display::WHY_CHARS_MAX))
}

/// `a thread of n2 was held for 2 s as it logged "election won"`
pub(crate) fn stall(stall: &Stall) -> String {
    let place = match (&stall.function, &stall.logged) {
        (Some(function), _) => format!("in `{}`", display::clip(function, QUOTE_MAX)),
        (_, Some(words)) => format!("as it logged \"{}\"", display::clip(words, QUOTE_MAX)),
        _ => format!("at a call of {}", stall.call),
    };
    format!(
        "a thread of {} was held for {} {place}",
        stall.node,
        span(stall.us)
    )
}

fn fate(exchange: &Exchange) -> String {
    let (client, server) = (party(&exchange.client), &exchange.server);
    let quoted = |it: &Message| format!("`{}`", display::clip(&it.text, QUOTE_MAX));
    let (request, was_asked) = (&exchange.request, exchange.request.bytes > 0);
    let asked = format!("{client}'s request {}", quoted(request));
    let answer = |reply| match was_asked {
        true => format!("{server}'s reply to {}", quoted(request)),
        false => format!("{server}'s message {}", quoted(reply)),
    };
    let reply = exchange.reply.as_ref();
    match (reply, late(request), reply.and_then(late)) {
        _ if was_asked && request.arrived_us.is_none() => format!("{asked} never reached {server}"),
        (Some(reply), ..) if reply.arrived_us.is_none() => {
            format!("{} never reached {client}", answer(reply))
        }
        (Some(reply), there, Some(back)) if there <= Some(back) => {
            format!("{} took {} to reach {client}", answer(reply), span(back))
        }
        (_, Some(there), _) => format!("{asked} took {} to reach {server}", span(there)),
        (Some(reply), ..) => format!("{} reached {client}'s socket", answer(reply)),
        (None, ..) => format!("{asked} reached {server}, which sent no reply"),
    }
}

fn again(exchange: &Exchange) -> String {
    let told = |_| format!(", and {} sent the same request again", party(&exchange.client));
    exchange.again_us.map(told).unwrap_or_default()
}

/// What follows the name of a message's receiver, unless it arrived at once.
pub(crate) fn delivery(message: &traffic::Message) -> String {
    match (message.fate(), message.took_us().zip(message.arrived_us)) {
        (Fate::Late, Some((took, at))) => format!(
            " (late by {}, arrived at {})",
            span(took),
            clock(at.saturating_mul(1_000), 3)
        ),
        // One that was sent just before a cut was lifted must not seem to have passed the cut.
        (Fate::Prompt, Some((DUE_US.., at))) => {
            format!(" (arrived at {})", clock(at.saturating_mul(1_000), 3))
        }
        (Fate::Lost, _) => " (lost)".to_owned(),
        (Fate::Undelivered, _) => " (not delivered)".to_owned(),
        _ => String::new(),
    }
}

/// For how long a message was under way, if that was long.
pub(super) fn late(message: &Message) -> Option<u64> {
    Some(message.arrived_us?.abs_diff(message.sent_us)).filter(|&us| us >= LATE_US)
}

/// The clients' connections can't be told apart, so it is never "the" client.
fn party(name: &str) -> &str {
    if name == CLIENTS { "a client" } else { name }
}

/// `2 s`, `1.6 s`, `493 ms`
pub(super) fn span(us: u64) -> String {
    match us {
        ..1_000 => format!("{us} µs"),
        1_000..1_000_000 => format!("{} ms", us / 1_000),
        _ => format!("{} s", (us / 100_000) as f64 / 10.0),
    }
}
