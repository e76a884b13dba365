//! The coverage of a run: a set of observations with readable names.
//!
//! It uses only what every system has: logs, the status of nodes, the errors of clients, and messages if they are recorded. A
//! system with assertions adds those that say what a test should reach.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::Outcome;
use partita_stored_run::log_timestamps::logged_us;
use partita_stored_run::{Metric, NodeLog, Run};
use partita_targets::RecordedMessage;
use serde::{Deserialize, Serialize};

use crate::run::observe::assertions;
use crate::text::log_templates::template;

/// What an observation is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ObservationKind {
    /// A line in a node's log.
    LogLine,
    /// Two lines one after the other, in the log of a node or of two nodes.
    LogOrder,
    /// A node's role changed, or it went away or came back.
    Role,
    /// The roles of all nodes at one time.
    Cluster,
    /// An operation failed, or its outcome is unknown.
    Error,
    /// Two messages that a node sent or received, one after the other.
    Messages,
    /// A `sometimes` or `reachable` in the code of a node held.
    Assertion,
}

impl ObservationKind {
    /// All kinds, with their names in the singular and the plural.
    pub(crate) const ALL: [(ObservationKind, [&str; 2]); 7] = [
        (ObservationKind::LogLine, ["log line", "log lines"]),
        (
            ObservationKind::LogOrder,
            ["order of log lines", "orders of log lines"],
        ),
        (ObservationKind::Role, ["change of a role", "changes of a role"]),
        (
            ObservationKind::Cluster,
            ["state of the cluster", "states of the cluster"],
        ),
        (ObservationKind::Error, ["error", "errors"]),
        (
            ObservationKind::Messages,
            ["order of messages", "orders of messages"],
        ),
        (ObservationKind::Assertion, ["assertion", "assertions"]),
    ];
}

/// Something that a run showed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Observation {
    pub(crate) kind: ObservationKind,
    pub(crate) name: String,
}

/// The role of a node that does not answer.
const AWAY: &str = "away";
/// The role of a node that reports none.
const UNNAMED: &str = "up";
/// Lines of two nodes that are more microseconds apart are considered unrelated.
const ACROSS_US: i64 = 50_000;
/// Larger numbers of concurrent terms are not distinguished.
const TERMS_MAX: usize = 3;

/// All that a run showed.
///
/// `messages` has what each node sent and received, in order, if the target records it.
pub(crate) fn observe(run: &Run, messages: &[Vec<RecordedMessage>]) -> BTreeSet<Observation> {
    let mut seen = Observations::default();
    seen.logs(&run.logs);
    seen.roles(&run.metrics);
    for operation in run.history.operations() {
        if let Some(error) = operation.error
            && operation.outcome != Outcome::Ok
        {
            let error = template(error).unwrap_or_else(|| error.to_owned());
            seen.add(ObservationKind::Error, format!("{}: {error}", operation.f));
        }
    }
    for of_node in messages {
        seen.messages(of_node);
    }
    // The run itself has read these files, and would have failed if it could not.
    let asserted = assertions::read(&run.directory, &run.summary.nodes).unwrap_or_default();
    for name in asserted.coverage(true) {
        seen.add(ObservationKind::Assertion, name);
    }
    seen.0
}

#[derive(Default)]
struct Observations(BTreeSet<Observation>);

impl Observations {
    fn add(&mut self, kind: ObservationKind, name: String) {
        self.0.insert(Observation { kind, name });
    }

    fn logs(&mut self, logs: &[NodeLog]) {
        let mut all = Vec::new();
        for (node, log) in logs.iter().enumerate() {
            let lines = log.lines.iter().filter_map(|line| Some((line, template(line)?)));
            let mut lines: Vec<_> = lines.map(|(line, text)| (logged_us(line), node, text)).collect();
            // Repetitions of a line only show how long something took.
            lines.dedup_by(|(.., next), (.., line)| next == line);
            for (.., text) in &lines {
                self.add(ObservationKind::LogLine, text.clone());
            }
            for pair in lines.windows(2) {
                self.add(
                    ObservationKind::LogOrder,
                    format!("{}, then {}", pair[0].2, pair[1].2),
                );
            }
            all.extend(
                lines
                    .into_iter()
                    .filter_map(|(time, node, text)| Some((time?, node, text))),
            );
        }
        all.sort();
        for pair in all.windows(2) {
            let [(time, node, text), (next_time, next_node, next)] = pair else {
                continue;
            };
            if node != next_node && text != next && next_time - time <= ACROSS_US {
                self.add(
                    ObservationKind::LogOrder,
                    format!("{text}, then on another node {next}"),
                );
            }
        }
    }

    fn roles(&mut self, metrics: &[Metric]) {
        let mut nodes: BTreeMap<&str, (&str, Option<u64>)> = BTreeMap::new();
        for metric in metrics {
            let role = match metric.up {
                true => metric.role.as_deref().unwrap_or(UNNAMED),
                false => AWAY,
            };
            let before = nodes.get(metric.node.as_str()).copied();
            let term = metric.term.or(before.and_then(|(_, term)| term));
            nodes.insert(&metric.node, (role, term));
            let Some((was, its_term)) = before.filter(|before| *before != (role, term)) else {
                continue;
            };
            let later = if term > its_term { ", in a later term" } else { "" };
            if was != role {
                self.add(ObservationKind::Role, format!("{was} to {role}{later}"));
            }
            self.add(ObservationKind::Cluster, cluster(nodes.values()));
        }
    }

    fn messages(&mut self, messages: &[RecordedMessage]) {
        // Clients are many, and all alike.
        let is_client = |name: &str| name.starts_with('c');
        let named = messages.iter().map(|message| {
            let (verb, other, side) = match message.arrived {
                true => ("got", &message.src, " from a client"),
                false => ("sent", &message.dest, " to a client"),
            };
            format!(
                "{verb} {}{}",
                message.word,
                if is_client(other) { side } else { "" }
            )
        });
        let mut named: Vec<String> = named.collect();
        named.dedup();
        for pair in named.windows(2) {
            self.add(
                ObservationKind::Messages,
                format!("{}, then {}", pair[0], pair[1]),
            );
        }
    }
}

/// `1 leader, 1 away, 3 follower; 2 terms`.
fn cluster<'a>(nodes: impl Iterator<Item = &'a (&'a str, Option<u64>)>) -> String {
    let (mut roles, mut terms) = (BTreeMap::new(), BTreeSet::new());
    for (role, term) in nodes {
        *roles.entry(*role).or_insert(0) += 1;
        terms.extend(*term);
    }
    let roles: Vec<_> = roles
        .iter()
        .map(|(role, count)| format!("{count} {role}"))
        .collect();
    match terms.len() {
        0 | 1 => roles.join(", "),
        several if several < TERMS_MAX => format!("{}; {several} terms", roles.join(", ")),
        _ => format!("{}; {TERMS_MAX} terms or more", roles.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(run: &Run, kind: ObservationKind) -> Vec<String> {
        let seen = observe(run, &[]).into_iter();
        seen.filter(|it| it.kind == kind).map(|it| it.name).collect()
    }

    fn log(node: &str, lines: &[&str]) -> NodeLog {
        NodeLog {
            node: node.into(),
            lines: lines.iter().map(|&line| line.into()).collect(),
            cut: false,
        }
    }

    #[test]
    fn lines_follow_one_another_on_a_node_and_across_nodes() {
        let run = Run {
            logs: vec![
                log(
                    "n1",
                    &[
                        "2026-11-21T19:08:31.100Z votes for n2",
                        "2026-11-21T19:08:31.105Z votes for n3",
                        "2026-11-21T19:08:31.900Z follows",
                    ],
                ),
                log("n2", &["2026-11-21T19:08:31.110Z leads", "who knows when"]),
            ],
            ..Run::default()
        };
        assert_eq!(
            names(&run, ObservationKind::LogLine),
            ["follows", "leads", "votes for #", "who knows when"]
        );
        assert_eq!(
            names(&run, ObservationKind::LogOrder),
            [
                "leads, then who knows when",
                "votes for #, then follows",
                "votes for #, then on another node leads"
            ]
        );
    }

    #[test]
    fn roles_change_and_the_cluster_with_them() {
        let text = |node: &str, role: Option<&str>, term| Metric {
            node: node.into(),
            up: role.is_some(),
            role: role.map(str::to_owned),
            term,
            ..Metric::default()
        };
        let run = Run {
            metrics: vec![
                text("n1", Some("leader"), Some(1)),
                text("n2", Some("follower"), Some(1)),
                text("n2", Some("follower"), Some(1)),
                text("n1", None, None),
                text("n2", Some("leader"), Some(2)),
            ],
            ..Run::default()
        };
        assert_eq!(
            names(&run, ObservationKind::Role),
            ["follower to leader, in a later term", "leader to away"]
        );
        assert_eq!(
            names(&run, ObservationKind::Cluster),
            ["1 away, 1 follower", "1 away, 1 leader; 2 terms"]
        );
    }

    #[test]
    fn messages_follow_one_another_at_a_node() {
        let carried = |arrived, src: &str, dest: &str, word: &str| RecordedMessage {
            at_us: 0,
            arrived,
            src: src.into(),
            dest: dest.into(),
            id: 0,
            word: word.into(),
            body: String::new(),
        };
        let of_node = vec![
            carried(true, "c7", "n1", "write"),
            carried(false, "n1", "n2", "append"),
            carried(false, "n1", "n3", "append"),
            carried(true, "n3", "n1", "append_ok"),
        ];
        let seen = observe(&Run::default(), &[of_node]);
        let names: Vec<_> = seen.iter().map(|it| it.name.as_str()).collect();
        assert_eq!(
            names,
            [
                "got write from a client, then sent append",
                "sent append, then got append_ok"
            ]
        );
    }

    #[test]
    fn assertions_that_held_are_observed() {
        let directory = tempfile::tempdir().unwrap();
        let line = |kind: &str, condition: bool| {
            let fields =
                format!(r#""assert_type":"{kind}","hit":true,"must_hit":true,"condition":{condition}"#);
            format!("{{\"antithesis_assert\":{{{fields},\"message\":\"{condition}\"}}}}\n")
        };
        let lines = [
            line("sometimes", true),
            line("sometimes", false),
            line("always", true),
        ];
        let folder = directory.path().join("nodes/n1/assertions");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("1.jsonl"), lines.concat()).unwrap();
        let mut run = Run {
            directory: directory.path().into(),
            ..Run::default()
        };
        run.summary.nodes = vec!["n1".into()];
        assert_eq!(names(&run, ObservationKind::Assertion), ["sometimes: true"]);
    }

    #[test]
    fn errors_are_distinguished_by_function_and_not_by_number() {
        let text = r#"{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"info","f":"read","value":null,"error":"lost 10.0.0.1:9"}
{"process":1,"type":"invoke","f":"read","value":null}
{"process":1,"type":"info","f":"read","value":null,"error":"lost 10.0.0.2:9"}
{"process":2,"type":"invoke","f":"write","value":1}
{"process":2,"type":"ok","f":"write","value":1}
"#;
        let run = Run {
            history: partita_history::jsonl::read(text.as_bytes(), false).unwrap(),
            ..Run::default()
        };
        assert_eq!(names(&run, ObservationKind::Error), ["read: lost #"]);
    }
}
