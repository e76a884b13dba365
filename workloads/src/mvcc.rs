//! The workloads for stores in etcd's style: `revisions` and `watch`, their plain forms, and `kubernetes`.
//!
//! They share one generator. `reads_and_writes` has the requests of each, `watchers` what clients do with their watch streams,
//! and `compaction_cycle` says when to compact.

mod compaction_cycle;
mod reads_and_writes;
#[cfg(test)]
mod tests;
mod watchers;

use std::collections::BTreeMap;

use partita_generator::{Client, Generator, Op, Random, UntilOk};
use partita_history::{EventType, OpEvent, Value, object};
use rand::RngExt;

use self::compaction_cycle::{CompactionCycle, WriterStep};
use self::reads_and_writes::Store;
use self::watchers::Watchers;
use crate::builtin_definition::Builtin;

pub(crate) const REVISIONS: Builtin = Builtin {
    name: "revisions",
    summary: "puts, deletes, transactions, compactions and reads at old revisions: all agree with one order of revisions",
    object: object::MVCC,
    functions: Some(&["put", "delete", "range", "txn", "compact"]),
    model: "revisions",
    remembers: false,
    settings: &[],
    generator: |_| Operations::boxed(Style::Revisions),
};

pub(crate) const PLAIN_REVISIONS: Builtin = Builtin {
    name: "plain-revisions",
    summary: "the same without transactions",
    functions: Some(&["put", "delete", "range", "compact"]),
    generator: |_| Operations::boxed(Style::PlainRevisions),
    ..REVISIONS
};

pub(crate) const WATCH: Builtin = Builtin {
    name: "watch",
    summary: "changes and compactions, and watches from old, future and compacted revisions, some of them read slowly",
    functions: Some(&[
        "put", "delete", "range", "txn", "compact", "watch", "poll", "progress", "cancel",
    ]),
    generator: |_| Operations::boxed(Style::Watch),
    ..REVISIONS
};

pub(crate) const PLAIN_WATCH: Builtin = Builtin {
    name: "plain-watch",
    summary: "puts and deletes, and watches that are resumed: every change arrives once, in order",
    functions: Some(&["put", "delete", "watch", "poll"]),
    model: "watch",
    generator: |_| Operations::boxed(Style::PlainWatch),
    ..REVISIONS
};

pub(crate) const KUBERNETES: Builtin = Builtin {
    name: "kubernetes",
    summary: "what Kubernetes asks of etcd: list, then watch; conditional updates and deletes; leases; compaction",
    functions: Some(&[
        "put", "range", "txn", "compact", "grant", "revoke", "watch", "poll",
    ]),
    generator: |_| Operations::boxed(Style::Kubernetes),
    ..REVISIONS
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    Revisions,
    PlainRevisions,
    Watch,
    PlainWatch,
    Kubernetes,
}

/// The fields of an operation's argument.
type Fields = Vec<(&'static str, Value)>;

fn map(fields: impl IntoIterator<Item = (&'static str, Value)>) -> Value {
    Value::map(fields.into_iter().map(|(name, value)| (name.into(), value)))
}

fn op(f: &'static str, value: Value) -> Op {
    Op { f, key: None, value }
}

fn number(value: &Value, name: &str) -> Option<i64> {
    match value.member(name) {
        Value::Int(number) => Some(*number),
        _ => None,
    }
}

/// While no client is there only to watch, a writer tends its watches in one turn of so many.
const WRITER_WATCHES_ONE_IN: u32 = 3;
/// Final reads: enough of them that every node is likely to be asked.
const FINAL_READS: usize = 10;

struct Operations {
    style: Style,
    store: Store,
    watchers: Watchers,
    compactions: CompactionCycle,
    has_readers: bool,
    /// The argument of each client's operation in progress.
    pending: BTreeMap<u64, Value>,
    now: u64,
}

impl Operations {
    fn boxed(style: Style) -> Box<dyn Generator> {
        Box::new(Operations {
            style,
            store: Store::default(),
            watchers: Watchers::new(style),
            compactions: CompactionCycle::default(),
            has_readers: false,
            pending: BTreeMap::new(),
            now: 0,
        })
    }
}

impl Generator for Operations {
    fn next(&mut self, client: Client, rng: &mut Random) -> Option<Op> {
        self.has_readers |= client.only_reads();
        let watches =
            client.only_reads() || (!self.has_readers && rng.random_ratio(1, WRITER_WATCHES_ONE_IN));
        let store = &mut self.store;
        if matches!(self.style, Style::Revisions | Style::PlainRevisions) {
            if client.only_reads() {
                return Some(store.read(self.style, rng));
            }
        } else if watches && let Some(op) = self.watchers.next(client.process, self.now, store, rng) {
            return Some(op);
        }
        if self.style == Style::PlainWatch {
            return Some(store.request(self.style, rng));
        }
        Some(match self.compactions.next(client.process, self.now, rng) {
            WriterStep::Any => store.request(self.style, rng),
            WriterStep::Read => store.read(self.style, rng),
            WriterStep::Delete => store.delete_existing(self.style, rng),
            WriterStep::Compact => store.compact(rng),
        })
    }

    fn update(&mut self, event: &OpEvent) {
        self.now = event.time;
        if event.kind == EventType::Invoke {
            self.pending.insert(event.process, event.value.clone());
            return;
        }
        let argument = self.pending.remove(&event.process).unwrap_or_default();
        self.store.update(&argument, event);
        self.watchers.update(&argument, event, &mut self.store);
        self.compactions.update(event);
    }

    fn finally(mut self: Box<Self>) -> Box<dyn Generator> {
        // Without reads, a write shows that the system serves again.
        let last = |_| match self.style {
            Style::PlainWatch => op("put", map(self.store.put(0))),
            _ => op("range", map(reads_and_writes::all_keys())),
        };
        Box::new(UntilOk::new((0..FINAL_READS).map(last), 1))
    }
}
