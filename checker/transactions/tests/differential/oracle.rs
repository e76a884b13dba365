//! Which levels a small history keeps to, by trying all orders of its transactions.
//!
//! The definitions are those that look from the client's side (Crooks, Pu, Alvisi and Clement, Seeing is Believing: A
//! Client-Centric Specification of Database Isolation, 2017). An execution is an order of the transactions, with a state
//! before the first, between them, and after the last. A level holds if in some execution every transaction passes
//! the level's test. It has no graph, and shares no code with the checker.

use std::cell::Cell;

use partita_history::{History, Outcome, Value};
use partita_transactions::{Level, Objects};

/// What a key holds: the elements of a list; of a register one, or none if it was never written or is deleted.
type Content = Vec<i64>;

/// What a delete writes.
const DELETE: i64 = i64::MIN;

#[derive(Clone, Debug)]
enum KeyAccess {
    Read(usize, Content),
    Write(usize, i64),
}

#[derive(Clone, Debug)]
struct Transaction {
    steps: Vec<KeyAccess>,
    /// Its outcome is unknown: it may have happened, and what it read is not known.
    is_optional: bool,
    begun: u32,
    ended: Option<u32>,
    process: u64,
}

/// A history that it can judge.
pub(crate) struct Oracle {
    objects: Objects,
    transactions: Vec<Transaction>,
    /// What each key holds before the first transaction.
    initial: Vec<Content>,
    /// Pairs of transactions of which reads show that the first wrote before the second, by the contents of one key.
    overwritten: Vec<(usize, usize)>,
    /// A list was read that has an element twice.
    has_duplicates: bool,
}

/// All levels, and then causal consistency with sessions.
const LEVELS: usize = Level::ALL.len() + 1;

impl Oracle {
    /// Takes a history of integers.
    pub(crate) fn new(history: &History, objects: Objects) -> Oracle {
        let mut keys: Vec<&Value> = Vec::new();
        let mut transactions = Vec::new();
        let mut failed = Vec::new();
        for operation in history.operations() {
            let is_ok = operation.outcome == Outcome::Ok;
            let value = if is_ok { operation.output } else { operation.input };
            let Value::List(items) = value else {
                panic!("no transaction")
            };
            let steps = items.iter().filter_map(|item| {
                let Value::List(parts) = item else {
                    panic!("no step")
                };
                let key = keys.iter().position(|&key| *key == parts[1]).unwrap_or_else(|| {
                    keys.push(&parts[1]);
                    keys.len() - 1
                });
                match (&parts[0], &parts[2]) {
                    (Value::Str(f), _) if f == "r" && !is_ok => None,
                    (Value::Str(f), Value::Null) if f == "r" => Some(KeyAccess::Read(key, Vec::new())),
                    (Value::Str(f), Value::List(list)) if f == "r" => {
                        Some(KeyAccess::Read(key, list.iter().map(integer).collect()))
                    }
                    (Value::Str(f), value) if f == "r" => Some(KeyAccess::Read(key, vec![integer(value)])),
                    (_, Value::Null) => Some(KeyAccess::Write(key, DELETE)),
                    (_, value) => Some(KeyAccess::Write(key, integer(value))),
                }
            });
            let transaction = Transaction {
                steps: steps.collect(),
                is_optional: !is_ok,
                begun: operation.invoked.position,
                ended: operation.deadline(),
                process: operation.process,
            };
            match operation.outcome {
                Outcome::Fail => failed.push(transaction),
                _ => transactions.push(transaction),
            }
        }
        let mut oracle = Oracle {
            objects,
            transactions,
            initial: vec![Vec::new(); keys.len()],
            overwritten: Vec::new(),
            has_duplicates: false,
        };
        for key in 0..keys.len() {
            oracle.look_at_contents(key, &failed);
        }
        oracle
    }

    fn writer(&self, key: usize, value: i64) -> Option<usize> {
        writer(&self.transactions, key, value)
    }

    /// What the reads of a key say by themselves.
    fn look_at_contents(&mut self, key: usize, failed: &[Transaction]) {
        let steps = self.transactions.iter().flat_map(|it| &it.steps);
        let reads: Vec<Content> = steps
            .filter_map(|step| match step {
                KeyAccess::Read(other, content) if *other == key => Some(content.clone()),
                _ => None,
            })
            .collect();
        // What nobody wrote was there before, if it always was.
        let others = &self.transactions;
        let is_unwritten =
            |value: &i64| writer(others, key, *value).is_none() && writer(failed, key, *value).is_none();
        // What was there before may be there twice.
        let is_double =
            |read: &Content, at: usize| read[..at].contains(&read[at]) && !is_unwritten(&read[at]);
        let has_double = |read: &Content| (1..read.len()).any(|at| is_double(read, at));
        let has_duplicates = reads.iter().any(has_double);
        self.has_duplicates |= has_duplicates;
        match self.objects {
            Objects::Registers => {
                let mut unwritten: Vec<&Content> =
                    reads.iter().filter(|it| it.iter().all(&is_unwritten)).collect();
                unwritten.retain(|it| !it.is_empty() || is_unwritten(&DELETE));
                unwritten.dedup();
                if let [only] = unwritten[..] {
                    self.initial[key] = only.clone();
                }
                return;
            }
            Objects::Lists => {
                let least = reads.iter().map(Vec::len).min().unwrap_or(0);
                let longest = reads
                    .iter()
                    .max_by_key(|it| it.len())
                    .cloned()
                    .unwrap_or_default();
                let unwritten = longest.iter().take_while(|value| is_unwritten(value)).count();
                if unwritten <= least {
                    self.initial[key] = longest[..unwritten].to_vec();
                }
            }
        }
        // The order in which all reads agree.
        let difference = |a: &Content, b: &Content| a.iter().zip(b).position(|(a, b)| a != b);
        let pairs = reads.iter().flat_map(|a| reads.iter().map(move |b| (a, b)));
        let agreed = pairs.filter_map(|(a, b)| difference(a, b)).min();
        let longest = reads
            .iter()
            .max_by_key(|it| it.len())
            .cloned()
            .unwrap_or_default();
        let order = &longest[..agreed.unwrap_or(longest.len())];
        let before: Vec<usize> = order
            .iter()
            .filter_map(|&value| self.writer(key, value))
            .collect();
        let mut later = Vec::new();
        for (id, transaction) in self.transactions.iter().enumerate() {
            later.extend(transaction.steps.iter().filter_map(|step| match step {
                KeyAccess::Write(other, value) if *other == key && !order.contains(value) => Some(id),
                _ => None,
            }));
        }
        for (at, &first) in before.iter().enumerate() {
            let second = before[at + 1..].iter().chain(&later);
            self.overwritten.extend(
                second
                    .filter(|&&second| second != first)
                    .map(|&second| (first, second)),
            );
        }
    }

    /// Which levels hold, in the order of [`Level::ALL`]; and last, whether causal consistency with sessions does.
    pub(crate) fn levels(&self) -> [bool; LEVELS] {
        let mut found = [false; LEVELS];
        self.extend(&mut Vec::new(), &mut found);
        found
    }

    /// Whether one level holds. It gives up an order as soon as its beginning fails, so it can take a few more transactions.
    pub(crate) fn holds(&self, level: Level, order: &mut Vec<usize>) -> bool {
        let missing = (0..self.transactions.len()).filter(|id| !order.contains(id));
        let is_whole = missing.clone().all(|id| self.transactions[id].is_optional);
        let passes = Execution::new(self, order).passes(level);
        if passes && is_whole || !passes && level != Level::ReadUncommitted {
            return passes;
        }
        let missing = Vec::from_iter(missing);
        missing.into_iter().any(|id| {
            order.push(id);
            let holds = self.holds(level, order);
            order.pop();
            holds
        })
    }

    fn extend(&self, order: &mut Vec<usize>, found: &mut [bool; LEVELS]) {
        if found.iter().all(|&it| it) {
            return;
        }
        let is_missing = |id: &usize| !self.transactions[*id].is_optional && !order.contains(id);
        if !(0..self.transactions.len()).any(|id| is_missing(&id)) {
            self.judge(order, found);
        }
        for id in 0..self.transactions.len() {
            if !order.contains(&id) {
                order.push(id);
                self.extend(order, found);
                order.pop();
            }
        }
    }

    fn judge(&self, order: &[usize], found: &mut [bool; LEVELS]) {
        let execution = Execution::new(self, order);
        for level in Level::ALL {
            if !found[level as usize] {
                found[level as usize] = execution.passes(level);
            }
        }
        found[LEVELS - 1] = found[LEVELS - 1]
            || execution.with_some_sources(&|| {
                (0..order.len()).all(|at| {
                    execution.reads_atomic(at)
                        && execution.after(at, &Execution::in_session) <= at
                        && execution.sees_causes(at, Causes::Sessions)
                })
            });
    }
}

fn writer(transactions: &[Transaction], key: usize, value: i64) -> Option<usize> {
    transactions.iter().position(|it| {
        it.steps
            .iter()
            .any(|step| matches!(step, KeyAccess::Write(k, v) if (*k, *v) == (key, value)))
    })
}

fn integer(value: &Value) -> i64 {
    match value {
        Value::Int(int) => *int,
        other => panic!("{other} is no integer"),
    }
}

/// Whom a transaction depends on, besides those whose writes it read.
#[derive(Clone, Copy, PartialEq)]
enum Causes {
    Reads,
    /// Its client's earlier transactions.
    Sessions,
    /// The transactions that wrote before it what it writes.
    Writes,
}

/// A read, and what could have answered it.
struct Seen<'a> {
    key: usize,
    content: &'a Content,
    /// What the transaction had written to the key itself until then.
    own: Vec<i64>,
    /// How many of those it saw.
    own_seen: usize,
    /// The first state before the transaction in which the key held this, if there is one, and it saw nothing of its own.
    /// For null, the later ones that a delete made are tried too.
    state: Cell<Option<usize>>,
}

struct Execution<'a> {
    oracle: &'a Oracle,
    order: &'a [usize],
    /// What each key held in each state.
    states: Vec<Vec<Content>>,
    reads: Vec<Vec<Seen<'a>>>,
}

impl<'a> Execution<'a> {
    fn new(oracle: &'a Oracle, order: &'a [usize]) -> Execution<'a> {
        let mut states = vec![oracle.initial.clone()];
        let mut reads = Vec::new();
        for (at, &id) in order.iter().enumerate() {
            let before = &states[at];
            let mut after = before.clone();
            let mut own: Vec<Vec<i64>> = vec![Vec::new(); before.len()];
            let mut seen = Vec::new();
            for step in &oracle.transactions[id].steps {
                match step {
                    KeyAccess::Write(key, value) => {
                        own[*key].push(*value);
                        after[*key] = with(oracle.objects, &after[*key], &[*value]);
                    }
                    KeyAccess::Read(key, content) => {
                        let own = own[*key].clone();
                        let has_own =
                            |seen: &usize| with(oracle.objects, &before[*key], &own[..*seen]) == *content;
                        let own_seen = (1..=own.len()).rev().find(has_own).unwrap_or(0);
                        let has_any = own
                            .iter()
                            .any(|value| content.contains(value) || *value == DELETE && content.is_empty());
                        let mut earlier = states[..=at].iter();
                        seen.push(Seen {
                            key: *key,
                            content,
                            own_seen,
                            state: (!has_any)
                                .then(|| earlier.position(|state| state[*key] == *content))
                                .flatten()
                                .into(),
                            own,
                        });
                    }
                }
            }
            reads.push(seen);
            states.push(after);
        }
        Execution {
            oracle,
            order,
            states,
            reads,
        }
    }

    fn transaction(&self, at: usize) -> &Transaction {
        &self.oracle.transactions[self.order[at]]
    }

    fn writes(&self, at: usize, key: usize) -> bool {
        let steps = self.transaction(at).steps.iter();
        steps
            .clone()
            .any(|step| matches!(step, KeyAccess::Write(k, _) if *k == key))
    }

    /// Whether a test passes with some choice of the state that each read of null is from.
    fn with_some_sources(&self, test: &dyn Fn() -> bool) -> bool {
        let reads = self
            .reads
            .iter()
            .enumerate()
            .flat_map(|(at, reads)| reads.iter().map(move |it| (at, it)));
        self.choose(
            reads.filter(|(_, it)| it.content.is_empty() && it.state.get().is_some()),
            test,
        )
    }

    fn choose<'r>(
        &self,
        mut reads: impl Iterator<Item = (usize, &'r Seen<'r>)> + Clone,
        test: &dyn Fn() -> bool,
    ) -> bool {
        let Some((at, read)) = reads.next() else {
            return test();
        };
        let is_source = |&state: &usize| {
            self.states[state][read.key].is_empty() && (state == 0 || self.writes(state - 1, read.key))
        };
        (0..=at).filter(is_source).any(|state| {
            read.state.set(Some(state));
            self.choose(reads.clone(), test)
        })
    }

    fn passes(&self, level: Level) -> bool {
        // The other levels look only at what the states hold.
        match (Level::MonotonicAtomicView..=Level::ParallelSnapshotIsolation).contains(&level) {
            true => {
                self.passes(Level::ReadCommitted) && self.with_some_sources(&|| self.passes_as_chosen(level))
            }
            false => self.passes_as_chosen(level),
        }
    }

    fn passes_as_chosen(&self, level: Level) -> bool {
        let all = |test: &dyn Fn(usize) -> bool| (0..self.order.len()).all(test);
        match level {
            Level::ReadUncommitted => {
                let place = |id: usize| self.order.iter().position(|&other| other == id);
                let mut overwritten = self.oracle.overwritten.iter();
                !self.oracle.has_duplicates
                    && overwritten.all(|&(first, second)| match (place(first), place(second)) {
                        (Some(first), Some(second)) => first < second,
                        // If it was read, it happened; if not, nothing is known of it.
                        (None, _) => false,
                        (_, None) => true,
                    })
            }
            Level::ReadCommitted => all(&|at| self.reads_committed(at)),
            Level::CursorStability => all(&|at| self.reads_committed(at) && self.keeps_its_cursors(at)),
            Level::MonotonicAtomicView => all(&|at| self.reads_committed(at) && self.sees_whole(at, true)),
            Level::ReadAtomic => all(&|at| self.reads_atomic(at)),
            Level::Causal => all(&|at| self.reads_atomic(at) && self.sees_causes(at, Causes::Reads)),
            Level::ParallelSnapshotIsolation => {
                all(&|at| self.reads_atomic(at) && self.sees_causes(at, Causes::Writes))
            }
            Level::RepeatableRead => all(&|at| self.reads_last(at, false)),
            Level::Serializable => all(&|at| self.reads_last(at, true)),
            Level::StrongSessionSerializable => {
                all(&|at| self.reads_last(at, true) && self.after(at, &Self::in_session) <= at)
            }
            Level::StrictSerializable => {
                all(&|at| self.reads_last(at, true) && self.after(at, &Self::in_time) <= at)
            }
            Level::SnapshotIsolation => all(&|at| self.reads_snapshot(at, 0)),
            Level::StrongSessionSnapshotIsolation => {
                all(&|at| self.reads_snapshot(at, self.after(at, &Self::in_session)))
            }
            Level::StrongSnapshotIsolation => {
                all(&|at| self.reads_snapshot(at, self.after(at, &Self::in_time)))
            }
        }
    }

    /// Each read is of some earlier state, or of the last one and some of the transaction's own writes.
    fn reads_committed(&self, at: usize) -> bool {
        let mut reads = self.reads[at].iter();
        reads.all(|read| read.state.get().is_some() || read.own_seen > 0)
    }

    /// It read what it changed directly before it changed it.
    fn keeps_its_cursors(&self, at: usize) -> bool {
        let mut reads = self.reads[at].iter().filter(|read| self.writes(at, read.key));
        reads.all(|read| read.own_seen > 0 || *read.content == self.states[at][read.key])
    }

    /// If a read is of another transaction, then each read (or each later one) sees everything else that it wrote.
    fn sees_whole(&self, at: usize, only_later: bool) -> bool {
        let reads = &self.reads[at];
        (0..reads.len()).all(|one| {
            let Some(state) = reads[one].state.get().filter(|&state| state > 0) else {
                return true;
            };
            let others = if only_later { &reads[one + 1..] } else { &reads[..] };
            let mut others = others.iter().filter(|other| self.writes(state - 1, other.key));
            others.all(|other| other.state.get().is_none_or(|other| other >= state))
        })
    }

    /// It sees its own writes behind what it had read.
    fn sees_itself(&self, at: usize) -> bool {
        self.reads[at].iter().enumerate().all(|(number, read)| {
            let earlier = self.reads[at][..number]
                .iter()
                .find(|other| other.key == read.key && other.own.is_empty());
            read.own.is_empty()
                || read.own_seen == read.own.len()
                    && earlier.is_none_or(|earlier| {
                        with(self.oracle.objects, earlier.content, &read.own) == *read.content
                    })
        })
    }

    fn reads_atomic(&self, at: usize) -> bool {
        self.reads_committed(at) && self.sees_itself(at) && self.sees_whole(at, false)
    }

    /// It sees everything that those depended on which it depends on: whose writes it read, and these others.
    fn sees_causes(&self, at: usize, others: Causes) -> bool {
        let depends_on = |at: usize| -> Vec<usize> {
            let reads = self.reads[at].iter().filter_map(|read| read.state.get());
            let mut those: Vec<usize> = reads.filter(|&state| state > 0).map(|state| state - 1).collect();
            if others == Causes::Sessions {
                those.extend(
                    (0..at).filter(|&other| Self::in_session(self.transaction(other), self.transaction(at))),
                );
            }
            if others == Causes::Writes {
                let keys = 0..self.oracle.initial.len();
                let shares = |other: &usize| {
                    keys.clone()
                        .any(|key| self.writes(*other, key) && self.writes(at, key))
                };
                those.extend((0..at).filter(shares));
            }
            those
        };
        let mut causes = depends_on(at);
        let mut next = 0;
        while next < causes.len() {
            for cause in depends_on(causes[next]) {
                if !causes.contains(&cause) {
                    causes.push(cause);
                }
            }
            next += 1;
        }
        causes.iter().all(|&cause| {
            let mut reads = self.reads[at].iter().filter(|read| self.writes(cause, read.key));
            reads.all(|read| read.state.get().is_none_or(|state| state > cause))
        })
    }

    /// All that it reads is from the last state before it. Whether it has to see its own writes is another question.
    fn reads_last(&self, at: usize, with_own: bool) -> bool {
        self.reads[at].iter().all(|read| {
            let last = &self.states[at][read.key];
            match with_own {
                true => *read.content == with(self.oracle.objects, last, &read.own),
                false => read.own_seen > 0 || read.content == last,
            }
        })
    }

    /// All that it reads is from one state, not before the given one, and nobody changed since then what it changes.
    fn reads_snapshot(&self, at: usize, least: usize) -> bool {
        (least..=at).any(|state| {
            let held = &self.states[state];
            let mut reads = self.reads[at].iter();
            let keys = 0..held.len();
            reads.all(|read| *read.content == with(self.oracle.objects, &held[read.key], &read.own))
                && keys
                    .filter(|&key| self.writes(at, key))
                    .all(|key| !(state..at).any(|other| self.writes(other, key)))
        })
    }

    /// The first state after all transactions that have to come before one.
    fn after(&self, at: usize, is_before: &dyn Fn(&Transaction, &Transaction) -> bool) -> usize {
        let own = self.transaction(at);
        let before = (0..self.order.len()).filter(|&other| is_before(self.transaction(other), own));
        before.map(|other| other + 1).max().unwrap_or(0)
    }

    fn in_time(one: &Transaction, other: &Transaction) -> bool {
        one.ended.is_some_and(|ended| ended < other.begun)
    }

    fn in_session(one: &Transaction, other: &Transaction) -> bool {
        one.process == other.process && Self::in_time(one, other)
    }
}

/// What a key holds after some writes.
fn with(objects: Objects, content: &Content, written: &[i64]) -> Content {
    match (objects, written) {
        (_, []) => content.clone(),
        (Objects::Lists, _) => [content, written].concat(),
        (Objects::Registers, [.., DELETE]) => Vec::new(),
        (Objects::Registers, [.., last]) => vec![*last],
    }
}
