//! Builds the sequence diagram of the messages before a violation, or at the start or end of a run, if the target recorded them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use partita_history::{History, OpId, Operation};
use partita_stored_run::Summary;
use partita_stored_run::diagram::{Arrow, Diagram, Mark, MarkKind};
use partita_target::{LOG_TIMES, LOST_MESSAGES};
use partita_targets::{CLIENT_NAMES, MESSAGES, RecordedMessage};

use crate::os::files;
use crate::run::virtual_time::annotate_diagram;

/// More arrows than these are hard to read.
const ARROWS_MAX: usize = 60;
/// How far back the drawing may begin: longer than it takes to send that many.
const WINDOW_US: u64 = 2_000_000;

/// The limits of arrows and of time in virtual time, where messages that only repeat themselves are left out.
const VIRTUAL_ARROWS_MAX: usize = 150;
const VIRTUAL_WINDOW_US: u64 = 10_000_000;

/// How long after its addition the messages with an element are followed, and how long each may take to arrive.
const SPREAD_US: u64 = 5_000_000;

/// How many lanes fit on a page.
const LANES_SHOWN: usize = 7;

/// How many sendings and arrivals the diagram of a run's start has. A browser still opens that at once.
const START_EVENTS: usize = 4_000;

/// Draws the first messages of a run.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn of_the_start(run: &Path, nodes: &[String]) -> io::Result<Option<Diagram>> {
    let times = RefCell::new(Vec::new());
    read_files(run, nodes, MESSAGES, &|at| {
        times.borrow_mut().push(at);
        false
    })?;
    let mut times = times.into_inner();
    times.sort_unstable();
    times.truncate(START_EVENTS);
    let (Some(&zero), Some(&end)) = (times.first(), times.last()) else {
        return Ok(None);
    };
    let mut records = read_files(run, nodes, MESSAGES, &|at| at <= end + WINDOW_US)?.concat();
    records.retain(|record| record.arrived || record.at_us <= end);
    Ok(
        draw(records, zero, nodes, None, START_EVENTS).map(|diagram| Diagram {
            title: format!("the first {} messages", diagram.arrows.len()),
            ..diagram
        }),
    )
}

/// Draws the last messages before the first violation became certain, or before the last operation ended. For an
/// element that never reached a node, it draws those after its addition.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn diagram(run: &Path, summary: &Summary, history: &History) -> io::Result<Option<Diagram>> {
    let Some(zero) = summary.time_zero_us.and_then(|zero| u64::try_from(zero).ok()) else {
        return Ok(None);
    };
    let has_log_times = |node| {
        partita_stored_run::node_directory(run, node)
            .join(LOG_TIMES)
            .exists()
    };
    let is_virtual = summary.nodes.iter().map(String::as_str).any(has_log_times);
    let mut diagram = messages(run, summary, history, zero, is_virtual)?;
    if let Some(diagram) = diagram.as_mut().filter(|_| is_virtual) {
        annotate_diagram::annotate(diagram, run, &summary.nodes, history, zero)?;
    }
    Ok(diagram.or_else(|| crate::run::observe::traffic::diagram(run, summary, history)))
}

fn messages(
    run: &Path,
    summary: &Summary,
    history: &History,
    zero: u64,
    is_virtual: bool,
) -> io::Result<Option<Diagram>> {
    let anomaly = summary.checks.iter().find_map(|check| check.anomalies.first());
    let last = anomaly.and_then(|anomaly| history.get(anomaly.culprit));
    let names: BTreeMap<u64, String> = files::read_json(&run.join(CLIENT_NAMES)).unwrap_or_default();
    let name = |process| {
        names
            .get(&process)
            .cloned()
            .unwrap_or_else(|| format!("c{process}"))
    };
    let involved = anomaly.iter().flat_map(|anomaly| &anomaly.operations);
    let involved = BTreeSet::from_iter(involved.filter_map(|&id| Some(history.get(id)?.process)));
    let named = |diagram| with_client_numbers(diagram, history, &involved, &name);
    let write = anomaly.and_then(|anomaly| partita_reports::undelivered_write(history, anomaly));
    if let Some((write, lacking)) = write.zip(last.and_then(|read| read.node)) {
        let start = zero + write.invoked.time / 1_000;
        // The run's clock and that of the messages were not set at quite the same moment.
        let window = start.saturating_sub(WINDOW_US)..=start + 2 * SPREAD_US;
        let records = read_files(run, &summary.nodes, MESSAGES, &|at| window.contains(&at))?.concat();
        let client = name(write.process);
        if let Some(diagram) = draw_spread(
            records,
            zero,
            &summary.nodes,
            &write,
            (&client, lacking),
            is_virtual,
        ) {
            return Ok(Some(named(diagram)));
        }
    }
    let last = last.or_else(|| history.operations().last());
    let end = zero
        + last.map_or(0, |operation| {
            operation.completed.unwrap_or(operation.invoked).time / 1_000
        });
    // Messages in flight at the end may have arrived later.
    let (before, arrows_max) = match is_virtual {
        true => (VIRTUAL_WINDOW_US, VIRTUAL_ARROWS_MAX),
        false => (WINDOW_US, ARROWS_MAX),
    };
    let window = end.saturating_sub(before)..=end + WINDOW_US;
    let mut records = read_files(run, &summary.nodes, MESSAGES, &|at| window.contains(&at))?.concat();
    records.retain(|record| record.arrived || record.at_us <= end);
    if is_virtual {
        records.retain(|record| record.at_us >= zero);
        annotate_diagram::without_repeats(&mut records, &summary.nodes);
        annotate_diagram::add_ids(&mut records);
    }
    let client = |&id: &OpId| Some(name(history.get(id)?.process));
    let violation = anomaly.and_then(|anomaly| {
        Some(MarkedViolation {
            name: &anomaly.name,
            client: client(&anomaly.culprit)?,
            others: anomaly.operations.iter().filter_map(client).collect(),
        })
    });
    Ok(draw(records, zero, &summary.nodes, violation.as_ref(), arrows_max).map(named))
}

/// Draws how an element spread after `client` had added it, and marks a lost message that kept it from the node `lacking`.
fn draw_spread(
    mut records: Vec<RecordedMessage>,
    zero: u64,
    nodes: &[String],
    write: &Operation<'_>,
    (client, lacking): (&str, &str),
    has_ids: bool,
) -> Option<Diagram> {
    records.sort_by_key(|record| record.at_us);
    let (arrivals, mut sent): (Vec<_>, Vec<_>) = records.into_iter().partition(|record| record.arrived);
    let element = write.input.to_string();
    let has_element = |record: &RecordedMessage| mentions(&record.body, &element);
    sent.drain(
        ..sent
            .iter()
            .position(|record| record.src == client && has_element(record))?,
    );
    let (request, end) = (sent[0].id, sent[0].at_us + SPREAD_US);
    let reply = sent
        .iter()
        .find(|record| record.dest == client)
        .map(|record| record.id);
    let arrived: BTreeSet<u64> = arrivals.iter().map(|record| record.id).collect();
    // Only a node that has heard of the element can pass it on; from others, the same number means something else.
    let mut informed = BTreeSet::from([sent[0].dest.clone()]);
    sent.retain(|record| {
        let is_gossip = record.at_us <= end && informed.contains(&record.src) && nodes.contains(&record.dest);
        // A long body is recorded only in part.
        let spreads = is_gossip && (has_element(record) || !record.body.ends_with('}'));
        if spreads && arrived.contains(&record.id) {
            informed.insert(record.dest.clone());
        }
        spreads || record.id == request || Some(record.id) == reply
    });
    let lost =
        (0..sent.len()).filter(|&at| !arrived.contains(&sent[at].id) && nodes.contains(&sent[at].dest));
    let lost = lost.filter(|&at| sent[at].dest == lacking || !informed.contains(&sent[at].dest));
    let lost = lost
        .min_by_key(|&at| sent[at].dest != lacking)
        .map(|at| sent.remove(at));
    sent.truncate(ARROWS_MAX - 1);
    sent.extend(lost.clone());
    sent.sort_by_key(|record| (record.at_us, record.id));
    if has_ids {
        annotate_diagram::add_ids(&mut sent);
    }
    // Of many nodes, most have no part in it.
    let takes_part = |node: &&String| {
        nodes.len() <= LANES_SHOWN
            || *node == lacking
            || sent.iter().any(|it| [&it.src, &it.dest].contains(node))
    };
    let mut lanes = vec![client.to_owned()];
    lanes.extend(nodes.iter().filter(takes_part).cloned());
    sent.extend(arrivals);
    let mark = lost.map(|lost| Mark {
        lane: lanes.iter().position(|lane| *lane == lost.dest),
        time_us: lost.at_us.saturating_sub(zero),
        kind: MarkKind::Violation,
        text: "dropped".to_owned(),
    });
    Some(Diagram {
        title: format!("how {element} spread, which {lacking} lacks in the end"),
        marks: mark.into_iter().collect(),
        ..draw(sent, zero, &lanes, None, ARROWS_MAX)?
    })
}

/// Whether a body, which may be cut short, has this word other than as the number of a message.
fn mentions(body: &str, word: &str) -> bool {
    let words = body.split(|it: char| !it.is_alphanumeric() && !"_-.".contains(it));
    let words = words.filter(|word| !word.is_empty());
    let mut pairs = words.clone().zip(words.skip(1));
    pairs.any(|(before, it)| it == word && !["msg_id", "in_reply_to"].contains(&before))
}

/// A violation, with clients by the names under which nodes know them.
struct MarkedViolation<'a> {
    name: &'a str,
    /// The client that received the answer that proved it.
    client: String,
    /// The clients whose operations that answer contradicts.
    others: Vec<String>,
}

impl MarkedViolation<'_> {
    /// Whether a lane belongs to a node, a service, or a client that took part. Other clients would only crowd those out.
    fn concerns(&self, lane: &String) -> bool {
        !is_client(lane) || *lane == self.client || self.others.contains(lane)
    }
}

fn is_client(lane: &str) -> bool {
    let number = lane.strip_prefix('c');
    number.is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Calls each client as stories do, by its number in the history. After a timeout it has a new number, but may keep its name.
fn with_client_numbers(
    mut diagram: Diagram,
    history: &History,
    involved: &BTreeSet<u64>,
    name: &dyn Fn(u64) -> String,
) -> Diagram {
    let is_drawn = |operation: &Operation<'_>| {
        let end = operation.completed.unwrap_or(operation.invoked);
        operation.invoked.time / 1_000 <= diagram.to_us && end.time / 1_000 >= diagram.from_us
    };
    let mut processes = involved.clone();
    processes.extend(history.operations().filter(is_drawn).map(|it| it.process));
    for lane in diagram.lanes.iter_mut().filter(|lane| is_client(lane)) {
        let its = Vec::from_iter(
            processes
                .iter()
                .copied()
                .filter(|&process| name(process) == *lane),
        );
        // Of many, those of the story matter.
        let shown = its
            .iter()
            .filter(|&process| its.len() <= 2 || involved.contains(process));
        let shown = Vec::from_iter(shown.map(ToString::to_string));
        let more = if shown.len() < its.len() { ", …" } else { "" };
        match (shown.join(", "), its.len()) {
            (numbers, _) if numbers.is_empty() => {}
            (number, 1) => *lane = format!("client {number} ({lane})"),
            (numbers, _) => *lane = format!("clients {numbers}{more} ({lane})"),
        }
    }
    diagram
}

/// What each node sent and received, in order, if the target recorded it.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn of_nodes(run: &Path, nodes: &[String]) -> io::Result<Vec<Vec<RecordedMessage>>> {
    read_files(run, nodes, MESSAGES, &|_| true)
}

/// The messages that were dropped in a run in virtual time, each with that moment.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn lost(run: &Path, nodes: &[String]) -> io::Result<Vec<RecordedMessage>> {
    Ok(read_files(run, nodes, LOST_MESSAGES, &|_| true)?.concat())
}

fn read_files(
    run: &Path,
    nodes: &[String],
    name: &str,
    is_wanted: &dyn Fn(u64) -> bool,
) -> io::Result<Vec<Vec<RecordedMessage>>> {
    let mut all = Vec::new();
    for node in nodes {
        let mut records = Vec::new();
        match File::open(partita_stored_run::node_directory(run, node).join(name)) {
            Ok(file) => read(BufReader::new(file), is_wanted, &mut records)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(error),
        }
        all.push(records);
    }
    Ok(all)
}

/// Reads the messages that a node recorded at the wanted times.
fn read(
    lines: impl BufRead,
    is_wanted: impl Fn(u64) -> bool,
    records: &mut Vec<RecordedMessage>,
) -> io::Result<()> {
    // A node may keep an unrelated file under that name.
    for line in lines.split(b'\n') {
        let Ok(line) = String::from_utf8(line?) else {
            continue;
        };
        let time = line
            .strip_prefix("{\"at_us\":")
            .and_then(|rest| rest.split(',').next());
        if time.and_then(|time| time.parse().ok()).is_some_and(&is_wanted) {
            // The last line of a killed node may be cut short.
            records.extend(serde_json::from_str::<RecordedMessage>(&line));
        }
    }
    Ok(())
}

fn draw(
    mut records: Vec<RecordedMessage>,
    zero: u64,
    nodes: &[String],
    violation: Option<&MarkedViolation<'_>>,
    arrows_max: usize,
) -> Option<Diagram> {
    records.sort_by_key(|record| record.at_us);
    // Only the arrival says whether a node or its twin, `n1'`, got a message.
    let node = |name: &str| name.trim_end_matches('\'').to_owned();
    let key = |record: &RecordedMessage| (node(&record.src), node(&record.dest), record.id);
    let arrivals = records.iter().filter(|record| record.arrived);
    let arrivals: BTreeMap<_, _> = arrivals.map(|record| (key(record), record)).collect();
    let arrival = |record| arrivals.get(&key(record)).copied();
    let mut sent: Vec<_> = records.iter().filter(|record| !record.arrived).collect();
    let mut answer = None;
    if let Some(violation) = violation {
        sent.retain(|record| violation.concerns(&record.src) && violation.concerns(&record.dest));
        if let Some(at) = sent.iter().rposition(|record| record.dest == violation.client) {
            sent.truncate(at + 1);
            answer = Some(sent[at]);
        }
    }
    sent.drain(..sent.len().saturating_sub(arrows_max));
    let (from, to) = (sent.first()?.at_us, sent.last()?.at_us);
    // A page shows the first lanes, so the client with the wrong answer comes first. Others and services follow the nodes.
    let mut lanes = Vec::from_iter(answer.map(|answer| answer.dest.clone()));
    lanes.extend_from_slice(nodes);
    let ends = sent
        .iter()
        .flat_map(|record| [&record.src, &arrival(record).unwrap_or(record).dest]);
    let mut others = Vec::from_iter(BTreeSet::from_iter(ends.filter(|name| !lanes.contains(name))));
    // Twins, services and clients; c9 before c10.
    others.sort_by_key(|name| (!name.ends_with('\''), is_client(name), name.len()));
    lanes.extend(others.into_iter().cloned());
    let lane = |name: &str| lanes.iter().position(|lane| lane == name).unwrap_or_default();
    let since_zero = |time: u64| time.saturating_sub(zero);
    let arrows: Vec<_> = sent
        .into_iter()
        .map(|record| Arrow {
            from: lane(&record.src),
            to: lane(&arrival(record).unwrap_or(record).dest),
            sent_us: since_zero(record.at_us),
            arrived_us: arrival(record).map(|arrival| since_zero(arrival.at_us)),
            word: record.word.clone(),
            label: record.body.clone(),
        })
        .collect();
    let end = arrows.iter().filter_map(|arrow| arrow.arrived_us).max();
    let mark = violation.zip(answer).map(|(violation, answer)| Mark {
        lane: Some(0),
        time_us: since_zero(arrival(answer).unwrap_or(answer).at_us),
        kind: MarkKind::Violation,
        text: violation.name.to_owned(),
    });
    let title = violation.map_or("the last messages".to_owned(), |violation| {
        format!("the messages before this {} was answered", violation.name)
    });
    Some(Diagram {
        format: partita_stored_run::FORMAT,
        title,
        lanes,
        arrows,
        marks: mark.into_iter().collect(),
        from_us: since_zero(from),
        to_us: end.unwrap_or_default().max(since_zero(to)),
        ..Diagram::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::virtual_time::annotate_diagram::tests::record;

    #[test]
    fn messages_are_joined_with_their_arrivals() {
        let text = concat!(
            r#"{"at_us":1000,"arrived":false,"src":"n1","dest":"n2","id":1,"word":"old","body":"{}"}"#,
            "\n",
            r#"{"at_us":5000,"arrived":false,"src":"n1","dest":"n2","id":2,"word":"vote","body":"{}"}"#,
            "\n",
            r#"{"at_us":5400,"arrived":true,"src":"n1","dest":"n2","id":2,"word":"vote","body":""}"#,
            "\n",
            r#"{"at_us":5500,"arrived":false,"src":"c7","dest":"n1","id":9,"word":"read","body":"{}"}"#,
            "\n",
            r#"{"at_us":5600,"arr"#,
        );
        let mut records = Vec::new();
        read(text.as_bytes(), |at| at >= 5_000, &mut records).unwrap();
        let nodes = ["n1", "n2"].map(str::to_owned);
        let diagram = draw(records, 4_000, &nodes, None, ARROWS_MAX).unwrap();
        assert_eq!(diagram.lanes, ["n1", "n2", "c7"]);
        let arrow = |arrow: &Arrow| {
            (
                arrow.from,
                arrow.to,
                arrow.sent_us,
                arrow.arrived_us,
                arrow.word.clone(),
            )
        };
        let arrows: Vec<_> = diagram.arrows.iter().map(arrow).collect();
        assert_eq!(
            arrows,
            [
                (0, 1, 1_000, Some(1_400), "vote".into()),
                (2, 0, 1_500, None, "read".into())
            ]
        );
        assert_eq!((diagram.from_us, diagram.to_us), (1_000, 1_500));
        assert_eq!(draw(Vec::new(), 0, &nodes, None, ARROWS_MAX), None);
    }

    #[test]
    fn a_client_has_the_numbers_that_it_had_in_the_window() {
        let call = |(process, at): (u64, u64)| {
            partita_history::Call::new(process, at * 1_000..at * 1_000 + 1, "add", 7)
        };
        let history = History::from_calls([(0, 1), (1, 2), (10, 6), (11, 7), (21, 8)].map(call)).unwrap();
        let diagram = Diagram {
            lanes: ["c3", "n1", "c4"].map(str::to_owned).into(),
            from_us: 5,
            to_us: 9,
            ..Diagram::default()
        };
        let name = |process| format!("c{}", process % 10 + 3);
        let lanes = with_client_numbers(diagram, &history, &BTreeSet::new(), &name).lanes;
        assert_eq!(lanes, ["client 10 (c3)", "n1", "clients 11, 21 (c4)"]);
    }

    #[test]
    fn a_twin_has_its_own_lane() {
        let records = vec![
            record(1, false, "n2", "n1", ""),
            record(1, true, "n2", "n1'", ""),
            record(2, false, "n1'", "n2", ""),
        ];
        let nodes = ["n1", "n2"].map(str::to_owned);
        let diagram = draw(records, 0, &nodes, None, ARROWS_MAX).unwrap();
        assert_eq!(diagram.lanes, ["n1", "n2", "n1'"]);
        let ends = diagram.arrows.iter().map(|arrow| (arrow.from, arrow.to));
        assert_eq!(ends.collect::<Vec<_>>(), [(1, 2), (2, 1)]);
    }

    #[test]
    fn the_wrong_answer_is_marked_in_the_first_lane_and_nodes_keep_their_order() {
        let sent = |(id, (src, dest))| record(id, false, src, dest, "");
        let mut ways = vec![("n1", "c1"), ("c9", "n3")];
        ways.extend([("c2", "n2"); ARROWS_MAX]);
        ways.extend([("n3", "c9"), ("n1", "n2")]);
        let violation = MarkedViolation {
            name: "stale read",
            client: "c9".into(),
            others: vec!["c1".into()],
        };
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        let diagram = draw(
            (0..).zip(ways).map(sent).collect(),
            0,
            &nodes,
            Some(&violation),
            ARROWS_MAX,
        )
        .unwrap();
        assert_eq!(diagram.lanes, ["c9", "n1", "n2", "n3", "c1"]);
        let arrows: Vec<_> = diagram
            .arrows
            .iter()
            .map(|arrow| (arrow.from, arrow.to))
            .collect();
        assert_eq!(arrows, [(1, 4), (0, 3), (3, 0)]);
        let mark = &diagram.marks[0];
        assert_eq!(
            (mark.lane, mark.time_us, mark.text.as_str()),
            (Some(0), 62, "stale read")
        );
    }

    #[test]
    fn an_element_is_followed_to_the_hop_that_lost_it() {
        let mut records = Vec::new();
        for (id, (src, dest, body, arrives)) in (0..).zip([
            ("c4", "n0", r#"{"message":7}"#, true),
            ("n0", "n3", r#"{"msg_id": 7, "new":[17]}"#, false),
            ("n2", "n3", r#"{"round":7}"#, false),
            ("n0", "n1", r#"{"new":[6,7]}"#, true),
            ("n0", "c4", "{}", true),
            ("n1", "n2", r#"{"new":[7]}"#, false),
        ]) {
            records.push(record(id, false, src, dest, body));
            records.extend(arrives.then(|| record(id, true, src, dest, body)));
        }
        let history = History::from_calls([partita_history::Call::new(0, 0..1, "add", 7)]).unwrap();
        let nodes = ["n0", "n1", "n2", "n3"].map(str::to_owned);
        let diagram = draw_spread(records, 0, &nodes, &history.operation(0), ("c4", "n3"), true).unwrap();
        assert_eq!(
            Vec::from_iter(diagram.arrows.iter().map(|arrow| arrow.sent_us)),
            [0, 3, 4, 5]
        );
        assert_eq!(diagram.lanes, ["c4", "n0", "n1", "n2", "n3"]);
        assert!(diagram.arrows[1].label.starts_with("m3 "));
        let mark = &diagram.marks[0];
        assert_eq!((&*diagram.lanes[mark.lane.unwrap()], mark.time_us), ("n2", 5));
    }
}
