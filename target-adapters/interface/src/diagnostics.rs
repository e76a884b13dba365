//! What a target has noticed about its nodes, for the user.

/// Something that neither the history nor a node's exit tells. Each is a whole sentence that says what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remark {
    /// It is shown, and has no bearing on the verdict.
    Note(String),
    /// It may explain a violation, and is shown with one.
    Hint(String),
    /// A node does not keep to the protocol by which Partita talks to it. Violations still count, but the run is no pass, and
    /// its recovery is not judged.
    Breach(String),
    /// A node is not going to start, so there is no need to wait for it.
    NoStart(String),
}
