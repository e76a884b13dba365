//! The environment of a run: its own process tree and, if the machine allows it, its own network.
//!
//! `main` calls [`enter`] first, before any thread or runtime exists. If namespaces are available, the process forks. The child
//! becomes the controller, which is the first process of a new PID namespace and has a new network namespace. The parent
//! only waits, forwards signals, and ends with the child's exit code. The host sees and notices no change, and if
//! either process is killed, everything ends.

mod doctor;
mod preflight;
mod search_path;
mod short_path;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::str::FromStr;
use std::sync::OnceLock;

pub use doctor::{Finding, NETWORK, probe};
pub use search_path::SearchPath;
pub use short_path::ShortPath;

use crate::mark::Mark;
use crate::namespaces::{self, Isolation, Refused, Side, Unsupported};
pub use crate::network::shorten_tcp_backoff::TcpChoice;
use crate::network::{NetnsBackend, NetnsSetup};
use crate::{clean, disk, netlink};

/// What to use as the network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NetworkChoice {
    /// The best that works.
    #[default]
    Auto,
    /// A network namespace for each node; an error if that is not possible.
    Netns,
    /// A network namespace for each node, joined by our own switch; an error if that is not possible.
    Switch,
    /// Plain processes on loopback, with a proxy in between.
    Proxy,
    /// None of ours: the cluster already runs.
    Attached,
}

impl FromStr for NetworkChoice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "auto" => Ok(NetworkChoice::Auto),
            "netns" => Ok(NetworkChoice::Netns),
            "switch" => Ok(NetworkChoice::Switch),
            "proxy" => Ok(NetworkChoice::Proxy),
            _ => Err(format!("unknown network `{text}`: auto, netns, switch or proxy")),
        }
    }
}

/// The environment that a run needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SandboxOptions {
    /// What to use as the network.
    pub network: NetworkChoice,
    /// Whether to prefer the switch to packet filters if the choice is automatic, because a fault affects single packets.
    pub prefer_switch: bool,
    /// How TCP behaves after a partition.
    pub tcp: TcpChoice,
}

impl From<NetworkChoice> for SandboxOptions {
    fn from(network: NetworkChoice) -> SandboxOptions {
        SandboxOptions {
            network,
            ..SandboxOptions::default()
        }
    }
}

/// What is used as the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetworkKind {
    /// A network namespace for each node, cut by packet filters.
    Netns,
    /// A network namespace for each node, joined by our own switch.
    Switch,
    /// Plain processes on loopback, with a proxy in between.
    Proxy,
    /// None of ours: the cluster already runs.
    Attached,
}

impl NetworkKind {
    /// Every one that Partita builds.
    pub const ALL: &[NetworkKind] = &[NetworkKind::Netns, NetworkKind::Switch, NetworkKind::Proxy];
}

impl fmt::Display for NetworkKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            NetworkKind::Netns => "netns",
            NetworkKind::Switch => "switch",
            NetworkKind::Proxy => "proxy",
            NetworkKind::Attached => "attached",
        })
    }
}

/// Why the environment of a run can't be created.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EnterError {
    /// This machine does not support the network that was asked for: a usage error.
    #[error("network {network} is not possible here: {why}; {remedy}; or use --network proxy")]
    Impossible {
        /// What was asked for.
        network: NetworkKind,
        /// What is missing or forbidden.
        why: String,
        /// What to do about it.
        remedy: String,
    },
    /// The caller has already started threads.
    #[error("enter the sandbox before starting threads")]
    Threads,
    /// The system refused what had just worked in a trial.
    #[error("enter the sandbox: {step}: {error}")]
    Refused {
        /// What was being done.
        step: String,
        /// What the system said.
        error: String,
    },
}

impl From<Refused> for EnterError {
    fn from(refused: Refused) -> Self {
        EnterError::Refused {
            step: refused.step.into(),
            error: refused.error.desc().into(),
        }
    }
}

/// The environment of a run. It lasts as long as the process.
#[derive(Clone, Debug)]
pub struct Sandbox {
    kind: NetworkKind,
    why: String,
    mark: Mark,
    netns: Option<NetnsSetup>,
    isolation: Option<Isolation>,
}

impl Sandbox {
    /// For a controller in virtual time, whose supervisor has entered the namespaces.
    pub fn of_controller() -> Option<Sandbox> {
        Some(Sandbox {
            kind: NetworkKind::Switch,
            why: String::new(),
            mark: Mark::of_this_process()?,
            netns: None,
            isolation: Some(Isolation {
                user: false,
                network: true,
            }),
        })
    }

    /// What the network is made of.
    pub fn kind(&self) -> NetworkKind {
        self.kind
    }

    /// Why this kind of network was chosen, in one sentence.
    pub fn why(&self) -> &str {
        &self.why
    }

    /// The mark that every process started in this sandbox carries.
    pub fn mark(&self) -> &Mark {
        &self.mark
    }

    /// What a report should say about the environment.
    pub fn facts(&self) -> BTreeMap<String, String> {
        let privilege = match self.isolation {
            Some(Isolation { user: false, .. }) => "namespaces made as root",
            Some(Isolation { user: true, .. }) => "namespaces made in a user namespace",
            None if self.kind == NetworkKind::Attached => "none: the nodes are not ours",
            None => "no namespaces: each process is set to end with the controller",
        };
        BTreeMap::from([
            ("network".into(), format!("{}: {}", self.kind(), self.why)),
            ("isolation".into(), privilege.into()),
        ])
    }

    /// Why no disk fault at all can be injected here, and how to change that; `None` if some can.
    pub fn why_no_disk_faults(&self) -> Option<String> {
        let (support, why) = disk::detect(self.has_own_mounts());
        why.filter(|_| support.is_none()).map(|why| why.to_string())
    }

    /// Whether mounts made here are invisible to the host.
    pub fn has_own_mounts(&self) -> bool {
        self.isolation.is_some()
    }

    /// How to build a network of namespaces; `None` if the nodes share the controller's network.
    pub(crate) fn netns(&self) -> Option<&NetnsSetup> {
        self.netns.as_ref()
    }
}

#[cfg(test)]
impl Sandbox {
    /// No namespaces at all, for tests that have threads.
    pub(crate) fn none() -> Sandbox {
        let (why, mark) = (String::new(), Mark::of_this_process().unwrap());
        Sandbox {
            kind: NetworkKind::Proxy,
            why,
            mark,
            netns: None,
            isolation: None,
        }
    }
}

fn kind(backend: Option<&NetnsBackend>) -> NetworkKind {
    match backend {
        Some(NetnsBackend::Filters(_)) => NetworkKind::Netns,
        Some(NetnsBackend::Switch) => NetworkKind::Switch,
        None => NetworkKind::Proxy,
    }
}

// The statics of this crate hold what this machine can do, never the state of a run. They have to outlive the trials,
// which are possible only before the process has threads.

/// Why a network with our own switch is not possible here, and how to change that. This is tried once, before the process has
/// threads. If threads already run, the result is `None`.
pub(crate) fn why_no_switch() -> Option<String> {
    static TRIED: OnceLock<Option<String>> = OnceLock::new();
    tried_once(&TRIED, || namespaces::isolation(true).and_then(preflight::switch))
}

/// Why no network of namespaces is possible here, and how to change that. Tried like [`why_no_switch`].
pub(crate) fn why_only_proxy() -> Option<String> {
    static TRIED: OnceLock<Option<String>> = OnceLock::new();
    why_no_switch()?;
    tried_once(&TRIED, || {
        attempt(NetworkKind::Netns, &SearchPath::from_environment()).map(drop)
    })
}

/// Why processes can't get another time since boot here, and how to change that. Tried like [`why_no_switch`].
pub(crate) fn why_no_time_namespace() -> Option<String> {
    static TRIED: OnceLock<Option<String>> = OnceLock::new();
    tried_once(&TRIED, || namespaces::isolation(false).and_then(preflight::boot))
}

fn tried_once(
    tried: &OnceLock<Option<String>>,
    attempt: impl FnOnce() -> Result<(), Unsupported>,
) -> Option<String> {
    if tried.get().is_none() && !namespaces::is_possible() {
        return None;
    }
    let tried = tried.get_or_init(|| {
        partita_kernel::child::reset_sigchld();
        attempt().err().map(|why| why.to_string())
    });
    tried.clone()
}

/// What [`enter`] is going to do.
struct Decision {
    why: String,
    backend: Option<NetnsBackend>,
    isolation: Option<Isolation>,
}

/// Creates and enters the environment of a run, with the tools on the search path. See [`enter_with`].
pub fn enter(options: impl Into<SandboxOptions>) -> Result<Sandbox, EnterError> {
    enter_with(options, &SearchPath::from_environment())
}

/// Creates and enters the environment of a run. From here on this process is the controller, in its own namespaces if they are
/// available.
///
/// This first removes what killed runs left behind. If it forks, it returns in the child, and the parent never returns. The child is
/// the first process of its PID namespace, so it ignores signals without a handler. Until it has one, the parent makes an
/// interrupt end it.
pub fn enter_with(options: impl Into<SandboxOptions>, search: &SearchPath) -> Result<Sandbox, EnterError> {
    let options = options.into();
    if !partita_kernel::child::becomes_single_threaded() {
        return Err(EnterError::Threads);
    }
    partita_kernel::child::reset_sigchld();
    clean::clean();
    clean::clean_groups();
    let no_proc = || EnterError::Refused {
        step: "read /proc/self".into(),
        error: "not there".into(),
    };
    let mark = Mark::of_this_process().ok_or_else(no_proc)?;
    let Decision {
        why,
        backend,
        isolation,
    } = decide(options, search)?;
    if let Some(isolation) = isolation {
        move_into(isolation)?;
    }
    if backend.is_some() {
        let refused = |error: io::Error| EnterError::Refused {
            step: "set up loopback".into(),
            error: error.to_string(),
        };
        netlink::set_up("lo").map_err(refused)?;
    }
    let kind = match options.network {
        NetworkChoice::Attached => NetworkKind::Attached,
        _ => kind(backend.as_ref()),
    };
    Ok(Sandbox {
        kind,
        why,
        mark,
        netns: backend.map(|backend| NetnsSetup {
            backend,
            ss: search.find("ss"),
            tcp: options.tcp,
        }),
        isolation,
    })
}

fn move_into(isolation: Isolation) -> Result<(), EnterError> {
    let mask = namespaces::hold_signals()?;
    let side = namespaces::split(isolation);
    match side {
        Ok(Side::Outer { child, liveness_pipe }) => namespaces::supervise(child, liveness_pipe),
        Ok(Side::Inner) => {
            namespaces::release_signals(&mask)?;
            Ok(namespaces::finish_isolation(isolation)?)
        }
        Err(refused) => {
            namespaces::release_signals(&mask)?;
            Err(refused.into())
        }
    }
}

/// Tries the networks that are allowed, the best first.
fn decide(options: SandboxOptions, search: &SearchPath) -> Result<Decision, EnterError> {
    let ways: &[NetworkKind] = match (options.network, options.prefer_switch) {
        (NetworkChoice::Proxy | NetworkChoice::Attached, _) => &[],
        (NetworkChoice::Netns, _) => &[NetworkKind::Netns],
        (NetworkChoice::Switch, _) => &[NetworkKind::Switch],
        (NetworkChoice::Auto, false) => &[NetworkKind::Netns, NetworkKind::Switch],
        (NetworkChoice::Auto, true) => &[NetworkKind::Switch, NetworkKind::Netns],
    };
    if options.network == NetworkChoice::Attached {
        // The user's commands are for the host's processes and network, so they run among these.
        let why = "the cluster already runs, and gets only the faults that were named";
        return Ok(Decision {
            why: why.into(),
            backend: None,
            isolation: None,
        });
    }
    let mut failures: Vec<String> = Vec::new();
    for &way in ways {
        match attempt(way, search) {
            Ok((isolation, backend)) => {
                let because = reasons(options, &failures);
                return Ok(with_namespaces(isolation, backend, &because));
            }
            Err(Unsupported { why, remedy }) if options.network != NetworkChoice::Auto => {
                return Err(EnterError::Impossible {
                    network: way,
                    why,
                    remedy,
                });
            }
            Err(unsupported) => {
                let failure = format!("{} ({})", unsupported.why, unsupported.remedy);
                // If namespaces are not allowed, the reason is the same for each network.
                if !failures.contains(&failure) {
                    failures.push(failure);
                }
            }
        }
    }
    let why = if failures.is_empty() {
        "asked for by name".to_owned()
    } else {
        failures.join("; ")
    };
    Ok(Decision {
        why,
        backend: None,
        isolation: namespaces::isolation(false).ok(),
    })
}

fn attempt(way: NetworkKind, search: &SearchPath) -> Result<(Isolation, NetnsBackend), Unsupported> {
    let isolation = namespaces::isolation(true)?;
    let backend = if way == NetworkKind::Switch {
        preflight::switch(isolation)?;
        NetnsBackend::Switch
    } else {
        NetnsBackend::Filters(preflight::network(isolation, search)?)
    };
    Ok((isolation, backend))
}

fn reasons(options: SandboxOptions, failures: &[String]) -> String {
    match failures {
        [] if options.prefer_switch && options.network == NetworkChoice::Auto => {
            "; a planned fault affects single packets".to_owned()
        }
        [] => String::new(),
        failures => format!("; {}", failures.join("; ")),
    }
}

fn with_namespaces(isolation: Isolation, backend: NetnsBackend, because: &str) -> Decision {
    let privilege = if isolation.user {
        "without root, in a user namespace"
    } else {
        "as root"
    };
    let means = match &backend {
        NetnsBackend::Filters(tools) => format!("cut by {}", tools.restore_name()),
        NetnsBackend::Switch => "joined by our own switch".to_owned(),
    };
    Decision {
        why: format!("each node gets a network namespace, {privilege}, {means}{because}"),
        backend: Some(backend),
        isolation: Some(isolation),
    }
}
