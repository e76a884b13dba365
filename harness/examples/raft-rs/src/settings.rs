//! Reads what `cluster.toml` passes to a node.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;

use crate::Result;

pub struct Settings {
    pub number: u64,
    pub joins: bool,
    pub address: SocketAddr,
    pub peer_address: SocketAddr,
    /// The other nodes, by their numbers.
    pub peers: BTreeMap<u64, SocketAddr>,
    pub data: PathBuf,
    pub shared: PathBuf,
    pub pre_vote: bool,
    pub batch_bytes: u64,
    pub snapshot_interval: u64,
    pub joint: bool,
}

impl Settings {
    pub fn from_environment() -> Result<Self> {
        let mut peers = BTreeMap::new();
        for peer in variable::<String>("PEERS")?.split_terminator(',') {
            let (number, address) = peer.split_once('=').ok_or("a peer must be NUMBER=ADDRESS")?;
            peers.insert(number.parse()?, address.parse()?);
        }
        Ok(Self {
            number: variable("NUMBER")?,
            joins: std::env::args().any(|argument| argument == "--join"),
            address: variable("ADDRESS")?,
            peer_address: variable("PEER_ADDRESS")?,
            peers,
            data: variable("DATA")?,
            shared: variable("SHARED")?,
            pre_vote: variable("PRE_VOTE")?,
            batch_bytes: variable("BATCH_BYTES")?,
            snapshot_interval: variable("SNAPSHOT_INTERVAL")?,
            joint: variable("JOINT")?,
        })
    }
}

fn variable<T: FromStr>(name: &str) -> Result<T> {
    let value = std::env::var(name).ok().and_then(|text| text.parse().ok());
    value.ok_or_else(|| format!("the environment has no valid {name}").into())
}
