//! Clocks run too fast or too slow: crystals that are off, hosts that steal time from their guests.

use partita_generator::Random;
use partita_generator::settings::Settings;
use rand::RngExt;

use super::builtin_definition::Builtin;
use super::clock_common::{self, CLOCK, CLOCK_FAULT};
use super::{Allowed, Setting};
use crate::clock::{ClockFault, ClockKind, UNIT};

pub(super) const CLOCK_SKEW: Builtin = Builtin {
    name: "clock-skew",
    summary: "Makes clocks of nodes run at 0.2 to 2 times their speed: the wall clock, the monotonic clock, or both.",
    settings: &[RATE, CLOCK],
    validate,
    inject: |hit| Box::pin(clock_common::inject(hit, draw)),
    ..CLOCK_FAULT
};

const RATE: Setting = Setting {
    name: "rate",
    summary: "clock speed factor",
    allowed: Allowed::Number {
        least: 0.2,
        most: 2.0,
    },
};

/// A smaller difference can't be distinguished from the time that a reading takes.
const LEAST_OFF: f64 = 0.05;

/// Rates are drawn in twentieths. The least is beyond what leases allow for.
const SLOWER: std::ops::RangeInclusive<i64> = 4..=17;
const FASTER: std::ops::RangeInclusive<i64> = 23..=40;

fn validate(settings: &Settings) -> Result<(), String> {
    match settings.number(RATE.name) {
        Some(rate) if (rate - 1.0).abs() < LEAST_OFF => Err(format!(
            "rate = {rate}: too close to 1 to measure; it must be off by {LEAST_OFF} or more"
        )),
        _ => Ok(()),
    }
}

fn draw(_: ClockKind, rng: &mut Random, settings: &Settings) -> ClockFault {
    let drawn = if rng.random_bool(0.5) {
        rng.random_range(SLOWER)
    } else {
        rng.random_range(FASTER)
    };
    let set = settings.number(RATE.name);
    let rate = set.map_or(drawn * UNIT / 20, |rate| (rate * UNIT as f64) as i64);
    ClockFault::Skew(rate - UNIT)
}
