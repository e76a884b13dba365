//! Explains violations of queues, bags, stacks and priority queues: an item that was not next, or not there.
//!
//! The operations on a few values are a history by themselves: an order of all operations stays one when all that has
//! to do with other values is left out (docs/algorithms.md, Queues). Removals of unknown outcome may have taken
//! anything.

use partita_history::{Outcome, Value};
use rustc_hash::FxHashMap;

use super::{Explainer, Explanation, precedes};
use crate::models::queue_and_stack_common::{Effect, Next, effect};
use crate::prose::{client, client_via, list, sentence};
use crate::subhistory::Entry;
use crate::verdict::loss;

/// The most items that are named of those that were there while nothing was found.
const CHAIN_MAX: usize = 6;

/// All that was done to one item, and how often it was there at first.
#[derive(Default)]
struct Item<'e> {
    initially: usize,
    puts: Vec<&'e Entry>,
    takes: Vec<&'e Entry>,
    peeks: Vec<&'e Entry>,
}

impl<'e> Item<'e> {
    /// When it had certainly gone in, if it did so once only; 0 for what was there at first.
    fn there_from(&self) -> Option<(u32, Option<&'e Entry>)> {
        match (self.initially, &self.puts[..]) {
            (1, []) => Some((0, None)),
            (0, [put]) => Some((put.deadline? + 1, Some(*put))),
            _ => None,
        }
    }

    /// What shows that it was still in, at the latest moment.
    fn last_evidence(&self) -> Option<&'e Entry> {
        let completed = |entry: &&&Entry| entry.deadline.is_some();
        let seen = self.takes.iter().chain(&self.peeks).filter(completed);
        seen.max_by_key(|entry| entry.invoked).copied()
    }
}

struct Collection<'t, 'a> {
    explainer: &'t Explainer<'a>,
    items: FxHashMap<&'a Value, Item<'t>>,
    removals: Vec<&'t Entry>,
    noun: &'static str,
}

pub(crate) fn queue(explainer: &Explainer<'_>) -> Option<Explanation> {
    explain(explainer, "queue", Some(Next::First))
}

pub(crate) fn stack(explainer: &Explainer<'_>) -> Option<Explanation> {
    explain(explainer, "stack", Some(Next::Last))
}

pub(crate) fn priority_queue(explainer: &Explainer<'_>) -> Option<Explanation> {
    explain(explainer, "priority queue", Some(Next::Largest))
}

pub(crate) fn bag(explainer: &Explainer<'_>) -> Option<Explanation> {
    explain(explainer, "bag", None)
}

/// `next` is the item that must come out next, if there is an order.
fn explain(explainer: &Explainer<'_>, noun: &'static str, next: Option<Next>) -> Option<Explanation> {
    let initial = initial(explainer.object.specification.initial());
    let mut this = Collection {
        explainer,
        items: FxHashMap::default(),
        removals: Vec::new(),
        noun,
    };
    for entry in &explainer.prefix {
        match does(explainer, entry) {
            Effect::Put(item) => this.items.entry(item).or_default().puts.push(entry),
            Effect::Take(item) => this.items.entry(item).or_default().takes.push(entry),
            Effect::Peek(item) => this.items.entry(item).or_default().peeks.push(entry),
            Effect::Empty => {}
            Effect::Remove => this.removals.push(entry),
        }
    }
    for (item, of) in &mut this.items {
        of.initially = initial.iter().filter(|value| value == item).count();
    }
    // An initial item that no operation touched is not in the prefix, and can't be named.
    let suspects = explainer.suspects();
    let first =
        |template: &dyn Fn(&Entry) -> Option<Explanation>| suspects.iter().find_map(|entry| template(entry));
    first(&|entry| this.phantom(entry))
        .or_else(|| first(&|entry| this.twice(entry)))
        .or_else(|| first(&|entry| this.found_empty(entry)))
        .or_else(|| match next? {
            Next::First => first(&|entry| this.fifo_inversion(entry, &suspects)),
            Next::Last => first(&|entry| this.lifo_inversion(entry, &suspects)),
            Next::Largest => first(&|entry| this.priority_inversion(entry)),
        })
}

/// The items that were there at first: a bag keeps them in layers, `[[items, removals], ...]`.
fn initial(state: Value) -> Vec<Value> {
    let Value::List(items) = state else {
        return Vec::new();
    };
    match &items[..] {
        [only] => match only.as_pair() {
            Some((Value::List(layer), Value::Int(0))) => layer.clone(),
            _ => items,
        },
        _ => items,
    }
}

fn does<'a>(explainer: &Explainer<'a>, entry: &Entry) -> Effect<'a> {
    effect(explainer.class(entry))
}

impl<'t, 'a> Collection<'t, 'a> {
    /// The item that it took or saw.
    fn out(&self, entry: &Entry) -> Option<&'a Value> {
        entry.deadline?;
        match does(self.explainer, entry) {
            Effect::Take(item) | Effect::Peek(item) => Some(item),
            _ => None,
        }
    }

    /// `at 12.402 s n3 gave 7 to client 4`
    fn came_out(&self, entry: &Entry) -> String {
        let operation = self.explainer.operation(entry);
        let when = self.explainer.when(entry);
        let Some(item) = self.out(entry) else {
            return when;
        };
        match (does(self.explainer, entry), operation.node) {
            (Effect::Peek(_), Some(node)) => {
                format!("{when} {node} showed {item} to {} as the next", client(operation))
            }
            (Effect::Peek(_), None) => format!("{when} {} saw {item} as the next", client(operation)),
            (_, Some(node)) => format!("{when} {node} gave {item} to {}", client(operation)),
            (_, None) => format!("{when} {} took {item}", client(operation)),
        }
    }

    /// `its enqueue by client 1 (via n1) was acknowledged at 1.000 s`
    fn went_in(&self, put: Option<&Entry>) -> String {
        put.map_or_else(
            || "it was there from the beginning".to_owned(),
            |put| {
                let operation = self.explainer.operation(put);
                format!(
                    "its {} by {} was acknowledged {}",
                    operation.f,
                    client_via(operation),
                    self.explainer.when(put)
                )
            },
        )
    }

    /// All that was done to these items, the removals that may have taken them, and these operations.
    fn proof(&self, items: &[&Value], also: &[&Entry]) -> Vec<Entry> {
        let is_part = |entry: &&Entry| match does(self.explainer, entry) {
            Effect::Put(item) | Effect::Take(item) | Effect::Peek(item) => items.contains(&item),
            Effect::Empty => also.iter().any(|other| other.id == entry.id),
            Effect::Remove => true,
        };
        let proof: Vec<Entry> = self.explainer.prefix.iter().filter(is_part).copied().collect();
        // What was there at first stays in the way of a proof if it is not touched.
        let initial = initial(self.explainer.object.specification.initial());
        if initial.iter().all(|item| items.contains(&item)) {
            proof
        } else {
            Vec::new()
        }
    }

    fn phantom(&self, out: &Entry) -> Option<Explanation> {
        let item = self.out(out)?;
        let of = &self.items[item];
        let deadline = out.deadline?;
        if of.initially > 0 || of.puts.iter().any(|put| put.invoked < deadline) {
            return None;
        }
        let object = self.explainer.object;
        let puts_it = |f: &str| ["enqueue", "push", "insert"].contains(&f);
        let mut puts = object
            .history
            .operations()
            .filter(|op| op.key == object.key && puts_it(op.f) && op.input == item);
        let failed = puts.clone().find(|op| op.outcome == Outcome::Fail);
        let why = match (failed, puts.find(|op| op.outcome != Outcome::Fail)) {
            (Some(failed), _) => format!(
                "the only {} of it, by {}, had been reported as failed {}: a failed operation must have no effect",
                failed.f,
                client_via(failed),
                self.explainer.clock.ended(failed)
            ),
            (None, Some(later)) => format!(
                "the first {} of it, by {}, began only {}",
                later.f,
                client_via(later),
                self.explainer.clock.at(later.invoked)
            ),
            (None, None) => "nobody ever put it in".to_owned(),
        };
        let text = format!("{}, but {why}: a phantom item.", sentence(&self.came_out(out)));
        Some(Explanation::new("phantom item", text).proved_by(self.proof(&[item], &[])))
    }

    fn twice(&self, out: &Entry) -> Option<Explanation> {
        let item = self.out(out)?;
        let of = &self.items[item];
        let mut taken: Vec<&Entry> = of
            .takes
            .iter()
            .filter(|take| take.deadline.is_some())
            .copied()
            .collect();
        let is_peek = matches!(does(self.explainer, out), Effect::Peek(_));
        if is_peek {
            // Seen when all of them were out.
            taken.retain(|take| precedes(take, out));
            taken.push(out);
        }
        let puts = of.initially + of.puts.len();
        if taken.len() <= puts || puts == 0 {
            return None;
        }
        let times: Vec<String> = taken.iter().map(|take| self.came_out(take)).collect();
        let origin = match (of.initially, &of.puts[..]) {
            (0, [put]) => {
                let operation = self.explainer.operation(put);
                let when = self.explainer.clock.moment(operation.invoked);
                format!(
                    "it had gone in only once (by {}, from {when} on)",
                    client_via(operation)
                )
            }
            (1, []) => "it was there only once, from the beginning".to_owned(),
            _ => format!("it had gone in only {puts} times"),
        };
        let (name, often) = match (is_peek, taken.len()) {
            (true, _) => (
                "item seen after it was taken",
                "was there again after it had come out".to_owned(),
            ),
            (false, 2) => ("double take", "came out twice".to_owned()),
            (false, n) => ("double take", format!("came out {n} times")),
        };
        let text = format!("Item {item} {often}: {}, though {origin}.", list(&times));
        Some(Explanation::new(name, text).proved_by(self.proof(&[item], &[])))
    }

    /// From when to when an item was certainly there: positions, and what put it in.
    fn presence(&self, item: &Value) -> Option<(u32, u32, Option<&'t Entry>)> {
        let of = self.items.get(item)?;
        let (from, put) = of.there_from()?;
        let until = match of.last_evidence() {
            Some(evidence) => evidence.invoked,
            // Nobody took it: unless somebody may have done so unseen, it is still there.
            None if of.takes.is_empty() && self.removals.is_empty() => u32::MAX,
            None => return None,
        };
        (from < until).then_some((from, until, put))
    }

    fn found_empty(&self, empty: &Entry) -> Option<Explanation> {
        let deadline = empty.deadline?;
        if !matches!(does(self.explainer, empty), Effect::Empty) {
            return None;
        }
        let mut present: Vec<(u32, u32, &Value, Option<&Entry>)> = self
            .items
            .keys()
            .filter_map(|item| {
                let (from, until, put) = self.presence(item)?;
                (from < deadline && until > empty.invoked).then_some((from, until, *item, put))
            })
            .collect();
        present.sort_unstable_by_key(|&(from, until, item, _)| (from, until, item));
        // The fewest items such that at every moment one of them was there.
        let mut chain: Vec<(&Value, Option<&Entry>)> = Vec::new();
        let mut reach = empty.invoked;
        while reach <= deadline {
            let next = present
                .iter()
                .filter(|(from, ..)| *from <= reach)
                .max_by_key(|(_, until, ..)| *until)
                .filter(|(_, until, ..)| *until > reach)?;
            reach = next.1;
            chain.push((next.2, next.3));
            if chain.len() > CHAIN_MAX {
                return None;
            }
        }
        let items: Vec<&Value> = chain.iter().map(|(item, _)| *item).collect();
        let explainer = self.explainer;
        let name = explainer.name(self.noun);
        let claim = format!("{} that {name} was empty", sentence(&explainer.answer(empty)));
        let explanation = match chain[..] {
            [(item, put)] => {
                let lead = put.map_or_else(String::new, |put| {
                    let this = explainer.operation(empty).f;
                    format!(", {} this {this} began", explainer.lead(put, empty))
                });
                let never = !self.ever_out(item);
                let (name, ending) = if never {
                    (loss::ITEM, "it never came out: the item was lost".to_owned())
                } else {
                    let last = self.items[item].last_evidence().map(|last| self.came_out(last));
                    let later = last.map_or_else(String::new, |last| format!(", and {last}"));
                    (
                        "found empty while it was not",
                        format!("it was there all the time{later}"),
                    )
                };
                let text = format!(
                    "{claim}, but item {item} was in it: {}{lead}; {ending}.",
                    self.went_in(put)
                );
                Explanation::new(name, text)
            }
            _ => {
                let names: Vec<String> = items.iter().map(|item| item.to_string()).collect();
                let text = format!(
                    "{claim}, but at every moment of that operation (from {} on) it held at least one of the items {}.",
                    explainer.clock.moment(explainer.operation(empty).invoked),
                    list(&names),
                );
                Explanation::new("found empty while it was not", text)
            }
        };
        Some(explanation.proved_by(self.proof(&items, &[empty])))
    }

    /// Whether anybody took or saw an item, in the whole history.
    fn ever_out(&self, item: &Value) -> bool {
        let explainer = self.explainer;
        explainer
            .object
            .entries
            .iter()
            .any(|entry| match does(explainer, entry) {
                Effect::Take(other) | Effect::Peek(other) => other == item,
                Effect::Remove => true,
                Effect::Put(_) | Effect::Empty => false,
            })
    }

    /// The items of the counterexample.
    fn others<'s>(&'s self, suspects: &'s [&Entry], item: &'s Value) -> impl Iterator<Item = &'a Value> + 's {
        suspects
            .iter()
            .filter_map(move |entry| match does(self.explainer, entry) {
                Effect::Put(other) | Effect::Take(other) | Effect::Peek(other) if other != item => {
                    Some(other)
                }
                _ => None,
            })
    }

    /// `it was still in: ...`, or that nobody took it.
    fn later(&self, item: &Value) -> String {
        if let Some(last) = self.items[item].last_evidence() {
            return format!("it was still in: {}", self.came_out(last));
        }
        let entries = &self.explainer.object.entries;
        match entries.iter().find(|entry| self.out(entry) == Some(item)) {
            Some(out) => format!("it was still in: {}", self.came_out(out)),
            None => "nobody ever took it".to_owned(),
        }
    }

    /// The item that came out went in after one that was still in.
    fn fifo_inversion(&self, out: &Entry, suspects: &[&Entry]) -> Option<Explanation> {
        let (second, deadline) = (self.out(out)?, out.deadline?);
        let puts = &self.items[second].puts;
        if self.items[second].initially > 0 {
            return None;
        }
        self.others(suspects, second).find_map(|first| {
            let (from, until, first_put) = self.presence(first)?;
            let ordered = puts.iter().all(|put| put.invoked >= from);
            if !(ordered && until > deadline) {
                return None;
            }
            let second_put = puts.first()?;
            let gap = first_put.map_or_else(String::new, |first_put| {
                format!(
                    ", {} that of {second} (by {}) began",
                    self.explainer.lead(first_put, second_put),
                    self.explainer.who(second_put)
                )
            });
            let text = format!(
                "{}, but {first} had gone in before it ({}{gap}), and {}. This breaks first in, first out.",
                sentence(&self.came_out(out)),
                self.went_in(first_put),
                self.later(first),
            );
            Some(Explanation::new("FIFO inversion", text).proved_by(self.proof(&[first, second], &[])))
        })
    }

    /// Another item lay on top of the one that came out.
    fn lifo_inversion(&self, out: &Entry, suspects: &[&Entry]) -> Option<Explanation> {
        let (below, deadline) = (self.out(out)?, out.deadline?);
        let (_, put_below) = self.items[below].there_from()?;
        self.others(suspects, below).find_map(|above| {
            let (from, until, put_above) = self.presence(above)?;
            let put_above = put_above?;
            let ordered = put_below.is_none_or(|put| precedes(put, put_above));
            if !(ordered && from <= out.invoked && until > deadline) {
                return None;
            }
            let text = format!(
                "{}, but {above} lay on top of it: {}, after {below} had gone in and {} this {} began, and {}. This \
                 breaks last in, first out.",
                sentence(&self.came_out(out)),
                self.went_in(Some(put_above)),
                self.explainer.lead(put_above, out),
                self.explainer.operation(out).f,
                self.later(above),
            );
            Some(Explanation::new("LIFO inversion", text).proved_by(self.proof(&[above, below], &[])))
        })
    }

    /// A larger item was there all the time.
    fn priority_inversion(&self, out: &Entry) -> Option<Explanation> {
        let (smaller, deadline) = (self.out(out)?, out.deadline?);
        let larger = self.items.keys().copied().filter(|item| *item > smaller);
        let mut there: Vec<(&Value, Option<&Entry>)> = larger
            .filter_map(|item| {
                let (from, until, put) = self.presence(item)?;
                (from <= out.invoked && until > deadline).then_some((item, put))
            })
            .collect();
        there.sort_unstable_by_key(|(item, _)| *item);
        let &(item, put) = there.last()?;
        let lead = put.map_or_else(String::new, |put| {
            format!(
                ", {} this {} began",
                self.explainer.lead(put, out),
                self.explainer.operation(out).f
            )
        });
        let text = format!(
            "{}, but {item}, which is larger, was there: {}{lead}, and {}. The largest must come first.",
            sentence(&self.came_out(out)),
            self.went_in(put),
            self.later(item),
        );
        Some(Explanation::new("priority inversion", text).proved_by(self.proof(&[item, smaller], &[])))
    }
}
