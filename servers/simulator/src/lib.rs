//! Deterministic simulation of consensus protocols: network, disks and clocks run in simulated time, from one
//! seed.
//!
//! [`simulate`] runs a cluster with clients and faults until the time is over or a property is violated. The same seed
//! gives the same run, as its fingerprint ([`Report::trace`]) shows. After the faults are healed the cluster must serve
//! clients again; that is the property "progress". To test a protocol of your own, start with [`find_failure_guided`].
//! A [`HostSimulation`] runs the same simulator on the nodes of another program.
//!
//! Each module uses only those above it:
//!
//! | module | what it has |
//! |---|---|
//! | `event_queue` | simulated time |
//! | `baseline_conditions`, `options`, `host_scenario` | [`Options`] of a run; [`Options::guided`] and [`Stress`] for runs that find bugs sooner |
//! | [`schedule`] | faults as data |
//! | `run_result`, `trace`, `fingerprint` | the [`Report`] of a run, its [`TraceEvent`]s, and its hash |
//! | `event` | the events of the loop |
//! | [`invariants`] | what must hold after every step |
//! | `load` | the [`Load`] of clients; [`Lists`] and [`Registers`] are built in |
//! | `random_faults`, `long_fault` | draws faults, at random times or after steps; or one long one |
//! | `cluster`, `host` | the clocks, the network and the timing of writes; and what holds the nodes, in this process or behind a [`Pipe`] |
//! | `simulation` | the loop, with clients, the operator, fault injection, and a [`FaultRecord`] for each phase of a fault |
//! | `scenario`, `minimize`, `seed_search` | a stored [`Scenario`], how to [`minimize()`] it, and [`find_failure`] |
//! | `registry` | the built-in protocols: [`Simulator`], [`simulate_for_report`] |
//! | `replay_real_steps` | [`Repeat`] checks the same invariants on the steps of real processes |
//!
//! **Invariant.** A power cut drops the core, and keeps the synced writes and some prefix of the others. A kill keeps all. An event of an
//! earlier incarnation of a node, such as a tick or a completed write, never reaches a later one.

mod baseline_conditions;
mod cluster;
mod event;
mod event_queue;
mod fingerprint;
mod host;
mod host_scenario;
pub mod invariants;
mod load;
mod long_fault;
mod minimize;
mod options;
mod random_faults;
mod registry;
mod replay_real_steps;
mod run_result;
mod scenario;
pub mod schedule;
mod seed_search;
mod simulation;
mod trace;

pub use baseline_conditions::Stress;
pub use host::forgetting::remembers_through_crash;
pub use host::node_log::{NodeEntry, Seen};
pub use host::piped::{Call, CallOutcome, FailedAssertion, Pipe};
pub use host::transcript::{Difference, Transcript};
pub use host_scenario::{Absence, HostScenario, Shown};
pub use invariants::{Invariant, Observed};
pub use load::{ClientEvent, ClientEventKind, ClientRequest, ClientResponse, Lists, Load, Registers};
pub use long_fault::long_fault;
pub use minimize::{Run, minimize};
pub use options::Options;
pub use registry::{Simulator, simulate_for_report};
pub use replay_real_steps::{Repeat, repeat};
pub use run_result::{Counts, Report, Violation};
pub use scenario::Scenario;
pub use seed_search::{Failure, find_failure, find_failure_guided};
pub use simulation::{
    FaultRecord, HostPromises, HostRun, HostSettings, HostSimulation, Overrides, Phase, Recorded,
    is_ruled_out, simulate, simulate_with,
};
pub use trace::{EventKind, TraceEvent};
