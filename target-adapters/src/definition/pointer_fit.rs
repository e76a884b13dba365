//! Remembers which pointers have never fitted a response. One miss proves nothing: many systems leave out what is still zero, or
//! what only a leader knows. A pointer that never fits is misspelt, or the system never showed what it is for.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Mutex;

use crate::{Remark, lock};

/// The keys whose pointers could miss without any other sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Groups,
    Leads,
    Leader,
    Term,
    Position,
    Snapshot,
    SnapshotsInstalled,
    Id,
    ChecksumPosition,
    Sum,
    CasObserved,
    CreateObserved,
}

impl Key {
    /// Its name in the file, what went wrong, and what follows.
    fn words(self) -> [&'static str; 3] {
        const NOT_COMPARED: &str = "the replicas can't be compared";
        const NO_READ: &str = "what refusals saw is not checked";
        match self {
            Key::Groups => [
                "[status] groups or group",
                "found no group with a name",
                "no group is known",
            ],
            Key::Leads => ["[status] leads", "held for no node", "no node is known to lead"],
            Key::Leader => ["[status] leader", "named no node", "followers know no leader"],
            Key::Term => ["[status] term", "found no number", "terms are unknown"],
            Key::Position => [
                "[status] position",
                "found no number above 0",
                "a replica that stays behind is not noticed",
            ],
            Key::Snapshot => ["[status] snapshot", "found no number", "no snapshot is seen"],
            Key::SnapshotsInstalled => [
                "[status] snapshots_installed",
                "found no number",
                "no snapshot is counted",
            ],
            Key::Id => ["[status] id", "found nothing", "no change can name a member"],
            Key::ChecksumPosition => ["[checksum] position", "found no number", NOT_COMPARED],
            Key::Sum => ["[checksum] sum", "found nothing", NOT_COMPARED],
            Key::CasObserved => [
                "[register.cas] observed",
                "found no value but the expected one",
                NO_READ,
            ],
            Key::CreateObserved => ["[register.create] observed", "found no value", NO_READ],
        }
    }
}

/// For each key that was tried: its pointer and the latest response, or `None` once it has fitted.
#[derive(Default)]
pub(super) struct PointerFit(Mutex<BTreeMap<Key, Option<[String; 2]>>>);

impl PointerFit {
    pub(super) fn note(
        &self,
        key: Key,
        pointer: &impl Display,
        fits: bool,
        response: impl FnOnce() -> String,
    ) {
        let mut keys = lock(&self.0);
        if fits {
            keys.insert(key, None);
        } else if keys.get(&key) != Some(&None) {
            keys.insert(key, Some([pointer.to_string(), response()]));
        }
    }

    pub(super) fn remarks(&self, is_for_a_check: impl Fn(Key) -> bool) -> Vec<Remark> {
        let remark = |(&key, unfit): (&Key, &Option<[String; 2]>)| {
            let ([pointer, response], [name, miss, loss]) = (unfit.as_ref()?, key.words());
            let text = format!(
                "{name} = \"{pointer}\" {miss} in any response, so {loss}. Compare it with the last one: `{response}`"
            );
            Some(Remark::UnfitPointer {
                text: partita_history::printable(&text).to_string(),
                is_for_a_check: is_for_a_check(key),
            })
        };
        lock(&self.0).iter().filter_map(remark).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pointer_that_never_fitted_is_reported() {
        let fit = PointerFit::default();
        for (number, fits) in [false, true, false].into_iter().enumerate() {
            fit.note(Key::Position, &"/applied", fits, || number.to_string());
            fit.note(Key::Term, &"/trem", false, || number.to_string());
        }
        let text = "[status] term = \"/trem\" found no number in any response, so terms are unknown. Compare it with the \
                    last one: `2`";
        let unfit = Remark::UnfitPointer {
            text: text.into(),
            is_for_a_check: true,
        };
        assert_eq!(fit.remarks(|_| true), [unfit]);
    }
}
