//! What must hold of a protocol after every step, one property a file in the protocol's folder `invariants`.
//!
//! Properties are what the papers prove. They are checked from outside, by whoever runs all nodes at once: the simulator,
//! in virtual time or on the [steps](crate::input_log) of real processes.

use crate::config::NodeId;
use crate::protocol::{Effect, Protocol, Status};

/// A node just after a step, or just after it recovered (then without effects).
#[derive(Debug)]
pub struct Observed<'a, P: Protocol> {
    /// Which node.
    pub node: NodeId,
    /// Its core.
    pub core: &'a P,
    /// What the core shows of itself.
    pub status: Status,
    /// The effects of the step.
    pub effects: &'a [Effect<P::Message>],
}

impl<'a, P: Protocol> Observed<'a, P> {
    /// The messages that the step sent, each with its recipient.
    pub fn sent(&self) -> impl Iterator<Item = (NodeId, &'a P::Message)> + use<'a, P> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Send { to, message } => Some((*to, message)),
            _ => None,
        })
    }
}

/// Exports a protocol's invariants, and defines `all`, which creates them in the order in which they are checked.
macro_rules! invariants {
    ($protocol:ty: $($module:ident::$invariant:ident),+ $(,)?) => {
        $(pub use $module::$invariant;)+

        pub(super) fn all() -> Vec<Box<dyn $crate::Invariant<$protocol>>> {
            vec![$(Box::<$invariant>::default()),+]
        }
    };
}
pub(crate) use invariants;

/// A property that must hold after every step.
pub trait Invariant<P: Protocol> {
    /// Its name.
    fn name(&self) -> &'static str;

    /// Takes note of a step; or says how the property is violated.
    fn check(&mut self, observed: &Observed<'_, P>) -> Result<(), String>;

    /// The node was removed, and a new one with its name and an empty disk begins. That one has promised nothing.
    fn replaced(&mut self, node: NodeId) {
        let _ = node;
    }

    /// Must it see the steps of all nodes in the order of time? Of real processes it is only known that a message was
    /// sent before it came, so there it is not checked.
    fn needs_time(&self) -> bool {
        false
    }
}
