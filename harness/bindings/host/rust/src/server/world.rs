//! Carries out the effects of a real node.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::Inbox;
use super::disk::Disk;
use super::http::Clients;
use super::network::Peers;
use crate::Result;
use crate::io::{Effect, World};

pub(super) struct RealWorld {
    disk: Disk,
    peers: Peers,
    clients: Arc<Clients>,
    trace: Option<File>,
    keeps_order: AtomicBool,
}

impl RealWorld {
    pub fn new(data: PathBuf, peers: &BTreeMap<u64, SocketAddr>, inbox: Inbox) -> Result<Self> {
        let trace_path = std::env::var_os("PARTITA_TRACE").filter(|path| !path.is_empty());
        let trace = trace_path.map(|path| File::options().create(true).append(true).open(path));
        Ok(Self {
            peers: Peers::new(peers, &inbox),
            disk: Disk::new(data, inbox),
            clients: Arc::default(),
            trace: trace.transpose()?,
            keeps_order: AtomicBool::new(false),
        })
    }

    pub fn clients(&self) -> Arc<Clients> {
        self.clients.clone()
    }

    pub fn traces(&self) -> bool {
        self.trace.is_some()
    }

    pub fn keeps_order(&self) -> bool {
        self.keeps_order.load(Ordering::Relaxed)
    }

    /// All nodes share the file, so a line must be one write. A missing line could convict a correct node.
    fn trace(&self, line: &str) {
        let Some(mut file) = self.trace.as_ref() else {
            return;
        };
        match file.write(line.as_bytes()) {
            Ok(written) if written == line.len() => {}
            Ok(_) => crate::fail("the trace took only a part of a line"),
            Err(error) => crate::fail(format_args!("the trace can't be written: {error}")),
        }
    }
}

impl World for RealWorld {
    fn variable(&self, name: &str) -> Option<String> {
        std::env::var(name.to_uppercase()).ok()
    }

    fn records(&self, file: &str) -> Vec<Vec<u8>> {
        self.disk.records(file)
    }

    fn carry_out(&self, effect: Effect) {
        match effect {
            Effect::Send(_, message) => self.peers.send(message),
            Effect::KeepOrder => self.keeps_order.store(true, Ordering::Relaxed),
            Effect::Write(file, write) => self.disk.write(file, write),
            Effect::Delay(id) => self.disk.delay(id),
            Effect::WaitFor(write) => self.disk.wait_for(write),
            Effect::Answer(request, answer) => self.clients.answer(request, answer),
            Effect::Trace(line) => self.trace(&(line + "\n")),
            // With a single write, a kill can't cut off the digits of a term.
            Effect::Log(text) => drop(std::io::stderr().write_all((text + "\n").as_bytes())),
            Effect::Assertion(name) => panic!("assertion failed: {name}"),
            Effect::Reached(_) => {}
            Effect::Exit => std::process::exit(0),
        }
    }
}
