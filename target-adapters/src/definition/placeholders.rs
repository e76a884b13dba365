//! The values of a node's placeholders: its name, addresses, directory and peers.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::path::Path;

use super::saved_values::Saved;
use super::template::{self, Encoding, Template};
use crate::{Node, Role};

/// The placeholders for one of the peers.
pub(super) const OF_PEER: &[&str] = &[
    "name",
    "number",
    "host",
    "port",
    "address",
    "peer_port",
    "peer_address",
    "role",
];
/// The further placeholders for the node itself.
pub(super) const OF_NODE: &[&str] = &[
    "advertised_address",
    "advertised_peer_address",
    "data",
    "shared",
    "folder",
    "installation",
    "nodes",
    "peers",
    "cluster",
];
/// The placeholders for the first node, at its advertised addresses. A variable or a saved value may take their names.
pub(super) const OF_FIRST: &[&str] = &["first_name", "first_host", "first_address", "first_peer_address"];
/// The placeholders that count a peer from 0. A variable or a saved value may take their names, too.
pub(super) const FROM_ZERO: &[&str] = &["index", "role_index"];
/// The placeholders that are known before there is a cluster.
pub(super) const OF_DEFINITION: &[&str] = &["folder", "installation"];
/// In `[joining]`, for a node that starts after it was added: those that are members by then.
pub(super) const MEMBERS: &str = "members";
/// In `[change]`, with `[status] id`: what the node has last called itself.
pub(super) const ID: &str = "id";
/// In `[change]`, if `[status]` names groups: the one that a change concerns.
pub(super) const GROUP: &str = "group";
/// In `[change]`: how the placeholders for the leader begin, and those for the node that is asked.
pub(super) const LEADER: &str = "leader";
pub(super) const ASKED: &str = "asked";
/// Ports beyond the two that every node has are numbered from here.
const FIRST_PORT: u16 = 9_000;

/// The placeholders for the [`LEADER`] or the [`ASKED`] node, such as `leader_name`, each with the placeholder that it is for that node.
pub(super) fn of_party(party: &str) -> impl Iterator<Item = (String, &'static str)> {
    let own = OF_PEER.iter().copied().filter(|&it| it != "role").chain(["data"]);
    own.map(move |own| (format!("{party}_{own}"), own))
}

/// How the placeholders of a role begin: `order_api` for `order-api`.
pub(super) fn prefix(role: &str) -> String {
    role.replace('-', "_")
}

/// A definition's settings for filling in placeholders.
#[derive(Clone, Debug)]
pub(super) struct Placeholders {
    /// The template for one peer, and the separator between two.
    pub(super) peer: Template,
    pub(super) separator: String,
    /// The number by which nodes call the first one.
    pub(super) first_number: usize,
    /// The names of further ports.
    pub(super) ports: Vec<String>,
    /// The definition's directory.
    pub(super) folder: String,
    /// Where the system's software may be installed.
    pub(super) installation: String,
    pub(super) roles: &'static [Role],
    /// For each role, what comes before and after the address in its URL.
    pub(super) urls: Vec<[String; 2]>,
}

/// The node for which placeholders are filled in.
#[derive(Clone, Copy)]
pub(super) struct NodeContext<'a> {
    pub(super) cluster: &'a [Node],
    pub(super) node: &'a Node,
    pub(super) data: &'a Path,
    pub(super) shared: &'a Path,
    pub(super) saved: &'a Saved,
}

impl Placeholders {
    /// The words of a command, with its placeholders filled in. `{peers}` by itself becomes as many words as it has.
    pub(super) fn words(&self, command: &[Template], context: NodeContext<'_>) -> Vec<String> {
        let mut words = Vec::new();
        for word in command {
            let text = self.text(word, context);
            let is_list = self.lists().any(|list| word.is_only(&list));
            if is_list && self.separator.trim().is_empty() {
                words.extend(template::words(&text).unwrap_or_else(|_| vec![text]));
            } else {
                words.push(text);
            }
        }
        words
    }

    /// The node that a status or a refusal means by this text.
    pub(super) fn identify(&self, cluster: &[Node], text: &str) -> Option<usize> {
        identify(cluster, self.first_number, text)
    }

    /// The placeholders that stand for several nodes.
    fn lists(&self) -> impl Iterator<Item = String> {
        let of_roles = self
            .roles
            .iter()
            .map(|role| format!("{}_cluster", prefix(role.name)));
        of_roles.chain(["peers", "cluster", MEMBERS].map(str::to_owned))
    }

    /// A value that is not saved yet is empty.
    pub(super) fn text(&self, template: &Template, context: NodeContext<'_>) -> String {
        template.fill(|name, form| formed(self.value(name, context).unwrap_or_default(), form))
    }

    /// The value of a placeholder, if there is one of this name.
    pub(super) fn value(&self, name: &str, context: NodeContext<'_>) -> Option<String> {
        let NodeContext {
            cluster, node, saved, ..
        } = context;
        let role = name.strip_suffix("_cluster");
        let role = role.and_then(|role| self.roles.iter().position(|known| prefix(known.name) == role));
        Some(match name {
            "data" => context.data.display().to_string(),
            "shared" => context.shared.display().to_string(),
            "nodes" => cluster.len().to_string(),
            "advertised_address" => node.client.to_string(),
            "advertised_peer_address" => node.peer.to_string(),
            "peers" => self.list(cluster, |at| cluster[at].name != node.name),
            "cluster" => self.list(cluster, |_| true),
            _ if role.is_some() => self.list(cluster, |at| Role::of(self.roles, at) == role),
            _ if saved.contains_key(name) => saved[name].clone(),
            _ if OF_FIRST.contains(&name) => {
                let first = cluster.first()?;
                self.word(
                    cluster,
                    first,
                    [first.client, first.peer],
                    name.strip_prefix("first_")?,
                )?
            }
            _ => (self.of_definition(name))
                .or_else(|| self.word(cluster, node, [node.client_listen, node.peer_listen], name))
                .or_else(|| self.of_role(cluster, name))?,
        })
    }

    /// The value of a placeholder such as `{db_host}`, which is about the first node of a role.
    fn of_role(&self, cluster: &[Node], name: &str) -> Option<String> {
        let (role, part) = name.rsplit_once('_')?;
        let role = self.roles.iter().position(|known| prefix(known.name) == role)?;
        let node = cluster[Role::members(self.roles, role, cluster.len())].first()?;
        match (part, &self.urls[role]) {
            ("url", [before, after]) => Some(format!("{before}{}{after}", node.client)),
            _ => self.word(cluster, node, [node.client, node.peer], part),
        }
    }

    /// The value of one of the placeholders in [`OF_DEFINITION`].
    pub(super) fn of_definition(&self, name: &str) -> Option<String> {
        match name {
            "folder" => Some(self.folder.clone()),
            "installation" => Some(self.installation.clone()),
            _ => None,
        }
    }

    /// The nodes with these indexes, with their advertised addresses.
    pub(super) fn list(&self, cluster: &[Node], is_listed: impl Fn(usize) -> bool) -> String {
        let listed = (0..cluster.len())
            .filter(|&at| is_listed(at))
            .map(|at| &cluster[at]);
        let listed = listed.map(|node| {
            let addresses = [node.client, node.peer];
            self.peer.fill(|name, form| {
                formed(
                    self.word(cluster, node, addresses, name).unwrap_or_default(),
                    form,
                )
            })
        });
        listed.collect::<Vec<_>>().join(&self.separator)
    }

    /// The value of one of the placeholders in [`OF_PEER`], or of a further port.
    fn word(
        &self,
        cluster: &[Node],
        node: &Node,
        [client, peer]: [SocketAddr; 2],
        name: &str,
    ) -> Option<String> {
        let number = || cluster.iter().position(|other| other.name == node.name);
        Some(match name {
            "name" => node.name.clone(),
            "number" => number().map_or(0, |number| number + 1).to_string(),
            "index" => number().unwrap_or(0).to_string(),
            "role_index" => {
                let first_of = |role| Role::members(self.roles, role, cluster.len()).start;
                number()
                    .map_or(0, |at| at - Role::of(self.roles, at).map_or(0, first_of))
                    .to_string()
            }
            "host" => client.ip().to_string(),
            "port" => client.port().to_string(),
            "address" => client.to_string(),
            "peer_port" => peer.port().to_string(),
            "peer_address" => peer.to_string(),
            "role" => (number().and_then(|at| Role::of(self.roles, at)))
                .map_or_else(String::new, |role| self.roles[role].name.to_owned()),
            further => {
                let of = |port: &String| further.strip_prefix(port.as_str()) == Some("_port");
                (usize::from(FIRST_PORT) + self.ports.iter().position(of)?).to_string()
            }
        })
    }
}

pub(super) fn formed(text: String, form: Encoding) -> Cow<'static, str> {
    match form {
        Encoding::Plain | Encoding::Path => text.into(),
        Encoding::Base64 => super::call_client::base64(&text).into(),
    }
}

/// Identifies a node by its name, one of its addresses, or its number, counted from `first`.
pub(super) fn identify(cluster: &[Node], first: usize, text: &str) -> Option<usize> {
    let numbered = || (0..cluster.len()).find(|node| text.trim() == (node + first).to_string());
    named(cluster, text).or_else(numbered)
}

/// Identifies a node by its name, by one of its addresses, or by its host if no other node is there.
pub(super) fn named(cluster: &[Node], text: &str) -> Option<usize> {
    let text = text.trim();
    let is_at = |address: &std::net::SocketAddr| {
        let address = address.to_string();
        text.split(['/', '@', '=', ',', ' ']).any(|part| part == address)
    };
    let is_meant = |node: &Node| {
        text == node.name
            || [node.client, node.client_listen, node.peer, node.peer_listen]
                .iter()
                .any(is_at)
    };
    let mut at_host = (0..cluster.len()).filter(|&node| cluster[node].client.ip().to_string() == text);
    let alone = at_host.next().filter(|_| at_host.next().is_none());
    // Where nodes share a host, none moves, and that port may be anybody's.
    let has_moved = |node: &Node| {
        is_at(&node.moved().peer) && cluster.iter().filter(|it| it.peer.ip() == node.peer.ip()).count() == 1
    };
    cluster
        .iter()
        .position(is_meant)
        .or(alone)
        .or_else(|| cluster.iter().position(has_moved))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_are_written_as_the_system_wants_them() {
        let cluster = crate::tests::cluster();
        let text = |peer: &str, separator: &str, command: &str| {
            let names = [OF_PEER, OF_NODE, &["gossip_port", "voter_cluster"]].concat();
            let placeholders = Placeholders {
                first_number: 1,
                peer: Template::parse(peer, &names).unwrap(),
                separator: separator.into(),
                ports: vec!["gossip".into()],
                folder: "/home/me".into(),
                installation: "/opt".into(),
                roles: const { &[Role::new("voter", Some(2)), Role::new("reader", None)] },
                urls: Vec::new(),
            };
            let words = template::words(command).unwrap();
            let words: Vec<_> = words
                .iter()
                .map(|word| Template::parse(word, &names).unwrap())
                .collect();
            let context = NodeContext {
                cluster: &cluster,
                node: &cluster[1],
                data: Path::new("/runs/1/n2"),
                shared: Path::new("/runs/1/shared"),
                saved: &Saved::new(),
            };
            placeholders.words(&words, context).join("|")
        };
        assert_eq!(
            text(
                "{name}=http://{peer_address}",
                ",",
                "etcd --all {cluster} --data {data}/db"
            ),
            "etcd|--all|n1=http://10.0.0.1:7000,n2=http://10.0.0.2:7000,n3=http://10.0.0.3:7000|--data|/runs/1/n2/db"
        );
        assert_eq!(
            text(
                "--peer {number}@{host}:{gossip_port}",
                " ",
                "./kv --port {port} {peers}"
            ),
            "./kv|--port|8000|--peer|1@10.0.0.1:9000|--peer|3@10.0.0.3:9000"
        );
        assert_eq!(
            text(
                "{name}:{role}",
                " ",
                "{installation}/kv {role} {voter_cluster} -- {peers} {shared}"
            ),
            "/opt/kv|voter|n1:voter|n2:voter|--|n1:voter|n3:reader|/runs/1/shared"
        );
    }
}
