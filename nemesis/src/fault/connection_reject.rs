//! Links refuse what is sent over them: connections break and new ones are refused, as when a process or a firewall
//! that answers stands at the other end.

use partita_generator::possible_fault::FaultRole;

use super::builtin_definition::Builtin;
use super::link_cut_common::{self, CUT};
use crate::network::Interference;

pub(super) const REJECT: Builtin = Builtin {
    name: "reject",
    summary: "Resets connections over network links, and refuses new ones.",
    roles: &[FaultRole::Cut],
    inject: |hit| Box::pin(link_cut_common::inject(hit, Interference::Reset)),
    ..CUT
};
