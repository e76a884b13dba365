//! Makes TCP use a healed link soon. By default it may wait for as long again as the partition lasted, up to two minutes.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::addresses::address;
use super::link::Endpoint;

/// The kernel's setting that bounds how long TCP waits before it tries again.
pub(crate) const BACK_OFF: &str = "/proc/sys/net/ipv4/tcp_rto_max_ms";

/// How TCP behaves after a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum TcpChoice {
    /// Connections work again within a second after the partition heals
    #[default]
    Prompt,
    /// The kernel's default: connections may stay silent for as long again as the partition lasted
    Default,
}

impl FromStr for TcpChoice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "prompt" => Ok(TcpChoice::Prompt),
            "default" => Ok(TcpChoice::Default),
            _ => Err(format!("unknown TCP mode `{text}`: prompt or default")),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Recovery {
    /// TCP never waits longer than a second before it retries.
    BoundedBackOff,
    /// Connections over the healed link are reset, so that programs open new ones.
    ResetConnections(PathBuf),
    /// Neither is possible here, for this reason.
    Unavailable(String),
    /// The kernel's default, which was asked for.
    KernelDefault,
}

impl Recovery {
    /// The best way that works in the calling thread's network namespace. `ss` is the path of that program.
    pub(super) fn choose(tcp: TcpChoice, ss: Option<PathBuf>) -> Recovery {
        match (tcp, ss) {
            (TcpChoice::Default, _) => Recovery::KernelDefault,
            _ if fs::exists(BACK_OFF).unwrap_or(false) => Recovery::BoundedBackOff,
            (_, Some(ss)) => match try_reset(&ss) {
                Ok(()) => Recovery::ResetConnections(ss),
                Err(why) => Recovery::Unavailable(why),
            },
            (_, None) => Recovery::Unavailable("ss is not installed".into()),
        }
    }

    /// Sets up the calling thread's network namespace for it.
    pub(super) fn set_up(&self) -> Result<(), String> {
        if *self == Recovery::BoundedBackOff {
            // With a short back-off 15 retries are over in seconds, and the connection would be given up.
            for (file, value) in [(BACK_OFF, "1000"), ("/proc/sys/net/ipv4/tcp_retries2", "255")] {
                write_setting(file, value)?;
            }
        }
        Ok(())
    }

    /// How the report describes it.
    pub(super) fn fact(&self) -> String {
        match self {
            Recovery::BoundedBackOff => {
                "tcp_rto_max_ms=1000, tcp_retries2=255: connections survive a partition and continue within a second"
                    .into()
            }
            Recovery::ResetConnections(ss) => {
                format!("connections over a healed link are reset ({} -K)", ss.display())
            }
            Recovery::Unavailable(why) => {
                format!("there is no tcp_rto_max_ms, and {why}: connections may stay silent after a partition")
            }
            Recovery::KernelDefault => {
                "as the kernel does by default: connections may stay silent after a partition for as long again"
                    .into()
            }
        }
    }
}

pub(super) fn write_setting(file: &str, value: &str) -> Result<(), String> {
    fs::write(file, value).map_err(|error| format!("write {file}: {error}"))
}

/// Resets the connections between one end and these others, but not those of the controller's own address.
pub(super) fn reset_connections(ss: &Path, end: Endpoint, peers: &BTreeSet<Endpoint>) -> Result<(), String> {
    peers
        .iter()
        .try_for_each(|peer| end_connections(ss, address(end), address(*peer)))
}

/// `ss` resets the connections that match (`SOCK_DESTROY`). It may print "Invalid argument", because some sockets can't be
/// reset. That does not matter.
fn end_connections(ss: &Path, from: Ipv4Addr, to: Ipv4Addr) -> Result<(), String> {
    Command::new(ss)
        .args(["-K", "-t", "-n", "src", &from.to_string(), "dst", &to.to_string()])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .map(drop)
        .map_err(|error| format!("{}: {error}", ss.display()))
}

/// Whether `ss` can reset connections here. Many kernels are built without support for that (`CONFIG_INET_DIAG_DESTROY`), and
/// `ss` then reports no error. This is tried on loopback, which must be up.
pub(crate) fn try_reset(ss: &Path) -> Result<(), String> {
    let home = Ipv4Addr::LOCALHOST;
    let attempt = || -> io::Result<io::Result<usize>> {
        let listener = TcpListener::bind((home, 0))?;
        let mut connection = TcpStream::connect(listener.local_addr()?)?;
        // Keep the other side open, so that only `ss` can end this connection.
        let _other = listener.accept()?;
        connection.set_read_timeout(Some(Duration::from_millis(100)))?;
        end_connections(ss, home, home).map_err(io::Error::other)?;
        Ok(connection.read(&mut [0]))
    };
    match attempt().map_err(|error| error.to_string())? {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
            Err("the kernel does not let `ss -K` end connections (CONFIG_INET_DIAG_DESTROY)".into())
        }
        _ => Ok(()),
    }
}
