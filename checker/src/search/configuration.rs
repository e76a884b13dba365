//! A vertex of the graph that the searches walk.

/// What has taken effect, at some level.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Configuration<M> {
    /// The object's state, by its number in [`Transitions`](super::transition_cache::Transitions).
    pub(crate) state: u32,
    /// How many crashed operations of each class were used, by its number in [`Usages`](super::crashed_operations_used::Usages).
    pub(crate) usage: u32,
    /// The slots of the open operations that have taken effect.
    pub(crate) mask: M,
}
