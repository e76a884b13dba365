//! The two kinds of [`Host`](crate::cluster::Host). [`cores`] holds a [`Protocol`](partita_protocols::Protocol) in this process, and
//! [`piped`] speaks to a user's program.

mod core_disk;
pub(crate) mod cores;
pub(crate) mod effect;
pub(crate) mod forgetting;
pub(crate) mod node_log;
pub(crate) mod piped;
pub(crate) mod transcript;
