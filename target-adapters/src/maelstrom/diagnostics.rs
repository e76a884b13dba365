//! Diagnostics about Maelstrom nodes that break the protocol, collected from the router and the clients.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;

use super::committed_offsets::CommittedOffsets;
use super::stack_traces::Logs;
use crate::Remark;
use crate::lock;

/// How much of a node's output is quoted, in characters.
const QUOTED_MAX: usize = 200;

/// What was noticed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
    /// A reply has a member that the protocol does not know.
    ExtraMember,
    /// A transaction read 0 where it should have read null.
    ZeroForNull,
    /// A read of a set had an element more than once.
    RepeatedElement,
    /// A node answered a read with what `seq-kv` had given it from an old state.
    StaleSeqKv,
    /// A node answered with the error `crash`.
    CrashReply,
    StackTrace,
    /// A request timed out, which only counts while nothing else explains it and none was ever answered.
    Silent,
    /// A line on standard output that was not meant as a message.
    StrayOutput,
    /// A node was started again and found no files.
    StatelessRestart,
}

/// What was noticed about a node.
#[derive(Debug)]
pub(super) struct Diagnostic {
    pub(super) kind: DiagnosticKind,
    pub(super) node: String,
    /// A sentence without its subject, which is the node.
    pub(super) text: String,
}

/// The first report of each kind.
#[derive(Debug, Default)]
pub(super) struct Diagnostics {
    reports: Mutex<BTreeMap<DiagnosticKind, BTreeMap<String, String>>>,
    /// The types of requests that have had a reply.
    replies: Mutex<BTreeMap<&'static str, Replies>>,
    logs: Mutex<Logs>,
    pub(super) commits: Mutex<CommittedOffsets>,
}

/// What nodes answered to one type of request.
#[derive(Debug, Default)]
struct Replies {
    has_ok: bool,
    /// The first time that it was not supported, as a sentence.
    not_supported: Option<String>,
}

impl Diagnostics {
    pub(super) fn replied(&self, request: &'static str, is_ok: bool) {
        lock(&self.replies).entry(request).or_default().has_ok |= is_ok;
    }

    /// Whether a node has done anything for a client but read. Several workloads have that request.
    pub(super) fn has_served(&self) -> bool {
        lock(&self.replies)
            .iter()
            .any(|(request, replies)| replies.has_ok && *request != "read")
    }

    /// Reports the first stack trace in the logs of a run.
    pub(super) fn search_logs(&self, run: &Path) {
        let kind = DiagnosticKind::StackTrace;
        if lock(&self.reports).contains_key(&kind) {
            return;
        }
        if let Some((node, trace)) = lock(&self.logs).new_trace(run) {
            let text = format!("printed a stack trace to its log: {}.", quoted(&trace));
            self.add(Diagnostic { kind, node, text });
        }
    }

    pub(super) fn not_supported(&self, node: &str, request: &'static str, error: &str) {
        let mut replies = lock(&self.replies);
        let first = &mut replies.entry(request).or_default().not_supported;
        first.get_or_insert_with(|| {
            format!(
                "node {node} does not support `{request}`: it answered {}.",
                quoted(error)
            )
        });
    }

    pub(super) fn add(&self, Diagnostic { kind, node, text }: Diagnostic) {
        let mut all = lock(&self.reports);
        if kind == DiagnosticKind::Up {
            for over in [DiagnosticKind::Late, DiagnosticKind::Unanswered] {
                all.entry(over).or_default().remove(&node);
            }
        }
        // The user has been shown the first, so it stays, unless it can be withdrawn.
        let reports = all.entry(kind).or_default();
        if reports.is_empty() || matches!(kind, DiagnosticKind::Late | DiagnosticKind::Unanswered) {
            reports.entry(node).or_insert(text);
        }
    }

    /// The remarks for each kind of diagnostic. One node stands for all, since all run the same program.
    pub(super) fn remarks(&self) -> Vec<Remark> {
        let (all, replies) = (lock(&self.reports), lock(&self.replies));
        let is_lost = [DiagnosticKind::MalformedMessage, DiagnosticKind::UnknownReceiver]
            .iter()
            .any(|kind| all.contains_key(kind));
        let remarks = |(kind, nodes): (&DiagnosticKind, &BTreeMap<String, String>)| {
            let (node, text) = nodes.first_key_value()?;
            let text = format!("node {node} {text}");
            Some(match kind {
                DiagnosticKind::Up => return None,
                DiagnosticKind::Silent if is_lost || !replies.is_empty() => return None,
                DiagnosticKind::Late
                | DiagnosticKind::StrayOutput
                | DiagnosticKind::ExtraMember
                | DiagnosticKind::ZeroForNull
                | DiagnosticKind::RepeatedElement
                | DiagnosticKind::StaleSeqKv
                | DiagnosticKind::CrashReply
                | DiagnosticKind::StackTrace => Remark::Note(text),
                DiagnosticKind::Unanswered => Remark::NoStart(text),
                DiagnosticKind::MalformedMessage
                | DiagnosticKind::UnknownReceiver
                | DiagnosticKind::MalformedReply
                | DiagnosticKind::Silent => Remark::Breach(text),
                DiagnosticKind::StatelessRestart => Remark::Hint(text),
            })
        };
        // Some nodes use this error for what they can't do just now.
        let mut never_ok = replies.values().filter(|replies| !replies.has_ok);
        let not_supported = never_ok.find_map(|replies| replies.not_supported.clone());
        all.iter()
            .filter_map(remarks)
            .chain(lock(&self.commits).note().map(Remark::Note))
            .chain(not_supported.map(Remark::Breach))
            .collect()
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
