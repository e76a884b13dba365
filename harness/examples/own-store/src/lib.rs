//! How Partita starts the store of `own-store-server`, and talks to it.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use partita::target::*;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

/// The store.
pub struct OwnStore {
    /// The program of a node: its path, or its name beside our own program.
    pub server: &'static str,
}

impl Target for OwnStore {
    fn name(&self) -> &'static str {
        "own-store"
    }

    fn summary(&self) -> &'static str {
        "a store whose first node keeps everything"
    }

    fn functions(&self, object: &str) -> &'static [&'static str] {
        match object {
            "register" => &["read", "write"],
            _ => &[],
        }
    }

    fn facts(&self) -> TargetFacts<'_> {
        let mut facts = TargetFacts::default();
        facts.reads_locally = true;
        // No other node takes over from the first.
        facts.has_majorities = false;
        facts
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let beside = || options.own_program.with_file_name(self.server);
        let path = options.binary.clone().unwrap_or_else(beside);
        if !path.is_file() {
            return Err(format!("there is no `{}`: run `cargo build`", path.display()));
        }
        Ok(Program {
            path,
            version: env!("CARGO_PKG_VERSION").into(),
        })
    }

    fn command(
        &self,
        program: &Program,
        _: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        _: Start,
    ) -> Vec<String> {
        let mut command = vec![
            program.path.display().to_string(),
            data.display().to_string(),
            node.peer_listen.to_string(),
            node.client_listen.to_string(),
        ];
        if node.name != cluster[0].name {
            command.push(cluster[0].peer.to_string());
        }
        command
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        _: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        Ok(Box::new(StoreClient {
            server: cluster[node].client,
            options,
            connection: None,
        }))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(StoreObserver {
            nodes: cluster.to_vec(),
            source,
            timeout,
        }))
    }
}

struct StoreClient {
    server: SocketAddr,
    options: ClientOptions,
    connection: Option<BufReader<TcpStream>>,
}

impl Client for StoreClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(async move {
            let patience = self.options.timeout;
            let connection = match self.connection.take() {
                Some(connection) => Ok(Ok(connection)),
                None => timeout(patience, connect(self.server, None)).await,
            };
            // Nothing was sent yet, so nothing can have happened.
            let Ok(Ok(mut connection)) = connection else {
                return Completion::refused(request, "no connection");
            };
            let key = request.key.unwrap_or(&Value::Null);
            let line = match (request.f, self.options.reads) {
                ("write", _) => format!("put {key} {}", request.value),
                (_, Reads::Linearizable) => format!("get {key}"),
                (_, Reads::Local) => format!("cached {key}"),
            };
            // From here on, whatever goes wrong leaves open whether it happened.
            let answer = match timeout(patience, ask(&mut connection, &line)).await {
                Ok(Ok(answer)) => answer,
                Ok(Err(error)) => return Completion::unknown(request, error.to_string()),
                Err(_) => return Completion::unknown(request, "timed out"),
            };
            self.connection = Some(connection);
            match answer.as_str() {
                "refused" => Completion::refused(request, answer),
                "done" => Completion::ok(request.value.clone()),
                "null" => Completion::ok(Value::Null),
                value => match value.parse::<i64>() {
                    Ok(value) => Completion::ok(value.into()),
                    Err(_) => Completion::unknown(request, answer),
                },
            }
        })
    }
}

struct StoreObserver {
    nodes: Vec<Node>,
    source: Option<IpAddr>,
    timeout: Duration,
}

impl Observer for StoreObserver {
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(async move {
            let asked = async {
                let mut connection = connect(self.nodes[node].control, self.source).await?;
                ask(&mut connection, "role").await
            };
            let role = timeout(self.timeout, asked)
                .await
                .map_err(|late| late.to_string())?;
            Ok(Status {
                role: role.map_err(|error| error.to_string())?,
                leader: Some(self.nodes[0].name.clone()),
                ..Status::default()
            })
        })
    }
}

async fn connect(server: SocketAddr, source: Option<IpAddr>) -> std::io::Result<BufReader<TcpStream>> {
    let socket = TcpSocket::new_v4()?;
    if let Some(source) = source {
        socket.bind((source, 0).into())?;
    }
    Ok(BufReader::new(socket.connect(server).await?))
}

/// Sends a line, and returns the answer.
async fn ask(connection: &mut BufReader<TcpStream>, line: &str) -> std::io::Result<String> {
    connection.write_all(format!("{line}\n").as_bytes()).await?;
    let mut answer = String::new();
    connection.read_line(&mut answer).await?;
    let answer = answer.strip_suffix('\n').ok_or(ErrorKind::UnexpectedEof)?;
    Ok(answer.to_owned())
}
