//! When a fault on links acted.
//!
//! For links a fault's events are too coarse. An injection may make two cuts in turn, and a healing may wait for seconds before it opens
//! a link. So faults on links also record their [`FaultSpan`]s in their events.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A one-way link from a node, or from the clients, to another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DirectedLink {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
}

impl fmt::Display for DirectedLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}>{}", self.from, self.to)
    }
}

/// The earliest and the latest time at which something can have happened.
pub type Between = (u64, u64);

/// A time in which a fault was in force without a break.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultSpan {
    /// The nodes that the fault hit.
    pub nodes: Vec<String>,
    /// If the span was not recorded, these are only the links that were cut.
    pub links: Vec<DirectedLink>,
    /// When the fault was imposed.
    pub imposed: Between,
    /// None if it never was.
    pub lifted: Option<Between>,
}

/// All spans of one fault, in their order.
#[derive(Debug)]
pub struct FaultSpans {
    /// The spans that ended during the injection, such as the first cut of a handover.
    pub first: Vec<FaultSpan>,
    /// The span that the event describes. It is certain from its probe on.
    pub main: FaultSpan,
    /// The spans that repeated the fault during the healing.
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
