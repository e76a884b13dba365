//! Checks what this machine allows, and says how to enable the rest.

use std::path::Path;

use super::{NetworkKind, SandboxOptions, SearchPath, decide, kind, preflight};
use crate::namespaces::{self, Unsupported};
use crate::network::shorten_tcp_backoff::BACK_OFF;
use crate::{clock, disk};

/// The finding that says which network runs have here.
pub const NETWORK: &str = "network";

/// One thing that was checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What, in a few words.
    pub name: &'static str,
    /// Whether it works.
    pub ok: bool,
    /// What was found, or why it doesn't work.
    pub detail: String,
    /// How to fix it; empty if it works.
    pub remedy: String,
}

impl Finding {
    fn passed(name: &'static str, detail: impl Into<String>) -> Self {
        Finding {
            name,
            ok: true,
            detail: detail.into(),
            remedy: String::new(),
        }
    }

    fn failed(name: &'static str, detail: impl Into<String>, remedy: impl Into<String>) -> Self {
        Finding {
            name,
            ok: false,
            detail: detail.into(),
            remedy: remedy.into(),
        }
    }
}

/// Checks everything that decides what runs can do here. It tries namespaces in child processes, so call it before
/// threads are started.
pub fn probe(search: &SearchPath) -> Vec<Finding> {
    partita_kernel::child::reset_sigchld();
    if !namespaces::is_possible() {
        return vec![Finding::failed(
            "namespaces",
            "can't be tried while threads run",
            "call this before threads are started",
        )];
    }
    vec![
        network_of_runs(search),
        network_namespaces(),
        program(search, "iptables-restore", "iptables"),
        network(search),
        switch(),
        process_namespace(),
        back_off(search),
        other_processes(),
        disks(),
        clocks(),
    ]
}

/// What `run` itself decides if nothing is asked for.
fn network_of_runs(search: &SearchPath) -> Finding {
    match decide(SandboxOptions::default(), search) {
        Ok(decision) => {
            let kind = kind(decision.backend.as_ref());
            match kind {
                NetworkKind::Proxy => Finding::failed(
                    NETWORK,
                    "proxy: nodes share loopback, with a forwarder between them",
                    decision.why,
                ),
                _ => Finding::passed(NETWORK, format!("{kind}: {}", decision.why)),
            }
        }
        Err(error) => Finding::failed(NETWORK, error.to_string(), ""),
    }
}

fn network_namespaces() -> Finding {
    const NAME: &str = "network namespaces";
    match namespaces::isolation(true) {
        Ok(isolation) if isolation.user => Finding::passed(NAME, "without root, in a user namespace"),
        Ok(_) => Finding::passed(NAME, "as root"),
        Err(Unsupported { why, remedy }) => Finding::failed(NAME, why, remedy),
    }
}

fn program(search: &SearchPath, name: &'static str, package: &str) -> Finding {
    match search.find(name) {
        Some(path) => Finding::passed(name, path.display().to_string()),
        None => Finding::failed(name, "not installed", format!("apt-get install {package}")),
    }
}

fn network(search: &SearchPath) -> Finding {
    const NAME: &str = "a network that can be cut";
    let attempt = namespaces::isolation(true).and_then(|isolation| preflight::network(isolation, search));
    match attempt {
        Ok(tools) => Finding::passed(NAME, format!("bridge, veth and {} work", tools.restore_name())),
        Err(Unsupported { why, remedy }) => Finding::failed(NAME, why, remedy),
    }
}

fn switch() -> Finding {
    const NAME: &str = "a switch of our own";
    const CAN: &str = "packets can be lost, delayed, duplicated, reordered, corrupted and held";
    let attempt = namespaces::isolation(true)
        .and_then(|isolation| preflight::switch(isolation).map(|()| preflight::fast_path(isolation)));
    match attempt {
        Ok(Ok(())) => Finding::passed(
            NAME,
            format!("{CAN}; links without a fault are as fast as a bridge"),
        ),
        Ok(Err(Unsupported { why, remedy })) => Finding::failed(
            NAME,
            format!("{CAN}; but links without a fault are slower than a bridge: {why}"),
            remedy,
        ),
        Err(Unsupported { why, remedy }) => Finding::failed(NAME, why, remedy),
    }
}

fn process_namespace() -> Finding {
    const NAME: &str = "process namespace";
    match namespaces::isolation(false) {
        Ok(_) => Finding::passed(NAME, "nothing can outlive a run"),
        Err(Unsupported { why, remedy }) => Finding::failed(
            NAME,
            format!("{why}: a process that detaches itself may outlive its run, until `partita clean`"),
            remedy,
        ),
    }
}

fn back_off(search: &SearchPath) -> Finding {
    const NAME: &str = "recovery of TCP after a cut";
    const SILENT: &str = "after a cut, connections may stay silent for as long as the cut lasted";
    if Path::new(BACK_OFF).exists() {
        return Finding::passed(NAME, "within a second (tcp_rto_max_ms)");
    }
    let Some(ss) = search.find("ss") else {
        return Finding::failed(NAME, SILENT, "apt-get install iproute2, or Linux 6.15");
    };
    match namespaces::isolation(true).and_then(|isolation| preflight::reset(isolation, &ss)) {
        Ok(()) => Finding::passed(
            NAME,
            "connections over healed links are reset (ss -K), as this kernel has no tcp_rto_max_ms",
        ),
        Err(Unsupported { why, remedy }) => Finding::failed(NAME, format!("{why}: {SILENT}"), remedy),
    }
}

fn disks() -> Finding {
    const NAME: &str = "disks that can be made to fail";
    let own_mounts = namespaces::isolation(false).is_ok();
    match disk::detect(own_mounts) {
        (_, None) => Finding::passed(NAME, "our own file system can hold the nodes' data (/dev/fuse)"),
        (support, Some(Unsupported { why, remedy })) => {
            let syncs = support.map(|support| format!("; only fsync can fail, by {}", support.means()));
            Finding::failed(NAME, why + &syncs.unwrap_or_default(), remedy)
        }
    }
}

/// The proxy finds out which node connected from the file descriptors of the nodes' processes.
fn other_processes() -> Finding {
    const NAME: &str = "/proc";
    let readable = |path: &str| std::fs::read_to_string(path).is_ok();
    if readable("/proc/self/net/tcp") && std::fs::read_dir("/proc/self/fd").is_ok() {
        Finding::passed(NAME, "shows sockets and who holds them")
    } else {
        Finding::failed(
            NAME,
            "does not show sockets: the proxy can't tell nodes apart",
            "mount -t proc proc /proc",
        )
    }
}

fn clocks() -> Finding {
    const NAME: &str = "clocks of single processes";
    match clock::mechanism() {
        Ok(clock::Mechanism::Vdso) => {
            Finding::passed(NAME, "can be changed and restored, without touching the host's")
        }
        Ok(means) => Finding::passed(NAME, format!("can be changed by {means}")),
        Err(Unsupported { why, remedy }) => Finding::failed(NAME, why, remedy),
    }
}
