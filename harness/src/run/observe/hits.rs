//! Writes `hits.jsonl`: what the faults of a run have hit, in words that may be passed on.

use std::path::Path;
use std::time::Instant;

use partita_history::{FaultEvent, FaultOutcome, FaultPhase, jsonl};
use partita_nemesis::event::{Event, Kind, has_words};
use partita_nemesis::hits::{self as raw, Cause};
use partita_nemesis::{Cluster, fault};
use partita_secrets::patterns;
use partita_stored_run::RunFile;
use partita_stored_run::hit::{Exchange, Hit, Message, Stall, What};

use super::seen::TimeZero;
use crate::wire::{self, peers::Decoder};

/// How many words of a log line or a request make an event. More would often be data, or change with the next edit.
const WORDS_MAX: usize = 4;
const REPLY_WORDS_MAX: usize = 3;
/// What loggers put around a message.
const FRAME: &str = "trace debug dbg info inf notice warn warning wrn error err level lvl time ts timestamp logger caller msg message utc \
                     jan feb mar apr may jun jul aug sep oct nov dec";
/// The system calls that mean the same in another build. Those by which threads wait don't.
const TELLING_CALLS: [&str; 8] = [
    "fsync",
    "fdatasync",
    "pwrite64",
    "openat",
    "connect",
    "accept4",
    "sendto",
    "sendmsg",
];

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|it| it.len() > 1 && it.chars().all(char::is_alphabetic))
}

/// The first of these words that the bytes have, without those that may be a part of an id.
fn telling<'a>(words: impl Iterator<Item = &'a str>, bytes: &[u8], most: usize) -> Vec<String> {
    let mut found = Vec::new();
    for word in words.filter(|it| *it == "add" || !it.chars().all(|c| matches!(c, 'a'..='f'))) {
        found.push(word.to_owned());
        if found.len() > most || !has_words(bytes, &found) {
            found.pop();
        }
    }
    found
}

fn event(kind: Kind, words: Vec<String>, reply_words: Vec<String>) -> Option<String> {
    Some(
        Event {
            kind,
            count: 1,
            words,
            reply_words,
        }
        .to_string(),
    )
}

fn event_of_stall(call: &str, line: Option<&str>) -> Option<String> {
    let Some(line) = line else {
        return event(Kind::Call, vec![call.into()], Vec::new()).filter(|_| TELLING_CALLS.contains(&call));
    };
    let masked = patterns::mask(line);
    let message = ["\"msg\"", "msg=", "\"message\""]
        .iter()
        .find_map(|it| masked.split_once(it))
        .map_or(&*masked, |it| it.1);
    let own = words(message).filter(|word| !FRAME.split(' ').any(|it| it.eq_ignore_ascii_case(word)));
    event(Kind::Log, telling(own, line.as_bytes(), WORDS_MAX), Vec::new())
}

/// The long stalls so far. Only the process that has injected the faults knows them.
pub(crate) fn stalls(cluster: &Cluster, began: Instant) -> Vec<Hit> {
    let hit = |it: raw::Stalled| Hit {
        fault: it.fault,
        at_us: it.at.saturating_duration_since(began).as_micros() as i64,
        // A stall in a function has none, since it may have been at a lock. Its fault shrinks to the function instead.
        event: event_of_stall(&it.call, it.line.as_deref()),
        what: What::Stall(Stall {
            node: cluster.name(it.node).into(),
            us: it.length.as_micros() as u64,
            logged: it
                .line
                .map(|line| Vec::from_iter(words(&patterns::mask(&line))).join(" ")),
            call: it.call,
            function: it.function,
        }),
    };
    cluster.take_stalls().into_iter().map(hit).collect()
}

/// The events of faults in a run. It has none if it was stopped before its load.
pub(crate) fn faults(run: &Path) -> Vec<FaultEvent> {
    let text = std::fs::read(RunFile::Faults.of(run)).unwrap_or_default();
    jsonl::read(text.as_slice(), true).map_or(Vec::new(), |it| it.faults)
}

/// `zero` is when the load began, in the time of the exchange.
fn of_exchange(it: &raw::Exchange, cluster: &Cluster, faults: &[FaultEvent], zero: i64) -> Option<Hit> {
    let (us, at) = (
        |time: i64| (time - zero) / 1_000,
        u64::try_from(it.at - zero).ok()?,
    );
    let (client, server) = (cluster.name_at(it.ends[0])?, cluster.name_at(it.ends[1])?);
    // An injection is recorded once it is over, and says when it began.
    let mut at_work = faults.iter().filter(|it| {
        it.value.phase == FaultPhase::Injected
            && it.value.outcome != Some(FaultOutcome::Skipped)
            && (it.value.started..=it.time + 1_000_000).contains(&at)
    });
    let fault = match it.cause {
        Cause::Link(fault) | Cause::Trap(fault) => fault,
        Cause::Reset => {
            let links = [format!("{client}>{server}"), format!("{server}>{client}")];
            let resets = |it: &FaultEvent| fault::find(&it.f).is_some_and(|it| it.facts().needs_connections);
            at_work
                .find(|it| resets(it) && links.iter().any(|link| it.value.links.contains(link)))?
                .value
                .id
        }
        Cause::Kill(node) => {
            let node = cluster.name_at(node)?.to_owned();
            let crashes = |it: &FaultEvent| fault::find(&it.f).is_some_and(|it| it.facts().crash_rank > 0);
            at_work
                .find(|it| crashes(it) && it.value.nodes.contains(&node))?
                .value
                .id
        }
    };
    let [request, reply] = &it.messages;
    let [asked, answered] = wire::texts(&it.earlier, &request.bytes, &reply.bytes);
    let answered = if patterns::mentions(&it.pipelined) {
        "***".to_owned()
    } else {
        answered
    };
    let own = telling(words(&asked), &request.bytes, WORDS_MAX);
    let is_served = request.length == 0
        || request
            .arrived
            .is_some_and(|arrived| arrived <= it.at || matches!(it.cause, Cause::Reset | Cause::Kill(_)));
    let event = match is_served {
        true => event(
            Kind::Reply,
            own,
            telling(words(&answered), &reply.bytes, REPLY_WORDS_MAX),
        ),
        false => event(Kind::Request, own, Vec::new()),
    };
    let opening = it.earlier.first().map_or(&request.bytes, |it| &it[0]);
    // A stream goes on while it is held up. What was hit is its beginning.
    let went_on = |own: &raw::Message| {
        std::ptr::eq(own, reply) && is_served && matches!(it.cause, Cause::Link(_)) && own.sent > it.at
    };
    let is_stream = Decoder::new(opening).is_stream();
    let names = |own: &raw::Message| {
        let all = Decoder::new(opening).read(&own.bytes, own.length as usize);
        let names = Vec::from_iter(all.iter().map(|it| it.name()));
        (is_stream || all.iter().any(|it| it.purpose.is_some())).then(|| match &names[..] {
            [first, _, ..] if went_on(own) => format!("{first}; and later messages"),
            all => all.join("; "),
        })
    };
    // The messages of a stream are no reply to the request that opened it long ago.
    let unasked = raw::Message::default();
    let request = if is_stream && is_served && !reply.bytes.starts_with(b"HTTP/") && reply.length > 0 {
        &unasked
    } else {
        request
    };
    let asked = if request.length == 0 { String::new() } else { asked };
    let message = |own: &raw::Message, text| Message {
        text: names(own).filter(|_| own.length > 0).unwrap_or(text),
        bytes: own.length,
        // A server may speak first.
        sent_us: us(if own.length == 0 {
            reply.sent
        } else if went_on(own) {
            it.at
        } else {
            own.sent
        }),
        arrived_us: if own.length == 0 {
            Some(reply.sent)
        } else {
            own.arrived
        }
        .map(us),
    };
    let exchange = Exchange {
        client: client.into(),
        server: server.into(),
        request: message(request, asked),
        reply: (reply.length > 0).then(|| message(reply, answered)),
        again_us: it.again.filter(|_| request.length > 0).map(us),
    };
    Some(Hit {
        fault,
        at_us: us(it.at),
        what: What::Exchange(exchange),
        event,
    })
}

/// Writes the file, unless nothing was hit.
pub(crate) fn write(
    run: &Path,
    cluster: &Cluster,
    mut hits: Vec<Hit>,
    zero: Option<TimeZero>,
) -> anyhow::Result<()> {
    if let Some(((exchanges, origin), zero)) = cluster.take_exchanges().zip(zero) {
        let (faults, zero) = (faults(run), (zero.instant - origin).as_nanos() as i64);
        let (trapped, others): (Vec<_>, Vec<_>) = exchanges
            .iter()
            .partition(|it| matches!(it.cause, Cause::Trap(_)));
        let hit = |it: &&raw::Exchange| of_exchange(it, cluster, &faults, zero);
        hits.extend(trapped.iter().filter_map(hit));
        // A kill breaks other connections too, but it has waited for one.
        hits.extend(
            others
                .iter()
                .filter_map(hit)
                .filter(|hit| trapped.iter().all(|it| it.cause != Cause::Trap(hit.fault))),
        );
    }
    if hits.is_empty() {
        return Ok(());
    }
    hits.sort_by_key(|it| it.at_us);
    let lines = hits.iter().map(|it| Ok(serde_json::to_string(it)? + "\n"));
    Ok(RunFile::Hits.write(run, lines.collect::<anyhow::Result<String>>()?)?)
}

/// Reads the hits of a run.
pub(crate) fn read(run: &Path) -> Vec<Hit> {
    partita_stored_run::read_records(&RunFile::Hits.of(run), &mut Vec::new()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_event_of_a_line_has_neither_its_frame_nor_its_data() {
        for (line, expected) in [
            (
                "2026-01-02T03:04:05Z [INFO]  raft: election won: term=7 tally=2",
                "log: raft election won term",
            ),
            (
                r#"{"level":"info","caller":"rafthttp/peer.go:1","msg":"fade became leader"}"#,
                "log: became leader",
            ),
            ("login password=swordfish", "log: login password"),
        ] {
            assert_eq!(event_of_stall("write", Some(line)).unwrap(), expected);
        }
        assert_eq!(event_of_stall("futex", None), None);
    }
}
