//! Parses and prints one value of `--attach`: an address, a container or a selector.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

use partita_nemesis::containers::Name;
use serde::{Deserialize, Serialize};

/// A node that already runs, as in `n1=127.0.0.1:2379`; or a selector, until it is replaced by the nodes that it finds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) enum AttachedNode {
    Address {
        node: String,
        address: SocketAddr,
        /// The name by which the address was given. It is looked up each time that a plan is read.
        host: Option<String>,
    },
    Container(String, Name),
    Selector(String),
}

impl AttachedNode {
    pub(super) fn node(&self) -> &str {
        match self {
            AttachedNode::Address { node, .. }
            | AttachedNode::Container(node, _)
            | AttachedNode::Selector(node) => node,
        }
    }
}

impl FromStr for AttachedNode {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if Name::is_selector(text) {
            return Ok(AttachedNode::Selector(text.to_owned()));
        }
        let (node, place) = (text.split_once('=')).ok_or(
            "expected a name and an address or a container, as in n1=127.0.0.1:2379 or n1=docker:etcd1",
        )?;
        if Name::is_meant(place) {
            return Ok(AttachedNode::Container(node.to_owned(), place.parse()?));
        }
        let (node, (address, host)) = (node.to_owned(), partita_targets::resolve(place)?);
        Ok(AttachedNode::Address { node, address, host })
    }
}

impl TryFrom<String> for AttachedNode {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl fmt::Display for AttachedNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AttachedNode::Address {
                node,
                address,
                host: Some(host),
            } => write!(f, "{node}={host}:{}", address.port()),
            AttachedNode::Address {
                node,
                address,
                host: None,
            } => write!(f, "{node}={address}"),
            AttachedNode::Container(node, name) => write!(f, "{node}={name}"),
            AttachedNode::Selector(text) => f.write_str(text),
        }
    }
}

impl From<AttachedNode> for String {
    fn from(attached: AttachedNode) -> String {
        attached.to_string()
    }
}
