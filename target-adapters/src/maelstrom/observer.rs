//! Asks bridges whether their nodes are up, and provides the services.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::diagnostics::Diagnostics;
use super::message::{Hello, Message};
use super::services::Services;
use crate::client_skeleton::within;
use crate::{BoxFuture, Node, Observer, Status, lock, tcp};

/// How long to wait before a bridge that does not answer is tried again.
const RETRY: Duration = Duration::from_millis(50);

pub(super) struct MaelstromObserver {
    nodes: Vec<SocketAddr>,
    source: Option<IpAddr>,
    timeout: Duration,
    /// One task a node, which answers its calls of services. They end with the observer.
    _services: JoinSet<()>,
}

impl MaelstromObserver {
    pub(super) fn new(
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
        remarks: &Arc<Diagnostics>,
    ) -> MaelstromObserver {
        let nodes: Vec<_> = cluster.iter().map(|node| node.control).collect();
        let services = Arc::new(Mutex::new(Services::default()));
        let serve = |&node| serve(node, source, Arc::clone(&services), Arc::clone(remarks));
        MaelstromObserver {
            _services: nodes.iter().map(serve).collect(),
            nodes,
            source,
            timeout,
        }
    }

    async fn ask(&self, node: usize) -> std::io::Result<Status> {
        let mut stream = tcp::connect(self.nodes[node], self.source).await?;
        stream.write_all(&line(&Hello::Status)).await?;
        let mut answer = String::new();
        BufReader::new(stream).read_line(&mut answer).await?;
        match answer.trim() {
            "" => Err(std::io::Error::other("the node has not answered `init` yet")),
            role => Ok(Status {
                role: role.to_owned(),
                ..Status::default()
            }),
        }
    }
}

impl Observer for MaelstromObserver {
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(within(self.timeout, self.ask(node)))
    }
}

pub(super) fn line(hello: &Hello) -> Vec<u8> {
    let mut line = serde_json::to_vec(hello).unwrap_or_default();
    line.push(b'\n');
    line
}

/// Answers the calls of one node and takes its bridge's reports, through all its restarts.
async fn serve(
    node: SocketAddr,
    source: Option<IpAddr>,
    services: Arc<Mutex<Services>>,
    remarks: Arc<Diagnostics>,
) {
    loop {
        // A node that is gone says so by closing the connection. There is nothing to report: it will call again.
        let _ = serve_once(node, source, &services, &remarks).await;
        sleep(RETRY).await;
    }
}

async fn serve_once(
    node: SocketAddr,
    source: Option<IpAddr>,
    services: &Mutex<Services>,
    remarks: &Diagnostics,
) -> std::io::Result<()> {
    let (reader, mut writer) = tcp::connect(node, source).await?.into_split();
    writer.write_all(&line(&Hello::Services)).await?;
    let mut lines = BufReader::new(reader).lines();
    while let Some(line) = lines.next_line().await? {
        let Ok(call) = serde_json::from_str::<Message>(&line) else {
            remarks.add(serde_json::from_str(&line)?);
            continue;
        };
        let answer = lock(services).answer(&call);
        if let Some(answer) = answer {
            writer.write_all(answer.line().as_bytes()).await?;
        }
    }
    Ok(())
}
