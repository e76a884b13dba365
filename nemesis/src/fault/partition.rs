//! Links are cut, in both directions or one. Connections stay open and silent, as when a cable is pulled.

use partita_generator::possible_fault::FaultRole;

use super::builtin_definition::Builtin;
use super::link_cut_common::{self, CUT};
use crate::network::Interference;

pub(super) const PARTITION: Builtin = Builtin {
    name: "partition",
    summary: "Cuts network links: packets are dropped, connections stay open.",
    jepsen_shapes: &["isolate-one", "minority-third", "halves", "majorities-ring"],
    is_standard: true,
    roles: &[FaultRole::Cut, FaultRole::PlainAbsence],
    inject: |hit| Box::pin(link_cut_common::inject(hit, Interference::Stall)),
    ..CUT
};
