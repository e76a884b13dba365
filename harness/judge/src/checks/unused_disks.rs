//! Checks that faults of disks had something to hit. A store that keeps its files elsewhere loses nothing in a power cut, whatever
//! it forgets to sync.

use partita_stored_run::CheckOutcome;

use super::Case;

pub(super) fn check(&Case { evidence, .. }: &Case<'_>) -> Option<CheckOutcome> {
    let faults = evidence.expected.faults.of_disks.iter();
    let faults = Vec::from_iter(faults.map(|name| format!("`{name}`")));
    let what = match (evidence.exits.has_no_data, evidence.nodes.has_unchanged_data) {
        (true, _) => "no node keeps a file in its data directory",
        (false, true) => "the load has changed no file in any node's data directory",
        (false, false) => return None,
    };
    (!faults.is_empty()).then(|| {
        CheckOutcome::Undecided(format!(
            "{what}, so {} could harm none. Let the server keep its files in `{{data}}`; if it \
             has none, leave out the faults of disks",
            faults.join(" and ")
        ))
    })
}
