//! When a fault acted.
//!
//! The events of a fault are too coarse for that. Its injection may make two cuts in turn, and its healing may wait for seconds
//! before it opens a link. So faults on links also record their spans, which lie beside their events as disk losses do.

use serde::{Deserialize, Serialize};

use crate::disk_loss::DiskLoss;
use crate::{DirectedLink, FaultEvent};

/// The earliest and the latest time at which something can have happened.
pub type Between = (u64, u64);

/// A time in which a fault was in force without a break.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultSpan {
    pub nodes: Vec<String>,
    /// If the span was not recorded, these are only the links that were cut.
    pub links: Vec<DirectedLink>,
    pub imposed: Between,
    /// None if it never was.
    pub lifted: Option<Between>,
}

/// The members of a fault's `value` that `FaultValue` lacks.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultDetails {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub disk_losses: Vec<DiskLoss>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub spans: Vec<FaultSpan>,
}

/// All spans of one fault, in their order.
#[derive(Debug)]
pub struct FaultSpans {
    /// Those that ended during the injection, such as the first cut of a handover.
    pub first: Vec<FaultSpan>,
    /// The one that the event describes. It is certain from its probe on.
    pub main: FaultSpan,
    /// Those that repeated it during the healing.
    pub again: Vec<FaultSpan>,
    /// Whether the fault has recorded the main one. If not, that ends at some time during the healing.
    pub is_recorded: bool,
}

impl FaultSpans {
    /// Each span, with what it did in a few words. `what` is that of the event.
    pub fn described(&self, what: &str) -> Vec<(&FaultSpan, String)> {
        let cut = |it: &FaultSpan, which| format!("{} | the others ({which} cut)", it.nodes.join(", "));
        let first = self.first.iter().map(|it| (it, cut(it, "first")));
        let main = if self.first.is_empty() {
            what.to_owned()
        } else {
            cut(&self.main, "second")
        };
        let again = self.again.iter().map(|it| (it, format!("{what} (again)")));
        first.chain([(&self.main, main)]).chain(again).collect()
    }
}

impl FaultEvent {
    /// When this phase began, and when its probe had ended.
    #[doc(hidden)]
    pub fn between(&self) -> Between {
        match self.value.started {
            0 => (self.time, self.time),
            started => (started.min(self.time), self.time),
        }
    }
}
