//! The results of injecting a fault and of healing it.

use std::collections::BTreeMap;
use std::fmt;

use partita_history::{FaultEffect, FaultOutcome};

use super::{BoxFuture, Context};
use crate::fault_evidence::FaultEvidence;

/// Heals a fault, once, and checks that it is healed.
type Undo = Box<dyn FnOnce(Context) -> BoxFuture<'static, Healed> + Send>;

/// A fault that was injected, or skipped.
pub struct Injected {
    /// What was hit, in words.
    pub what: String,
    /// The nodes that were hit.
    pub nodes: Vec<String>,
    /// The roles that they had just before, as far as known.
    pub roles: BTreeMap<String, String>,
    /// The directed links that were hit, as `n1>n2`.
    pub links: Vec<String>,
    /// What it did, as data.
    pub effect: FaultEffect,
    /// What the probe found.
    pub outcome: FaultOutcome,
    /// What the probe saw, in words.
    pub evidence: String,
    pub(super) undo: Option<Undo>,
}

/// A fault that was undone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Healed {
    /// What the probe found.
    pub outcome: FaultOutcome,
    /// What the probe saw, in words.
    pub evidence: String,
}

impl Injected {
    /// A fault that was injected into these nodes, with the outcome and the evidence of its probe. `heal` undoes the fault
    /// and checks that; it runs once, even if the run is interrupted.
    pub fn new(
        what: impl Into<String>,
        nodes: Vec<String>,
        outcome: FaultOutcome,
        evidence: impl Into<String>,
        heal: impl FnOnce(Context) -> BoxFuture<'static, Healed> + Send + 'static,
    ) -> Injected {
        Injected {
            what: what.into(),
            nodes,
            roles: BTreeMap::new(),
            links: Vec::new(),
            effect: FaultEffect::default(),
            outcome,
            evidence: evidence.into(),
            undo: Some(Box::new(heal)),
        }
    }

    /// A fault that was not injected, and why.
    pub fn skipped(what: &str, reason: impl Into<String>) -> Injected {
        Injected {
            what: what.to_owned(),
            nodes: Vec::new(),
            roles: BTreeMap::new(),
            links: Vec::new(),
            effect: FaultEffect::default(),
            outcome: FaultOutcome::Skipped,
            evidence: reason.into(),
            undo: None,
        }
    }

    /// Heals the fault. `None` if it was skipped.
    pub async fn heal(self, context: &Context) -> Option<Healed> {
        Some(self.undo?(context.clone()).await)
    }
}

impl fmt::Debug for Injected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Injected")
            .field("what", &self.what)
            .field("nodes", &self.nodes)
            .field("roles", &self.roles)
            .field("links", &self.links)
            .field("effect", &self.effect)
            .field("outcome", &self.outcome)
            .field("evidence", &self.evidence)
            .finish_non_exhaustive()
    }
}

impl From<FaultEvidence> for Healed {
    fn from(evidence: FaultEvidence) -> Self {
        Healed {
            outcome: evidence.outcome(),
            evidence: evidence.to_string(),
        }
    }
}
