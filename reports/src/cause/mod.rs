//! From a violation to its cause: which faults shrinking has shown to matter, and what exactly they hit.
//!
//! `words` tells one fault or event, `confidence` says how much is established, `telling_messages` chooses messages, and
//! `picture` puts it all into `rows`, in the order of time.

pub(crate) mod confidence;
pub(crate) mod picture;
mod rows;
pub(crate) mod telling_messages;
pub(crate) mod words;

pub use picture::moments;
