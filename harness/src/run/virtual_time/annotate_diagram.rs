//! What the diagram of a run in virtual time has beyond that of a real one. All is on one clock there, so the nodes' log lines
//! and the faults can stand between the messages.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use partita_history::History;
use partita_stored_run::diagram::{Diagram, Mark, MarkKind};
use partita_targets::RecordedMessage;

use super::timed_logs::{fault_lines, log_lines};

/// The most lines of logs in a diagram.
const LINES_MAX: usize = 120;

/// Leaves out each message between nodes that says the same as the last of its type on that link, and met the same fate. Heartbeats
/// would crowd out the rest.
pub(crate) fn without_repeats(records: &mut Vec<RecordedMessage>, nodes: &[String]) {
    records.sort_by_key(|record| record.at_us);
    let arrived = records.iter().filter(|record| record.arrived);
    let arrived = std::collections::BTreeSet::from_iter(arrived.map(|record| record.id));
    let mut last = BTreeMap::new();
    records.retain(|record| {
        if record.arrived {
            return true;
        }
        let is_between_nodes = nodes.contains(&record.src) && nodes.contains(&record.dest);
        let link = (record.src.clone(), record.dest.clone(), record.word.clone());
        let says = (meaning(&record.body), arrived.contains(&record.id));
        !is_between_nodes || last.insert(link, says.clone()) != Some(says)
    });
}

/// Lets each body begin with its id, by which the diagram calls it and `replay --until` finds it.
pub(crate) fn add_ids(records: &mut [RecordedMessage]) {
    for record in records {
        record.body = format!("m{} {}", record.id, record.body);
    }
}

/// A body without the numbers that each message has anew.
fn meaning(body: &str) -> String {
    let Ok(mut members) = serde_json::from_str::<serde_json::Map<_, _>>(body) else {
        return body.to_owned();
    };
    members.retain(|name, _| name != "msg_id" && name != "in_reply_to");
    serde_json::Value::from(members).to_string()
}

/// Adds the log lines and the faults of its window to a diagram. `zero` is the time of day at which the run's clock began.
///
/// # Errors
/// When a log can't be read.
pub(crate) fn annotate(
    diagram: &mut Diagram,
    run: &Path,
    nodes: &[String],
    history: &History,
    zero: u64,
) -> io::Result<()> {
    for line in log_lines(
        run,
        nodes,
        zero + diagram.from_us..=zero + diagram.to_us,
        LINES_MAX,
    )? {
        diagram.marks.push(Mark {
            lane: diagram.lanes.iter().position(|lane| *lane == line.node),
            time_us: line.at_us - zero,
            kind: MarkKind::Disk,
            text: without_time(&line.text).to_owned(),
        });
    }
    for (time_us, text) in fault_lines(history, diagram.from_us..=diagram.to_us) {
        let text = match time_us < diagram.from_us {
            true => format!("since {:.3} ms: {text}", time_us as f64 / 1e3),
            false => text,
        };
        diagram.marks.push(Mark {
            lane: None,
            time_us: time_us.max(diagram.from_us),
            kind: MarkKind::Fault,
            text,
        });
    }
    Ok(())
}

/// A line without the date and time that it begins with. They would fill its label, and the diagram has the time.
fn without_time(line: &str) -> &str {
    let is_time = |word: &str| {
        word.matches(char::is_numeric).count() >= 6
            && word
                .chars()
                .all(|it| it.is_numeric() || "[]TZ+-/:.,".contains(it))
    };
    match line.split_once(' ') {
        Some((word, rest)) if is_time(word) => without_time(rest.trim_start()),
        _ => line,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A message whose id is also its time.
    pub(crate) fn record(id: u64, arrived: bool, src: &str, dest: &str, body: &str) -> RecordedMessage {
        RecordedMessage {
            at_us: id,
            arrived,
            src: src.into(),
            dest: dest.into(),
            id,
            word: "append".into(),
            body: body.into(),
        }
    }

    #[test]
    fn a_label_begins_after_the_time_but_keeps_other_numbers() {
        for line in [
            "2026/01/01 12:00:01 3 votes",
            "[2026-01-01T12:00:01.5Z]  3 votes",
            "1767299530.349 3 votes",
            "3 votes",
        ] {
            assert_eq!(without_time(line), "3 votes");
        }
    }

    #[test]
    fn a_heartbeat_is_drawn_when_it_says_something_new_or_is_the_first_to_be_lost() {
        let record = |id: u64, arrived, commit: u32| {
            let body = format!(r#"{{"msg_id": {id}, "commit": {commit}}}"#);
            record(id, arrived, "n1", "n2", &body)
        };
        let sent =
            [(0, 1), (1, 1), (2, 2), (3, 2), (4, 2), (5, 2)].map(|(id, commit)| record(id, false, commit));
        let mut records = Vec::from_iter(sent.into_iter().chain((0..4).map(|id| record(id, true, 0))));
        without_repeats(&mut records, &["n1".into(), "n2".into()]);
        add_ids(&mut records);
        let drawn = records.iter().filter(|record| !record.arrived);
        assert_eq!(
            Vec::from_iter(drawn.map(|record| &record.body[..2])),
            ["m0", "m2", "m4"]
        );
    }
}
