//! What an episode showed, as a set of observations. Each has a name that a person can read.
//!
//! Only what every system has is used: logs, the status of nodes, errors of clients, and messages where they are recorded.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::Outcome;
use partita_reports::run::Metric;
use partita_reports::{NodeLog, Run, logged_us};
use partita_targets::RecordedMessage;
use serde::{Deserialize, Serialize};

use super::templates::template;

/// What an observation is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    /// A line in a node's log.
    LogLine,
    /// Two lines one after the other, in the log of a node or of two nodes.
    LogOrder,
    /// A node's role changed, or it went away or came back.
    Role,
    /// The roles of all nodes at one time.
    Cluster,
    /// An operation failed, or nobody knows whether it happened.
    Error,
    /// Two messages that a node sent or received, one after the other.
    Messages,
}

impl Kind {
    /// All kinds, and what several of each are called.
    pub(crate) const ALL: [(Kind, &str); 6] = [
        (Kind::LogLine, "log lines"),
        (Kind::LogOrder, "orders of log lines"),
        (Kind::Role, "changes of a role"),
        (Kind::Cluster, "states of the cluster"),
        (Kind::Error, "errors"),
        (Kind::Messages, "orders of messages"),
    ];
}

/// Something that an episode showed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Observation {
    pub(crate) kind: Kind,
    pub(crate) name: String,
}

/// What a node is called that does not answer.
const AWAY: &str = "away";
/// What a node is called that answers and does not say what it is.
const UNNAMED: &str = "up";
/// Lines of two nodes that are further apart have nothing to do with each other, in microseconds.
const ACROSS_US: i64 = 50_000;
/// More terms at a time are not told apart.
const TERMS_MAX: usize = 3;

/// All that an episode showed.
///
/// `messages` has what each node sent and received, in order, if the target records it.
pub(crate) fn observe(run: &Run, messages: &[Vec<RecordedMessage>]) -> BTreeSet<Observation> {
    let mut seen = Seen::default();
    seen.logs(&run.logs);
    seen.roles(&run.metrics);
    for operation in run.history.operations() {
        if let Some(error) = operation.error
            && operation.outcome != Outcome::Ok
        {
            let error = template(error).unwrap_or_else(|| error.to_owned());
            seen.add(Kind::Error, format!("{}: {error}", operation.f));
        }
    }
    for of_node in messages {
        seen.messages(of_node);
    }
    seen.0
}

#[derive(Default)]
struct Seen(BTreeSet<Observation>);

impl Seen {
    fn add(&mut self, kind: Kind, name: String) {
        self.0.insert(Observation { kind, name });
    }

    fn logs(&mut self, logs: &[NodeLog]) {
        let mut all = Vec::new();
        for (node, log) in logs.iter().enumerate() {
            let lines = log.lines.iter().filter_map(|line| Some((line, template(line)?)));
            let mut lines: Vec<_> = lines.map(|(line, said)| (logged_us(line), node, said)).collect();
            // How often a line is repeated says how long something took.
            lines.dedup_by(|(.., next), (.., line)| next == line);
            for (.., said) in &lines {
                self.add(Kind::LogLine, said.clone());
            }
            for pair in lines.windows(2) {
                self.add(Kind::LogOrder, format!("{}, then {}", pair[0].2, pair[1].2));
            }
            all.extend(
                lines
                    .into_iter()
                    .filter_map(|(time, node, said)| Some((time?, node, said))),
            );
        }
        all.sort();
        for pair in all.windows(2) {
            let [(time, node, said), (next_time, next_node, next)] = pair else {
                continue;
            };
            if node != next_node && said != next && next_time - time <= ACROSS_US {
                self.add(Kind::LogOrder, format!("{said}, then on another node {next}"));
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
                self.add(Kind::Role, format!("{was} to {role}{later}"));
            }
            self.add(Kind::Cluster, cluster(nodes.values()));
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
            self.add(Kind::Messages, format!("{}, then {}", pair[0], pair[1]));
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

    fn names(run: &Run, kind: Kind) -> Vec<String> {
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
            names(&run, Kind::LogLine),
            ["follows", "leads", "votes for #", "who knows when"]
        );
        assert_eq!(
            names(&run, Kind::LogOrder),
            [
                "leads, then who knows when",
                "votes for #, then follows",
                "votes for #, then on another node leads"
            ]
        );
    }

    #[test]
    fn roles_change_and_the_cluster_with_them() {
        let said = |node: &str, role: Option<&str>, term| Metric {
            node: node.into(),
            up: role.is_some(),
            role: role.map(str::to_owned),
            term,
            ..Metric::default()
        };
        let run = Run {
            metrics: vec![
                said("n1", Some("leader"), Some(1)),
                said("n2", Some("follower"), Some(1)),
                said("n2", Some("follower"), Some(1)),
                said("n1", None, None),
                said("n2", Some("leader"), Some(2)),
            ],
            ..Run::default()
        };
        assert_eq!(
            names(&run, Kind::Role),
            ["follower to leader, in a later term", "leader to away"]
        );
        assert_eq!(
            names(&run, Kind::Cluster),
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
    fn errors_are_told_apart_by_function_and_not_by_number() {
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
        assert_eq!(names(&run, Kind::Error), ["read: lost #"]);
    }
}
