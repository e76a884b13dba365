//! A drawing of the messages around a violation, or at the end of a run, if the target recorded them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use partita_history::History;
use partita_reports::run::Summary;
use partita_reports::sequence::{Arrow, Diagram};
use partita_targets::{Carried, MESSAGES};

use super::directory;

/// More arrows than these are hard to read.
const ARROWS_MAX: usize = 60;
/// How far back the drawing may begin: longer than it takes to send that many.
const WINDOW_US: u64 = 2_000_000;

/// Draws the last messages before the first violation became certain, or before the last operation ended.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn diagram(run: &Path, summary: &Summary, history: &History) -> io::Result<Option<Diagram>> {
    let Some(zero) = summary.time_zero_us.and_then(|zero| u64::try_from(zero).ok()) else {
        return Ok(None);
    };
    let violation = summary.checks.iter().find_map(|check| check.anomalies.first());
    let last = violation.map(|anomaly| history.operation(anomaly.culprit));
    let last = last.or_else(|| history.operations().last());
    let end = last.map_or(0, |operation| {
        operation.completed.unwrap_or(operation.invoked).time / 1_000
    });
    let window = (zero + end).saturating_sub(WINDOW_US)..=zero + end;
    let mut records = Vec::new();
    for node in &summary.nodes {
        let path = directory::node_directory(run, node).join(MESSAGES);
        match File::open(path) {
            Ok(file) => read(BufReader::new(file), |at| window.contains(&at), &mut records)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    let title = violation.map_or("the last messages".to_owned(), |anomaly| {
        format!("the messages before this {} was answered", anomaly.name)
    });
    Ok(draw(records, zero, &summary.nodes, title))
}

/// What each node sent and received, in order, if the target recorded it.
///
/// # Errors
/// When the records can't be read.
pub(crate) fn of_nodes(run: &Path, nodes: &[String]) -> io::Result<Vec<Vec<Carried>>> {
    let mut all = Vec::new();
    for node in nodes {
        let mut records = Vec::new();
        match File::open(directory::node_directory(run, node).join(MESSAGES)) {
            Ok(file) => read(BufReader::new(file), |_| true, &mut records)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(error),
        }
        all.push(records);
    }
    Ok(all)
}

/// Reads the records of these times.
fn read(lines: impl BufRead, is_wanted: impl Fn(u64) -> bool, records: &mut Vec<Carried>) -> io::Result<()> {
    // A node may have a file of its own by that name.
    for line in lines.split(b'\n') {
        let Ok(line) = String::from_utf8(line?) else {
            continue;
        };
        let time = line
            .strip_prefix("{\"at_us\":")
            .and_then(|rest| rest.split(',').next());
        if time.and_then(|time| time.parse().ok()).is_some_and(&is_wanted) {
            // The last line of a killed node may be cut short.
            records.extend(serde_json::from_str::<Carried>(&line));
        }
    }
    Ok(())
}

fn draw(mut records: Vec<Carried>, zero: u64, nodes: &[String], title: String) -> Option<Diagram> {
    records.sort_by_key(|record| record.at_us);
    let key = |record: &Carried| (record.src.clone(), record.dest.clone(), record.id);
    let arrivals = records.iter().filter(|record| record.arrived);
    let arrivals: BTreeMap<_, _> = arrivals.map(|record| (key(record), record.at_us)).collect();
    let mut sent: Vec<_> = records.iter().filter(|record| !record.arrived).collect();
    sent.drain(..sent.len().saturating_sub(ARROWS_MAX));
    let (from, to) = (sent.first()?.at_us, sent.last()?.at_us);
    // Clients and services stand to the right of the nodes.
    let mut lanes = nodes.to_vec();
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
            to: lane(&record.dest),
            sent_us: since_zero(record.at_us),
            arrived_us: arrivals.get(&key(record)).copied().map(since_zero),
            word: record.word.clone(),
            label: record.body.clone(),
        })
        .collect();
    let end = arrows.iter().filter_map(|arrow| arrow.arrived_us).max();
    Some(Diagram {
        format: partita_reports::run::FORMAT,
        title,
        lanes,
        arrows,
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
        let diagram = draw(records, 4_000, &nodes, String::new()).unwrap();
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
        assert_eq!(draw(Vec::new(), 0, &nodes, String::new()), None);
    }
}
