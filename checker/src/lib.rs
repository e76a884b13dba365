//! Histories in, verdicts out: linearizability and friends, without I/O.
//!
//! A [`History`](history::History) records what clients did to a system and what they saw. A [`Model`]
//! says what one object would do that does one thing at a time. [`check`] tells whether the system behaved as if
//! it were such an object; if not, the [`Anomaly`] names the violation, shows a minimal set of operations that
//! has no linearization, and tells it in words.
//!
//! In a test, write or record each operation with the times of its call and its return:
//!
//! ```
//! use partita_checker::history::{Call, History};
//! use partita_checker::{Model, Options, Verdict, assert_linearizable, check};
//!
//! // C1: |--- write 7 ----|
//! // C2:         |--- read: 7 ---|
//! // C3:            |- read: null -|
//! let history = History::from_calls([
//!     Call::new(1, 0..90, "write", 7),
//!     Call::new(2, 40..120, "read", ()).returned(7),
//!     Call::new(3, 50..110, "read", ()),
//! ])?;
//! assert_linearizable!(history, "register");
//!
//! // Now C3 begins after C2 has read 7, and still reads null.
//! let history = History::from_calls([
//!     Call::new(1, 0..90, "write", 7),
//!     Call::new(2, 10..20, "read", ()).returned(7),
//!     Call::new(3, 30..40, "read", ()),
//! ])?;
//! let register: Model = "register".try_into()?;
//! let analysis = check(&history, &register, &Options::default(), &|| false)?;
//! assert_eq!(analysis.verdict, Verdict::Invalid);
//! assert_eq!(analysis.anomalies[0].name, "new/old inversion");
//! assert_eq!(analysis.anomalies[0].operations, [0, 1, 2]);
//! println!("{analysis}"); // the verdict, the story, and these operations
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A history can also come from a [file](history::format), or event by event ([`history::OpEvent`]). A pass has a proof,
//! which a small kernel checks:
//!
//! ```
//! use partita_checker::history::{Call, History};
//! use partita_checker::{Model, Options, check_with_witness, verify};
//!
//! let history = History::from_calls([
//!     Call::new(1, 0..90, "write", 100),
//!     Call::new(2, 40..80, "read", ()).returned(100),
//!     Call::new(3, 50..60, "read", ()).returned(0),
//! ])?;
//! let register = Model::by_name("register").expect("it is in the registry");
//! let options = Options { initial: 0.into(), ..Options::default() };
//! let (_, witnesses) = check_with_witness(&history, register, &options, &|| false)?;
//! assert_eq!(witnesses[0].order, [2, 0, 1]); // read 0, write 100, read 100
//! verify(&history, register, &options, &witnesses)?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! - [`assert_linearizable!`]: the assertion for tests;
//! - [`model`]: sequential specifications, one file each, and the registry [`model::ALL`]; for a model of one's own,
//!   see [`model::Specification`] and `examples/own_model.rs`;
//! - [`linearizability`]: the search, the counterexample, the story; [`judge`] gives the verdict before the story;
//! - [`interpret`](mod@interpret): what a history means that another tool recorded, and which model fits it;
//! - [`Isolation`]: which isolation levels transactions keep to ([`transactions::Level`], [`Options::consistency`]);
//! - [`lint()`]: what is wrong or weak about the test, apart from any verdict;
//! - [`severity`]: how wrong a history is that is not linearizable, and which weaker guarantees it still keeps;
//! - [`online`]: the same question, asked while the history happens;
//! - [`verify`]: re-checks the proof of a pass, sharing no code with the search;
//! - [`verdict`]: the one result type that all checkers give.
//!
//! Nothing here reads a clock or starts a thread of its own: whoever calls decides when to give up, and how many threads
//! keys are judged in (those of the `rayon` pool that the call is made in).

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

mod answers;
#[doc(hidden)]
pub mod assertion;
mod entire;
#[cfg(any(test, fuzzing))]
pub mod fuzzing;
mod input_error;
pub mod interpret;
mod invariants;
mod involved;
mod isolation;
pub mod linearizability;
pub mod linter;
pub mod model;
mod monitor;
pub mod online;
mod oracle;
pub mod severity;
pub mod verdict;
mod witness;

/// What a history is, and all that is needed to make one: no other crate has to be named.
pub use partita_history as history;
/// Isolation levels, and the checker of transactions, whose results [`check`] gives in the same form as all others.
pub use partita_transactions as transactions;

pub use input_error::InputError;
pub use involved::Involved;
pub use isolation::{Isolation, Rung};
pub use linearizability::{Judged, check, check_with_witness, judge};
pub use linter::{Finding, FindingKind, lint};
pub use model::{Before, Engine, FailMeaning, Model, NilReads, Options};
pub use severity::{Consistency, Extent, Holds, Level, Severity, StaleReads};
pub use verdict::{Analysis, Anomaly, Edge, EdgeKind, KeyResult, Partial, Step, Stuck, Verdict};
pub use witness::{Told, Witness, WitnessError, verify};
