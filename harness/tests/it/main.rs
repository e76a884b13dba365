//! The command as a user meets it: the built binary, real processes, real faults.
//!
//! Long runs against other people's systems are the second tier: `cargo test --workspace --test it -- --ignored`.

mod answers;
mod attached;
mod checking;
mod defaults;
mod defects;
mod defined;
mod disks;
mod documented;
mod endings;
mod escapes;
mod findings;
mod foreign;
#[path = "../../src/formats.rs"]
mod formats;
mod forms;
mod house;
mod hunting;
mod invariants;
mod kills;
mod library;
mod links;
mod maelstrom;
mod mariadb;
mod new;
mod nightly;
mod online;
mod pace;
mod postgres;
mod programs;
mod runs;
mod serving;
mod shrinking;
mod simulate;
mod support;
mod transactions;
mod trouble;
mod upgrades;
