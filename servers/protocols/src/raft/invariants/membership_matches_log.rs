//! A node uses the membership that its log names.

use std::collections::BTreeMap;

use crate::raft::{Membership, Payload, Raft};
use crate::{Invariant, Observed, Role};

/// A node uses the latest membership in its log, committed or not. If its log has none, it uses the latest committed
/// one that was compacted (Raft paper 6 and 7).
#[derive(Debug, Default)]
pub struct Configuration {
    /// The configurations that leaders put into their logs and that may yet be committed, by index and term.
    proposed: BTreeMap<(u64, u64), Membership>,
    /// The configurations that were committed, by index.
    committed: BTreeMap<u64, Membership>,
}

impl Invariant<Raft> for Configuration {
    fn name(&self) -> &'static str {
        "configuration"
    }

    fn check(&mut self, observed: &Observed<'_, Raft>) -> Result<(), String> {
        let Observed { node, core, .. } = *observed;
        let log = core.log();
        let status = observed.status;
        let members = core.membership();
        let index = core.membership_index();
        if index > log.base().index {
            match log.entry(index) {
                Some(entry) if matches!(&entry.payload, Payload::Members(said) if **said == *members) => {
                    if status.role == Role::Leader && entry.term == status.term {
                        let proposed = self.proposed.entry((index, entry.term));
                        if !self.committed.contains_key(&index) {
                            proposed.or_insert_with(|| members.clone());
                        }
                    }
                }
                _ => {
                    return Err(format!(
                        "{node} uses the members {members}, but entry {index}, from which it has them, does not name them"
                    ));
                }
            }
        }
        if self.proposed.is_empty() && self.committed.is_empty() {
            return Ok(());
        }
        let is_committed =
            |&(index, term): &(u64, u64)| index <= status.commit && log.term_at(index) == Some(term);
        let committed: Vec<_> = self
            .proposed
            .extract_if(.., |place, _| is_committed(place))
            .collect();
        for ((index, _), members) in committed {
            self.proposed.retain(|&(other, _), _| other > index);
            self.committed.insert(index, members);
        }
        let base = log.base().index;
        match self.committed.range(..=base).next_back() {
            Some((from, expected)) if index <= base && members != expected => Err(format!(
                "{node} uses the members {members}, but at entry {base}, after which its log begins, they were {expected} \
                 (since entry {from})"
            )),
            _ => Ok(()),
        }
    }
}
