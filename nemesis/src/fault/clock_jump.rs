//! Clocks jump, as when an operator or a time service sets them, or a virtual machine is moved.

use partita_generator::Random;
use partita_generator::settings::Settings;

use super::builtin_definition::Builtin;
use super::clock_common::{self, CLOCK, CLOCK_FAULT, WALL, span, with_random_sign};
use super::{Allowed, Setting};
use crate::clock::{ClockFault, ClockKind};

pub(super) const CLOCK_JUMP: Builtin = Builtin {
    name: "clock-jump",
    summary: "Makes clocks of nodes jump: the wall clock by up to an hour forward or back, the monotonic clock by up to two seconds forward, or both.",
    settings: &[BY_MS, CLOCK],
    validate,
    inject: |hit| Box::pin(clock_common::inject(hit, draw)),
    ..CLOCK_FAULT
};

const BY_MS: Setting = Setting {
    name: "by_ms",
    summary: "how far the clock jumps, in milliseconds; negative: back",
    allowed: Allowed::Whole {
        least: -A_YEAR_MS,
        most: A_YEAR_MS,
    },
};
const A_YEAR_MS: i64 = 365 * 24 * 3_600 * 1_000;
const MS: i64 = 1_000_000;
/// Less than a probe can be sure of on a busy machine.
const LEAST_SEEN_MS: i64 = 10;

/// Below an election timeout, in nanoseconds.
const LEAST: f64 = 1e8;
/// An hour.
const MOST: f64 = 3.6e12;
/// A monotonic clock can't jump back, so it loses its lead slowly.
const MOST_MONOTONIC: f64 = 2e9;

/// A monotonic clock can't be set by just anything.
fn validate(settings: &Settings) -> Result<(), String> {
    let Some(by) = settings.whole::<i64>(BY_MS.name) else {
        return Ok(());
    };
    if by.abs() < LEAST_SEEN_MS {
        return Err(format!(
            "by_ms = {by}: too small to measure; set it to {LEAST_SEEN_MS} or more, \
             forward or back, or leave it out"
        ));
    }
    let most = MOST_MONOTONIC as i64 / MS;
    if settings.text(CLOCK.name) == Some(WALL) || (1..=most).contains(&by) {
        return Ok(());
    }
    Err(format!(
        "by_ms = {by}: the monotonic clock can't go back, and goes forward by {most} at the most; set clock = \"{WALL}\""
    ))
}

fn draw(kind: ClockKind, rng: &mut Random, settings: &Settings) -> ClockFault {
    let drawn = match kind {
        ClockKind::Wall => {
            let length = span(rng, LEAST, MOST);
            with_random_sign(rng, length)
        }
        ClockKind::Monotonic => span(rng, LEAST, MOST_MONOTONIC),
    };
    let set = settings.whole::<i64>(BY_MS.name);
    ClockFault::Jump(set.map_or(drawn, |by| by * MS))
}
