//! The values of a node's placeholders: its name, addresses, directory and peers.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::path::Path;

use super::template::{self, Encoding, Template};
use crate::Node;

/// The placeholders for one of the peers.
pub(super) const OF_PEER: &[&str] = &[
    "name",
    "number",
    "host",
    "port",
    "address",
    "peer_port",
    "peer_address",
];
/// The further placeholders for the node itself.
pub(super) const OF_NODE: &[&str] = &[
    "advertised_address",
    "advertised_peer_address",
    "data",
    "folder",
    "nodes",
    "peers",
    "cluster",
];
/// Ports beyond the two that every node has are numbered from here.
const FIRST_PORT: u16 = 9_000;

/// A definition's settings for filling in placeholders.
#[derive(Clone, Debug)]
pub(super) struct Placeholders {
    /// The template for one peer, and the separator between two.
    pub(super) peer: Template,
    pub(super) separator: String,
    /// The names of further ports.
    pub(super) ports: Vec<String>,
    /// The definition's directory.
    pub(super) folder: String,
}

/// The node for which placeholders are filled in.
#[derive(Clone, Copy)]
pub(super) struct NodeContext<'a> {
    pub(super) cluster: &'a [Node],
    pub(super) node: &'a Node,
    pub(super) data: &'a Path,
}

impl Placeholders {
    /// The words of a command, with its placeholders filled in. `{peers}` by itself becomes as many words as it has.
    pub(super) fn words(&self, command: &[Template], context: NodeContext<'_>) -> Vec<String> {
        let mut words = Vec::new();
        for word in command {
            let text = self.text(word, context);
            let is_list = word.is_only("peers") || word.is_only("cluster");
            if is_list && self.separator.trim().is_empty() {
                words.extend(template::words(&text).unwrap_or_else(|_| vec![text]));
            } else {
                words.push(text);
            }
        }
        words
    }

    pub(super) fn text(&self, template: &Template, context: NodeContext<'_>) -> String {
        let NodeContext { cluster, node, data } = context;
        template.fill(|name, form| {
            let text = match name {
                "data" => data.display().to_string(),
                "folder" => self.folder.clone(),
                "nodes" => cluster.len().to_string(),
                "advertised_address" => node.client.to_string(),
                "advertised_peer_address" => node.peer.to_string(),
                "peers" => self.list(cluster, Some(node)),
                "cluster" => self.list(cluster, None),
                name => self.word(cluster, node, [node.client_listen, node.peer_listen], name),
            };
            formed(text, form)
        })
    }

    /// All nodes except `but`, with their advertised addresses.
    fn list(&self, cluster: &[Node], but: Option<&Node>) -> String {
        let listed = cluster
            .iter()
            .filter(|node| but.is_none_or(|but| but.name != node.name));
        let listed = listed.map(|node| {
            let addresses = [node.client, node.peer];
            self.peer
                .fill(|name, form| formed(self.word(cluster, node, addresses, name), form))
        });
        listed.collect::<Vec<_>>().join(&self.separator)
    }

    /// The value of one of the placeholders in [`OF_PEER`], or of a further port.
    fn word(&self, cluster: &[Node], node: &Node, [client, peer]: [SocketAddr; 2], name: &str) -> String {
        let number = || cluster.iter().position(|other| other.name == node.name);
        match name {
            "name" => node.name.clone(),
            "number" => number().map_or(0, |number| number + 1).to_string(),
            "host" => client.ip().to_string(),
            "port" => client.port().to_string(),
            "address" => client.to_string(),
            "peer_port" => peer.port().to_string(),
            "peer_address" => peer.to_string(),
            further => {
                let of = |port: &String| further.strip_prefix(port.as_str()) == Some("_port");
                let port = self.ports.iter().position(of).unwrap_or_default();
                (usize::from(FIRST_PORT) + port).to_string()
            }
        }
    }
}

fn formed(text: String, form: Encoding) -> Cow<'static, str> {
    match form {
        Encoding::Plain => text.into(),
        Encoding::Base64 => super::http_client::base64(&text).into(),
    }
}

/// Identifies a node by its name, by one of its addresses, or by its host if no other node is there.
pub(super) fn named(cluster: &[Node], text: &str) -> Option<usize> {
    let text = text.trim();
    let is_at = |address: &std::net::SocketAddr| {
        let address = address.to_string();
        text.split(['/', '@', '=', ',']).any(|part| part == address)
    };
    let is_meant = |node: &Node| {
        text == node.name
            || [node.client, node.client_listen, node.peer, node.peer_listen]
                .iter()
                .any(is_at)
    };
    let mut at_host = (0..cluster.len()).filter(|&node| cluster[node].client.ip().to_string() == text);
    let alone = at_host.next().filter(|_| at_host.next().is_none());
    cluster.iter().position(is_meant).or(alone)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_are_written_as_the_system_wants_them() {
        let cluster = crate::tests::cluster();
        let text = |peer: &str, separator: &str, command: &str| {
            let names = [OF_PEER, OF_NODE, &["gossip_port"]].concat();
            let placeholders = Placeholders {
                peer: Template::parse(peer, &names).unwrap(),
                separator: separator.into(),
                ports: vec!["gossip".into()],
                folder: "/home/me".into(),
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
    }
}
