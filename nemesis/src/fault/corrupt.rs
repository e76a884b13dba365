//! Links flip bits, and the receiver's kernel drops what it finds spoilt. No bit reaches a server: between virtual
//! network cards nobody computes the checksum of TCP, so the header of IP is spoilt, whose checksum is always looked
//! at.

use super::builtin::Builtin;
use super::link_traffic::{self, PACKETS, share};
use crate::network::Interference;

pub(super) const CORRUPT: Builtin = Builtin {
    name: "corrupt",
    summary: "Flips a bit in 2 to 20 % of the packets on network links. The receiver's kernel drops them because of their checksum.",
    inject: |hit| link_traffic::inject(hit, |rng, set| Interference::Corrupt(share(rng, set, 2..=20))),
    ..PACKETS
};
