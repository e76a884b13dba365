//! What `partita maelstrom test` adds to an ordinary run: Maelstrom's [`store`] of results, and the option to [`repeat`] a test.
//!
//! The nodes' protocol and their network are those of a target, in `partita-targets`.

pub(crate) mod repeat;
pub(crate) mod store;
