//! What a node's system calls can reach while it runs.

use super::Departure;
use super::faults::{Disk, Stalls};
use super::file_stamps::FileStamps;
use super::network::Network;
use super::node_clocks::NodeClocks;
use super::watchdog::Watchdog;

pub(crate) struct World<'a> {
    pub(crate) clocks: &'a NodeClocks,
    pub(crate) watchdog: &'a Watchdog,
    pub(crate) departures: &'a mut Vec<Departure>,
    /// `None` for Maelstrom's nodes.
    pub(crate) server: Option<Server<'a>>,
}

pub(crate) struct Server<'a> {
    pub(crate) network: &'a mut Network,
    /// Its position in the network.
    pub(crate) host: usize,
    pub(crate) is_controller: bool,
    pub(crate) disk: Option<&'a dyn Disk>,
    pub(crate) stalls: Option<&'a dyn Stalls>,
    pub(crate) file_stamps: &'a mut FileStamps,
}

impl<'a> World<'a> {
    pub(crate) fn stalls(&self) -> Option<&'a dyn Stalls> {
        self.server.as_ref()?.stalls
    }

    pub(crate) fn disk(&self) -> Option<&'a dyn Disk> {
        self.server.as_ref()?.disk
    }
}
