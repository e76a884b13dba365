//! Replays a witness on a plain map. It shares no code with the search.
//!
//! A read in a snapshot has no place of its own in the order: it is compared with the map at the place of its snapshot. The writes
//! that a restart has undone come once more, right after it.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::ordered_map::{REOPEN, RESTART, SPACE, WRITES, may_bypass_log};
use partita_history::{History, OpId, Operation, Outcome, Value};

use super::calls;
use super::steps::Durability;
use crate::specification::NilReads;
use crate::witness::WitnessError::{self, Impossible, Misplaced, Missing, RealTime};

pub(super) fn verify(
    history: &History,
    durability: Durability,
    nil_reads: NilReads,
    order: &[OpId],
) -> Result<(), WitnessError> {
    let mut orders: BTreeMap<Option<&Value>, Vec<OpId>> = BTreeMap::new();
    for &id in order {
        let call = history.get(id).ok_or(Misplaced(id))?;
        orders.entry(call.key).or_default().push(id);
    }
    history.by_key().into_iter().try_for_each(|(key, ids)| {
        let test_case = TestCase::new(history, &ids, durability, nil_reads)?;
        test_case.replay(&orders.remove(&key).unwrap_or_default())
    })
}

#[derive(Clone, Default)]
struct Content<'h> {
    spaces: rpds::RedBlackTreeSet<&'h Value>,
    entries: rpds::RedBlackTreeMap<(&'h Value, &'h Value), &'h Value>,
}

impl<'h> Content<'h> {
    /// The entries of the call's space, within its bounds if it has any.
    fn within(&self, call: &Operation<'h>) -> Vec<(&'h Value, &'h Value)> {
        let [space, from, to] = [SPACE, "from", "to"].map(|name| call.input.member(name));
        let entries = self.entries.range((space, from)..);
        let entries = entries.take_while(|(place, _)| place.0 == space && (to.is_null() || place.1 < to));
        entries.map(|(place, value)| (place.1, *value)).collect()
    }

    /// Makes a write. False if it had nothing to do.
    fn write(&mut self, call: &Operation<'h>) -> bool {
        let [space, key, value] = [SPACE, "key", "value"].map(|name| call.input.member(name));
        let rows = value.items().iter().map(Value::items);
        let (writes, has_written) = match call.f {
            "put" | "delete" => (vec![(space, key, value)], false),
            "batch" | "load" => (rows.map(|it| (space, &it[0], &it[1])).collect(), false),
            "multi-batch" => (rows.map(|it| (&it[0], &it[1], &it[2])).collect(), false),
            "create-space" => {
                let is_new = !self.spaces.contains(&space);
                self.spaces.insert_mut(space);
                (Vec::new(), is_new)
            }
            f => {
                let removals = self
                    .within(call)
                    .into_iter()
                    .map(|(key, _)| (space, key, &Value::Null));
                (
                    removals.collect(),
                    f == "drop-space" && self.spaces.remove_mut(&space),
                )
            }
        };
        writes
            .into_iter()
            .fold(has_written, |has_written, (space, key, value)| {
                if value.is_null() {
                    return self.entries.remove_mut(&(space, key)) || has_written;
                }
                self.entries.insert_mut((space, key), value);
                true
            })
    }

    fn explains(&self, read: &Operation<'h>, created: &BTreeSet<&Value>) -> bool {
        let items = read.output.items().iter();
        if calls::is_get(read.f) {
            let held = self
                .entries
                .get(&(read.input.member(SPACE), read.input.member("key")));
            return held.map_or(read.output.is_null(), |held| *held == read.output);
        }
        if read.f == "spaces" {
            let mut listed = Vec::from_iter(items.filter(|it| created.contains(it)));
            listed.sort();
            return listed.iter().eq(self.spaces.iter());
        }
        let mut entries = Vec::from_iter(items.filter_map(Value::as_pair));
        match read.f {
            "range" => {}
            "reverse-range" => entries.reverse(),
            _ => entries.sort(),
        }
        entries == self.within(read)
    }
}

/// A write that is not known to be on the disk, or that came after one.
struct Logged<'h> {
    write: OpId,
    before: Content<'h>,
    is_durable: bool,
}

struct TestCase<'h> {
    history: &'h History,
    durability: Durability,
    /// The calls that the order must have.
    required: BTreeSet<OpId>,
    /// The reads that are compared with the map at the place of a call.
    reads: BTreeMap<OpId, Vec<OpId>>,
    restarts: Vec<Operation<'h>>,
    created: BTreeSet<&'h Value>,
    bypassing: BTreeSet<&'static str>,
}

impl<'h> TestCase<'h> {
    fn new(
        history: &'h History,
        ids: &[OpId],
        durability: Durability,
        nil_reads: NilReads,
    ) -> Result<TestCase<'h>, WitnessError> {
        let all = || ids.iter().map(|&id| (id, history.operation(id)));
        let named = |names: &'static [&str]| all().map(|it| it.1).filter(|it| names.contains(&it.f));
        let crashes = Vec::from_iter(named(&[RESTART]).filter(|it| it.outcome != Outcome::Fail));
        let bypasses = |f: &&str| crashes.iter().any(|crash| may_bypass_log(crash.input, f));
        let mut test_case = TestCase {
            history,
            durability: if crashes.is_empty() {
                Durability::Full
            } else {
                durability
            },
            required: BTreeSet::new(),
            reads: BTreeMap::new(),
            restarts: named(&[RESTART, REOPEN]).collect(),
            created: named(&["create-space"])
                .map(|it| it.input.member(SPACE))
                .collect(),
            bypassing: WRITES.into_iter().filter(bypasses).collect(),
        };
        let may_sync =
            test_case.durability == Durability::Acknowledged && !test_case.bypassing.contains("create-space");
        let spaces_matter = may_sync || named(&["spaces", "drop-space"]).next().is_some();
        let mut snapshots = BTreeMap::new();
        for (id, call) in all() {
            calls::check(&call).map_err(|_| Impossible(id))?;
            let snapshot = call.input.get("snapshot");
            if call.f == "snapshot" && call.outcome != Outcome::Fail {
                snapshots.insert(snapshot, id);
            }
            let is_sync = call.f == "sync" && test_case.durability != Durability::Full;
            let is_write = WRITES.contains(&call.f) && (spaces_matter || call.f != "create-space");
            if call.outcome == Outcome::Ok && (is_sync || is_write) {
                test_case.required.insert(id);
            }
            if !calls::has_seen(&call, nil_reads) {
                continue;
            }
            let at = snapshot.map_or(Some(&id), |_| snapshots.get(&snapshot));
            let at = *at.ok_or(Impossible(id))?;
            let held = history.row(at).invoked().position..call.deadline().unwrap_or(u32::MAX);
            if at == id
                || !test_case
                    .restarts
                    .iter()
                    .any(|it| held.contains(&it.invoked.position))
            {
                test_case.required.insert(at);
                test_case.reads.entry(at).or_default().push(id);
            }
        }
        Ok(test_case)
    }

    /// The position by which a call has taken effect, if it does.
    fn deadline(&self, id: OpId) -> Option<u32> {
        let call = self.history.row(id);
        let reads = self.reads.get(&id).into_iter().flatten();
        let read = reads.filter_map(|&it| self.history.row(it).deadline());
        read.chain(call.deadline()).min().or_else(|| {
            let given_up = call.completed()?.position;
            let later = self.restarts.iter().filter(|it| it.invoked.position > given_up);
            later
                .filter(|it| it.outcome == Outcome::Ok)
                .filter_map(Operation::deadline)
                .min()
        })
    }

    fn replay(&self, order: &[OpId]) -> Result<(), WitnessError> {
        let (mut content, mut log) = (Content::default(), Vec::<Logged<'h>>::new());
        let (mut done, mut latest) = (BTreeSet::new(), None::<(u32, OpId)>);
        let mut order = order.iter().copied().peekable();
        while let Some(id) = order.next() {
            let call = self.history.operation(id);
            if !done.insert(id) || call.outcome == Outcome::Fail {
                return Err(Misplaced(id));
            }
            if let (Some(deadline), Some((invoked, early))) = (self.deadline(id), latest)
                && deadline < invoked
            {
                return Err(RealTime { late: id, early });
            }
            latest = latest.max(Some((call.invoked.position, id)));
            let mut reads = self.reads.get(&id).into_iter().flatten();
            if let Some(&wrong) =
                reads.find(|&&it| !content.explains(&self.history.operation(it), &self.created))
            {
                return Err(Impossible(wrong));
            }
            match call.f {
                "sync" => log.clear(),
                RESTART => {
                    let undone = std::iter::from_fn(|| order.next_if(|it| done.contains(it)));
                    self.undo(undone.collect(), &mut content, &mut log)?;
                }
                f if !WRITES.contains(&f) => {}
                _ if self.durability == Durability::Full => drop(content.write(&call)),
                f => {
                    let before = content.clone();
                    let has_written = content.write(&call);
                    let is_durable =
                        self.durability == Durability::Acknowledged && call.outcome == Outcome::Ok;
                    match (is_durable, has_written) {
                        (true, false) => {}
                        (true, true) if !self.bypassing.contains(f) => log.clear(),
                        _ => log.push(Logged {
                            write: id,
                            before,
                            is_durable,
                        }),
                    }
                }
            }
        }
        self.required
            .difference(&done)
            .next()
            .map_or(Ok(()), |&id| Err(Missing(id)))
    }

    fn undo(
        &self,
        mut undone: BTreeSet<OpId>,
        content: &mut Content<'h>,
        log: &mut Vec<Logged<'h>>,
    ) -> Result<(), WitnessError> {
        let first = log.iter().position(|it| undone.contains(&it.write));
        let later = log.split_off(first.unwrap_or(log.len()));
        if let Some(first) = later.first() {
            *content = first.before.clone();
        }
        for it in later {
            let write = self.history.operation(it.write);
            match undone.remove(&it.write) {
                true if !it.is_durable => {}
                false if self.bypassing.contains(write.f) => {
                    let before = content.clone();
                    content.write(&write);
                    log.push(Logged { before, ..it });
                }
                _ => return Err(Impossible(it.write)),
            }
        }
        undone.first().map_or(Ok(()), |&id| Err(Misplaced(id)))
    }
}
