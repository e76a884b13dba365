//! Stands in for `traced` on other processors than x86-64: no node starts.

use std::io;
use std::process::{ChildStdin, ChildStdout};

use super::choices::Choices;
use super::node_clocks::NodeClocks;
use super::watchdog::Watchdog;
use super::{Launch, Stuck, Time};

#[derive(Debug)]
pub(crate) enum Traced {}

impl Traced {
    pub(crate) fn start(_: &Launch, _: Choices, _: Time) -> io::Result<(Traced, ChildStdin, ChildStdout)> {
        Err(io::Error::other("virtual time needs an x86-64 processor"))
    }

    pub(crate) fn pid(&self) -> i32 {
        match *self {}
    }

    pub(crate) fn run(&mut self, _: Time, _: &NodeClocks, _: &Watchdog) -> Result<bool, Stuck> {
        match *self {}
    }

    pub(crate) fn next_due(&self) -> Option<Time> {
        match *self {}
    }

    pub(crate) fn exit(&self) -> Option<i32> {
        match *self {}
    }
}
