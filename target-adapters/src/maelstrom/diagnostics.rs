//! Diagnostics about Maelstrom nodes that break the protocol, collected from bridges and clients.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use serde::{Deserialize, Serialize};

use crate::Remark;
use crate::lock;

/// How much of a node's output is quoted, in characters.
const QUOTED_MAX: usize = 200;

/// What was noticed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum DiagnosticKind {
    /// A node has not answered `init` yet, ...
    Late,
    /// ... or not in time, ...
    Unanswered,
    /// ... or it has now.
    Up,
    MalformedMessage,
    UnknownReceiver,
    MalformedReply,
    /// A request timed out, which only counts while nothing else explains it and none was ever answered.
    Silent,
    /// A line on standard output that was not meant as a message.
    StrayOutput,
    /// A node was started again and found no files.
    StatelessRestart,
}

/// A line from a bridge to the controller.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Diagnostic {
    pub(super) kind: DiagnosticKind,
    pub(super) node: String,
    /// A sentence without its subject, which is the node.
    pub(super) text: String,
}

/// The first report of each kind by each node.
#[derive(Debug, Default)]
pub(super) struct Diagnostics {
    reports: Mutex<BTreeMap<DiagnosticKind, BTreeMap<String, String>>>,
    /// Whether any client has had a reply.
    pub(super) has_reply: AtomicBool,
}

impl Diagnostics {
    pub(super) fn add(&self, Diagnostic { kind, node, text }: Diagnostic) {
        let mut all = lock(&self.reports);
        if kind == DiagnosticKind::Up {
            for over in [DiagnosticKind::Late, DiagnosticKind::Unanswered] {
                all.entry(over).or_default().remove(&node);
            }
        }
        all.entry(kind).or_default().entry(node).or_insert(text);
    }

    /// One of each kind: all nodes run the same program.
    pub(super) fn remarks(&self) -> Vec<Remark> {
        let all = lock(&self.reports);
        let is_lost = [DiagnosticKind::MalformedMessage, DiagnosticKind::UnknownReceiver]
            .iter()
            .any(|kind| all.contains_key(kind));
        let remarks = |(kind, nodes): (&DiagnosticKind, &BTreeMap<String, String>)| {
            let (node, text) = nodes.first_key_value()?;
            let text = format!("node {node} {text}");
            Some(match kind {
                DiagnosticKind::Up => return None,
                DiagnosticKind::Silent if is_lost || self.has_reply.load(Relaxed) => return None,
                DiagnosticKind::Late | DiagnosticKind::StrayOutput => Remark::Note(text),
                DiagnosticKind::Unanswered => Remark::NoStart(text),
                DiagnosticKind::MalformedMessage
                | DiagnosticKind::UnknownReceiver
                | DiagnosticKind::MalformedReply
                | DiagnosticKind::Silent => Remark::Breach(text),
                DiagnosticKind::StatelessRestart => Remark::Hint(text),
            })
        };
        all.iter().filter_map(remarks).collect()
    }
}

/// The beginning of what a node wrote, fit for a terminal.
pub(super) fn quoted(text: &str) -> String {
    let mut characters = text.trim().chars();
    let mut quoted = String::new();
    for character in characters.by_ref().take(QUOTED_MAX) {
        match character {
            '"' | '\'' | '\\' => quoted.push(character),
            _ => quoted.extend(character.escape_debug()),
        }
    }
    let more = if characters.next().is_some() { "..." } else { "" };
    format!("`{quoted}{more}`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_node_is_forgiven_when_it_answers() {
        let remarks = Diagnostics::default();
        let add = |kind, node: &str| {
            let (node, text) = (node.to_owned(), "is late".to_owned());
            remarks.add(Diagnostic { kind, node, text });
            remarks.remarks()
        };
        add(DiagnosticKind::Late, "n2");
        assert_eq!(
            add(DiagnosticKind::Late, "n1"),
            [Remark::Note("node n1 is late".into())]
        );
        assert_eq!(
            add(DiagnosticKind::Up, "n1"),
            [Remark::Note("node n2 is late".into())]
        );
        assert_eq!(add(DiagnosticKind::Up, "n2"), []);
    }

    #[test]
    fn what_a_node_wrote_stays_text() {
        assert_eq!(quoted("{\"a\": \x1b[2J\r1}\n"), r#"`{"a": \u{1b}[2J\r1}`"#);
        assert_eq!(quoted(&"é".repeat(300)), format!("`{}...`", "é".repeat(200)));
    }
}
