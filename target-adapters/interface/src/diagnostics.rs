//! Diagnostics that a target reports to the user about its nodes.

/// A problem that neither the history nor a node's exit status shows. The text is a full sentence that says what to do.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[non_exhaustive]
pub enum Remark {
    /// The remark is shown, and does not affect the verdict.
    Note(String),
    /// The remark may explain a violation, and is shown with one.
    Hint(String),
    /// A node violates the protocol that Partita uses to talk to it. Violations still count, but the run does not pass, and its
    /// recovery is not checked.
    Breach(String),
    /// A node is not going to start, so there is no need to wait for it.
    NoStart(String),
    /// So many requests with a number were sent again. It is no problem, but the result says so.
    Resent(u64),
    /// A pointer of a definition has fitted no response so far.
    UnfitPointer {
        /// Names the pointer, and quotes a response.
        text: String,
        /// Whether a check lacks its evidence, so that the run does not pass.
        is_for_a_check: bool,
    },
}
