//! Explains violations of queues, bags, stacks and priority queues: an item that was not next, or not there.
//!
//! The operations on a few values are a history by themselves: an order of all operations stays one when all
//! that has to do with other values is left out. Removals of unknown outcome may have taken anything.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::claim::{Claim, Datum, Said, Story};
use super::explainer::{Explainer, precedes};
use super::lost_or_stale::{self, Fate, Trace};
use super::source;
use crate::models::queue_and_stack_common::{Effect, Next, effect};
use crate::specification::OpClass;
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// The most items that a story names, and the most times that one came out.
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
}

pub(crate) fn queue(explainer: &Explainer<'_>) -> Option<Story> {
    explain(explainer, "queue", Some(Next::First))
}

pub(crate) fn stack(explainer: &Explainer<'_>) -> Option<Story> {
    explain(explainer, "stack", Some(Next::Last))
}

pub(crate) fn priority_queue(explainer: &Explainer<'_>) -> Option<Story> {
    explain(explainer, "priority queue", Some(Next::Largest))
}

pub(crate) fn bag(explainer: &Explainer<'_>) -> Option<Story> {
    explain(explainer, "bag", None)
}

/// `next` is the item that must come out next, if there is an order.
fn explain(explainer: &Explainer<'_>, noun: &'static str, next: Option<Next>) -> Option<Story> {
    let initial = initial(explainer.object.specification.initial());
    let mut this = Collection {
        explainer,
        items: FxHashMap::default(),
        removals: Vec::new(),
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
        |template: &dyn Fn(&Entry) -> Option<Story>| suspects.iter().find_map(|entry| template(entry));
    let story = first(&|entry| this.phantom(entry))
        .or_else(|| first(&|entry| this.twice(entry)))
        .or_else(|| first(&|entry| this.found_empty(entry)))
        .or_else(|| match next? {
            Next::First => first(&|entry| this.fifo_inversion(entry, &suspects)),
            Next::Last => first(&|entry| this.lifo_inversion(entry, &suspects)),
            Next::Largest => first(&|entry| this.priority_inversion(entry)),
        });
    Some(story?.of(noun))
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

    fn answer(&self, entry: &Entry) -> Claim {
        let said = match does(self.explainer, entry) {
            Effect::Take(item) => Said::Took(item.clone()),
            Effect::Peek(item) => Said::Peeked(item.clone()),
            Effect::Empty => Said::Empty,
            Effect::Put(_) | Effect::Remove => Said::Result,
        };
        Claim::answer(entry.id, said)
    }

    fn phantom(&self, out: &Entry) -> Option<Story> {
        let item = self.out(out).filter(|item| self.items[item].initially == 0)?;
        let no_source = source::no_source(self.explainer, Datum::Item(item.clone()), out, |it| {
            puts(it, item)
        })?;
        Some(Story::new(
            AnomalyKind::PhantomItem,
            [self.answer(out), no_source],
        ))
    }

    fn twice(&self, out: &Entry) -> Option<Story> {
        let item = self.out(out)?;
        let of = &self.items[item];
        let is_peek = matches!(does(self.explainer, out), Effect::Peek(_));
        let mut taken: Vec<&Entry> = of
            .takes
            .iter()
            .filter(|take| take.deadline.is_some())
            .copied()
            .collect();
        if is_peek {
            // Seen when all of them were out.
            taken.retain(|take| precedes(take, out));
            taken.push(out);
        }
        taken.sort_by_key(|take| take.deadline);
        let last = *taken.last()?;
        let times = of.initially + of.puts.iter().filter(|put| !precedes(last, put)).count();
        if taken.len() <= times || times == 0 || taken.len() > CHAIN_MAX {
            return None;
        }
        let mut claims: Vec<Claim> = taken.iter().map(|take| self.answer(take)).collect();
        if let (true, [.., take, _], Some(Claim::Answer { after, .. })) =
            (is_peek, &taken[..], claims.last_mut())
        {
            *after = Some(take.id);
        }
        claims.push(Claim::PutAtMost {
            datum: Datum::Item(item.clone()),
            times,
            by: last.id,
        });
        Some(Story::new(
            if is_peek {
                AnomalyKind::ItemSeenAfterItWasTaken
            } else {
                AnomalyKind::DoubleTake
            },
            claims,
        ))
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

    fn found_empty(&self, empty: &Entry) -> Option<Story> {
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
        let [(item, put)] = chain[..] else {
            let items = chain.iter().map(|(item, _)| (*item).clone()).collect();
            let claims = [
                self.answer(empty),
                Claim::NeverEmpty {
                    during: empty.id,
                    items,
                },
            ];
            return Some(Story::new(AnomalyKind::FoundEmptyWhileItWasNot, claims));
        };
        let fate = self.still_in(item, put, empty)?;
        let kind = if fate.is_lost {
            AnomalyKind::LostItem
        } else {
            AnomalyKind::FoundEmptyWhileItWasNot
        };
        Some(Story::new(
            kind,
            [self.answer(empty), went_in(item, put, empty)]
                .into_iter()
                .chain(fate.claims),
        ))
    }

    /// What shows that an item which went in once was still there when `passer` ended, and what became of it.
    fn still_in(&self, item: &Value, put: Option<&Entry>, passer: &Entry) -> Option<Fate> {
        let datum = Datum::Item(item.clone());
        if let Some(seen) = self.items[item].last_evidence() {
            let claims = vec![Claim::SeenAfter {
                datum,
                read: passer.id,
                by: seen.id,
                is_only_late: false,
            }];
            return precedes(passer, seen).then_some(Fate {
                is_lost: false,
                claims,
            });
        }
        let is_out =
            |class: &OpClass| matches!(effect(class), Effect::Take(it) | Effect::Peek(it) if it == item);
        let trace = Trace {
            item,
            puts: &|it| puts(it, item),
            may_remove: &|it| matches!(effect(it), Effect::Remove) || is_out(it),
            shows: &|it| (is_out(it) || matches!(effect(it), Effect::Empty)).then(|| is_out(it)),
        };
        let mut fate = lost_or_stale::of_item(self.explainer, &trace, put, passer);
        fate.claims.insert(
            0,
            Claim::NotRemoved {
                datum,
                since: put.map(|it| it.id),
                until: passer.id,
            },
        );
        Some(fate)
    }

    /// The story of an item that came out instead of `item`. `order` says why that one was due.
    fn inversion(
        &self,
        (kind, law): (AnomalyKind, &'static str),
        out: &Entry,
        (item, put): (&Value, Option<&Entry>),
        order: impl IntoIterator<Item = Claim>,
    ) -> Option<Story> {
        let mut still_in = self.still_in(item, put, out)?.claims;
        // Those that found it empty have a story of their own.
        still_in.retain(|claim| !matches!(claim, Claim::AlsoMissed { .. }));
        Some(Story::new(
            kind,
            [self.answer(out)]
                .into_iter()
                .chain(order)
                .chain(still_in)
                .chain([Claim::Law(law)]),
        ))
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

    /// The item that came out went in after one that was still in.
    fn fifo_inversion(&self, out: &Entry, suspects: &[&Entry]) -> Option<Story> {
        let (second, deadline) = (self.out(out)?, out.deadline?);
        let second_put = *self.items[second]
            .puts
            .first()
            .filter(|_| self.items[second].initially == 0)?;
        self.others(suspects, second).find_map(|first| {
            let (from, until, put) = self.presence(first)?;
            (second_put.invoked >= from && until > deadline).then_some(())?;
            let law = (
                AnomalyKind::FifoInversion,
                "what goes in first must come out first",
            );
            self.inversion(law, out, (first, put), [went_in(first, put, second_put)])
        })
    }

    /// Another item lay on top of the one that came out.
    fn lifo_inversion(&self, out: &Entry, suspects: &[&Entry]) -> Option<Story> {
        let (below, deadline) = (self.out(out)?, out.deadline?);
        let (_, put_below) = self.items[below].there_from()?;
        self.others(suspects, below).find_map(|above| {
            let (from, until, put) = self.presence(above)?;
            let put_above = put?;
            let ordered = put_below.is_none_or(|put| precedes(put, put_above));
            (ordered && from <= out.invoked && until > deadline).then_some(())?;
            let law = (
                AnomalyKind::LifoInversion,
                "what goes in last must come out first",
            );
            self.inversion(
                law,
                out,
                (above, put),
                [went_in(below, put_below, put_above), went_in(above, put, out)],
            )
        })
    }

    /// A larger item was there all the time.
    fn priority_inversion(&self, out: &Entry) -> Option<Story> {
        let (smaller, deadline) = (self.out(out)?, out.deadline?);
        let larger = self.items.keys().copied().filter(|item| *item > smaller);
        let there = larger.filter_map(|item| {
            let (from, until, put) = self.presence(item)?;
            (from <= out.invoked && until > deadline).then_some((item, put))
        });
        let (item, put) = there.max_by_key(|(item, _)| *item)?;
        let law = (
            AnomalyKind::PriorityInversion,
            "the largest item must come out first",
        );
        self.inversion(law, out, (item, put), [went_in(item, put, out)])
    }
}

fn puts(class: &OpClass, item: &Value) -> bool {
    matches!(effect(class), Effect::Put(it) if it == item)
}

/// The claim that an item was in when `before` began.
fn went_in(item: &Value, put: Option<&Entry>, before: &Entry) -> Claim {
    let datum = Datum::Item(item.clone());
    match put {
        Some(put) => Claim::acknowledged(put.id, &datum, before.id),
        None => Claim::Initial(datum),
    }
}
