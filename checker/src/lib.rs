//! Histories in, verdicts out: linearizability and friends, without I/O.
//!
//! A [`History`](history::History) records what clients did to a system and what they saw. A [`Model`]
//! says what one object would do that does one thing at a time. [`check`] decides whether the system behaved as if
//! it were such an object; if not, the [`Anomaly`] names the violation, shows a minimal set of operations that
//! has no linearization, and explains it in words.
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
//! | to | use |
//! |---|---|
//! | assert in a test | [`assert_linearizable!`] |
//! | get a verdict with explanations | [`check`]; a [`Check`] returns the verdict first. The results are in [`verdict`] |
//! | get the data for tables and charts | [`Check::run`], [`findings`] |
//! | check a history while it is recorded | [`online`] |
//! | check a history that another tool wrote | [`interpret`](mod@interpret) |
//! | check a weaker level than linearizability | [`Model::at`] |
//! | check transactions | the models `list-append` and `rw-register`; [`Options::consistency`], [`Isolation`] |
//! | tell late from lost | the models `eventual-set`, `eventual-counter`, ...; [`eventual`] has their figures |
//! | check logs in Kafka's style | the model `kafka-log` |
//! | check revisions and watches, as in etcd | the models `revisions` and `watch`; [`revisions`] describes each watch |
//! | check all calls of a storage engine | the model `ordered-map`, or for weaker promises `acknowledged-ordered-map` and `prefix-ordered-map` |
//! | re-check the proof of a pass | [`verify`], which shares no code with the search |
//! | find mistakes in the test itself | [`lint()`] |
//! | measure how far a history is from linearizable | [`severity`] |
//! | specify your own object | [`model::Specification`] and `examples/own_model.rs` |
//! | check your own property of a whole history | [`HistoryChecker`] |
//!
//! Nothing here reads a clock or starts a thread. The caller decides when to give up, and keys are checked in the `rayon`
//! pool that the call is made in.
//!
//! # The source, from the bottom up
//!
//! A module imports only from the rows above its own, and from its own row without cycles.
//!
//! | modules | what they hold |
//! |---|---|
//! | `verdict`, `findings`, `specification`, `models`, `input_error`, `interruption`, `prose` | results, the trait of a model, and the built-in models; they know no algorithm |
//! | `subhistory`, `per_key_specification`, `unreadable_results`, `brute_force`, `witness`, `history_checker`, `collector` | the operations of a key, proofs of a pass, the trait of a whole-history check, and the collector of its anomalies |
//! | `search`, `monitor`, `contradiction`, `isolation`, `invariants`, `eventual`, `kafka_log`, `revisions`, `ordered_map` | the algorithms |
//! | `engine` | runs the cheapest algorithm for each key, in parallel |
//! | `minimise`, `severity`, `explain`, `lints` | what is said about a violation, and about the test |
//! | `sequential` | sequential consistency of all keys together |
//! | `registry` | pairs each model with its algorithms and explanations |
//! | `checking`, `online`, `interpret`, `assertion` | the entry points |

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

// Only the macro `assert_linearizable!` calls it.
#[doc(hidden)]
pub mod assertion;
mod brute_force;
mod checking;
mod collector;
mod contradiction;
mod engine;
pub mod eventual;
mod explain;
pub mod findings;
#[cfg(any(test, fuzzing))]
pub mod fuzzing;
mod history_checker;
mod input_error;
pub mod interpret;
mod interruption;
mod invariants;
mod isolation;
mod kafka_log;
mod lints;
mod minimise;
mod models;
mod monitor;
pub mod online;
mod ordered_map;
mod per_key_specification;
mod prose;
mod registry;
pub mod revisions;
mod search;
mod sequential;
pub mod severity;
mod specification;
pub mod sql;
mod subhistory;
#[cfg(test)]
mod tests;
mod unreadable_results;
pub mod verdict;
mod witness;

/// Histories, and all that is needed to make one.
pub use partita_history as history;
/// Isolation levels, and the checker of transactions that [`check`] calls.
pub use partita_transactions as transactions;

pub use checking::external::{ExternalModel, check_external};
pub use checking::with_findings::{Check, Judged, findings_of_old_run};
pub use checking::{check, check_with, check_with_witness, lint, verify};
pub use history_checker::{CheckContext, CheckResult, HistoryChecker};
pub use input_error::InputError;
pub use isolation::strong_session_causal::STRONG_SESSION_CAUSAL;
pub use lints::{Finding, FindingKind, lints_in_short};
pub use registry::levels::ObjectLevel;
pub use severity::{Consistency, Extent, Holds, Level, Severity, StaleReads};
pub use specification::{Engine, FailMeaning, InitialState, Model, NilReads, Options};
pub use verdict::anomaly_operations::Involved;
pub use verdict::isolation::{Isolation, LevelResult};
pub use verdict::{
    Analysis, Anomaly, AnomalyFamily, AnomalyKind, Edge, EdgeKind, KeyResult, Partial, PartialStep, Stuck,
    Verdict,
};
pub use witness::{DescribedStep, Witness, WitnessError};

pub mod model {
    //! Models: sequential specifications of objects, and the registry in which they are found by name.
    //!
    //! A [`Model`] makes a [`Specification`] for given [`Options`]. [`ALL`] lists the built-in ones.

    pub use crate::registry::{ALL, add, add_checkers, all, unlisted};
    pub use crate::specification::{
        Access, ClassifiedOp, Engine, Facts, FailMeaning, Function, InitialState, Items, Model, NilReads,
        OpClass, Options, Specification, Typed,
    };
}
