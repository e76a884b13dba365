//! Decides what it means that a part of the input was not read: a column, a member of an event, or a part of a value.
//!
//! Readers and models hand all that they pass over to [`Unread`]. It judges each member by its data, as no list of names is
//! ever complete. A member is harmless, and noted; or evidence, and the history is refused; or in doubt, and a pass is weak.

mod datum;
mod operations;
mod profile;
mod rules;

use rustc_hash::FxHashMap;

use self::datum::{Datum, Texts};
use self::operations::Operations;
use self::profile::{Member, Profile};
use self::rules::Judgement;
use super::Columns;
use super::columns::{Column, Name};
use crate::{History, OpId, Outcome, Value};

pub use self::profile::Place;

/// An input with more names uses them as data. The rest are judged as one member, [`OTHERS`].
const NAMES_MAX: usize = 1024;
const OTHERS: &str = "other-members";
/// The first items of a list show what it holds.
const ITEMS_MAX: usize = 16;
/// How many members are named in one sentence.
const NAMED_MAX: usize = 10;
/// Each possible key costs one more check of an invalid history.
const POSSIBLE_KEYS_MAX: usize = 8;

/// All that was passed over so far.
#[derive(Default)]
pub struct Unread {
    members: Vec<Member>,
    numbers: FxHashMap<String, usize>,
    texts: Texts,
    path: String,
}

/// Where a value stands.
#[derive(Clone, Copy)]
struct Origin {
    op: OpId,
    place: Place,
    is_failed: bool,
    /// The lengths of the path to the outermost member, and to the first list.
    root: usize,
    list: Option<usize>,
}

impl Unread {
    /// Adds a member of an operation, with all that is inside it. `is_failed` if it comes with an outcome other than ok.
    pub fn add(&mut self, op: OpId, name: &str, place: Place, value: &Value, is_failed: bool) {
        name.clone_into(&mut self.path);
        let origin = Origin {
            op,
            place,
            is_failed,
            root: name.len(),
            list: None,
        };
        self.descend(origin, value);
    }

    fn descend(&mut self, origin: Origin, value: &Value) {
        let length = self.path.len();
        match value {
            Value::Map(map) if !map.entries().is_empty() => {
                for (name, value) in map.entries() {
                    if let Value::Str(name) = name
                        && self.members.len() < NAMES_MAX / 2
                    {
                        self.path.extend([".", name]);
                    }
                    self.descend(origin, value);
                    self.path.truncate(length);
                }
            }
            Value::List(items) if !items.is_empty() => {
                let list = origin.list.or(Some(length));
                for item in items.iter().take(ITEMS_MAX) {
                    self.descend(Origin { list, ..origin }, item);
                }
            }
            _ => {
                let datum = self.texts.datum(value, origin.is_failed);
                let samples = &mut self.member(origin).samples;
                samples.extend(datum.map(|datum| (origin.op as u32, datum)));
            }
        }
    }

    fn member(&mut self, origin: Origin) -> &mut Member {
        let path = self.path.as_str();
        if let Some(&number) = self.numbers.get(path) {
            return &mut self.members[number];
        }
        let (path, root, name) = match self.members.len() < NAMES_MAX {
            true => (
                path,
                &path[..origin.root],
                &path[..origin.list.unwrap_or(path.len())],
            ),
            false => (OTHERS, OTHERS, OTHERS),
        };
        let number = *self.numbers.entry(path.to_owned()).or_insert(self.members.len());
        if number == self.members.len() {
            self.members.push(Member {
                name: name.to_owned(),
                root: root.to_owned(),
                depth: path[root.len()..].matches('.').count() + usize::from(origin.list.is_some()),
                place: origin.place,
                column: Name::in_header(name).meaning().map(|(column, ..)| column),
                rises_with_lines: false,
                samples: Vec::new(),
            });
        }
        &mut self.members[number]
    }

    pub(super) fn has(&self, root: &str) -> bool {
        self.members.iter().any(|it| it.root == root)
    }

    /// Takes back a member of those operations in which it was read after all.
    pub(super) fn take_back(&mut self, root: &str, is_read: impl Fn(OpId) -> bool) {
        for member in self.members.iter_mut().filter(|it| it.root == root) {
            member.samples.retain(|&(op, _)| !is_read(op as OpId));
        }
        self.members
            .retain(|it| it.root != root || !it.samples.is_empty());
        self.numbers.clear();
    }

    /// Forgets all but the first operations: the last may have been cut off before it entered the history.
    pub(super) fn keep_first(&mut self, count: usize) {
        for member in &mut self.members {
            member.samples.retain(|&(op, _)| (op as usize) < count);
        }
    }

    /// Gives each operation the number that it has in the history.
    pub(super) fn renumber(&mut self, numbers: &[u32]) {
        for (op, _) in self.members.iter_mut().flat_map(|it| &mut it.samples) {
            *op = numbers[*op as usize];
        }
    }

    /// Judges what a model passes over, and adds notes and doubts to the history. `remedy` says how to have it read.
    ///
    /// # Errors
    /// The first operation with evidence, and what to do about it.
    pub fn judge(self, history: &mut History, remedy: &str) -> Result<(), (OpId, String)> {
        self.judge_columns(history, remedy, |_| false)
    }

    /// The same for a reader, in whose format `--columns` can name some columns.
    pub(super) fn judge_columns(
        mut self,
        history: &mut History,
        remedy: &str,
        can_name: fn(Column) -> bool,
    ) -> Result<(), (OpId, String)> {
        if self.members.is_empty() {
            return Ok(());
        }
        for member in &mut self.members {
            member.rises_with_lines = member
                .samples
                .is_sorted_by(|a, b| a.1.int().is_some() && a.1.int() < b.1.int());
            member.samples.sort_by_key(|&(op, _)| op);
            member.samples.dedup();
        }
        let inside = self
            .members
            .iter()
            .filter(|it| matches!(it.place, Place::InArgument | Place::InResult));
        let operations = Operations::new(
            history,
            inside.filter_map(|it| it.root.rsplit('.').next()).collect(),
        );
        let ignored = Columns::ignoring(&history.ignored);
        let (mut evidence, mut doubts, mut keys) = (Vec::new(), Vec::new(), Vec::new());
        for member in self
            .members
            .iter()
            .filter(|it| !it.samples.is_empty() && !ignored.ignores(&it.name))
        {
            let profile = Profile::new(member, &operations);
            match rules::judge(&profile) {
                Judgement::Harmless => {}
                Judgement::Doubt(why) => doubts.push((member.name.as_str(), why)),
                Judgement::Evidence(why, column) => evidence.push((member, why, column)),
            }
            if keys.len() < POSSIBLE_KEYS_MAX {
                keys.extend(rules::possible_key(&profile));
            }
        }
        // What can be used comes first, or the only advice would be to ignore it.
        evidence.sort_by_key(|(_, _, column)| !column.is_some_and(can_name));
        if let Some(&(member, why, column)) = evidence.first() {
            let name = &member.name;
            let remedy = match column.filter(|&it| can_name(it) && *name == member.root) {
                Some(it) => format!("--columns {}={name} uses it for the {}", it.name(), it.meaning()),
                None => remedy.to_owned(),
            };
            let all = each_once(evidence.iter().map(|(it, ..)| it.name.as_str()));
            let means = if all.len() == 1 {
                "it means"
            } else {
                "it and others like it mean"
            };
            let message = format!(
                "`{name}` is not read, but {why}: {remedy}; --columns ignore={} says that {means} nothing",
                all.join(",ignore=")
            );
            return Err((member.samples[0].0 as OpId, message));
        }
        drop(operations);
        doubts.dedup_by_key(|(name, _)| *name);
        history
            .doubts
            .extend(doubts.iter().take(NAMED_MAX).map(|(name, why)| doubt(name, why)));
        history.possible_keys.extend(keys);
        let roots = each_once(self.members.iter().map(|it| it.root.as_str()));
        let mut names: Vec<String> = roots.iter().take(NAMED_MAX).map(|it| format!("`{it}`")).collect();
        if roots.len() > NAMED_MAX {
            names.push(format!("and {} more", roots.len() - NAMED_MAX));
        }
        history.notes.push(format!("ignored {}", names.join(", ")));
        Ok(())
    }
}

/// Judges members that stand beside the whole list of operations. One that names its keys or values may be a state.
pub(super) fn judge_surroundings(history: &mut History, members: &[(&str, Value)]) {
    fn mentions(value: &Value, operations: &Operations<'_>) -> bool {
        match value {
            Value::List(items) => items.iter().any(|it| mentions(it, operations)),
            Value::Map(map) => map
                .entries()
                .iter()
                .any(|(name, it)| mentions(name, operations) || mentions(it, operations)),
            // A seed or a count equals some value by chance.
            _ => Datum::of(value).is_some_and(|it| it.text().is_some() && operations.is_given(it)),
        }
    }
    let (operations, ignored) = (
        Operations::new(history, Vec::new()),
        Columns::ignoring(&history.ignored),
    );
    let doubtful = members
        .iter()
        .filter(|(name, value)| !ignored.ignores(name) && mentions(value, &operations));
    let doubts: Vec<String> = doubtful
        .map(|(name, _)| doubt(name, rules::HOLDS_VALUES))
        .collect();
    history.doubts.extend(doubts);
}

/// Models read `observed` only of operations that did not succeed.
pub(super) fn judge_observed(history: &mut History) {
    let name = Column::Observed.name();
    let is_unread = history
        .rows()
        .any(|row| row.has_observed() && row.outcome() == Outcome::Ok);
    if is_unread && !Columns::ignoring(&history.ignored).ignores(name) {
        history
            .doubts
            .push(doubt(name, "it stands beside the result of an ok operation"));
    }
}

fn doubt(name: &str, why: &str) -> String {
    format!("`{name}` was not read, and {why} (--columns ignore={name} says that it means nothing)")
}

fn each_once<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut seen = rustc_hash::FxHashSet::default();
    names.filter(|name| seen.insert(*name)).collect()
}
