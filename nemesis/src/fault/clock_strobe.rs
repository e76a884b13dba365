//! Clocks alternate between wrong and right many times a second, so two readings may go either way.

use partita_generator::Random;
use partita_generator::settings::Settings;
use rand::RngExt;

use super::builtin_definition::Builtin;
use super::clock_common::{self, CLOCK, CLOCK_FAULT, span, with_random_sign};
use crate::clock::{ClockFault, ClockKind};

pub(super) const CLOCK_STROBE: Builtin = Builtin {
    name: "clock-strobe",
    summary: "Makes clocks of nodes oscillate many times a second: the wall clock jumps forward and back, the monotonic clock alternates between fast and slow, or both.",
    settings: &[CLOCK],
    inject: |hit| Box::pin(clock_common::inject(hit, draw)),
    ..CLOCK_FAULT
};

/// Half periods of 17, 34 and 67 ms, as powers of two of nanoseconds.
const HALVES: std::ops::RangeInclusive<u32> = 24..=26;
/// From below an election timeout to an hour, in nanoseconds.
const LEAST: f64 = 1e8;
const MOST: f64 = 3.6e12;

fn draw(kind: ClockKind, rng: &mut Random, _: &Settings) -> ClockFault {
    let half = 1 << rng.random_range(HALVES);
    match kind {
        ClockKind::Wall => {
            let length = span(rng, LEAST, MOST);
            ClockFault::Strobe {
                by: with_random_sign(rng, length),
                half,
            }
        }
        ClockKind::Monotonic => ClockFault::Stutter { half },
    }
}
