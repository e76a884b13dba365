//! The operations on one key as the algorithms see them: real-time intervals and interned operation classes.

use std::hash::{BuildHasher, Hash};

use hashbrown::HashTable;
use partita_history::{History, OpId};
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::specification::{ClassifiedOp, OpClass, Specification};

/// An operation that says something about the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) id: OpId,
    /// Its class, an index into [`Classes`].
    pub(crate) class: u32,
    /// The position at which it was invoked.
    pub(crate) invoked: u32,
    /// The position by which it had taken effect; none if it may never do.
    pub(crate) deadline: Option<u32>,
}

/// The classes that occur, each once.
#[derive(Debug, Default)]
pub(crate) struct Classes {
    all: Vec<OpClass>,
    observers: Vec<bool>,
    /// The classes, each with its hash, so that none is looked at again when the table grows.
    by_hash: HashTable<(u64, u32)>,
    /// For each class that has one, its blind class.
    blind: FxHashMap<u32, u32>,
}

impl Classes {
    pub(crate) fn intern(&mut self, class: OpClass, specification: &dyn Specification) -> u32 {
        let hash = FxBuildHasher.hash_one(&class);
        let is_it = |&(other, id): &(u64, u32)| other == hash && self.all[id as usize] == class;
        if let Some(&(_, id)) = self.by_hash.find(hash, is_it) {
            return id;
        }
        let id = self.all.len() as u32;
        self.by_hash.insert_unique(hash, (hash, id), |&(hash, _)| hash);
        self.observers.push(specification.is_observer(&class));
        self.all.push(class);
        id
    }

    /// Adds the classes of operations that do the same but forget what they needed to find.
    pub(crate) fn add_blind(&mut self, specification: &dyn Specification) {
        for id in 0..self.all.len() as u32 {
            if let Some(class) = specification.blind(self.get(id)) {
                let blind = self.intern(class, specification);
                self.blind.insert(id, blind);
            }
        }
    }

    /// The blind class of a class, if there is one and it was added.
    pub(crate) fn blind(&self, id: u32) -> Option<u32> {
        self.blind.get(&id).copied()
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &OpClass> {
        self.all.iter()
    }

    pub(crate) fn get(&self, id: u32) -> &OpClass {
        &self.all[id as usize]
    }

    /// The entries, each with its class.
    pub(crate) fn resolve(&self, entries: &[Entry]) -> Vec<ClassifiedOp<'_>> {
        let resolve = |entry: &Entry| ClassifiedOp {
            class: self.get(entry.class),
            invoked: entry.invoked,
            deadline: entry.deadline,
        };
        entries.iter().map(resolve).collect()
    }

    pub(crate) fn is_observer(&self, id: u32) -> bool {
        self.observers[id as usize]
    }
}

/// The operations of one key that say something about it, in the order of their invocations.
///
/// # Errors
/// When an operation makes no sense to the model.
pub(crate) fn classify(
    history: &History,
    operations: &[OpId],
    specification: &dyn Specification,
) -> Result<(Vec<Entry>, Classes), InputError> {
    classify_until(history, operations, specification, &Interruption::never())
}

/// Like [`classify`], but it fails once it is interrupted.
pub(crate) fn classify_until(
    history: &History,
    operations: &[OpId],
    specification: &dyn Specification,
    interruption: &Interruption<'_>,
) -> Result<(Vec<Entry>, Classes), InputError> {
    let mut classes = Classes::default();
    let mut entries = Vec::with_capacity(operations.len());
    for &id in operations {
        let operation = history.row(id).operation();
        interruption.before_operation(&operation)?;
        let class = specification
            .classify(&operation)
            .map_err(|message| InputError::new(id, &operation, message))?;
        let Some(class) = class else { continue };
        let class = classes.intern(class, specification);
        let deadline = operation.deadline();
        if deadline.is_none() && classes.is_observer(class) {
            continue;
        }
        entries.push(Entry {
            id,
            class,
            invoked: operation.invoked.position,
            deadline,
        });
    }
    Ok((entries, classes))
}

/// Some or all operations on one object, in the order of their invocations: the input of every algorithm.
#[derive(Clone, Copy)]
pub(crate) struct Subhistory<'a> {
    pub(crate) entries: &'a [Entry],
    pub(crate) classes: &'a Classes,
    pub(crate) specification: &'a dyn Specification,
}

/// A completed operation.
#[derive(Clone, Copy)]
pub(crate) struct CompletedOp<'a> {
    pub(crate) at: usize,
    pub(crate) class: &'a OpClass,
    pub(crate) invoked: u32,
    pub(crate) deadline: u32,
}

impl<'a> Subhistory<'a> {
    pub(crate) fn class(&self, at: usize) -> &'a OpClass {
        self.classes.get(self.entries[at].class)
    }

    /// The completed operations, by their ends.
    pub(crate) fn completed(&self) -> Vec<CompletedOp<'a>> {
        let done = |(at, entry): (usize, &Entry)| {
            Some(CompletedOp {
                at,
                class: self.classes.get(entry.class),
                invoked: entry.invoked,
                deadline: entry.deadline?,
            })
        };
        let mut done: Vec<CompletedOp<'a>> = self.entries.iter().enumerate().filter_map(done).collect();
        done.sort_unstable_by_key(|done| done.deadline);
        done
    }

    /// How many of all operations had begun by the end of one.
    pub(crate) fn begun_by(&self, deadline: u32) -> usize {
        self.entries.partition_point(|entry| entry.invoked <= deadline)
    }
}

/// Numbers values in the order in which they first occur.
pub(crate) fn intern<K: Hash + Eq>(numbers: &mut FxHashMap<K, u32>, value: K) -> u32 {
    let next = numbers.len() as u32;
    *numbers.entry(value).or_insert(next)
}
