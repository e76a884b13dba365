//! Builds the sequence diagram of the messages before a violation, or at the start or end of a run, if the target recorded them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use partita_history::{History, OpId};
use partita_reports::run::Summary;
use partita_reports::sequence::{Arrow, Diagram, Mark, MarkKind};
use partita_targets::{MESSAGES, RecordedMessage};

use super::directory;

/// More arrows than these are hard to read.
const ARROWS_MAX: usize = 60;
/// How far back the drawing may begin: longer than it takes to send that many.
const WINDOW_US: u64 = 2_000_000;

/// How many sendings and arrivals the diagram of a run's start has. A browser still opens that at once.
const START_EVENTS: usize = 4_000;

/// Draws the first messages of a run.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn of_the_start(run: &Path, nodes: &[String]) -> io::Result<Option<Diagram>> {
    let times = RefCell::new(Vec::new());
    read_nodes(run, nodes, &|at| {
        times.borrow_mut().push(at);
        false
    })?;
    let mut times = times.into_inner();
    times.sort_unstable();
    times.truncate(START_EVENTS);
    let (Some(&zero), Some(&end)) = (times.first(), times.last()) else {
        return Ok(None);
    };
    let mut records = read_nodes(run, nodes, &|at| at <= end + WINDOW_US)?.concat();
    records.retain(|record| record.arrived || record.at_us <= end);
    Ok(
        draw(records, zero, nodes, None, START_EVENTS).map(|diagram| Diagram {
            title: format!("the first {} messages", diagram.arrows.len()),
            ..diagram
        }),
    )
}

/// Draws the last messages before the first violation became certain, or before the last operation ended.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn diagram(run: &Path, summary: &Summary, history: &History) -> io::Result<Option<Diagram>> {
    let Some(zero) = summary.time_zero_us.and_then(|zero| u64::try_from(zero).ok()) else {
        return Ok(None);
    };
    let anomaly = summary.checks.iter().find_map(|check| check.anomalies.first());
    let last = anomaly.and_then(|anomaly| history.get(anomaly.culprit));
    let last = last.or_else(|| history.operations().last());
    let end = zero
        + last.map_or(0, |operation| {
            operation.completed.unwrap_or(operation.invoked).time / 1_000
        });
    // Messages in flight at the end may have arrived later.
    let window = end.saturating_sub(WINDOW_US)..=end + WINDOW_US;
    let mut records = read_nodes(run, &summary.nodes, &|at| window.contains(&at))?.concat();
    records.retain(|record| record.arrived || record.at_us <= end);
    let client = |&id: &OpId| Some(format!("c{}", history.get(id)?.process));
    let violation = anomaly.and_then(|anomaly| {
        Some(MarkedViolation {
            name: &anomaly.name,
            client: client(&anomaly.culprit)?,
            others: anomaly.operations.iter().filter_map(client).collect(),
        })
    });
    Ok(draw(
        records,
        zero,
        &summary.nodes,
        violation.as_ref(),
        ARROWS_MAX,
    ))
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
        let is_client = lane
            .strip_prefix('c')
            .is_some_and(|number| number.parse::<u64>().is_ok());
        !is_client || *lane == self.client || self.others.contains(lane)
    }
}

/// What each node sent and received, in order, if the target recorded it.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn of_nodes(run: &Path, nodes: &[String]) -> io::Result<Vec<Vec<RecordedMessage>>> {
    read_nodes(run, nodes, &|_| true)
}

fn read_nodes(
    run: &Path,
    nodes: &[String],
    is_wanted: &dyn Fn(u64) -> bool,
) -> io::Result<Vec<Vec<RecordedMessage>>> {
    let mut all = Vec::new();
    for node in nodes {
        let mut records = Vec::new();
        match File::open(directory::node_directory(run, node).join(MESSAGES)) {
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
    // A page shows the first few lanes: the wrong answer goes between the first two. Other clients and services stand to the
    // right of the nodes.
    let mut lanes = answer.map_or(Vec::new(), |answer| vec![answer.dest.clone(), answer.src.clone()]);
    let is_other = |node: &&String| answer.is_none_or(|answer| answer.src != **node);
    lanes.extend(nodes.iter().filter(is_other).cloned());
    let mut lane = |name: &str| {
        lanes.iter().position(|lane| lane == name).unwrap_or_else(|| {
            lanes.push(name.to_owned());
            lanes.len() - 1
        })
    };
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
        format: partita_reports::run::FORMAT,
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
    fn a_twin_has_its_own_lane() {
        let record = |(id, arrived, src, dest): (u64, bool, &str, &str)| RecordedMessage {
            at_us: id,
            arrived,
            src: src.into(),
            dest: dest.into(),
            id,
            word: String::new(),
            body: String::new(),
        };
        let records = [
            (1, false, "n2", "n1"),
            (1, true, "n2", "n1'"),
            (2, false, "n1'", "n2"),
        ];
        let nodes = ["n1", "n2"].map(str::to_owned);
        let diagram = draw(records.map(record).into(), 0, &nodes, None, ARROWS_MAX).unwrap();
        assert_eq!(diagram.lanes, ["n1", "n2", "n1'"]);
        let ends = diagram.arrows.iter().map(|arrow| (arrow.from, arrow.to));
        assert_eq!(ends.collect::<Vec<_>>(), [(1, 2), (2, 1)]);
    }

    #[test]
    fn the_wrong_answer_is_marked_in_the_first_lanes() {
        let sent = |(at_us, (src, dest)): (u64, (&str, &str))| RecordedMessage {
            at_us,
            arrived: false,
            src: src.into(),
            dest: dest.into(),
            id: at_us,
            word: String::new(),
            body: String::new(),
        };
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
        assert_eq!(diagram.lanes, ["c9", "n3", "n1", "n2", "c1"]);
        let arrows: Vec<_> = diagram
            .arrows
            .iter()
            .map(|arrow| (arrow.from, arrow.to))
            .collect();
        assert_eq!(arrows, [(2, 4), (0, 1), (1, 0)]);
        let mark = &diagram.marks[0];
        assert_eq!(
            (mark.lane, mark.time_us, mark.text.as_str()),
            (Some(0), 62, "stale read")
        );
    }
}
