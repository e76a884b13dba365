//! Draws the runs of a hunt: short runs that differ in their faults, their load and their number of nodes.
//!
//! The harness describes a [`search_space`], and asks [`strategies::next`] for one run after another.
//!
//! - [`strategies`]: the table of what a run can be about.
//! - [`strategy_schedule`]: how strategies share the time. `turns`: how workloads and the values of variables take turns.
//! - `run_length`: how a short hunt gets short runs.
//! - [`waste`]: what earlier runs have shown to be a waste of time.
//! - [`random_schedule`]: overlapping random faults, at the times that `fault_timing` draws.
//! - [`mixed_versions`]: an upgrade that lasts, beside the faults of any strategy.
//! - The other modules have the schedules of the strategies.
//!
//! What a seed draws may change from one release to the next. A run is repeated from its plan, which lists its faults.
//!
//! # What the planted bugs guard
//!
//! `ci/planted` hunts each bug of `harness/planted`, and states its rule. Only some constants
//! have such a bug. Those name it in their comment, or are listed in `bugs.toml`.
//!
//! If every run had the same chance to find a bug, the job would behave as follows:
//!
//! | the mean number of runs is | one hunt misses | the job fails for that bug |
//! |---|---|---|
//! | as recorded | 0.7 % | less than once in a million nights |
//! | twice that | 8 % | 0.06 % |
//! | ten times that | 61 % | 56 % |
//!
//! So a search that is ten times worse for all bugs almost surely fails, but one that is only two or three
//! times worse mostly passes. Each recorded number is the mean of three to ten hunts on two cores. An
//! overloaded machine gets less done in a run, and then misses `trusts-torn-merge`, `three-digits` and
//! `checks-then-appends`.

mod application_schedules;
mod churn_schedules;
mod consensus_schedules;
pub mod crash_schedule;
mod cut_offs;
mod disk_schedules;
mod fault_timing;
mod fixed_first_schedule;
mod late_messages;
mod lingering_leader;
mod long_faults;
mod minority_faults;
pub mod mixed_versions;
mod procedures;
pub mod random_schedule;
mod reactive;
mod relay;
mod role_changes;
mod run_length;
pub mod search_space;
pub mod strategies;
pub mod strategy_schedule;
mod test_cases;
mod turns;
pub mod waste;
