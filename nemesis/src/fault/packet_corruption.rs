//! Links flip bits, and the receiver's kernel drops those packets. Virtual interfaces skip the TCP checksum, so the bit is
//! flipped in the IP header, whose checksum is always verified. No damaged byte reaches a server.

use super::builtin_definition::Builtin;
use super::link_traffic_common::{self, PACKETS, share};
use crate::network::Interference;

pub(super) const CORRUPT: Builtin = Builtin {
    name: "corrupt",
    summary: "Flips a bit in 2 to 20 % of the packets on network links. The receiver's kernel drops them because of their checksum.",
    inject: |hit| link_traffic_common::inject(hit, |rng, set| Interference::Corrupt(share(rng, set, 2..=20))),
    ..PACKETS
};
