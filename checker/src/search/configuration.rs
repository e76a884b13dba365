//! A vertex of the graph that the searches walk.

/// What has taken effect, at some level.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Configuration<M> {
    pub(crate) state: u32,
    pub(crate) usage: u32,
    pub(crate) mask: M,
}
