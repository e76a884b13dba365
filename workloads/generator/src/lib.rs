//! Pure, seeded sources of operations and of faults.
//!
//! **This crate is internal to Partita.** Use it through `partita::workload`, where what the manual shows keeps working.
//!
//! - [`operations`]: what clients do next.
//! - [`pace`]: when they do it.
//! - [`faults`]: the schedule of faults, drawn from the seed before the run begins, so that it can be
//!   recorded, replayed and shrunk.
//! - [`tracks`]: schedules that the user has written.
//!
//! All other schedules of real runs are drawn here too, for the harness alone: `flip_flop` as Jepsen does, `guided_faults` while a
//! run goes on, and `hunt` for each run. `failpoints` aims faults at crash points. `possible_fault` is what
//! `hunt` and `failpoints` know about a fault. A `milestone` is a moment that a fault waits for,
//! and a `reaction` is what the load does meanwhile.

pub mod failpoints;
pub mod faults;
pub mod flip_flop;
pub mod guided_faults;
pub mod healing;
pub mod hunt;
pub mod milestone;
pub mod operations;
pub mod pace;
pub mod possible_fault;
pub mod reaction;
pub mod settings;
pub mod tracks;

use rand::SeedableRng;
/// The one source of randomness. Named, because its stream must not change between versions.
pub use rand_chacha::ChaCha12Rng as Random;

pub use operations::{Client, Generator, Op, Poll, Turn, UntilOk};

/// A random stream for one purpose, derived from the run's seed. Drawing more for one purpose does not change another.
pub fn random(seed: u64, purpose: &str) -> Random {
    // FNV-1a: all that is asked of it is to tell the few purposes apart.
    let purpose = purpose.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    });
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    bytes[8..16].copy_from_slice(&purpose.to_le_bytes());
    Random::from_seed(bytes)
}
