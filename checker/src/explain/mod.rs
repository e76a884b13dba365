//! Names a violation, and explains it so that a tired on-call engineer can follow.
//!
//! A story is a list of [claims](claim), each of which names the operations that prove it; `words` makes one sentence of
//! each. Each family of objects has its templates in a file of its own. They choose the claims, and are tried from the
//! plainest to the most general. What all families ask is answered once: where a value can have come from in `source`,
//! and whether it was lost or only late in `lost_or_stale`.

pub(crate) mod anomaly_builder;
pub(crate) mod append_log;
pub(crate) mod claim;
pub(crate) mod collection;
pub(crate) mod counter;
mod explainer;
pub(crate) mod item_fates;
pub(crate) mod kv;
pub(crate) mod list;
pub(crate) mod lock;
mod lost_or_stale;
mod missed_write;
pub(crate) mod multi_register;
pub(crate) mod register;
mod register_cycle;
mod repeated;
pub(crate) mod set;
mod source;
pub(crate) mod tagged_register;
pub(crate) mod versioned_register;
mod words;
pub(crate) mod write_once_register;

use self::claim::{Claim, Story};
use self::explainer::Explainer;
pub(crate) use self::explainer::has_settled;
use crate::engine::Object;
use crate::engine::one_key::{self, Violation};
use crate::search::Budget;
use crate::subhistory::Entry;
use crate::verdict::{AnomalyKind, Partial};

/// The most operations that templates look at two by two. A larger counterexample is what a spent budget left.
const SMALL: usize = 256;

/// Names and explains the violations of one family of models, if it has a name for this one.
pub(crate) type Template = fn(&Explainer<'_>) -> Option<Story>;

fn story(
    object: &Object<'_>,
    violation: &Violation,
    core: &[Entry],
    partials: &[Partial],
    template: Template,
    budget: Budget<'_>,
) -> Story {
    let explainer = Explainer {
        object,
        prefix: one_key::prefix(object, violation.position),
        core,
        culprit: violation.culprit,
    };
    let named = match core.len() <= SMALL {
        true => template(&explainer).or_else(|| missed_write::explain(&explainer)),
        // A count rests on all changes before it, so its counterexample is large however well it was minimised.
        false if object.specification.facts().model == crate::models::counter::MODEL.name => {
            template(&explainer)
        }
        false => register::explain_one_read(&explainer),
    };
    let mut story = named.unwrap_or_else(|| {
        let operations = core.iter().map(|entry| entry.id).collect();
        let furthest = partials.first().filter(|partial| !partial.stuck.is_empty());
        let no_order = Claim::NoOrder {
            operations,
            culprit: violation.culprit,
        };
        Story::new(
            AnomalyKind::NotLinearizable,
            [no_order]
                .into_iter()
                .chain(furthest.cloned().map(Claim::Furthest)),
        )
    });
    repeated::add_to(&mut story, &explainer, budget);
    story
}
