//! One client program that serves all clients of a cluster, and answers requests in any order, by their `id`.
//!
//! It is not replaced after a timeout or an `info`: a late answer can be told from others by its `id`. If it ends, the next request
//! starts it again, and its clients end with an `info`, because what they knew is gone.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value as Json, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::program_client::{self, RESTART_PAUSE};
use super::program_response::{self, Interpreter};
use super::validated::Clients;
use super::{DefinedTarget, spawn_command};
use crate::client_skeleton::OpError;
use crate::http::HttpResponse;
use crate::{BoxFuture, Client, ClientOptions, Completion, Node, Request, Target, lock};

/// How many requests may wait for a program that does not read.
const QUEUE: usize = 4096;
/// A longer line ends the program.
const LINE_BYTES_MAX: u64 = program_client::LINE_BYTES_MAX;
/// A request tells the program this share of its time, so that the program's own timeout is still reported.
const TIMEOUT_SHARE: f64 = 0.9;

/// The program of a cluster, once it was started.
#[derive(Default)]
pub(super) struct SharedProgram(Mutex<Option<Arc<Running>>>);

/// A running program, which is killed when this is dropped.
pub(super) struct Running {
    child: Child,
    lines: mpsc::Sender<String>,
    requests: Arc<Mutex<Requests>>,
}

struct Requests {
    last_id: u64,
    waiting: BTreeMap<u64, oneshot::Sender<Vec<u8>>>,
    has_ended: bool,
}

impl DefinedTarget {
    /// The shared program, which is started if it does not run.
    pub(super) fn running_program(&self, cluster: &[Node]) -> Result<Arc<Running>, OpError> {
        let mut slot = lock(&self.state.program.0);
        if let Some(running) = slot.as_ref().filter(|running| !running.has_ended()) {
            return Ok(Arc::clone(running));
        }
        let Clients::SharedProgram(command) = &self.definition.clients else {
            return Err(OpError::Definite("there is no shared client program".into()));
        };
        let started = program_client::start(
            &self.program_spec(command, cluster, 0),
            self.clients_log(&cluster[0]),
        );
        let (child, stdin, stdout) =
            started.map_err(|error| OpError::Definite(format!("the client can't be started: {error}")))?;
        let requests = Arc::new(Mutex::new(Requests {
            last_id: program_client::first_id(),
            waiting: BTreeMap::new(),
            has_ended: false,
        }));
        let (lines, queued) = mpsc::channel(QUEUE);
        tokio::spawn(write(stdin, queued));
        tokio::spawn(read(stdout, Arc::clone(&requests)));
        Ok(Arc::clone(slot.insert(Arc::new(Running {
            child,
            lines,
            requests,
        }))))
    }
}

async fn write(mut stdin: ChildStdin, mut lines: mpsc::Receiver<String>) {
    while let Some(line) = lines.recv().await
        && stdin.write_all(line.as_bytes()).await.is_ok()
    {}
}

async fn read(stdout: ChildStdout, requests: Arc<Mutex<Requests>>) {
    let mut stdout = BufReader::new(stdout);
    loop {
        let mut line = Vec::new();
        let read = (&mut stdout)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .await;
        if read.is_err() || line.last() != Some(&b'\n') {
            break;
        }
        // Other lines are answers that nobody awaits any more, or what a driver has logged.
        let mut requests = lock(&requests);
        if let Some(waiting) = ids(&line).into_iter().find_map(|id| requests.waiting.remove(&id)) {
            let _ = waiting.send(line);
        }
    }
    // A program that always fails must not be restarted in a tight loop.
    sleep(RESTART_PAUSE).await;
    let mut requests = lock(&requests);
    requests.has_ended = true;
    requests.waiting.clear();
}

/// The numbers after `"id":` in a line. It is not parsed: one with a damaged value in it must still reach its operation.
fn ids(line: &[u8]) -> Vec<u64> {
    let number = |rest: &str| {
        let rest = rest.trim_start().strip_prefix(':')?.trim_start();
        rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
    };
    String::from_utf8_lossy(line)
        .split("\"id\"")
        .skip(1)
        .filter_map(number)
        .collect()
}

impl Running {
    fn has_ended(&self) -> bool {
        lock(&self.requests).has_ended
    }

    /// Sends a request with a new `id`. Returns that, and where the answer arrives.
    fn send(&self, request: &mut Json) -> Result<(u64, oneshot::Receiver<Vec<u8>>), OpError> {
        let mut requests = lock(&self.requests);
        requests.last_id += 1;
        let (id, (sender, answer)) = (requests.last_id, oneshot::channel());
        request["id"] = id.into();
        if requests.has_ended || self.lines.try_send(format!("{request}\n")).is_err() {
            return Err(OpError::Definite(
                "the client program reads no more; see clients.log".into(),
            ));
        }
        requests.waiting.retain(|_, waiting| !waiting.is_closed());
        requests.waiting.insert(id, sender);
        Ok((id, answer))
    }

    /// Gives the program this `time`, and waits for its answer up to the `limit`.
    async fn ask(
        &self,
        request: &mut Json,
        time: Duration,
        limit: Duration,
    ) -> Result<(u64, Vec<u8>), OpError> {
        request["timeout_ms"] = u64::try_from(time.mul_f64(TIMEOUT_SHARE).as_millis())
            .unwrap_or(u64::MAX)
            .into();
        let (id, answer) = self.send(request)?;
        match timeout(limit, answer).await {
            Ok(Ok(line)) => Ok((id, line)),
            Ok(Err(_)) => Err(OpError::Indefinite(ENDED.into())),
            Err(_) => Err(OpError::Indefinite("the client did not answer in time".into())),
        }
    }

    /// Asks for something that is no operation.
    pub(super) async fn query(&self, mut request: Json, time: Duration) -> Result<HttpResponse, OpError> {
        let (_, line) = self.ask(&mut request, time, time).await?;
        Ok(program_response::response(&line))
    }
}

const ENDED: &str = "the client program has ended; see clients.log";

impl Drop for Running {
    fn drop(&mut self) {
        spawn_command::kill(&mut self.child);
    }
}

/// One of the clients that the program serves.
pub(super) struct SharedClient {
    target: DefinedTarget,
    interpreter: Interpreter,
    timeout: Duration,
    /// How long an answer is awaited. The program may ignore its timeout.
    limit: Duration,
    /// The members that each of its requests has.
    common: Json,
    /// The program that was asked to open it.
    program: Option<Arc<Running>>,
    /// How that went.
    opened: Option<Result<(), String>>,
}

impl SharedClient {
    pub(super) fn new(
        target: DefinedTarget,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> SharedClient {
        SharedClient {
            interpreter: target.interpreter(options, cluster),
            target,
            timeout: options.timeout,
            limit: options.timeout,
            common: json!({
                "client": name, "node": cluster[node].name, "address": cluster[node].client,
                "object": options.object, "reads": super::client_launch::reads(options),
            }),
            program: None,
            opened: None,
        }
    }

    fn request(&self, f: &str) -> Json {
        let mut request = self.common.clone();
        request["f"] = f.into();
        request
    }

    async fn open(&mut self) -> Result<(), String> {
        let program = self.target.running_program(&self.interpreter.cluster)?;
        let program = Arc::clone(self.program.insert(program));
        program
            .query(self.request("open"), self.target.facts().start_limit)
            .await?
            .content()?;
        Ok(())
    }

    async fn get_ready(&mut self) {
        if self.opened.is_none() {
            self.opened = Some(self.open().await);
        }
    }

    async fn perform_op(&mut self, request: Request<'_>) -> Result<Completion, OpError> {
        self.get_ready().await;
        if let Some(Err(why)) = self.opened.take_if(|opened| opened.is_err()) {
            sleep(RESTART_PAUSE).await;
            return Err(OpError::Definite(format!(
                "{}, because the client did not open: {why}",
                partita_history::Cause::NotSent
            )));
        }
        let program = self.program.as_ref().filter(|program| !program.has_ended());
        let program = program.ok_or_else(|| OpError::Indefinite(ENDED.into()))?;
        let mut asked = self.request(request.f);
        (asked["key"], asked["value"]) = (json!(request.key), json!(request.value));
        let answer = program.ask(&mut asked, self.timeout, self.limit).await;
        self.target.state.exchanges.note(|| match &answer {
            Ok((_, line)) => (asked.to_string(), String::from_utf8_lossy(line).trim().to_owned()),
            Err(error) => (asked.to_string(), error.clone().into()),
        });
        if let Err(OpError::Definite(_)) = answer {
            sleep(RESTART_PAUSE).await;
        }
        let (id, line) = answer?;
        self.interpreter.interpret(id, request, &line)
    }
}

impl Client for SharedClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(
            async move { (self.perform_op(request).await).unwrap_or_else(|error| error.complete(request)) },
        )
    }

    fn ready(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(self.get_ready())
    }

    /// The program may look for the leader, as drivers do.
    fn asks_its_own_node(&self) -> bool {
        false
    }

    fn await_late_answers(&mut self, limit: Duration) -> bool {
        self.limit = limit;
        true
    }
}

impl Drop for SharedClient {
    fn drop(&mut self) {
        if let Some(program) = &self.program {
            let _ = program.send(&mut self.request("close"));
        }
    }
}

#[cfg(test)]
mod tests;
