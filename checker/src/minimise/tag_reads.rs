//! What is known of a tag may come from an operation that takes no part in the violation, and may even come after it. A write
//! that did not record its tag is judged with the one that a read shows (`interpret::conditional_writes`). And where the
//! current tag is not known, it matters which value had the tag that a condition asks for.

use partita_history::Value;

use super::as_recorded;
use crate::brute_force::BruteForce;
use crate::engine::Object;
use crate::models::tagged_register::{CAS, MODEL, READ, state_after};
use crate::specification::OpClass;
use crate::subhistory::Entry;

/// How many steps may be made to find that a tag does not matter.
const STEPS_MAX: usize = 20_000;

/// The counterexample, with the operations that show the tags which it rests on.
pub(super) fn with_tag_reads(object: &Object<'_>, prefix: &[Entry], mut core: Vec<Entry>) -> Vec<Entry> {
    if object.specification.facts().model != MODEL.name || core.len() > BruteForce::OPERATIONS_MAX {
        return core;
    }
    let class = |entry: &Entry| object.classes.get(entry.class);
    // As a reader of the counterexample would know them.
    let mut known = Vec::from_iter(core.iter().map(|entry| class(entry).clone()));
    let mut added: Vec<Entry> = Vec::new();
    for (at, write) in core.iter().enumerate() {
        let made = object.history.row(write.id).output();
        let shows_it = |entry: &&Entry| class(entry).action == READ && class(entry).result == *made;
        if made.as_pair().is_none() || core.iter().any(|entry| shows_it(&entry)) {
            continue;
        }
        let Some(&read) = object.entries.iter().find(shows_it) else {
            continue;
        };
        let tag = std::mem::replace(&mut known[at].result, Value::Null);
        if !is_violation(object, &core, &known) {
            known[at].result = tag;
            added.push(read);
        }
    }
    let mut states = known
        .iter()
        .filter_map(state_after)
        .chain([object.specification.initial()]);
    if states.any(|state| matches!(state.as_pair(), Some((Value::Null, _)))) {
        let conditions = known.iter().filter(|it| it.action == CAS);
        for (tag, _) in conditions.filter_map(|it| it.argument.as_pair()) {
            if !tag.is_null() && !known.iter().any(|it| shown_tag(it) == tag) {
                let showing = object
                    .entries
                    .iter()
                    .filter(|entry| shown_tag(class(entry)) == tag);
                added.extend(showing.min_by_key(|entry| class(entry).action != READ));
            }
        }
    }
    // One more write is no excuse for the operations as they were recorded, but may be for those that became pending.
    if added.iter().any(|entry| class(entry).action != READ) {
        core = as_recorded(prefix, &core);
    }
    core.extend(added);
    core.sort_by_key(|entry| entry.id);
    core.dedup_by_key(|entry| entry.id);
    core
}

/// The tag that a read found or a write made; null if there is none.
fn shown_tag(class: &OpClass) -> &Value {
    match class.result.as_pair() {
        Some((tag, _)) if class.action == READ => tag,
        _ => &class.result,
    }
}

/// Whether these entries have no linearization, if they are of these classes.
fn is_violation(object: &Object<'_>, entries: &[Entry], classes: &[OpClass]) -> bool {
    let mut operations = object.classes.resolve(entries);
    for (operation, class) in operations.iter_mut().zip(classes) {
        operation.class = class;
    }
    let oracle = BruteForce::new(object.specification, operations).limited_to(STEPS_MAX);
    oracle.is_linearizable() == Some(false)
}
