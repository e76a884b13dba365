//! Finds secrets, and masks them. This crate is internal to Partita.
//!
//! A secret is found once, by its name or its shape, and is then masked by its value wherever it stands. So a story keeps its fencing
//! tokens and terms, and a password is masked in a log line that does not say what it is.
//!
//! - [`find`]: the [`Secret`]s in variables, definitions and what a system prints.
//! - [`Secrets`]: a set of them, which finds each in any spelling.
//! - [`known()`]: the set of this process. It begins with those of the environment, and whoever reads a definition or saves a value adds
//!   to it. [`hide`] is called where a system's text comes in, before that is cut, and where any text goes out.
//! - [`patterns`]: masks captured traffic by names alone, since its values are not known.

pub mod find;
mod known;
mod names;
pub mod patterns;
mod secret;
mod set;
mod spelling;
#[cfg(test)]
mod tests;

pub use known::{hide, known, learn, learn_saved, saved, secret_variable};
pub use secret::{HIDDEN, Secret};
pub use set::{Secrets, unmasked};
