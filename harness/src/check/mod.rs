//! Checks recorded histories, for `partita check`, `verify` and `shrink`.

pub(crate) mod input;
pub(crate) mod interpret;
mod locate;
mod run_settings;
