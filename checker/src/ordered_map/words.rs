//! Puts the claims of a story into words.

use partita_history::ordered_map::written;
use partita_history::{History, OpId, Outcome, Value};

use super::claim::{Claim, Entry, Instead, Story};
use super::steps::{Flaw, SPACES};
use crate::prose::{Clock, list, list_first, sentence};
use crate::verdict::Anomaly;

/// How many calls or entries are named in a sentence.
const NAMED_MAX: usize = 8;
/// A longer call is cut short, in characters.
const CALL_MAX: usize = 120;

pub(super) fn anomaly(history: &History, clock: Clock, story: Story<'_>) -> Anomaly {
    let words = Words { history, clock };
    let sentences = Vec::from_iter(story.claims.iter().map(|claim| words.of(claim)));
    let mut anomaly = Anomaly::new(history, story.kind.name(), story.calls, sentences.join(" "));
    anomaly.key = history.row(story.culprit).key().cloned();
    (anomaly.culprit, anomaly.minimal) = (story.culprit, story.is_minimal);
    anomaly
}

struct Words<'h> {
    history: &'h History,
    clock: Clock,
}

impl Words<'_> {
    fn of(&self, claim: &Claim<'_>) -> String {
        let (call, began, ended) = (|id| self.call(id), |id| self.began(id), |id| self.ended(id));
        match *claim {
            Claim::Flawed(flaw) => {
                let (read, what) = match flaw {
                    Flaw::Twice(read, key) => (read, format!("{} twice", json(key))),
                    Flaw::OutOfBounds(read, key) => {
                        (read, format!("{}, which is outside its bounds", json(key)))
                    }
                    Flaw::OutOfOrder(read, one, other) => {
                        (read, format!("{} before {}", json(one), json(other)))
                    }
                };
                format!("{}, {} returned {what}.", sentence(&ended(read)), call(read))
            }
            Claim::Returned {
                read,
                ref entries,
                objects,
            } => {
                let but = if objects { "but " } else { "" };
                sentence(&format!(
                    "{but}{}, {} {}.",
                    ended(read),
                    call(read),
                    returned(entries)
                ))
            }
            Claim::InSnapshot { snapshot, .. } => format!("That snapshot was asked for {}.", began(snapshot)),
            Claim::SameSnapshot { snapshot, .. } => format!(
                "Both read the snapshot that was asked for {}, and a snapshot must not change.",
                began(snapshot)
            ),
            Claim::TakenBefore { read, by, before } => format!(
                "The snapshot of {} had been taken {}, before {} began {}.",
                call(read),
                ended(by),
                call(before),
                began(before)
            ),
            Claim::NoSource { instead, .. } => match instead {
                Instead::Nobody => "No call that may have taken effect leaves that there.".to_owned(),
                Instead::Later(write) => format!("But {} began only {}.", call(write), began(write)),
                Instead::Failed(write) => format!(
                    "But {} was reported as failed {}{}, and so must have no effect. No other call can have left that there by then.",
                    call(write),
                    ended(write),
                    (self.history.row(write).error()).map_or(String::new(), |error| format!(" ({error})"))
                ),
            },
            Claim::OnlySource {
                entry: (place, value),
                write,
                ..
            } => {
                let shown = match value.filter(|_| place.0 != SPACES) {
                    Some(value) => format!("{} = {}", json(place.1), json(value)),
                    None => json(place.1),
                };
                format!(
                    "It also has {shown}, which only {} wrote, {}.",
                    call(write),
                    began(write)
                )
            }
            Claim::InPart { .. } => "So that call is there in part.".to_owned(),
            Claim::LeftBy {
                write, is_certain, ..
            } => match is_certain {
                true => format!("That is as {} left it.", call(write)),
                false => format!(
                    "That is as {} leaves it, which was never acknowledged.",
                    call(write)
                ),
            },
            Claim::Missed { write, .. } => format!("But {} was acknowledged {}.", call(write), ended(write)),
            Claim::Gap { write, .. } => format!(
                "But {} was acknowledged {}, before that call began. So the store has a write without an earlier one.",
                call(write),
                ended(write)
            ),
            Claim::Synced { sync, .. } => format!("A sync was acknowledged {}.", ended(sync)),
            // The history has one restart for several that no call was answered between, so there is no count.
            Claim::Restarted { is_clean, .. } => match is_clean {
                true => "In between, the store was closed cleanly and opened again.".to_owned(),
                false => "In between, the store was restarted.".to_owned(),
            },
            Claim::Bystanders { ref calls, place, .. } => {
                let calls = Vec::from_iter(calls.iter().map(|&it| format!("{} {}", call(it), began(it))));
                format!(
                    "In between came {}, which must not change {}.",
                    list(&calls),
                    json(place.1)
                )
            }
            Claim::NotSeenAgain { entry, .. } => format!("No later read {}.", returned(&[entry])),
            Claim::MoreReads(ref reads) => match reads.len() {
                1 => "One more read is involved.".to_owned(),
                more => format!("{more} more reads are involved."),
            },
            Claim::NoOrder { ref calls } => {
                let named = calls.iter().map(|&it| match self.history.row(it).outcome() {
                    Outcome::Ok => format!("{} acknowledged {}", call(it), ended(it)),
                    _ => format!("{} with an unknown outcome", call(it)),
                });
                let given = match calls.is_empty() {
                    true => String::new(),
                    false => format!(" The calls that matter are {}.", list_first(named, NAMED_MAX)),
                };
                format!(
                    "No order of the calls, each taking effect whole or not at all, explains all of that.{given}"
                )
            }
        }
    }

    fn call(&self, id: OpId) -> String {
        let row = self.history.row(id);
        let text = written(row.f(), row.input());
        match text.char_indices().nth(CALL_MAX) {
            Some((end, _)) => format!("{}...)", &text[..end]),
            None => text,
        }
    }

    fn began(&self, id: OpId) -> String {
        self.clock.at(self.history.row(id).invoked())
    }

    fn ended(&self, id: OpId) -> String {
        self.clock.ended(self.history.operation(id))
    }
}

/// Words for these entries, such as `returned 7 for "a"`.
fn returned(entries: &[Entry<'_>]) -> String {
    let is_listing = entries.iter().any(|(place, _)| place.0 == SPACES);
    let parts = entries
        .iter()
        .map(|&((_, key), value)| match (is_listing, value) {
            (true, Some(_)) => format!("listed {}", json(key)),
            (true, None) => format!("did not list {}", json(key)),
            (false, Some(value)) => format!("{} for {}", json(value), json(key)),
            (false, None) => format!("nothing for {}", json(key)),
        });
    let verb = if is_listing { "" } else { "returned " };
    format!("{verb}{}", list_first(parts, NAMED_MAX))
}

fn json(value: &Value) -> String {
    serde_json::to_string(value).unwrap_or_default()
}
