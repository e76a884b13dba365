//! Tests whether a replicated system is linearizable under faults. This is the `partita` command as a library, for adapters
//! written in Rust. A system can also be described in a file, without any Rust: see `docs/cluster/connect.md`.
//!
//! Write a [`Target`] for your system; the front page of [`target`] has a skeleton. Then there are two ways
//! to use it. `harness/examples/own-store/` is a whole crate with both.
//!
//! ```no_run
//! # use std::{net::IpAddr, path::Path};
//! # use partita::target::*;
//! # struct MyStore;
//! # impl Target for MyStore {
//! #     fn name(&self) -> &'static str { "my-store" }
//! #     fn summary(&self) -> &'static str { "our store" }
//! #     fn functions(&self, _: &str) -> &'static [&'static str] { &[] }
//! #     fn locate(&self, _: &Options) -> Result<Program, String> { Err(String::new()) }
//! #     fn command(&self, _: &Program, _: &Options, _: &[Node], _: &Node, _: &Path, _: Start) -> Vec<String> {
//! #         Vec::new()
//! #     }
//! #     fn client(&self, _: &[Node], _: usize, _: &str, _: ClientOptions) -> Result<Box<dyn Client>, ClientError> {
//! #         Err("none".into())
//! #     }
//! #     fn observer(&self, _: &[Node], _: Option<IpAddr>, _: Duration) -> Result<Box<dyn Observer>, ClientError> {
//! #         Err("none".into())
//! #     }
//! # }
//! use std::process::ExitCode;
//! use std::time::Duration;
//!
//! /// Every command and option of `partita`, with your system beside the built-in ones: `my-program run my-store`.
//! fn main() -> ExitCode {
//!     partita::Partita::new().target(&MyStore).main()
//! }
//!
//! /// A run in `cargo test`. If it fails, it prints what happened, the path of the report, and a command that repeats it.
//! #[test]
//! fn stays_linearizable_under_partitions() {
//!     let run = partita::test(&MyStore)
//!         .nodes(3)
//!         .nemesis("partition,kill")
//!         .time_limit(Duration::from_secs(20))
//!         .run();
//!     assert!(run.is_valid(), "{run}");
//! }
//! ```

// Elsewhere than on Linux only the commands that start no cluster are built.
#![cfg_attr(
    not(target_os = "linux"),
    expect(dead_code, unused_imports, reason = "the other commands use them")
)]

// The table "The harness" in `docs/internals/architecture.md` says what belongs in each folder.
#[cfg(target_os = "linux")]
mod cargo_test_api;
mod check;
mod cli;
#[cfg(target_os = "linux")]
mod compare;
mod ending;
#[cfg(target_os = "linux")]
mod maelstrom;
#[cfg(target_os = "linux")]
mod matrix;
mod os;
#[cfg(target_os = "linux")]
mod plan;
mod registry;
#[cfg(target_os = "linux")]
mod remote;
#[cfg(target_os = "linux")]
mod reproduce;
mod results;
#[cfg(target_os = "linux")]
mod run;
#[cfg(test)]
#[path = "../judge/src/triage/tests/sample_cases.rs"]
mod sample_cases;
mod script;
mod search;
mod serve;
mod simulate;
mod statistics;
mod text;
mod verdict;
#[cfg(target_os = "linux")]
mod wire;

use std::process::ExitCode;

#[cfg(target_os = "linux")]
use fault::Fault;
use model::Model;
use partita_judge::{self as judge, triage};
use partita_target::Target;
use registry::target_and_fault_lookup;
use workload::Workload;

#[cfg(target_os = "linux")]
pub use cargo_test_api::{Run, Test, test};
pub use partita_target as target;

/// What a [`Workload`] of your own is made of.
pub mod workload {
    pub use partita_generator::{Client, Generator, Op, Random, UntilOk};
    pub use partita_history::{EventType, OpEvent, Value};
    pub use partita_workloads::Workload;
}

/// What a [`Model`] of your own is made of: the sequential specification of an object.
pub mod model {
    pub use partita_checker::Model;
    pub use partita_checker::model::{OpClass, Specification};
    pub use partita_history::{Operation, Outcome, Value};
}

/// What a [`HistoryChecker`](checker::HistoryChecker) of your own is made of: a check of a whole history. The trait has a
/// complete example.
pub mod checker {
    pub use partita_checker::findings;
    pub use partita_checker::{
        Anomaly, CheckContext, CheckResult, HistoryChecker, InputError, Options, Verdict, WitnessError,
        check_with,
    };
    pub use partita_history::{Call, History, Moment, OpId, Operation, Outcome, Value};
}

/// What a [`Fault`] of your own is made of.
#[cfg(target_os = "linux")]
pub mod fault {
    pub use partita_generator::faults::PlannedFault;
    pub use partita_history::FaultOutcome;
    pub use partita_nemesis::Cluster;
    pub use partita_nemesis::fault::{
        BoxFuture, Category, Context, Fault, FaultFacts, Healed, Injected, Shape,
    };
}

/// The command line, with systems, workloads, models, checks and faults of your own.
#[derive(Default)]
pub struct Partita {
    added: target_and_fault_lookup::Added,
}

impl Partita {
    /// The command line with the built-in targets and workloads.
    pub fn new() -> Partita {
        Partita::default()
    }

    /// Adds a system under test.
    #[must_use]
    pub fn target(mut self, target: &'static dyn Target) -> Partita {
        self.added.targets.push(target);
        self
    }

    /// Adds a workload.
    #[must_use]
    pub fn workload(mut self, workload: &'static dyn Workload) -> Partita {
        self.added.workloads.push(workload);
        self
    }

    /// Adds a model: what the operations of a workload mean.
    #[must_use]
    pub fn model(mut self, model: Model) -> Partita {
        self.added.models.push(model);
        self
    }

    /// Adds a check of whole histories. It is used by name wherever a model is: `check --model NAME`,
    /// [`Workload::model`], [`Workload::extra_checks`]. For one that is made at run time, use [`Box::leak`].
    #[must_use]
    pub fn checker(mut self, checker: &'static dyn checker::HistoryChecker) -> Partita {
        self.added.checkers.push(checker);
        self
    }

    /// Adds a fault.
    #[cfg(target_os = "linux")]
    #[must_use]
    pub fn fault(mut self, fault: &'static dyn Fault) -> Partita {
        self.added.faults.push(fault);
        self
    }

    /// Carries out the command line of this process, and returns its exit code.
    ///
    /// Call it first in `main`. A run enters namespaces, which is possible only before the process has threads. Some commands
    /// start this program again, so do nothing else before.
    ///
    /// # Panics
    /// When two of your entries of one kind have the same name. One with the name of a built-in entry replaces that.
    pub fn main(self) -> ExitCode {
        let line: Vec<_> = std::env::args_os().collect();
        if let Some(program) = line.first().filter(|_| !self.added.is_empty()) {
            os::own_executable::set_name(program.to_string_lossy().into_owned());
        }
        target_and_fault_lookup::add(self.added);
        cli::main(line).into()
    }
}
