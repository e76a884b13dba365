//! A write that did not record its tag is judged with the tag that a read shows (`interpret::conditional_writes`). A
//! counterexample that rests on such a tag needs that read, which may even come after the violation.

use partita_history::Value;

use crate::brute_force::BruteForce;
use crate::engine::Object;
use crate::models::tagged_register;
use crate::specification::OpClass;
use crate::subhistory::Entry;

/// How many steps may be made to find that a tag does not matter.
const STEPS_MAX: usize = 20_000;

/// The counterexample, with a read for each such tag that it needs.
pub(super) fn with_tag_reads(object: &Object<'_>, mut core: Vec<Entry>) -> Vec<Entry> {
    if object.specification.facts().model != tagged_register::MODEL.name
        || core.len() > BruteForce::OPERATIONS_MAX
    {
        return core;
    }
    let mut classes = Vec::from_iter(core.iter().map(|it| object.classes.get(it.class).clone()));
    let is_violation = |classes: &[OpClass]| {
        let mut operations = object.classes.resolve(&core);
        for (operation, class) in operations.iter_mut().zip(classes) {
            operation.class = class;
        }
        let oracle = BruteForce::new(object.specification, operations).limited_to(STEPS_MAX);
        oracle.is_linearizable() == Some(false)
    };
    let mut reads = Vec::new();
    for (at, write) in core.iter().enumerate() {
        let made = object.history.row(write.id).output();
        let shows_it = |entry: &&Entry| {
            let class = object.classes.get(entry.class);
            class.action == tagged_register::READ && class.result == *made
        };
        if object.classes.is_observer(write.class)
            || made.as_pair().is_none()
            || core.iter().any(|it| shows_it(&it))
        {
            continue;
        }
        let Some(read) = object.entries.iter().find(shows_it) else {
            continue;
        };
        let tag = std::mem::replace(&mut classes[at].result, Value::Null);
        if !is_violation(&classes) {
            classes[at].result = tag;
            reads.push(*read);
        }
    }
    core.extend(reads);
    core.sort_unstable_by_key(|entry| entry.id);
    core.dedup();
    core
}
