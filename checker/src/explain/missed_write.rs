//! The fallback explanation for any model: a read would have been right, had it come before an acknowledged change.

use super::claim::{Claim, Said, Story};
use super::explainer::{Explainer, precedes};
use crate::brute_force::BruteForce;
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// The most operations that the brute-force search is asked about.
const OPERATIONS_MAX: usize = 14;
/// How many steps it may make for one answer.
const STEPS_MAX: usize = 100_000;

pub(super) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let (object, core) = (explainer.object, explainer.suspects());
    let (read, changes) = core.split_first()?;
    // With another observer, the two may contradict each other, and then neither is known to be the wrong one.
    let is_only_observer = explainer.is_observer(read) && !changes.iter().any(|it| explainer.is_observer(it));
    if read.id != explainer.culprit
        || !is_only_observer
        || explainer.operation(read).f != "read"
        || core.len() > OPERATIONS_MAX
    {
        return None;
    }
    let is_linearizable = |invoked: u32| {
        let entries: Vec<Entry> = changes
            .iter()
            .map(|it| **it)
            .chain([Entry { invoked, ..**read }])
            .collect();
        BruteForce::new(object.specification, object.classes.resolve(&entries))
            .limited_to(STEPS_MAX)
            .is_linearizable()
    };
    if is_linearizable(read.invoked) != Some(false) {
        return None;
    }
    // Move the beginning of the read back, past one acknowledgement at a time.
    let mut before: Vec<&Entry> = changes.iter().copied().filter(|it| precedes(it, read)).collect();
    before.sort_by_key(|it| std::cmp::Reverse(it.deadline));
    for change in before {
        if is_linearizable(change.deadline?)? {
            let claims = [
                Claim::answer(read.id, Said::Result),
                Claim::Acknowledged {
                    change: change.id,
                    datum: None,
                    before: read.id,
                },
                Claim::NoLongerPossible {
                    of: read.id,
                    change: change.id,
                },
            ];
            return Some(Story::new(AnomalyKind::StaleRead, claims));
        }
    }
    None
}
