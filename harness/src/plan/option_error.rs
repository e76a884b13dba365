//! Errors about the options that not every command spells as `run` does.

use std::fmt;

/// An option that was refused.
#[derive(Debug)]
pub(crate) struct OptionError {
    /// Its name, without dashes. A command that has another name for it puts that here.
    pub(crate) option: &'static str,
    pub(crate) problem: Problem,
}

#[derive(Debug)]
pub(crate) enum Problem {
    /// A count above this maximum.
    TooMany { count: usize, most: usize },
    /// What it names can't be used, for this reason.
    Unusable(String),
}

impl fmt::Display for OptionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let option = self.option;
        match &self.problem {
            Problem::TooMany { count, most } => write!(f, "--{option} {count} is out of range: 1 to {most}"),
            Problem::Unusable(why) => write!(f, "--{option}: {why}"),
        }
    }
}

impl std::error::Error for OptionError {}
