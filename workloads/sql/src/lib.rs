//! The workload `sql`: draws short test cases of SQL transactions, plays them, and shrinks those that fail.
//!
//! **This crate is internal to Partita.** It promises nothing, and may change in any release.
//!
//! `forms` reads what a dialect can say, `spell` fills a form in, and `draw` makes test cases of forms. A `lane` keeps its tables on a
//! `server`, where it can `probe` the forms, `interleave` a test case, `replay` its transactions and `shrink` it. Connections, time and
//! crashes come from a [`Host`].

mod control;
mod draw;
mod forms;
mod interleave;
mod lane;
mod probe;
mod replay;
mod server;
mod shrink;
mod spell;
#[cfg(test)]
mod tests;

use std::fmt;
use std::pin::Pin;
use std::time::Duration;

use partita_history::{Value, printable};

pub use control::WrongAlone;
pub use forms::Forms;
pub use lane::{Lane, Options, Played};
pub use probe::Refused;

/// A boxed future.
pub type Later<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Why statements have no results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The server answered with an error, `CODE: message`, and the connection lives on.
    Error(String),
    /// There was no usable answer.
    Broken(String),
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Error(text) | Self::Broken(text)) = self;
        write!(f, "{}", printable(text))
    }
}

impl std::error::Error for Failure {}

/// One connection. It never reconnects, and dropping it closes it.
pub trait Session: Send {
    /// Runs statements up to the first error. The value has a list of rows or a count for each. It must time out by itself.
    fn execute(&mut self, statements: Vec<String>) -> Later<'_, Result<Value, Failure>>;
}

/// What a lane needs of the world.
pub trait Host: Send + Sync {
    /// Opens the session with this number, from 0 to 3.
    fn connect(&self, session: usize) -> Later<'_, Result<Box<dyn Session>, Failure>>;

    /// Waits.
    fn sleep(&self, time: Duration) -> Later<'_, ()>;

    /// The time since any fixed moment.
    fn now(&self) -> Duration;

    /// Crashes the database, and returns when it serves again.
    fn crash(&self) -> Later<'_, Result<(), Failure>>;
}
