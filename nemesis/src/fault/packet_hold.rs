//! Links hold all packets and deliver them at healing, as after a switch or a virtual machine was suspended. Old messages
//! then reach servers that have moved on.

use super::builtin_definition::Builtin;
use super::link_traffic_common::{self, STREAMS};
use crate::network::Interference;

pub(super) const HOLD: Builtin = Builtin {
    name: "hold",
    summary: "Holds all packets on network links and delivers them at healing. None is lost.",
    inject: |hit| link_traffic_common::inject(hit, |_, _| Interference::Hold),
    ..STREAMS
};
