//! Containers and pods that already run. An agent joins the namespaces of each, started by the user's `docker`, `podman` or
//! `kubectl`.
//!
//! Parse a [`Name`], [`find`](Container::find) its [`Container`], and make the cluster with
//! [`Cluster::attach_containers`](crate::Cluster::attach_containers).

mod cli;
mod container_node;
mod docker;
mod kubernetes;
pub(crate) mod processes;

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::process::{Child, Command};
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub use self::cli::Cli;
pub(crate) use self::container_node::ContainerNode;

/// What a fault needs of a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Access {
    /// The fault filters the container's packets.
    Network,
    /// The fault pauses the container's processes.
    Pause,
    /// The fault ends the container, which must then start again.
    Restart,
}

/// What an agent in a container's namespaces is for.
#[derive(Serialize, Deserialize)]
pub(crate) struct Assignment {
    pub(crate) node: usize,
    pub(crate) port: u16,
    pub(crate) relays: bool,
    pub(crate) filters: bool,
    pub(crate) traces: bool,
}

/// The addresses of a container, with which its agent answers.
pub(crate) type Addresses = Vec<IpAddr>;

const FORMS: &str = "docker:NAME, podman:NAME or pod:NAMESPACE/NAME, each with an optional :PORT";

/// How the user names a container: `docker:NAME`, `podman:NAME` or `pod:NAMESPACE/NAME`, and perhaps `:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    kind: String,
    name: String,
    port: Option<u16>,
}

impl Name {
    /// Whether a text is meant as one. `docker:2379` is a host and a port.
    pub fn is_meant(text: &str) -> bool {
        text.split_once(':').is_some_and(|(kind, rest)| {
            ["docker", "podman", "pod"].contains(&kind) && rest.parse::<u16>().is_err()
        })
    }

    /// The program that knows it.
    pub fn engine(&self) -> &str {
        if self.kind == "pod" { "kubectl" } else { &self.kind }
    }

    /// Whether a text is meant for [`select`](Name::select).
    pub fn is_selector(text: &str) -> bool {
        text.starts_with("compose:") || text.starts_with("pods:")
    }

    /// The containers of `compose:PROJECT` or `compose:PROJECT/SERVICE`, or the pods of `pods:NAMESPACE/LABEL=VALUE`, in the
    /// order of their names. `+` joins several labels, and `:PORT` may follow.
    ///
    /// # Errors
    /// When there are none, or the engine can't be asked.
    pub fn select(selector: &str, context: Option<&str>) -> Result<Vec<Name>, String> {
        let (kind, rest, port) =
            split(selector).ok_or("expected compose:PROJECT or pods:NAMESPACE/LABEL=VALUE")?;
        let (kind, mut names) = match (kind, rest.split_once('/')) {
            ("compose", Some((project, service))) => {
                ("docker", docker::of_project(project, Some(service), context)?)
            }
            ("compose", None) => ("docker", docker::of_project(rest, None, context)?),
            (_, Some((namespace, labels))) if !labels.is_empty() => (
                "pod",
                kubernetes::select(namespace, &labels.replace('+', ","), context)?,
            ),
            (_, _) => return Err("expected pods:NAMESPACE/LABEL=VALUE".into()),
        };
        if names.is_empty() {
            return Err("nothing matches it; check the names, and --context".into());
        }
        names.sort();
        Ok(names
            .into_iter()
            .map(|name| Name {
                kind: kind.into(),
                name,
                port,
            })
            .collect())
    }
}

/// The kind, the rest, and the port.
fn split(text: &str) -> Option<(&str, &str, Option<u16>)> {
    let (kind, rest) = text.split_once(':')?;
    match rest.split_once(':') {
        Some((rest, port)) => Some((kind, rest, Some(port.parse().ok()?))),
        None => Some((kind, rest, None)),
    }
}

impl FromStr for Name {
    type Err = String;

    fn from_str(text: &str) -> Result<Name, String> {
        // A name must not pass for an option.
        let is_name = |name: &str| {
            name.starts_with(|c: char| c.is_ascii_alphanumeric())
                && name
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
        };
        let is_valid = |&(kind, name, _): &(&str, &str, _)| match kind {
            "docker" | "podman" => is_name(name),
            "pod" => name
                .split_once('/')
                .is_some_and(|(namespace, name)| is_name(namespace) && is_name(name)),
            _ => false,
        };
        let (kind, name, port) = split(text).filter(is_valid).ok_or(format!("expected {FORMS}"))?;
        Ok(Name {
            kind: kind.into(),
            name: name.into(),
            port,
        })
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind, self.name)?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

/// What runs a container.
trait Engine: fmt::Debug + Send + Sync {
    fn status(&self) -> Result<Status, String>;

    /// The code with which the start `ended` has ended, if the engine still knows it.
    fn exit_code(&self, _ended: &Status, now: &Status) -> Option<i32> {
        now.exit_code
    }

    /// The command of an agent from this image, with these capabilities, in the container's network namespace. If it `is_inner`, it
    /// is in its PID namespace too, and ends with the container.
    fn agent(&self, image: &str, capabilities: &[&str], is_inner: bool) -> Result<Command, String>;

    /// Prints the container's log until it ends: from its last start on, or from now.
    fn follow_log(&self, since: Option<&Status>) -> Command;

    /// Whether the network namespace outlives the container. If not, the engine [ends](Engine::end) it.
    fn keeps_network(&self) -> bool;

    /// Ends the container, gracefully or not, and starts it again when the input of the returned process closes. `None` only
    /// starts it.
    fn end(&self, is_graceful: Option<bool>) -> Result<Child, String>;
}

#[derive(Clone, Debug, Default)]
struct Status {
    /// A text that tells one start of the container from another.
    start: String,
    is_running: bool,
    /// The code of the container's last exit, if the engine tells it.
    exit_code: Option<i32>,
}

/// What an engine says about a container before a run.
struct Inspected {
    engine: Arc<dyn Engine>,
    id: String,
    image: String,
    context: String,
    /// The TCP ports that it declares.
    ports: Vec<u16>,
    /// What is not possible with it, and why.
    obstacles: Vec<(Access, String)>,
    /// What the user must know before it is ended.
    restart_note: String,
}

/// A running container that is isolated, so that faults affect nothing else.
#[derive(Clone, Debug)]
pub struct Container {
    name: Name,
    port: u16,
    declared_ports: Vec<u16>,
    engine: Arc<dyn Engine>,
    id: String,
    description: String,
}

impl Container {
    /// Asks the engine about a container. This changes nothing.
    ///
    /// # Errors
    /// When it does not run, shares the host's network or processes, or does not allow this access.
    pub fn find(name: &Name, context: Option<&str>, access: &BTreeSet<Access>) -> Result<Container, String> {
        let found = match name.name.split_once('/') {
            Some((namespace, pod)) => kubernetes::inspect(namespace, pod, context)?,
            None => docker::inspect(Cli::new(&name.kind, context), &name.name)?,
        };
        if let Some((_, why)) = found.obstacles.iter().find(|(needed, _)| access.contains(needed)) {
            return Err(format!("{why}; or leave those faults out"));
        }
        let port = name.port.or(found.ports.iter().copied().min());
        let port = port.ok_or(format!(
            "it declares no port: say where it serves clients, as in {name}:2379"
        ))?;
        let mut description = format!(
            "{}:{}, port {port}, image {}, {}",
            name.kind, name.name, found.image, found.context
        );
        if access.contains(&Access::Restart) {
            description = format!("{description}; {}", found.restart_note);
        }
        Ok(Container {
            name: name.clone(),
            port,
            declared_ports: found.ports,
            engine: found.engine,
            id: found.id,
            description,
        })
    }

    /// What to tell the user if its port takes no connection.
    pub fn wrong_port(&self) -> String {
        let (Name { kind, name, .. }, port) = (&self.name, self.port);
        let others = self.declared_ports.iter().filter(|&&other| other != port);
        let others = match Vec::from_iter(others.map(u16::to_string)).join(", ") {
            none if none.is_empty() => none,
            others => format!(" (it declares {others})"),
        };
        format!(
            "{kind}:{name} takes no connection on port {port}: end the value of --attach with the :PORT of its clients{others}. \
             The server must listen on the container's address, and not only on loopback"
        )
    }

    /// Whether both are the same container, whatever their names.
    pub fn is(&self, other: &Container) -> bool {
        self.id == other.id
    }
}

/// Which container it is and where, and what Partita may be unable to undo.
impl fmt::Display for Container {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.description)
    }
}

fn text(value: &serde_json::Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &serde_json::Value) -> impl Iterator<Item = &serde_json::Value> {
    value.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_reads_back_and_never_passes_for_an_option() {
        for text in ["docker:db_1.a", "podman:db:5432", "pod:default/etcd-0:2379"] {
            assert!(Name::is_meant(text));
            assert_eq!(text.parse::<Name>().unwrap().to_string(), text);
        }
        for text in [
            "docker:--all",
            "docker:a b",
            "docker:",
            "docker:a/b",
            "pod:a",
            "pod:a/-b",
            "docker:a:port",
        ] {
            assert!(Name::is_meant(text) && text.parse::<Name>().is_err(), "{text}");
        }
        assert!(!Name::is_meant("docker:2379") && !Name::is_meant("db:2379"));
    }
}
