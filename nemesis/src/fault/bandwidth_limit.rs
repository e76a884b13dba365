//! Limits the bandwidth of links: packets queue, and are dropped if they would wait too long.

use partita_generator::Random;
use partita_generator::settings::Settings;
use rand::RngExt;

use super::builtin_definition::Builtin;
use super::link_traffic_common::{self, STREAMS};
use super::{Allowed, Setting};
use crate::network::Interference;

pub(super) const RATE: Builtin = Builtin {
    name: "rate",
    summary: "Limits network links to 50 to 200 kB/s. Packets that would wait longer than 0.3 s are dropped.",
    settings: &[BYTES_PER_SECOND],
    inject: |hit| link_traffic_common::inject(hit, draw),
    ..STREAMS
};

/// Down to a packet every second or two, up to a rate that hardly limits.
const BYTES_PER_SECOND: Setting = Setting {
    name: "bytes_per_second",
    summary: "bytes per second through each link",
    allowed: Allowed::Whole {
        least: 1_000,
        most: 100_000_000,
    },
};

/// Less than a leader has to say under load.
const DRAWN: std::ops::RangeInclusive<u64> = 50_000..=200_000;

fn draw(rng: &mut Random, settings: &Settings) -> Interference {
    let drawn = rng.random_range(DRAWN);
    Interference::Rate(settings.whole(BYTES_PER_SECOND.name).unwrap_or(drawn))
}
