//! Stands in for `traced` on other processors than x86-64: no node starts.

use std::io;
use std::path::PathBuf;
use std::process::{ChildStdin, ChildStdout};

use super::choices::Choices;
use super::node_clocks::NodeClocks;
use super::watchdog::Watchdog;
use super::{Stuck, Time};

#[expect(dead_code, reason = "nothing is launched")]
pub(crate) struct Launch {
    pub(crate) program: PathBuf,
    pub(crate) arguments: Vec<String>,
    pub(crate) directory: PathBuf,
    pub(crate) log: std::fs::File,
}

#[derive(Debug)]
pub(super) enum Traced {}

impl Traced {
    pub(super) fn start(_: &Launch, _: Choices, _: Time) -> io::Result<(Traced, ChildStdin, ChildStdout)> {
        Err(io::Error::other("virtual time needs an x86-64 processor"))
    }

    pub(super) fn pid(&self) -> i32 {
        match *self {}
    }

    pub(super) fn run(&mut self, _: Time, _: &NodeClocks, _: &Watchdog) -> Result<bool, Stuck> {
        match *self {}
    }

    pub(super) fn next_due(&self) -> Option<Time> {
        match *self {}
    }

    pub(super) fn exit(&self) -> Option<i32> {
        match *self {}
    }
}
