//! Workloads: the operations that clients perform, and the model that must explain their results. Each has a file, and a line
//! in [`ALL`]. `builtin_definition` is the form in which they are declared; `key_rotation`, `rotating_register_groups` and `transactions` are shared helpers.
//! `cold_keys` adds old data to those that overwrite registers.
//!
//! **This crate is internal to Partita.** Use it through `partita::workload`, where what the manual shows keeps working.

mod agreement;
mod bank;
mod broadcast_and_crdts;
mod builtin_definition;
mod cas_chain;
pub mod cold_keys;
mod counter;
mod echo;
mod kafka;
mod key_rotation;
mod list_append;
mod lock;
mod long_fork;
mod monotonic;
mod multi_register;
mod mvcc;
pub mod ordered_map;
mod queue;
mod register;
mod rotating_register_groups;
mod set;
mod settings;
pub mod sql;
mod transactions;
mod txn_append;
mod txn_register;
mod txn_roles;
mod unique_ids;
mod write_skew;

use std::collections::BTreeMap;

use partita_generator::Generator;
use partita_history::{History, Outcome, object};

pub use settings::{
    KEY_COUNT, KEY_SKEW, MAX_WRITES_PER_KEY, Parameters, READ_PERCENT, Settings, TOPOLOGY, TXN_LENGTH,
};

/// The operations that clients perform, and the model that their results are checked against. A workload knows nothing of
/// targets: any target that offers [`Workload::functions`] can run it.
pub trait Workload: Sync {
    /// The name on the command line.
    fn name(&self) -> &'static str;
    /// What it does and what it finds, in one line.
    fn summary(&self) -> &'static str;
    /// The [type of the objects](partita_history::object) that clients act on: `register`, `queue`, ...
    fn object(&self) -> &'static str;
    /// The functions that clients call.
    fn functions(&self) -> &'static [&'static str];
    /// The checker's model that histories are judged against. The top of its file in `checker/src/models/` describes the value
    /// that each function takes.
    fn model(&self) -> &'static str;
    /// The operations of the run.
    fn generator(&self) -> Box<dyn Generator>;

    /// More checks of the same history, beside [`Workload::model`]: names of models or of registered `HistoryChecker`s. The
    /// worst of all verdicts counts.
    fn extra_checks(&self) -> &'static [&'static str] {
        &[]
    }

    /// Whether later reads still show what went wrong for a moment, because nothing is overwritten. `partita hunt` tries such
    /// workloads beside a target's first one.
    fn remembers(&self) -> bool {
        false
    }

    /// The names of the [`Parameters`] that it supports, such as [`TXN_LENGTH`].
    fn settings(&self) -> &'static [&'static str] {
        &[]
    }

    /// The operations of a run with these settings. Only those in [`Workload::settings`] are ever set.
    fn generator_with(&self, settings: &Settings) -> Box<dyn Generator> {
        let _ = settings;
        self.generator()
    }

    /// The operations of a run with these parameters, for a workload that supports more than the [`Settings`]. A run calls this method.
    fn generator_for(&self, parameters: &Parameters) -> Box<dyn Generator> {
        self.generator_with(parameters)
    }
}

/// All workloads. By default, a run uses the first one whose functions the target offers.
pub const ALL: &[&dyn Workload] = &[
    &register::REGISTER,
    &agreement::AGREEMENT,
    &list_append::LIST_APPEND,
    &set::SET,
    &counter::COUNTER,
    &queue::QUEUE,
    &lock::LOCK,
    &multi_register::MULTI_REGISTER,
    &register::PLAIN,
    &txn_append::TXN_APPEND,
    &txn_register::TXN_REGISTER,
    &bank::BANK,
    &long_fork::LONG_FORK,
    &write_skew::WRITE_SKEW,
    &monotonic::MONOTONIC,
    &unique_ids::UNIQUE_IDS,
    &register::LIN_KV,
    &txn_register::TXN_RW_REGISTER,
    &broadcast_and_crdts::G_SET,
    &broadcast_and_crdts::G_COUNTER,
    &broadcast_and_crdts::PN_COUNTER,
    &broadcast_and_crdts::BROADCAST,
    &echo::ECHO,
    &kafka::KAFKA,
    &kafka::KAFKA_TXN,
    &mvcc::WATCH,
    &mvcc::PLAIN_WATCH,
    &mvcc::KUBERNETES,
    &mvcc::REVISIONS,
    &mvcc::PLAIN_REVISIONS,
    &txn_roles::TXN_ROLES,
    &ordered_map::ORDERED_MAP,
    &ordered_map::SHORT_LIVES,
    &cas_chain::CAS_CHAIN,
    &sql::Sql,
];

/// The name of a workload that makes the same calls as this one, or more, and demands as much. A hunt that can run that needs
/// no runs with this one.
pub fn covered_by(workload: &dyn Workload) -> Option<&'static str> {
    let pairs = [
        (&register::PLAIN, &register::REGISTER),
        (&register::LIN_KV, &register::REGISTER),
        (&txn_register::TXN_RW_REGISTER, &txn_register::TXN_REGISTER),
        (&broadcast_and_crdts::G_SET, &set::SET),
        (&broadcast_and_crdts::G_COUNTER, &counter::COUNTER),
        (&broadcast_and_crdts::PN_COUNTER, &counter::COUNTER),
        (&mvcc::PLAIN_WATCH, &mvcc::WATCH),
        (&mvcc::PLAIN_REVISIONS, &mvcc::REVISIONS),
    ];
    let pair = pairs
        .into_iter()
        .find(|(lesser, _)| lesser.name() == workload.name());
    pair.map(|(_, greater)| greater.name())
}

/// What runs for this workload if eventual consistency is checked: itself, unless its operations would then prove too little.
pub fn for_eventual_consistency(workload: &'static dyn Workload) -> &'static dyn Workload {
    if workload.name() == set::SET.name {
        &set::GROWING
    } else {
        workload
    }
}

/// The workload of this name, which may also be Maelstrom's name for it.
pub fn find(name: &str) -> Option<&'static dyn Workload> {
    let name = match name {
        "txn-list-append" => txn_append::TXN_APPEND.name,
        // The name of its model. The model `list-append` is that of transactions.
        "list" => list_append::LIST_APPEND.name,
        name => name,
    };
    ALL.iter().copied().find(|workload| workload.name() == name)
}

/// How many operations of every function must end ok for a run to pass.
pub const OK_MIN: u64 = 20;

/// A message for each function with too few ok operations. A run that did too little must not pass.
pub fn shortfalls(workload: &dyn Workload, history: &History) -> Vec<String> {
    too_few(workload.functions(), history, OK_MIN)
}

/// The shortfalls of a workload that makes some calls seldom or never. Most calls are only missed if they fail again and again.
pub fn shortfalls_on_map(history: &History, least: u64) -> Vec<String> {
    /// A fault may spoil a few calls in a row.
    const FAILURES_MAX: u64 = 10;
    let mut counts: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
    // A call that must change nothing may have nothing to do, and say so with an error.
    for row in history
        .rows()
        .filter(|it| it.f() != partita_history::ordered_map::MAINTAIN)
    {
        let (all, ok) = counts.entry(row.f()).or_default();
        (*all, *ok) = (*all + 1, *ok + u64::from(row.outcome() == Outcome::Ok));
    }
    let sum = |functions: &[&str]| {
        functions
            .iter()
            .filter_map(|f| counts.get(f))
            .map(|(_, ok)| ok)
            .sum::<u64>()
    };
    let kinds = [
        (
            "writes",
            sum(&["put", "batch", "multi-batch", "load"]) + sum(&ordered_map::keyed::STORING),
            least,
        ),
        (
            "reads",
            sum(&["get", "scan", "range", "reverse-range", "spaces", "read"]),
            least.min(1),
        ),
    ];
    let kinds = kinds.into_iter().filter(|(_, ok, least)| ok < least);
    let few =
        kinds.map(|(kind, ok, least)| format!("only {ok} {kind} ended ok (the least for a pass is {least})"));
    let failing = counts
        .iter()
        .filter(|(_, (all, ok))| *ok == 0 && *all > FAILURES_MAX);
    few.chain(failing.map(|(f, (all, _))| format!("none of {all} `{f}` operations ended ok")))
        .collect()
}

/// A message for each function that is `wanted` or was called, and has fewer ok operations than `least`.
pub fn too_few(wanted: &[&str], history: &History, least: u64) -> Vec<String> {
    too_few_in_load(wanted, history, least, u64::MAX)
}

/// Like [`too_few`], but one ok operation is enough for a function that is called only after the load, which has ended by `load_ns`.
pub fn too_few_in_load(wanted: &[&str], history: &History, least: u64, load_ns: u64) -> Vec<String> {
    let mut ok: BTreeMap<&str, u64> = wanted.iter().map(|&f| (f, 0)).collect();
    let mut is_final = BTreeMap::new();
    for operation in history.operations().filter(|it| it.f != object::CRASH) {
        *ok.entry(operation.f).or_default() += u64::from(operation.outcome == Outcome::Ok);
        *is_final.entry(operation.f).or_insert(true) &= operation.invoked.time >= load_ns;
    }
    ok.into_iter()
        .filter_map(|(f, count)| {
            let least = if object::signature(f).is_preparation || is_final.get(f) == Some(&true) {
                least.min(1)
            } else {
                least
            };
            let are = if least == 1 { "is" } else { "are" };
            (count < least)
                .then(|| format!("only {count} `{f}` operations ended ok (at least {least} {are} wanted)"))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use partita_generator::{Client, Op, random};
    use partita_history::{EventType, OpEvent, Value};

    use super::*;

    #[test]
    fn names_are_unique_kebab_case_and_explained() {
        let names: BTreeSet<_> = ALL.iter().map(|workload| workload.name()).collect();
        assert_eq!(names.len(), ALL.len());
        for workload in ALL {
            assert!(
                workload
                    .name()
                    .bytes()
                    .all(|b| b.is_ascii_lowercase() || b == b'-')
            );
            assert!(!workload.summary().is_empty() && !workload.functions().is_empty());
            let declared = match workload.object() {
                sql::NAME => workload.functions(),
                name => object::find(name).unwrap().functions,
            };
            assert!(workload.functions().iter().all(|f| declared.contains(f)));
            assert_eq!(
                find(workload.name()).map(|found| found.summary()),
                Some(workload.summary())
            );
        }
    }

    /// Runs a generator to its end, or for so many operations, by clients of which every fourth operation has an
    /// unknown outcome; gives what was asked for. Acquisitions give tokens that grow, dequeues find nothing, and a read of what
    /// has no name finds two accounts.
    fn run(generator: &mut dyn Generator, operations: u64) -> Vec<Op> {
        let mut rng = random(7, "operations");
        let mut process = 0;
        let mut asked = Vec::new();
        for number in 0..operations {
            let seat = (number / 5 % 2) as u32;
            let Some(op) = generator.next(Client { process, seat }, &mut rng) else {
                break;
            };
            let mut event = OpEvent {
                index: 0,
                time: number,
                process,
                kind: EventType::Invoke,
                f: op.f.into(),
                key: op.key.clone(),
                value: op.value.clone(),
                observed: None,
                node: None,
                error: None,
            };
            generator.update(&event);
            event.kind = if number % 4 == 3 {
                EventType::Info
            } else {
                EventType::Ok
            };
            if op.f == "acquire" {
                event.value = Value::Int(number.cast_signed());
            }
            if op.f == "read" && op.key.is_none() {
                event.value = Value::map([("a".into(), 5.into()), ("b".into(), 5.into())]);
            }
            generator.update(&event);
            process += u64::from(event.kind == EventType::Info);
            asked.push(op);
        }
        asked
    }

    /// What an operation is about: its key, and in a transaction without one those of its parts.
    fn objects(op: &Op) -> Vec<Value> {
        let parts = match &op.value {
            Value::List(parts) if op.f == "txn" && op.key.is_none() => &parts[..],
            _ => &[],
        };
        let of_part = |part: &Value| match part {
            Value::List(part) => part[1].clone(),
            other => panic!("{other}"),
        };
        op.key.iter().cloned().chain(parts.iter().map(of_part)).collect()
    }

    #[test]
    fn workloads_call_their_functions_and_no_others_and_look_at_all_objects_in_the_end() {
        // Those for `mvcc` need a clock and real results, and those for maps call what is offered. They have tests of their own.
        let others = [object::MVCC.name, object::ORDERED_MAP.name, sql::NAME];
        for workload in ALL.iter().filter(|it| !others.contains(&it.object())) {
            let name = workload.name();
            let mut generator = workload.generator();
            let asked = run(&mut *generator, 5_000);
            assert_eq!(asked.len(), 5_000, "{name}");
            let called: BTreeSet<_> = asked.iter().map(|op| op.f).collect();
            assert_eq!(called, workload.functions().iter().copied().collect(), "{name}");
            assert_eq!(
                run(&mut *workload.generator(), 5_000),
                asked,
                "{name} is not the same twice"
            );
            let keys = |asked: &[Op]| asked.iter().flat_map(objects).collect::<BTreeSet<_>>();
            let mut finally = generator.finally();
            // These need a clock, and are tested with one in their own files.
            if finally.polls() {
                continue;
            }
            let finally = run(&mut *finally, 100_000);
            assert!(finally.len() < 5_000, "{name} does not end");
            assert!(keys(&finally).is_superset(&keys(&asked)), "{name}");
        }
    }

    #[test]
    fn a_client_that_must_read_gets_no_write_from_a_workload_that_has_reads() {
        let client = partita_generator::Client {
            process: 0,
            seat: partita_generator::Client::READING_SEAT,
        };
        for workload in ALL.iter().filter(|it| it.functions().contains(&"read")) {
            let (mut generator, mut rng) = (workload.generator(), partita_generator::random(1, "operations"));
            for op in (0..300).filter_map(|_| generator.next(client, &mut rng)) {
                assert!(
                    object::signature(op.f).is_read_only,
                    "{}: {op:?}",
                    workload.name()
                );
            }
        }
    }

    #[test]
    fn an_empty_history_falls_short_of_everything() {
        for workload in ALL {
            assert_eq!(
                shortfalls(*workload, &History::default()).len(),
                workload.functions().len()
            );
        }
    }
}
