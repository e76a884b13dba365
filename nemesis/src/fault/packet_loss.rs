//! Links lose packets, as radio links and full queues do; TCP sends them again, later and later.

use super::builtin_definition::Builtin;
use super::link_traffic_common::{self, PACKETS, share};
use crate::network::Interference;

pub(super) const LOSS: Builtin = Builtin {
    name: "loss",
    summary: "Drops 2 to 30 % of the packets on network links.",
    inject: |hit| link_traffic_common::inject(hit, |rng, set| Interference::Loss(share(rng, set, 2..=30))),
    ..PACKETS
};
