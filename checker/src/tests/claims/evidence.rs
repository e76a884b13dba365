//! What the recorded operations say, worked out without the explainer. Only the model is trusted.

use partita_history::{History, OpId, Operation, Outcome, Value};

use crate::explain::claim::{Datum, Said};
use crate::models::multi_register::parts_of;
use crate::models::tagged_register::state_after;
use crate::specification::{OpClass, Specification};

pub(super) struct ClaimEvidence<'a> {
    pub(super) model: &'a str,
    pub(super) specification: &'a dyn Specification,
    pub(super) operations: Vec<Operation<'a>>,
    /// None for an operation that says nothing.
    classes: Vec<Option<OpClass>>,
}

impl<'a> ClaimEvidence<'a> {
    pub(super) fn new(history: &'a History, model: &'a str, specification: &'a dyn Specification) -> Self {
        let classes = history
            .operations()
            .map(|it| specification.classify(&it).unwrap())
            .collect();
        ClaimEvidence {
            model,
            specification,
            operations: history.operations().collect(),
            classes,
        }
    }

    pub(super) fn all(&self) -> std::ops::Range<OpId> {
        0..self.operations.len()
    }

    pub(super) fn precedes(&self, first: OpId, second: OpId) -> bool {
        self.operations[first].precedes(&self.operations[second])
    }

    pub(super) fn is_ok(&self, id: OpId) -> bool {
        self.operations[id].outcome == Outcome::Ok
    }

    /// The class of an operation that may have changed something.
    pub(super) fn change(&self, id: OpId) -> Option<&OpClass> {
        self.classes[id]
            .as_ref()
            .filter(|class| !self.specification.is_observer(class))
    }

    /// The class of an operation whose result is known.
    pub(super) fn result(&self, id: OpId) -> Option<&OpClass> {
        self.classes[id]
            .as_ref()
            .filter(|_| self.operations[id].deadline().is_some())
    }

    /// The changes that had begun when this operation ended.
    pub(super) fn changes_by(&self, id: OpId) -> impl Iterator<Item = OpId> {
        self.all()
            .filter(move |&other| self.change(other).is_some() && !self.precedes(id, other))
    }

    pub(super) fn tries_to_put(&self, id: OpId, datum: &Datum) -> bool {
        let Operation { f, input, .. } = self.operations[id];
        match (datum, f) {
            (Datum::Value(value), "write") | (Datum::Decision(value), "propose") => input == value,
            (Datum::Value(value), "cas") => input
                .as_pair()
                .is_some_and(|(from, to)| to == value && (from != to || self.model != "cas-register")),
            (Datum::Item(item), "add" | "append" | "enqueue" | "push" | "insert") => input == item,
            (Datum::Register { register, value }, "write" | "txn") => {
                input.items().iter().any(|part| match part.items() {
                    [key, written] => (key, written) == (register, value),
                    [kind, key, written] => *kind == "w".into() && (key, written) == (register, value),
                    _ => false,
                })
            }
            _ => false,
        }
    }

    pub(super) fn may_put(&self, id: OpId, datum: &Datum) -> bool {
        self.change(id).is_some() && self.tries_to_put(id, datum)
    }

    pub(super) fn may_remove(&self, id: OpId, datum: &Datum) -> bool {
        let (it, Datum::Item(item)) = (self.operations[id], datum) else {
            return false;
        };
        self.change(id).is_some()
            && match it.f {
                "remove" => it.input == item,
                "dequeue" | "pop" | "poll" => it.outcome == Outcome::Info || it.output == item,
                "write" => true,
                _ => false,
            }
    }

    /// How often it is in the initial state.
    pub(super) fn at_first(&self, datum: &Datum) -> usize {
        let initial = self.specification.initial();
        match (datum, self.model) {
            (Datum::Value(value), "versioned-register") => usize::from(initial.items()[1] == *value),
            (Datum::Value(value) | Datum::Decision(value), _) => usize::from(initial == *value),
            (Datum::Register { value, .. }, _) => usize::from(value.is_null()),
            (Datum::Item(item), "bag") => crate::models::bag::items(&initial)
                .iter()
                .filter(|it| *it == item)
                .count(),
            (Datum::Item(item), _) => initial.items().iter().filter(|it| *it == item).count(),
        }
    }

    /// Whether a result has it; none if it can't tell.
    pub(super) fn shows(&self, id: OpId, datum: &Datum) -> Option<bool> {
        let (it, class) = (self.operations[id], self.result(id)?);
        match (datum, it.f) {
            (Datum::Value(value), "read") => Some(it.output == value),
            (Datum::Value(value), "cas") if self.is_ok(id) => Some(it.input.as_pair()?.0 == value),
            (Datum::Value(value), "cas") => Some(it.observed? == value),
            (Datum::Item(Value::Str(piece)), "read") => {
                Some(matches!(it.output, Value::Str(text) if text.contains(piece)))
            }
            (Datum::Item(item), "read") => Some(it.output.items().contains(item)),
            (Datum::Item(_), "dequeue" | "pop" | "poll" | "peek") if it.output.is_null() => Some(false),
            (Datum::Item(item), "dequeue" | "pop" | "poll" | "peek") => (it.output == item).then_some(true),
            (Datum::Item(item), _) if it.input == item => match class.action {
                "found" | "removed" => Some(true),
                "absent" | "added" => Some(false),
                _ => None,
            },
            _ => None,
        }
    }

    pub(super) fn says(&self, id: OpId, said: &Said) -> bool {
        let (it, Some(class)) = (self.operations[id], self.result(id)) else {
            return false;
        };
        let (items, is_read) = (it.output.items(), it.f == "read");
        let place = |item| items.iter().position(|other| other == item);
        match said {
            Said::Result => true,
            Said::State(state) => class.result == *state,
            Said::RefusedAt(value) => !self.is_ok(id) && it.observed == Some(value),
            Said::SwappedFrom(value) => self.is_ok(id) && it.f == "cas" && it.input.items()[0] == *value,
            Said::Register { register, value } => {
                parts_of(class).any(|part| part.is_read && (part.register, part.value) == (register, value))
            }
            Said::Value(value) => is_read && items.get(1).unwrap_or(&Value::Null) == value,
            Said::Version { version, value } if is_read => {
                class.result == Value::pair((*version).into(), value.clone())
            }
            Said::Version { version, value } => {
                let is_next =
                    class.result.is_null() && it.input.items().first() == Some(&(version - 1).into());
                self.tries_to_put(id, &Datum::Value(value.clone()))
                    && (class.result == (*version).into() || is_next)
            }
            Said::Has(item) => self.shows(id, &Datum::Item(item.clone())) == Some(true),
            Said::Lacks(item) => self.shows(id, &Datum::Item(item.clone())) == Some(false),
            Said::Copies { item, times } => {
                is_read && items.iter().filter(|it| *it == item).count() == *times
            }
            Said::Nth { index, item } => is_read && items.get(*index) == Some(item),
            Said::Length(length) => is_read && items.len() == *length,
            Said::InOrder(first, second) => is_read && place(first).is_some() && place(first) < place(second),
            Said::AtOffset { item, offset } if is_read => (it.input, it.output) == (&(*offset).into(), item),
            Said::AtOffset { item, offset } => (it.input, it.output) == (item, &(*offset).into()),
            Said::NothingAt(offset) => is_read && *it.input == (*offset).into() && it.output.is_null(),
            Said::Took(item) => ["dequeue", "pop", "poll"].contains(&it.f) && it.output == item,
            Said::Peeked(item) => it.f == "peek" && it.output == item,
            Said::Empty => self.shows(id, &Datum::Item(i64::MIN.into())) == Some(false),
            Said::Acquired { token } => {
                self.is_ok(id) && it.f == "acquire" && token.is_none_or(|token| *it.output == token.into())
            }
            Said::Released { token } => {
                self.is_ok(id) && it.f == "release" && token.is_none_or(|token| *it.input == token.into())
            }
        }
    }

    /// Whether the initial state, or one that some of these changes leave in any order, allows the result of `of`.
    pub(super) fn can_enable(&self, state: &Value, changes: &[OpId], of: OpId) -> bool {
        let after = |id| {
            let class = self.change(id)?;
            // Whether its own condition held is another question.
            if self.model == "tagged-register" {
                state_after(class)
            } else {
                self.specification.step(state, class)
            }
        };
        self.specification.step(state, self.result(of).unwrap()).is_some()
            || changes.iter().any(|&id| {
                let is_independent = self.model == "tagged-register";
                let others: Vec<OpId> = changes
                    .iter()
                    .copied()
                    .filter(|&it| it != id && !is_independent)
                    .collect();
                after(id).is_some_and(|next| self.can_enable(&next, &others, of))
            })
    }

    /// The state after an operation; none if it is impossible there.
    pub(super) fn after(&self, state: &Value, id: OpId) -> Option<Value> {
        self.specification.step(state, self.classes[id].as_ref()?)
    }

    /// The most operations that count in any order of some of these that real time and the model allow.
    pub(super) fn furthest(&self, state: &Value, left: &[OpId], counts: &dyn Fn(OpId) -> bool) -> usize {
        let from = |&id: &OpId| {
            let others: Vec<OpId> = left.iter().copied().filter(|&other| other != id).collect();
            let is_next = !others.iter().any(|&other| self.precedes(other, id));
            let next = self.after(state, id).filter(|_| is_next)?;
            Some(usize::from(counts(id)) + self.furthest(&next, &others, counts))
        };
        left.iter().filter_map(from).max().unwrap_or(0)
    }

    /// Whether the history until `by` ended has an order with a second, unanswered copy of this change.
    pub(super) fn fits_twice(&self, change: OpId, by: OpId) -> bool {
        let copy = Operation {
            outcome: Outcome::Info,
            output: &Value::Null,
            ..self.operations[change]
        };
        let mut with = ClaimEvidence {
            operations: [&self.operations[..], &[self.operations[change]]].concat(),
            classes: [&self.classes[..], &[self.specification.classify(&copy).unwrap()]].concat(),
            ..*self
        };
        let end = self.operations[by].deadline();
        for open in with.operations.iter_mut().filter(|it| it.deadline() > end) {
            open.outcome = Outcome::Info;
        }
        let begun = Vec::from_iter(
            with.all()
                .filter(|&id| with.classes[id].is_some() && !with.precedes(by, id)),
        );
        self.change(change).is_some() && with.have_order(&self.specification.initial(), &begun)
    }

    /// Whether these operations have an order that real time and the model allow.
    pub(super) fn have_order(&self, state: &Value, left: &[OpId]) -> bool {
        left.iter().all(|&id| self.result(id).is_none())
            || left.iter().any(|&id| {
                let others: Vec<OpId> = left.iter().copied().filter(|&other| other != id).collect();
                !others.iter().any(|&other| self.precedes(other, id))
                    && self.classes[id]
                        .as_ref()
                        .and_then(|class| self.specification.step(state, class))
                        .is_some_and(|next| self.have_order(&next, &others))
            })
    }
}
