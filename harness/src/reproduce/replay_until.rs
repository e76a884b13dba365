//! Repeats a run in virtual time up to a moment, and gathers what happened just before it. Times are microseconds since the load began.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_history::{FaultOutcome, FaultPhase, History, Operation, Outcome, clock, counted};
use partita_stored_run::EndReason;
use partita_stored_run::hit::{Hit, Message, What};

use crate::plan::Until;
use crate::reproduce::exact_replay;
use crate::run::finish::message_diagram;
use crate::run::job::Job;
use crate::run::observe::hits;
use crate::run::subprocess::{self, FinishedRun};
use crate::run::virtual_time::timed_logs;
use crate::verdict::failure::{Failure, usage};

/// How far back it looks.
const NEAR_US: i64 = 2_000_000;
/// The most lines from each log, and of each other kind, so that none crowds out the others. The files have all.
const EACH_MAX: usize = 8;
const MESSAGES_MAX: usize = 60;
/// How many characters of a value or an error are shown.
const VALUE_MAX: usize = 100;

/// A replay that was stopped.
pub(crate) struct Stopped {
    pub(crate) run_dir: PathBuf,
    /// The last things that happened, each with its time.
    pub(crate) events: Vec<(i64, String)>,
    /// What was still going on.
    pub(crate) state: Vec<String>,
}

/// The order of what has the same time: a node is sent a request, gets a message, logs, and sends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    Fault,
    Request,
    Arrival,
    Log,
    Sending,
    Result,
}

type Event = (i64, Turn, String);

pub(crate) fn replay_until(run: &Path, until: Until, runs_dir: &Path) -> Result<Stopped, Failure> {
    // `latest` will soon point to another run.
    let original = run.canonicalize().unwrap_or_else(|_| run.to_owned());
    let (plan, source) = super::stored_plan::read(&original).map_err(Failure::Usage)?;
    if !plan.virtual_time {
        return Err(usage!(
            "`{}` ran in real time, and --until needs a run with --virtual-time",
            run.display()
        ));
    }
    subprocess::use_environment_of(run).map_err(Failure::Usage)?;
    let job = Job {
        source,
        once: true,
        keep_data: true,
        until: Some(until),
        ..Job::default()
    };
    let outcome = subprocess::run_job(&job, subprocess::run_timeout(&plan), runs_dir, &|| false)?;
    if outcome.verdict == partita_checker::Verdict::HarnessFailure {
        return Err(anyhow::anyhow!(outcome.summary.reason).into());
    }
    if outcome.end_reason() != EndReason::Interrupted {
        let nodes = outcome.run_dir.join(partita_stored_run::NODES);
        return Err(usage!(
            "the run ends before {until}; its logs are in {}",
            nodes.display()
        ));
    }
    Ok(gather(outcome, &original, &plan.nodes, until)?)
}

fn gather(stopped: FinishedRun, original: &Path, nodes: &[String], until: Until) -> anyhow::Result<Stopped> {
    let FinishedRun { run_dir, summary } = stopped;
    let history = partita_stored_run::history(&run_dir)?.unwrap_or_default();
    let mut events = messages(&run_dir, nodes)?;
    // If the load has not begun, times count from the first message.
    let zero = summary
        .time_zero_us
        .or(events.first().map(|it| it.0))
        .unwrap_or_default();
    events = last(events, MESSAGES_MAX);
    for event in &mut events {
        event.0 -= zero;
    }
    let (now, earliest) = match until {
        // How the nodes started is near no moment of the load.
        Until::Time(time) => (i64::try_from(time.as_micros())?, 0),
        Until::Message(_) => (events.last().map_or(0, |it| it.0), i64::MIN),
    };
    let near = earliest.max(now - NEAR_US)..=now;
    events.extend(ended(&history, &near));
    events.retain(|it| near.contains(&it.0));
    let mut state = [in_force(&history, now), under_way(&history, now)].concat();

    let unsigned = |us: i64| us.max(0).cast_unsigned();
    for node in nodes {
        let span = unsigned(zero.saturating_add(earliest))..=unsigned(zero + now);
        let lines = timed_logs::log_lines(&run_dir, std::slice::from_ref(node), span, EACH_MAX);
        let lines = lines.context("can't read the logs")?.into_iter();
        let lines = Vec::from_iter(lines.map(|it| {
            (
                it.at_us.cast_signed() - zero,
                Turn::Log,
                format!("{node} logs: {}", it.text),
            )
        }));
        if lines.is_empty() && summary.time_zero_us.is_some() {
            state.push(format!("{node} has logged nothing since the load began"));
        }
        // The last words of a silent node may say why it is.
        let count = lines.iter().filter(|it| near.contains(&it.0)).count();
        events.extend(last(lines, count.max(1)));
    }
    let faults = timed_logs::fault_lines(&history, unsigned(*near.start())..=unsigned(now));
    events.extend(
        faults
            .into_iter()
            .map(|(at, text)| (at.cast_signed(), Turn::Fault, format!("fault: {text}"))),
    );

    // The whole run knows how its hits ended, but speaks for this one only if both went alike.
    let went_alike = || {
        let begun =
            |it: &History| Vec::from_iter(it.rows().map(|it| it.invoked()).filter(|it| us(it.time) < now));
        matches!(partita_stored_run::history(original), Ok(Some(whole)) if begun(&whole) == begun(&history))
    };
    let hits = hits::read(if went_alike() { original } else { &run_dir });
    events.extend(last(
        hits.iter().filter_map(|it| hit(it, &history, &near)).collect(),
        EACH_MAX,
    ));

    events.sort_by_key(|it| (it.0, it.1));
    let events = events.into_iter().map(|(at, _, text)| (at, text)).collect();
    Ok(Stopped {
        run_dir,
        events,
        state,
    })
}

fn us(ns: u64) -> i64 {
    (ns / 1_000).cast_signed()
}

fn last(mut events: Vec<Event>, most: usize) -> Vec<Event> {
    events.sort_by_key(|it| (it.0, it.1));
    events.split_off(events.len().saturating_sub(most))
}

/// What Maelstrom's nodes sent, got and missed, in order. These times count from 1970.
fn messages(run: &Path, nodes: &[String]) -> anyhow::Result<Vec<Event>> {
    let messages = message_diagram::of_nodes(run, nodes).context("can't read the messages")?;
    let messages = messages.iter().flatten().map(|it| {
        let turn = match it.arrived {
            false if !nodes.contains(&it.src) => Turn::Request,
            true => Turn::Arrival,
            false => Turn::Sending,
        };
        (it.at_us.cast_signed(), turn, exact_replay::event(it))
    });
    let lost = message_diagram::lost(run, nodes).context("can't read the lost messages")?;
    let lost = lost.iter().map(|it| {
        let text = format!(
            "m{} from {} to {} is dropped: {}",
            it.id, it.src, it.dest, it.word
        );
        (it.at_us.cast_signed(), Turn::Arrival, text)
    });
    Ok(last(messages.chain(lost).collect(), usize::MAX))
}

/// The last operations that succeeded, and the last that did not.
fn ended(history: &History, near: &RangeInclusive<i64>) -> Vec<Event> {
    let event = |it: Operation<'_>| {
        let end = Some(us(it.completed?.time)).filter(|end| near.contains(end))?;
        let error = it
            .error
            .map_or(String::new(), |error| format!(" ({})", short(error)));
        let result = match it.outcome {
            Outcome::Ok if it.output == it.input && !it.input.is_null() => "ok".to_owned(),
            Outcome::Ok => short(&it.output.to_string()),
            Outcome::Fail => format!("failed{error}"),
            Outcome::Info => format!("unknown{error}"),
        };
        Some((end, Turn::Result, format!("{} -> {result}", call(&it))))
    };
    let of = |is_ok: bool| {
        let operations = history
            .operations()
            .filter(|it| (it.outcome == Outcome::Ok) == is_ok);
        last(operations.filter_map(event).collect(), EACH_MAX)
    };
    [true, false].map(of).concat()
}

/// The operations that have waited longest come first.
fn under_way(history: &History, now: i64) -> Vec<String> {
    let is_open =
        |it: &Operation<'_>| us(it.invoked.time) <= now && it.completed.is_none_or(|end| us(end.time) > now);
    let mut open = history.operations().filter(is_open);
    let line = |it: Operation<'_>| format!("under way since {}: {}", clock(it.invoked.time, 6), call(&it));
    let mut lines = Vec::from_iter(open.by_ref().take(EACH_MAX).map(line));
    let more = open.count() as u64;
    lines.extend((more > 0).then(|| format!("under way: {}", counted(more, "more operation"))));
    lines
}

fn in_force(history: &History, now: i64) -> Vec<String> {
    let in_phase = |phase| {
        history
            .faults
            .iter()
            .filter(move |it| it.value.phase == phase && us(it.value.started) <= now)
    };
    let unhealed = in_phase(FaultPhase::Planned)
        .filter(|it| !in_phase(FaultPhase::Healed).any(|end| end.value.id == it.value.id));
    let lines = unhealed.filter_map(|planned| {
        // An injection is recorded only after its probe.
        let it = in_phase(FaultPhase::Injected)
            .find(|it| it.value.id == planned.value.id)
            .unwrap_or(planned);
        let state = match it.value.outcome {
            Some(FaultOutcome::Skipped) => return None,
            Some(FaultOutcome::Confirmed) => "in force",
            Some(FaultOutcome::Uncertain) => "perhaps in force",
            None => "being injected",
        };
        Some(format!(
            "{state} since {}: {} {}",
            clock(it.value.started, 6),
            it.f,
            it.value.what
        ))
    });
    lines.collect()
}

/// `client 3 (via n1): write x 7`
fn call(it: &Operation<'_>) -> String {
    let via = it.node.map_or(String::new(), |node| format!(" (via {node})"));
    let words = it
        .key
        .into_iter()
        .chain([it.input])
        .filter(|word| !word.is_null());
    let words = String::from_iter(words.map(|word| format!(" {}", short(&word.to_string()))));
    format!("client {}{via}: {}{words}", it.process, it.f)
}

fn short(text: &str) -> String {
    match text.char_indices().nth(VALUE_MAX) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text.to_owned(),
    }
}

/// None unless it, or a part of a stall, is near.
fn hit(hit: &Hit, history: &History, near: &RangeInclusive<i64>) -> Option<Event> {
    let now = *near.end();
    let (end, text) = match &hit.what {
        What::Stall(it) => {
            let logged = it
                .logged
                .as_ref()
                .map_or(String::new(), |words| format!(", as it logs `{words}`"));
            let time = clock(it.us.saturating_mul(1_000), 3);
            let place = it
                .function
                .as_ref()
                .map_or(format!("at {}{logged}", it.call), |name| format!("in `{name}`"));
            let text = format!("holds a thread of {} for {time} {place}", it.node);
            (hit.at_us.saturating_add_unsigned(it.us), text)
        }
        What::Exchange(it) => {
            let told = |message: &Message| match message.arrived_us.is_some_and(|at| at <= now) {
                true => format!("`{}` has arrived", short(&message.text)),
                false => format!("`{}` has not arrived", short(&message.text)),
            };
            let reply = it.reply.as_ref().filter(|reply| reply.sent_us <= now);
            let reply = reply.map_or_else(
                || "no reply was sent".to_owned(),
                |it| format!("the reply {}", told(it)),
            );
            let again = it
                .again_us
                .filter(|&at| at <= now)
                .map_or("", |_| "; the same request was sent again");
            let text = format!(
                "hits {} > {}: the request {}, and {reply}{again}",
                it.client,
                it.server,
                told(&it.request)
            );
            (hit.at_us, text)
        }
    };
    let fault = history.faults.iter().find(|it| it.value.id == hit.fault);
    let text = format!("{} {text}", fault.map_or("a fault", |it| &it.f));
    (hit.at_us <= now && *near.start() <= end).then_some((hit.at_us, Turn::Fault, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_is_near_while_it_lasts_and_nothing_later_is_told() {
        let told = |line: &str, near| {
            hit(&serde_json::from_str(line).unwrap(), &History::default(), &near).map(|it| it.2)
        };
        let stall = r#"{"fault":0,"at_us":10,"stall":{"node":"n2","us":2000,"call":"write","logged":"won"}}"#;
        assert_eq!(
            told(stall, 1000..=1500).unwrap(),
            "a fault holds a thread of n2 for 0.002 s at write, as it logs `won`"
        );
        assert_eq!([told(stall, 0..=9), told(stall, 2011..=3000)], [None, None]);
        let late = r#"{"fault":0,"at_us":3,"exchange":{"client":"w","server":"n1","again_us":9,
            "request":{"text":"GET","bytes":3,"sent_us":1,"arrived_us":2},"reply":{"text":"7","bytes":1,"sent_us":3,"arrived_us":8}}}"#;
        assert_eq!(
            told(late, 0..=5).unwrap(),
            "a fault hits w > n1: the request `GET` has arrived, and the reply `7` has not arrived"
        );
    }
}
