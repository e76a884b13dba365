//! Indexes read-write register histories, and finds the anomalies that need no cycle.
//!
//! Values are unique, so a read identifies its writer. It says nothing about the order of writes.

mod assumed_order;

use partita_history::{History, OpId, Outcome, Value};
use rustc_hash::FxHashMap;

use crate::found_anomalies::Findings;

use crate::micro_ops::{MicroOp, items, micro};
use crate::version_index::{Access, Dependency, NONE, Txn, VersionIndex};
use crate::{AnomalyKind, InputError, Objects, Options, display};

/// Who wrote a value.
#[derive(Clone, Copy)]
struct Write {
    txn: Txn,
    /// The number of the version among those of the key; [`NONE`] if the transaction failed.
    version: u32,
    /// The transaction wrote the key again later.
    is_inner: bool,
}

/// What a key held before the first transaction.
#[derive(Clone, Copy)]
enum InitialValue<'v> {
    /// It was given.
    Known(&'v Value),
    /// All reads agree on this value, which nobody wrote; `None` if they agree on null.
    Agreed(Option<&'v Value>),
    /// Reads contradict each other.
    Contradicted,
}

impl InitialValue<'_> {
    /// Can it have been this value, which nobody wrote?
    fn can_be(self, value: &Value) -> bool {
        match self {
            InitialValue::Known(held) => held == value,
            InitialValue::Agreed(_) => true,
            InitialValue::Contradicted => value.is_null(),
        }
    }
}

/// Reads a history of transactions on registers.
///
/// # Errors
/// If an operation is not such a transaction, or a value was written to a key twice.
pub(crate) fn scan<'a>(history: &'a History, options: &Options) -> Result<VersionIndex<'a>, InputError> {
    let mut index = VersionIndex::new(history, Objects::Registers);
    let mut numbers: FxHashMap<&Value, u32> = FxHashMap::default();
    let mut writes: Vec<FxHashMap<&Value, Write>> = Vec::new();
    // Who wrote each version, and what.
    let mut versions: Vec<Vec<(Txn, &Value)>> = Vec::new();
    for (id, operation) in history.operations().enumerate() {
        for item in items(id, &operation)? {
            let step = micro(id, &operation, item, Objects::Registers)?;
            let key = *numbers.entry(step.key()).or_insert_with(|| {
                index.keys.push(step.key());
                writes.push(FxHashMap::default());
                versions.push(Vec::new());
                versions.len() as u32 - 1
            });
            if let MicroOp::Write(name, value) = step {
                let written = (&mut writes[key as usize], &mut versions[key as usize]);
                let is_failed = operation.outcome == Outcome::Fail;
                if options.initial.of(name) == Some(value) && !value.is_null() {
                    if is_failed {
                        continue;
                    }
                    let message = format!(
                        "it writes {name} = {value}, which {name} held before the first transaction: reads would be ambiguous"
                    );
                    return Err(InputError::new(id, &operation, message));
                }
                write(written, id as Txn, value, is_failed).map_err(|message| {
                    let message = format!("it writes {name} = {value}, {message}");
                    InputError::new(id, &operation, message)
                })?;
            }
        }
    }
    let mut is_seen = vec![false; history.len()];
    let mut reader = Reader {
        before: before(history, &numbers, &writes, options),
        writes: &writes,
        numbers: &numbers,
        keys: &index.keys,
        findings: Findings::default(),
        is_seen: &mut is_seen,
    };
    for txn in 0..history.len() as Txn {
        index.first_access.push(index.accesses.len() as u32);
        reader.accesses(history, txn, &mut index.accesses);
    }
    index.first_access.push(index.accesses.len() as u32);
    for (key, before) in reader.before.iter().enumerate() {
        if let InitialValue::Agreed(Some(value)) = before {
            let name = index.keys[key];
            let note = format!(
                "{name} is taken to have been {value} before the first transaction: nobody wrote that."
            );
            index.notes.push(note);
        }
    }
    index.findings = reader.findings;
    for versions in versions {
        index
            .writers
            .extend(versions.into_iter().map(|(writer, _)| writer));
        index.first_version.push(index.writers.len() as u32);
        index.ordered.push(0);
    }
    index.forget_unseen(&is_seen);
    first_updates(&mut index);
    assumed_order::add(&mut index, &options.sources);
    Ok(index)
}

/// Notes who wrote a value.
fn write<'a>(
    (writes, versions): (&mut FxHashMap<&'a Value, Write>, &mut Vec<(Txn, &'a Value)>),
    txn: Txn,
    value: &'a Value,
    is_failed: bool,
) -> Result<(), String> {
    if value.is_null() {
        return Err("but null means that a key was never written; write another value".to_owned());
    }
    if let Some(before) = writes.get(value) {
        // A failed write may be tried again.
        if before.version != NONE && !is_failed {
            return Err(format!(
                "as transaction {} does: each value may be written to a key only once, or reads would be ambiguous",
                before.txn
            ));
        }
        if is_failed {
            return Ok(());
        }
    }
    let version = match versions.last_mut() {
        _ if is_failed => NONE,
        Some((last, earlier)) if *last == txn => {
            if let Some(write) = writes.get_mut(*earlier) {
                write.is_inner = true;
            }
            *earlier = value;
            versions.len() as u32 - 1
        }
        _ => {
            versions.push((txn, value));
            versions.len() as u32 - 1
        }
    };
    let write = Write {
        txn,
        version,
        is_inner: false,
    };
    writes.insert(value, write);
    Ok(())
}

/// What each key held before the first transaction.
fn before<'v>(
    history: &'v History,
    numbers: &FxHashMap<&Value, u32>,
    writes: &[FxHashMap<&Value, Write>],
    options: &'v Options,
) -> Vec<InitialValue<'v>> {
    let mut unwritten = vec![None; writes.len()];
    let mut is_contradicted = vec![false; writes.len()];
    for operation in history.operations().filter(|it| it.outcome == Outcome::Ok) {
        for step in crate::micro_ops::micros(&operation, Objects::Registers) {
            let MicroOp::Read(name, value) = step else {
                continue;
            };
            let key = numbers[name] as usize;
            if writes[key].contains_key(value) {
                continue;
            }
            let value = Some(value).filter(|value| !value.is_null());
            is_contradicted[key] |= unwritten[key].is_some_and(|other| other != value);
            unwritten[key].get_or_insert(value);
        }
    }
    let mut before: Vec<InitialValue<'_>> = unwritten
        .into_iter()
        .zip(is_contradicted)
        .map(|(value, is_contradicted)| match is_contradicted {
            true => InitialValue::Contradicted,
            false => InitialValue::Agreed(value.flatten()),
        })
        .collect();
    for (name, &key) in numbers {
        if let Some(value) = options.initial.of(name) {
            before[key as usize] = InitialValue::Known(value);
        }
    }
    before
}

struct Reader<'r, 'a> {
    before: Vec<InitialValue<'r>>,
    numbers: &'r FxHashMap<&'a Value, u32>,
    keys: &'r [&'a Value],
    writes: &'r [FxHashMap<&'a Value, Write>],
    findings: Findings,
    is_seen: &'r mut [bool],
}

impl<'a> Reader<'_, 'a> {
    /// What a transaction saw and did.
    fn accesses(&mut self, history: &'a History, txn: Txn, accesses: &mut Vec<Access>) {
        let operation = history.operation(txn as OpId);
        if operation.outcome == Outcome::Fail {
            return;
        }
        // What it knows of each key, and whether it wrote that itself.
        let mut known: Vec<(&Value, &Value, bool)> = Vec::new();
        let mut is_wrong = false;
        for step in crate::micro_ops::micros(&operation, Objects::Registers) {
            let (name, key) = (step.key(), self.numbers[step.key()]);
            let before = known.iter().rposition(|(other, ..)| *other == name);
            match step {
                MicroOp::Write(_, value) => {
                    let Some(write) = self.writes[key as usize].get(value) else {
                        continue;
                    };
                    known.push((name, value, true));
                    if !write.is_inner {
                        accesses.push(Access::write(key, write.version));
                    }
                }
                MicroOp::Read(..) if operation.outcome != Outcome::Ok => {}
                MicroOp::Read(_, value) => {
                    if let Some(before) = before {
                        let (_, expected, is_own) = known[before];
                        if value == expected && is_own {
                            continue;
                        }
                        if value != expected && !is_wrong {
                            is_wrong = true;
                            self.findings.add(AnomalyKind::Internal, name, &[txn], || {
                                let who = display::name_and_client(history, txn);
                                let did = if is_own { "wrote" } else { "read" };
                                format!("{who} {did} {name} = {expected}, and then read {name} = {value}.")
                            });
                        }
                    } else {
                        known.push((name, value, false));
                    }
                    self.read(history, txn, key, value, &mut known, accesses);
                }
            }
        }
    }

    /// It read something that it had not written itself before.
    fn read(
        &mut self,
        history: &History,
        txn: Txn,
        key: u32,
        value: &'a Value,
        known: &mut [(&'a Value, &'a Value, bool)],
        accesses: &mut Vec<Access>,
    ) {
        let name = self.keys[key as usize];
        let who = || display::name_and_client(history, txn);
        let Some(&write) = self.writes[key as usize].get(value) else {
            let before = self.before[key as usize];
            if before.can_be(value) {
                accesses.push(Access::read(key, 0));
            } else {
                self.findings.add(AnomalyKind::ReadFromNowhere, name, &[txn], || {
                    let held = match before {
                        InitialValue::Known(held) => format!(" Before the first transaction it was {held}."),
                        _ => String::new(),
                    };
                    format!("{} read {name} = {value}, which nobody had written.{held}", who())
                });
            }
            return;
        };
        let writer = || display::name_and_client(history, write.txn);
        if write.version == NONE {
            self.findings.add(AnomalyKind::G1a, name, &[txn, write.txn], || {
                format!(
                    "{} read {name} = {value}, which {} had written; but that transaction had failed, so nobody should have seen \
                     any of it.",
                    who(),
                    writer()
                )
            });
            return;
        }
        if write.txn == txn {
            let is_earlier = known.iter().any(|&(_, other, is_own)| is_own && other == value);
            if !is_earlier {
                self.findings.add(AnomalyKind::FutureRead, name, &[txn], || {
                    format!("{} read {name} = {value} before it wrote that itself.", who())
                });
            }
            return;
        }
        self.is_seen[write.txn as usize] = true;
        if write.is_inner {
            self.findings.add(AnomalyKind::G1b, name, &[txn, write.txn], || {
                format!(
                    "{} saw {} half done: it read {name} = {value}, which that transaction overwrote itself.",
                    who(),
                    writer()
                )
            });
        }
        accesses.push(Access::read(key, write.version + 1));
    }
}

/// Looks for lost updates: several transactions that read one version and then changed it. A transaction that updated the
/// initial version precedes all other writers.
fn first_updates(index: &mut VersionIndex<'_>) {
    let mut updates: FxHashMap<(u32, u32), Txn> = FxHashMap::default();
    let mut firsts = Vec::new();
    for txn in 0..index.len() as Txn {
        let accesses = index.accesses_of(txn).to_vec();
        for (at, read) in accesses
            .iter()
            .enumerate()
            .filter(|(_, access)| !access.is_write())
        {
            let is_update = accesses
                .iter()
                .any(|access| access.is_write() && access.key() == read.key());
            if !is_update || accesses[..at].contains(read) {
                continue;
            }
            let first = *updates.entry((read.key(), read.at)).or_insert(txn);
            if first == txn {
                if read.at == 0 {
                    firsts.push((read.key(), txn));
                }
                continue;
            }
            let (name, history) = (index.keys[read.key() as usize], index.history);
            let found = crate::explain_edge::found(index, txn, *read);
            index.findings.add(AnomalyKind::LostUpdate, name, &[first, txn], || {
                format!(
                    "{} and {} both read {found} and then changed {name}, so one of them did not see the other's change.",
                    display::name_and_client(history, first),
                    display::name_and_client(history, txn)
                )
            });
        }
    }
    for (key, first) in firsts {
        let others: Vec<Txn> = index
            .loose_writers(key)
            .filter(|&writer| writer != first)
            .collect();
        let later = others
            .into_iter()
            .map(|writer| (first, writer, Dependency::CursorWw));
        index.extra.extend(later);
    }
}
