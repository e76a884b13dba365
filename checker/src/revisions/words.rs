//! Puts the claims about revisions and watches into words.

mod watches;

use partita_history::{History, OpId, Outcome, Value, counted, printable};

use super::claim::{Claim, Event, Held, Malformed, Member, NAMED_MAX, Said, Writer};
use super::index::{Index, Key, Revision};
use crate::prose::{Clock, client_via, list_first};
use crate::unreadable_results::shown;
use crate::verdict::AnomalyKind;

#[derive(Clone, Copy)]
pub(super) struct Words<'a> {
    pub(super) history: &'a History,
    pub(super) index: &'a Index<'a>,
    clock: Clock,
}

impl<'a> Words<'a> {
    pub(super) fn new(history: &'a History, index: &'a Index<'a>) -> Words<'a> {
        let clock = Clock::new(history);
        Words {
            history,
            index,
            clock,
        }
    }

    pub(super) fn story(self, kind: AnomalyKind, claim: &Claim) -> String {
        let is_refused = |op| self.history.operation(op).outcome == Outcome::Fail;
        let yet = |earlier, showed: String, op, did: String| {
            format!(
                "{} {showed}. Yet {}, which began later, {did}.",
                self.op(earlier),
                self.op(op)
            )
        };
        match *claim {
            Claim::ReadAhead { op, asked, revision } => {
                format!(
                    "{} read revision {asked}, though the store was only at {revision}.",
                    self.op(op)
                )
            }
            Claim::ReadCompacted {
                earlier: (floor, by),
                op,
                asked,
            } => {
                let shows = if is_refused(by) {
                    "was refused, which says"
                } else {
                    "was told"
                };
                yet(
                    by,
                    format!("{shows} that revisions below {floor} are compacted"),
                    op,
                    format!("read revision {asked}"),
                )
            }
            Claim::RefusedAsFuture {
                earlier: (revision, by),
                op,
                asked,
            } => {
                let told = format!("was told that {asked} is a future revision");
                yet(by, format!("shows the store at revision {revision}"), op, told)
            }
            Claim::Behind {
                earlier: (floor, by),
                op,
                revision,
                wrote,
            } => {
                let shows = if is_refused(by) {
                    "was refused as compacted, so the store had reached"
                } else {
                    "was told"
                };
                let got = if wrote {
                    "made its change at"
                } else {
                    "found the store at"
                };
                yet(
                    by,
                    format!("{shows} revision {floor}"),
                    op,
                    format!("{got} revision {revision}"),
                )
            }
            Claim::SharedRevision { writes, revision } => {
                let [first, second] = writes.map(|it| self.op(it));
                format!(
                    "{first} and {second} both changed the store, and both were told revision {revision}."
                )
            }
            Claim::Differ {
                ref change,
                member,
                found,
            } => {
                let [first, second] = found.map(|(value, op)| format!("{value} in {}", self.op(op)));
                format!(
                    "{} has {} {first}, but {second}.",
                    self.event(change),
                    name(member)
                )
            }
            Claim::Unaccounted {
                ref change,
                is_previous,
                writer,
                ref rival,
            } => {
                let role = if is_previous { ", as a previous value," } else { "" };
                let rival = match *rival {
                    Some((op, Some(ref known))) => {
                        format!(" By {}, that revision holds {}.", self.op(op), self.event(known))
                    }
                    Some((op, None)) => format!(" Revision {} belongs to {}.", change.revision, self.op(op)),
                    None => String::new(),
                };
                format!(
                    "{} shows{role} {}.{}{rival}",
                    self.op(change.witness()),
                    self.event(change),
                    self.writer(writer)
                )
            }
            Claim::Gap {
                from,
                after,
                until: (until, op),
                count,
            } => format!(
                "after {}, the store was at revision {from}, and {} shows revision {until}. Writes of unknown outcome and leases that \
                 ended leave {} between them unexplained. A write was applied twice, or somebody else writes to this store.",
                after.map_or("the history began".to_owned(), |it| self.op(it)),
                self.op(op),
                counted(count, "revision"),
            ),
            Claim::PutAfterRevocation {
                revocation,
                put,
                lease,
                key,
            } => format!(
                "{} ended lease {lease}, and nobody granted it again. Yet {} took effect after that, and attached {} to it.",
                self.op(revocation),
                self.op(put),
                self.key(key)
            ),
            Claim::RevokedTwice { revocations, lease } => {
                let [first, second] = revocations.map(|it| self.op(it));
                format!(
                    "{first} and {second} both ended lease {lease}, and nobody granted it in between. One of them had to be refused."
                )
            }
            Claim::SeenBeforeWrite {
                earlier,
                op,
                ref change,
            } => {
                format!(
                    "{} shows {}. But {}, which made that change, began later.",
                    self.op(earlier),
                    self.event(change),
                    self.op(op)
                )
            }
            Claim::Reordered {
                earlier: (revision, earlier),
                op,
                ref change,
            } => format!(
                "the value of {} was seen at revision {revision}. Yet {}, which began after that had ended, was seen earlier in the \
                 order: it is {}.",
                self.op(earlier),
                self.op(op),
                self.event(change)
            ),
            Claim::Contradicts {
                op,
                revision,
                key,
                said,
                ref held,
            } => {
                let truth = match held {
                    Held::After(last) => {
                        format!(
                            "the last change of that key was {}, from {}",
                            self.event(last),
                            self.op(last.witness())
                        )
                    }
                    Held::Nothing(by) => format!("that key was absent, as {} shows", self.op(*by)),
                    Held::NeverWritten => "nobody had written that key".to_owned(),
                };
                format!("{} {}. But {truth}.", self.op(op), self.said(said, key, revision))
            }
            Claim::WrongMember {
                op,
                ref change,
                member,
                found,
                due,
                ref previous,
            } => format!(
                "{} shows {} with {} {found}. That should be {due}: {}.",
                self.op(op),
                self.event(change),
                name(member),
                previous
                    .as_ref()
                    .map_or("it created the key".to_owned(), |it| format!(
                        "it follows {}",
                        self.event(it)
                    ))
            ),
            Claim::UnmadeDelete { ref change, owner } => {
                let why = match owner {
                    Some(owner) => format!(
                        "that revision belongs to {}, which does not delete it",
                        self.op(owner)
                    ),
                    None => "the key had no lease, and every delete of it failed or has another revision"
                        .to_owned(),
                };
                format!(
                    "{} shows {}. But {why}.",
                    self.op(change.witness()),
                    self.event(change)
                )
            }
            Claim::TooMany {
                op,
                revision,
                is_delete,
                count,
                most,
            } => format!(
                "{} {} at revision {revision}, where its range held {}.",
                self.op(op),
                counted_keys(is_delete, count),
                most.map_or("none or more".to_owned(), |it| format!("at most {it}"))
            ),
            Claim::Malformed { op, how } => {
                let what = match how {
                    Malformed::OtherKey => "a key that it did not ask for",
                    Malformed::Unsorted => "keys twice or out of order",
                    Malformed::OverLimit => "more keys than its limit",
                    Malformed::Miscounted => "a number of keys that does not agree with its count",
                };
                format!("{} returned {what}.", self.op(op))
            }
            Claim::ReturnedNewer {
                op,
                revision,
                ref change,
            } => {
                format!(
                    "{} read revision {revision}, but returned {}.",
                    self.op(op),
                    self.event(change)
                )
            }
            Claim::Unexplained {
                open,
                revision,
                ref tried,
                has_leases,
                response,
                ..
            } => {
                format!(
                    "no write was told revision {open}.{} But {}.",
                    self.causes(tried, has_leases),
                    self.dead_end(response, revision)
                )
            }
            Claim::Watch {
                watch,
                poll,
                ref claim,
            } => {
                let watch = &self.index.watches[watch];
                format!(
                    "{}, {}",
                    self.watch(watch, poll),
                    self.of_watch(kind, watch, poll, claim)
                )
            }
        }
    }

    fn writer(self, writer: Writer) -> String {
        match writer {
            Writer::Nobody => " Nobody wrote that value to that key.".to_owned(),
            Writer::NotKnown => String::new(),
            Writer::Later(op) => format!(
                " But {}, which wrote that value, began after that revision.",
                self.op(op)
            ),
            Writer::Refused(op) => format!(
                " But {}, which has that value, was refused or took its other branch.",
                self.op(op)
            ),
            Writer::At((at, op)) => format!(" That value is from {}, which has revision {at}.", self.op(op)),
            Writer::TooFew(op) => format!(
                " That value has more revisions than writes, such as {}.",
                self.op(op)
            ),
            Writer::Other(op) => format!(" That value is from {}.", self.op(op)),
        }
    }

    fn said(self, said: Said, key: Key, revision: Revision) -> String {
        let key = self.key(key);
        match said {
            Said::DeleteEvent => format!("shows a delete of {key} at revision {revision}"),
            Said::LeaseEnded => {
                format!(
                    "ended the lease of {key}, and was told revision {revision}, which leaves no revision to delete that key at"
                )
            }
            Said::Branch {
                succeeded,
                is_version,
                equals,
            } => {
                let branch = if succeeded { "then" } else { "else" };
                let member = if is_version { "version" } else { "mod revision" };
                format!(
                    "took `{branch}` at revision {revision}, as if it were {succeeded} that the {member} of {key} is {equals}"
                )
            }
            Said::Count {
                is_delete,
                count,
                fewest: None,
            } => {
                format!(
                    "{} for {key} at revision {revision}",
                    counted_keys(is_delete, count)
                )
            }
            Said::Count {
                is_delete,
                count,
                fewest: Some(fewest),
            } => format!(
                "{} at revision {revision}, where its range held at least {fewest}. It includes {key}",
                counted_keys(is_delete, count)
            ),
            Said::Absent => format!("read revision {revision}, and found no {key}"),
            Said::OtherValue => format!("read revision {revision}, and found another value for {key}"),
            Said::ValueOf(older) => {
                format!("read revision {revision}, and found the value of revision {older} for {key}")
            }
        }
    }

    fn causes(self, tried: &[OpId], has_leases: bool) -> String {
        let mut causes: Vec<String> = tried.iter().map(|&it| self.op(it)).collect();
        causes.extend(has_leases.then(|| "the end of a lease".to_owned()));
        causes.extend(
            self.index
                .is_shared
                .then(|| "writes in other namespaces".to_owned()),
        );
        match causes.is_empty() {
            true => String::new(),
            false => format!(
                " Only this can have made it, and any earlier such revision: {}.",
                list_first(causes.into_iter(), NAMED_MAX)
            ),
        }
    }

    fn dead_end(self, response: Option<OpId>, revision: Revision) -> String {
        match response {
            Some(op) => format!("{}, at revision {revision}, contradicts every way in which that can have happened", self.op(op)),
            None => "whatever had not happened before would have changed nothing there, or something else than reads and watches show".to_owned(),
        }
    }

    /// `the put of 7 to key "a" at revision 12`.
    fn event(self, event: &Event) -> String {
        let (key, revision) = (self.key(event.key), event.revision);
        match event.is_delete {
            true => format!("the delete of {key} at revision {revision}"),
            false => format!(
                "the put of {} to {key} at revision {revision}",
                self.value(event.value.as_ref())
            ),
        }
    }

    /// `the put by client 4 (via n1) at 12.402 s`, with the time of its end.
    fn op(self, id: OpId) -> String {
        let op = self.history.operation(id);
        let at = self.clock.at(op.completed.unwrap_or(op.invoked));
        format!("the {} by {} {at}", op.f, printable(&client_via(op)))
    }

    /// `at 12.402 s`.
    fn when(self, id: OpId) -> String {
        self.clock.ended(self.history.operation(id))
    }

    /// `key "a"`.
    fn key(self, key: Key) -> String {
        format!(
            "key {}",
            self.value(Some(&self.index.keys[key as usize].text.into()))
        )
    }

    fn value(self, value: Option<&Value>) -> String {
        match value {
            Some(text @ Value::Str(_)) => format!("\"{}\"", printable(&shown(text))),
            Some(value) => printable(&shown(value)).into_owned(),
            None => "a value".to_owned(),
        }
    }
}

fn name(member: Member) -> &'static str {
    match member {
        Member::Lease => "lease",
        Member::Create => "create revision",
        Member::Version => "version",
    }
}

/// `deleted 2 keys`
fn counted_keys(is_delete: bool, count: i64) -> String {
    let verb = if is_delete { "deleted" } else { "counted" };
    format!("{verb} {}", counted(count.max(0) as u64, "key"))
}
