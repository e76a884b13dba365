//! Puts the claims about logs into words.

use partita_history::{OpId, Operation, Outcome, Value};

use super::anomalies::{Anomalies, Kind};
use super::claim::{Claim, Handled, Link};
use super::index::{Index, MessageId};
use crate::collector::{self, Collector};
use crate::prose::{Clock, client_via, sentence};
use crate::specification::items_of;
use crate::unreadable_results::shown;
use crate::verdict::{Anomaly, Edge, EdgeKind};

/// The story of a cycle with more steps than this tells only the first steps and the last. The anomaly's edges have them all.
const TOLD_MAX: usize = 5;

/// Makes an anomaly of each claim.
pub(super) fn told(index: &Index<'_>, found: &Anomalies) -> Collector<Kind, Anomaly> {
    let words = Words {
        index,
        clock: Clock::new(index.history),
    };
    found.told(|kind, claim| {
        let mut anomaly = collector::anomaly(index.history, kind, claim.operations(), &words.story(claim));
        anomaly.key = claim.message().map(|it| words.key_of(it).clone());
        if let Some(key) = &anomaly.key {
            for operation in &mut anomaly.involved {
                operation.result = polls_of(key, &operation.result);
            }
        }
        if let Claim::Cycle(links) = claim {
            anomaly.cycle = links.iter().map(|link| words.edge(link)).collect();
            anomaly.edges.clone_from(&anomaly.cycle);
        }
        anomaly
    })
}

#[derive(Clone, Copy)]
struct Words<'a> {
    index: &'a Index<'a>,
    clock: Clock,
}

impl<'a> Words<'a> {
    fn story(self, claim: &Claim) -> String {
        match *claim {
            Claim::Lost {
                sent,
                polled,
                is_in_its_place,
            } => format!(
                "{} No poll ever returned it, though {} polled {}, {}.",
                self.sent(sent),
                self.when_who(polled.by),
                self.placed(polled),
                if is_in_its_place {
                    "in its place"
                } else {
                    "beyond it"
                }
            ),
            Claim::Unseen { sent, poll } => format!(
                "{} No poll ever returned it or anything after it, not even the final poll of {} {}: it is lost, or stuck.",
                self.sent(sent),
                self.who(poll),
                self.when(poll)
            ),
            Claim::TwoPlaces([a, b]) => {
                let said = |(it, is_sender): (Handled, bool)| match it.offset.filter(|_| is_sender) {
                    Some(offset) => {
                        format!(
                            "{} sent {} and was told offset {offset}",
                            self.when_who(it.by),
                            self.message(it.message)
                        )
                    }
                    None => format!("{} polled {}", self.when_who(it.by), self.placed(it)),
                };
                let rule = match a.0.message == b.0.message {
                    true => "a message is stored only once",
                    false => "an offset holds only one message",
                };
                let send = self.index.message(a.0.message).send.filter(|&send| {
                    a.0.message == b.0.message
                        && [a, b].iter().all(|it| !self.op(it.0.by).precedes(&self.op(send)))
                });
                // Replicas that number one copy differently look the same.
                let twice = send.filter(|_| !self.index.message(a.0.message).is_sent_again).map_or(String::new(), |send| {
                    let (who, course) = (self.who(send), self.clock.course(self.op(send)));
                    format!(" So its offset has changed, or one operation took effect twice: the send of {who}, {course}.")
                });
                format!(
                    "in {}, {}. {}: {rule}.{twice}",
                    self.key(a.0.message),
                    said(a),
                    sentence(&said(b))
                )
            }
            Claim::Uncommitted { polled, send } => {
                let why = match send {
                    None => "nobody sent that message to that key".to_owned(),
                    Some(send) if send == polled.by => {
                        "that same transaction sent it, and had not committed yet".to_owned()
                    }
                    Some(send) if self.op(polled.by).precedes(&self.op(send)) => {
                        format!(
                            "its send by {} began only after that, and failed {}",
                            self.who(send),
                            self.when(send)
                        )
                    }
                    Some(send) => {
                        format!(
                            "its send by {} failed {}, and so must have no effect",
                            self.who(send),
                            self.when(send)
                        )
                    }
                };
                let (who, key) = (self.when_who(polled.by), self.key(polled.message));
                format!("{who} polled {} of {key}, but {why}.", self.placed(polled))
            }
            Claim::Succession {
                are_sent,
                first,
                second,
                between,
            } => {
                let then = match first.by == second.by {
                    true => "in the same operation".to_owned(),
                    false => self.when(second.by),
                };
                let wrong = between.map_or("Offsets must increase".to_owned(), |(it, more)| {
                    let more = if more == 0 {
                        String::new()
                    } else {
                        format!(", and {more} more")
                    };
                    format!(
                        "Between them is {}, as {} learnt {}{more}",
                        self.placed(it),
                        self.who(it.by),
                        self.when(it.by)
                    )
                });
                format!(
                    "in {}, {} {} {}, and next, {then}, {}. {wrong}.",
                    self.key(first.message),
                    self.when_who(first.by),
                    if are_sent { "sent" } else { "polled" },
                    self.placed(first),
                    self.placed(second)
                )
            }
            Claim::CommittedAhead {
                listing,
                committed,
                polled,
                missed,
            } => format!(
                "{} was told that {} is committed up to offset {committed}, but nobody had polled {}. Whoever resumes there \
                 misses {}.",
                self.when_who(listing),
                self.key(missed.message),
                polled.map_or("it".to_owned(), |offset| format!("it beyond offset {offset}")),
                self.placed(missed)
            ),
            Claim::Cycle(ref links) => self.cycle(links),
        }
    }

    fn cycle(self, links: &[Link]) -> String {
        let of = |id| format!("the {} of {} {}", self.op(id).f, self.who(id), self.when(id));
        let (mut story, last) = (String::new(), links.len());
        for (step, link) in (1..).zip(links) {
            if last <= TOLD_MAX || step < TOLD_MAX - 1 || step == last {
                let why = self.edge(link).why;
                story += &sentence(&format!(
                    "{} came before {}: it {why}. ",
                    of(link.before),
                    of(link.after)
                ));
            } else if step == TOLD_MAX - 1 {
                story += &format!("So it goes on for {} more steps. ", last - step);
            }
        }
        story + "So each came before itself."
    }

    fn edge(self, link: &Link) -> Edge {
        let sent = |message, how| format!("sent {} to {}, {how}", self.message(message), self.key(message));
        Edge {
            before: link.before,
            after: link.after,
            kind: link.kind,
            key: link.message.map(|it| self.key_of(it).clone()),
            why: match (link.kind, link.message) {
                (EdgeKind::WriteRead, Some(message)) => sent(message, "which the other polled"),
                (_, Some(message)) => sent(message, "just before a message of the other"),
                (EdgeKind::WriteRead | EdgeKind::WriteWrite, None) => {
                    "sent a message that lies just before one of the other".to_owned()
                }
                _ => "ended before the other began".to_owned(),
            },
        }
    }

    /// The sentence with which the story of a missing message begins.
    fn sent(self, it: Handled) -> String {
        let outcome = match self.op(it.by).outcome {
            Outcome::Ok => format!("it was acknowledged {}", self.when(it.by)),
            _ => "the transaction committed, as another of its messages was polled, and stored it".to_owned(),
        };
        let offset = it
            .offset
            .map_or(String::new(), |offset| format!(" with offset {offset}"));
        let (message, key) = (self.message(it.message), self.key(it.message));
        format!(
            "{} sent {message} to {key}, and {outcome}{offset}.",
            self.who(it.by)
        )
    }

    fn op(self, id: OpId) -> Operation<'a> {
        self.index.history.operation(id)
    }

    /// `client 4 (via n1)`.
    fn who(self, id: OpId) -> String {
        client_via(self.op(id))
    }

    /// `at 12.402 s`: when the operation ended.
    fn when(self, id: OpId) -> String {
        self.clock.ended(self.op(id))
    }

    fn when_who(self, id: OpId) -> String {
        format!("{} {}", self.when(id), self.who(id))
    }

    fn key_of(self, message: MessageId) -> &'a Value {
        self.index.keys[self.index.message(message).key as usize]
    }

    /// `key x`, for a message of that key.
    fn key(self, message: MessageId) -> String {
        format!("key {}", shown(self.key_of(message)))
    }

    /// `message 7`.
    fn message(self, message: MessageId) -> String {
        match self.index.message(message).value {
            Value::Str(text) => format!("message \"{}\"", shown(&text.as_str().into())),
            value => format!("message {}", shown(value)),
        }
    }

    /// `message 7 at offset 3`.
    fn placed(self, it: Handled) -> String {
        let at = it.offset.map(|offset| format!(" at offset {offset}"));
        self.message(it.message) + &at.unwrap_or_default()
    }
}

/// A result whose polls have only this key: a final poll may have thousands.
fn polls_of(key: &Value, result: &Value) -> Value {
    let Value::List(steps) = result else {
        return result.clone();
    };
    let name = key.to_string();
    let narrowed = |step: &Value| match items_of(step) {
        [f, Value::Map(keys)] => {
            let kept = keys
                .entries()
                .iter()
                .filter(|(other, _)| other.to_string() == name);
            Value::pair(f.clone(), Value::map(kept.cloned()))
        }
        _ => step.clone(),
    };
    Value::List(steps.iter().map(narrowed).collect())
}
