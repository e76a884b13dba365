//! Indexes list-append histories, and finds the anomalies that need no cycle.
//!
//! Elements are unique, so a list shows the order of its appends. Every read of a key must be a prefix of the longest one, so
//! only the length of each read is kept.

mod internal_consistency;
mod versions;

use partita_history::{History, Outcome, Value};
use rustc_hash::FxHashMap;

use crate::micro_ops::{MicroOp, elements, items, micro};
use crate::version_index::{Access, NONE, Txn, VersionIndex};
use crate::{AnomalyKind, Initial, InputError, Objects};
use internal_consistency::TxnState;

/// The longest read of a key, and how far the others agree with it.
#[derive(Clone, Copy)]
pub(super) struct Longest<'a> {
    pub(super) elements: &'a [Value],
    /// Who read it.
    pub(super) reader: Txn,
    /// The length of the prefix on which all reads agree.
    pub(super) agreed: u32,
    /// A transaction that read something else after that prefix.
    pub(super) other: Txn,
}

impl<'a> Longest<'a> {
    const NOTHING: Longest<'static> = Longest {
        elements: &[],
        reader: NONE,
        agreed: NONE,
        other: NONE,
    };

    /// Compares a read with the longest one so far. Returns whether one is a prefix of the other.
    fn place(&mut self, read: &'a [Value], reader: Txn) -> bool {
        if let Some(at) = first_difference(read, self.elements) {
            if (at as u32) < self.agreed {
                (self.agreed, self.other) = (at as u32, reader);
            }
            return false;
        }
        if read.len() > self.elements.len() || self.reader == NONE {
            (self.elements, self.reader) = (read, reader);
        }
        true
    }
}

fn first_difference(a: &[Value], b: &[Value]) -> Option<usize> {
    let is_same = |(a, b): (&Value, &Value)| match (a, b) {
        (Value::Int(a), Value::Int(b)) => a == b,
        (a, b) => a == b,
    };
    if std::ptr::eq(a.as_ptr(), b.as_ptr()) {
        return None;
    }
    let shared = a.len().min(b.len());
    let (a, b) = (&a[..shared], &b[..shared]);
    a.iter().zip(b).position(|pair| !is_same(pair))
}

/// Reads a history of transactions on lists.
///
/// # Errors
/// If an operation is not such a transaction, or an element was appended to a key twice.
pub(crate) fn scan<'a>(history: &'a History, initial: &Initial) -> Result<VersionIndex<'a>, InputError> {
    let mut index = VersionIndex::new(history, Objects::Lists);
    let mut numbers: FxHashMap<&Value, u32> = FxHashMap::default();
    let mut longest: Vec<Longest<'_>> = Vec::new();
    let mut own = TxnState::default();
    let mut doubled = versions::Doubled::default();
    for (id, operation) in history.operations().enumerate() {
        index.first_access.push(index.accesses.len() as u32);
        own.begin();
        for (place, item) in items(id, &operation)?.iter().enumerate() {
            let step = micro(id, &operation, item, Objects::Lists)?;
            let key = *numbers.entry(step.key()).or_insert_with(|| {
                index.keys.push(step.key());
                longest.push(Longest::NOTHING);
                longest.len() as u32 - 1
            });
            match step {
                MicroOp::Write(_, element) => {
                    own.append(key, element);
                    index.accesses.push(Access::write(key, place as u32));
                }
                MicroOp::Read(name, value) if operation.outcome == Outcome::Ok => {
                    let Some(read) = elements(value) else {
                        let message = format!("it read {name} = {value}, and a list was expected");
                        return Err(InputError::new(id, &operation, message));
                    };
                    let fits = longest[key as usize].place(read, id as Txn);
                    if !fits && duplicate(read, |_| true).is_some() {
                        doubled.entry(key).or_default().push((id as Txn, read));
                    }
                    let seen = own.read(key, read, fits);
                    if let Some(expected) = seen.contradiction {
                        let txn = id as Txn;
                        index.findings.add(AnomalyKind::Internal, name, &[txn], || {
                            expected.story(history, txn, name, read)
                        });
                    }
                    if let Some(length) = seen.external {
                        index.accesses.push(Access::read(key, length));
                    }
                }
                MicroOp::Read(..) => {}
            }
        }
    }
    index.first_access.push(index.accesses.len() as u32);
    drop(numbers);
    versions::order_versions(&mut index, &longest, &doubled, initial)?;
    Ok(index)
}

/// The index of the first repeated element for which `counts` holds.
pub(super) fn duplicate(list: &[Value], counts: impl Fn(&Value) -> bool) -> Option<usize> {
    let mut seen = rustc_hash::FxHashSet::default();
    list.iter()
        .position(|element| !seen.insert(element) && counts(element))
}
