//! Clients that are external programs: one JSON request per line on stdin, one JSON response per line on stdout.
//!
//! A program is trusted only with the meaning of its responses. One that times out, answers the wrong request, or writes
//! without end is killed. Its operation may then have happened, and a new process replaces it.
//!
//! A program need not announce that it is ready. Every request begins with `{`, so that byte is sent ahead: once the program
//! has read it, it is waiting for the rest.

use std::fs::File;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use partita_history::{Outcome, Value, object};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout};
use tokio::time::{Instant, sleep, timeout};

use super::extract_from_response;
use super::http_client::contains;
use super::placeholders;
use super::request_log::RequestLog;
use super::subprocess::{self, CommandSpec};
use crate::client_skeleton::OpError;
use crate::{BoxFuture, Client, Completion, Node, Request, kafka_micro_ops};

const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// A longer response is an error.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// How much of the stderr of a node's clients is kept, in bytes.
const STDERR_BYTES_MAX: u64 = 10 << 20;
/// How long to wait after a program failed, so that one that always fails does not spin.
const RESTART_PAUSE: Duration = Duration::from_millis(100);

/// How to start a client's program.
pub(super) struct Launch {
    pub(super) command_spec: CommandSpec,
    /// Where its standard error goes.
    pub(super) log: Option<PathBuf>,
    /// How long it may take to begin to read: some drivers load slowly.
    pub(super) limit: Duration,
    pub(super) behavior: Arc<ReadBehavior>,
}

/// What has been observed about a definition's client programs.
#[derive(Debug, Default)]
pub(super) struct ReadBehavior {
    /// One has answered an operation whose first byte was sent ahead.
    waits_for_the_rest: AtomicBool,
    /// One has not. It may treat the result of a single `read` as a whole line.
    stumbled: AtomicBool,
    /// One has reported the value that a refused compare-and-set observed.
    has_observed: AtomicBool,
}

impl ReadBehavior {
    fn bears_a_byte_ahead(&self) -> bool {
        self.waits_for_the_rest.load(Relaxed) || !self.stumbled.load(Relaxed)
    }
}

pub(super) struct ProgramClient {
    object: &'static str,
    timeout: Duration,
    cluster: Vec<Node>,
    start: Launch,
    running: Option<Running>,
    exchanges: Arc<RequestLog>,
}

struct Running {
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
    /// The deadline for its first read; `None` once it has been sent an operation.
    starts_until: Option<Instant>,
    /// Was the first byte of the next operation sent ahead?
    is_ahead: bool,
    /// The id of the last request. It starts at random, so that a program can't answer ahead.
    id: u64,
}

#[derive(Serialize)]
struct ProgramRequest<'a> {
    id: u64,
    object: &'a str,
    f: &'a str,
    key: Option<&'a Value>,
    value: &'a Value,
}

#[derive(Deserialize)]
struct ProgramResponse {
    id: u64,
    #[serde(rename = "type")]
    outcome: Outcome,
    #[serde(default, deserialize_with = "crate::http::present")]
    value: Option<Json>,
    #[serde(default, deserialize_with = "crate::http::present")]
    observed: Option<Json>,
    error: Option<Json>,
    /// The node that answered it.
    node: Option<Json>,
}

impl ProgramClient {
    /// # Errors
    /// When the program can't be started.
    pub(super) fn new(
        object: &'static str,
        timeout: Duration,
        cluster: &[Node],
        start: Launch,
        exchanges: Arc<RequestLog>,
    ) -> io::Result<ProgramClient> {
        let running = Some(start.run()?);
        Ok(ProgramClient {
            object,
            timeout,
            cluster: cluster.to_vec(),
            start,
            running,
            exchanges,
        })
    }

    async fn get_ready(&mut self) {
        if self.running.is_none() {
            // If it can't be started, the next operation says why.
            self.running = self.start.run().ok();
        }
        if let Some(running) = &mut self.running
            && let Some(deadline) = running.starts_until
            && self.start.behavior.bears_a_byte_ahead()
        {
            running.is_ahead = running.is_ahead || running.write(b"{", RESTART_PAUSE).await.is_ok();
            // Any error shows up again, and is reported, with the operation.
            let _ = running.wait_until_read(deadline).await;
        }
    }

    async fn perform_op(&mut self, request: Request<'_>) -> Completion {
        // It has not received any operation, so a new process can take this one.
        if self.running.take_if(Running::has_stumbled).is_some() {
            self.start.behavior.stumbled.store(true, Relaxed);
        }
        let running = match self.running.take() {
            Some(running) => Ok(running),
            None => self.start.run(),
        };
        let mut running = match running {
            Ok(running) => running,
            Err(error) => {
                return Completion::refused(request, format!("the client can't be started: {error}"));
            }
        };
        running.id += 1;
        let asked = ProgramRequest {
            id: running.id,
            object: self.object,
            f: request.f,
            key: request.key,
            value: request.value,
        };
        let mut line = serde_json::to_vec(&asked).unwrap_or_default();
        line.push(b'\n');
        let was_ahead = std::mem::take(&mut running.is_ahead);
        let took_the_byte = was_ahead && !waits(&running.stdin);
        let answer = running.ask(&line[usize::from(was_ahead)..], self.timeout).await;
        self.exchanges.note(|| {
            let answer = match &answer {
                Ok(answer) => String::from_utf8_lossy(answer).trim().to_owned(),
                Err(error) => error.clone().into(),
            };
            (String::from_utf8_lossy(&line).trim().to_owned(), answer)
        });
        let judged = answer.and_then(|answer| self.interpret(running.id, request, &answer));
        match &judged {
            Ok(_) if was_ahead => self.start.behavior.waits_for_the_rest.store(true, Relaxed),
            // It may also end over that byte just before the rest is sent, and so never read the operation.
            Err(error) if took_the_byte || (was_ahead && matches!(error, OpError::Indefinite(_))) => {
                self.start.behavior.stumbled.store(true, Relaxed)
            }
            _ => {}
        }
        let completion = match judged {
            // A program that says `info` may still get the late response, and take it for the next one. So it is replaced.
            Ok(completion) if completion.outcome == Outcome::Info => return completion,
            Ok(completion) => completion,
            Err(error) => {
                drop(running);
                sleep(RESTART_PAUSE).await;
                return error.complete(request);
            }
        };
        self.running = Some(running);
        completion
    }

    /// What an answer says of the operation with this number.
    fn interpret(&self, id: u64, request: Request<'_>, line: &[u8]) -> Result<Completion, OpError> {
        let shown = || extract_from_response::shown(line);
        let answered: ProgramResponse = serde_json::from_slice(line).map_err(|error| {
            // A program that copies a corrupt value into its response verbatim breaks the JSON.
            let has_read = object::signature(request.f).returns_written
                && contains(line, id.to_string().as_bytes())
                && contains(line, b"\"ok\"");
            let kind = if has_read {
                Completion::NO_RESULT
            } else {
                Completion::UNCLEAR
            };
            OpError::Indefinite(format!("{kind}: the client answered `{}`: {error}", shown()))
        })?;
        if answered.id != id {
            let told = format!("the client answered `{}`, and was asked {id}", shown());
            return Err(OpError::Indefinite(told));
        }
        let error = answered.error.as_ref().map(extract_from_response::text);
        let error = error.unwrap_or_else(|| "the client does not say why".into());
        let node = answered.node.as_ref().and_then(Json::as_str);
        let node = node.and_then(|node| placeholders::named(&self.cluster, node));
        let node = node.map(|node| self.cluster[node].name.clone());
        let mut completion = match (answered.outcome, answered.observed) {
            (Outcome::Ok, _) => {
                extract_from_response::done(self.object, request, answered.value.as_ref(), line.trim_ascii())
            }
            (Outcome::Fail, Some(observed)) => {
                extract_from_response::refused(request, Some(&observed), &self.start.behavior.has_observed)
            }
            (Outcome::Fail, None) => Completion::refused(request, error),
            (Outcome::Info, _) => Completion::unknown(request, error),
        };
        // What a transaction on logs got before it was cut short is evidence, too.
        if let Some(partial) = answered.value.filter(|_| answered.outcome != Outcome::Ok)
            && self.object == object::LOG.name
            && request.f != "assign"
            && let Some(steps) =
                kafka_micro_ops::with_results(request.value, &extract_from_response::value(&partial), false)
        {
            completion.value = steps;
        }
        Ok(Completion { node, ..completion })
    }
}

impl Client for ProgramClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(self.perform_op(request))
    }

    fn ready(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(self.get_ready())
    }

    /// It may look for the leader, as drivers do.
    fn asks_its_own_node(&self) -> bool {
        false
    }
}

impl Running {
    /// Sends a line, and gives the line that comes back.
    async fn ask(&mut self, line: &[u8], patience: Duration) -> Result<Vec<u8>, OpError> {
        let starts_until = self.starts_until.take();
        if let Err(error) = self.write(line, patience).await {
            return Err(match self.ended(&error).await {
                OpError::Indefinite(why) if starts_until.is_some() => OpError::Definite(why),
                error => error,
            });
        }
        // The time of the first operation begins when the program is there to read it.
        if let Some(deadline) = starts_until {
            self.wait_until_read(deadline.max(Instant::now() + patience))
                .await?;
        }
        let mut answer = Vec::new();
        let mut limited = (&mut self.stdout).take(LINE_BYTES_MAX);
        match timeout(patience, limited.read_until(b'\n', &mut answer)).await {
            Err(_) => Err(OpError::Indefinite("the client did not answer in time".into())),
            Ok(Err(error)) => Err(self.ended(&error).await),
            Ok(Ok(_)) if answer.last() == Some(&b'\n') => Ok(answer),
            Ok(Ok(read)) if read as u64 == LINE_BYTES_MAX => Err(OpError::Indefinite(format!(
                "the client's answer is longer than {LINE_BYTES_MAX} bytes"
            ))),
            Ok(Ok(_)) => Err(self.ended(&io::ErrorKind::UnexpectedEof.into()).await),
        }
    }

    async fn write(&mut self, line: &[u8], patience: Duration) -> io::Result<()> {
        let written = timeout(patience, self.stdin.write_all(line)).await;
        written.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
    }

    /// Whether it read the byte that was sent ahead, and then exited or wrote something.
    fn has_stumbled(&mut self) -> bool {
        self.is_ahead
            && !waits(&self.stdin)
            && (waits(self.stdout.get_ref()) || matches!(self.child.try_wait(), Ok(Some(_))))
    }

    /// Waits until it has read what it was sent.
    async fn wait_until_read(&mut self, deadline: Instant) -> Result<(), OpError> {
        // Output before it has read the request must be examined too.
        while waits(&self.stdin) && !waits(self.stdout.get_ref()) {
            if let Ok(Some(status)) = self.child.try_wait() {
                return Err(OpError::Definite(format!(
                    "the client ended by itself ({status})"
                )));
            }
            if Instant::now() > deadline {
                let why = "the client did not begin to read in time; [cluster] start_limit gives it more";
                return Err(OpError::Definite(why.into()));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// The error for a program that no longer reads or writes.
    async fn ended(&mut self, error: &io::Error) -> OpError {
        OpError::Indefinite(match timeout(RESTART_PAUSE, self.child.wait()).await {
            Ok(Ok(status)) => format!("the client ended by itself ({status})"),
            _ => format!("the client broke off: {error}"),
        })
    }
}

/// Is there something in the pipe that nobody has read?
fn waits(pipe: impl AsFd) -> bool {
    rustix::io::ioctl_fionread(pipe).is_ok_and(|bytes| bytes > 0)
}

impl Drop for Running {
    fn drop(&mut self) {
        subprocess::kill(&mut self.child);
    }
}

impl Launch {
    fn run(&self) -> io::Result<Running> {
        let mut command = self.command_spec.command();
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = subprocess::spawn(command)?;
        let missing = || io::Error::other("a pipe is missing");
        let stdin = child.stdin.take().ok_or_else(missing)?;
        let stdout = child.stdout.take().ok_or_else(missing)?;
        let stderr = child.stderr.take().ok_or_else(missing)?;
        tokio::spawn(copy_stderr(stderr, self.log.clone()));
        Ok(Running {
            child,
            stdin,
            stdout: BufReader::new(stdout),
            starts_until: Some(Instant::now() + self.limit),
            is_ahead: false,
            // 52 bits are exact in every language.
            id: RandomState::new().build_hasher().finish() >> 12,
        })
    }
}

/// Logs a program's stderr up to a limit, and keeps draining it so that the program never blocks.
async fn copy_stderr(stderr: ChildStderr, log: Option<PathBuf>) {
    let open = |path: &Path| File::options().create(true).append(true).open(path).ok();
    let log = log.as_deref().and_then(open);
    let mut stderr = BufReader::new(stderr);
    let mut line = Vec::new();
    while let Ok(1..) = (&mut stderr)
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)
        .await
    {
        if let Some(mut log) = log.as_ref()
            && log.metadata().is_ok_and(|log| log.len() < STDERR_BYTES_MAX)
        {
            // A failed write to the log is no reason to end a run.
            let _ = log.write_all(&line);
        }
        line.clear();
    }
}

#[cfg(test)]
mod tests {
    use partita_history::Outcome::{Fail, Info, Ok};

    use super::*;
    use crate::tcp::tests::node_at;

    const PATIENCE: Duration = Duration::from_millis(500);

    /// A client whose program is this script. `$id` is the number of the operation that it has read.
    fn client(script: &str) -> ProgramClient {
        let read = "ask() { read line && id=${line#*:} && id=${id%%,*}; }\n";
        let start = Launch {
            command_spec: CommandSpec {
                words: ["sh", "-c", &format!("{read}{script}")].map(str::to_owned).into(),
                environment: [].into(),
                folder: std::env::temp_dir(),
            },
            log: None,
            limit: Duration::from_secs(30),
            behavior: Arc::default(),
        };
        let node = |name: &str, address: &str| Node {
            name: name.into(),
            ..node_at(address.parse().unwrap())
        };
        let cluster = [node("n1", "127.0.0.1:1"), node("n2", "127.0.0.2:1")];
        ProgramClient::new("register", PATIENCE, &cluster, start, Arc::default()).unwrap()
    }

    async fn read(client: &mut ProgramClient) -> Completion {
        let (key, nothing) = (Value::from("x"), Value::Null);
        let request = Request {
            f: "read",
            key: Some(&key),
            value: &nothing,
        };
        client.perform(request).await
    }

    #[tokio::test]
    async fn a_program_answers_one_operation_after_the_other() {
        let mut client =
            client(r#"while ask; do n=$((n+1)); echo "{\"id\":$id,\"type\":\"ok\",\"value\":$n}"; done"#);
        for n in 1..=50 {
            let completion = read(&mut client).await;
            assert_eq!(
                (completion.outcome, completion.value),
                (Ok, n.into()),
                "{:?}",
                completion.error
            );
        }
    }

    #[tokio::test]
    async fn a_program_is_ready_when_it_has_started_and_gets_the_same_bytes() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("lines");
        let mut client = client(&format!(
            r#"sleep 1; : > {0}; ask; echo "$line" > {0}; echo "{{\"id\":$id,\"type\":\"ok\",\"value\":5}}""#,
            file.display()
        ));
        for _ in 0..2 {
            client.ready().await;
            assert!(file.exists());
        }
        assert_eq!(read(&mut client).await, Completion::ok(5.into()));
        let line = std::fs::read_to_string(file).unwrap();
        assert!(line.starts_with(r#"{"id":"#), "{line}");
    }

    #[tokio::test]
    async fn a_program_that_reads_only_once_for_a_line_gets_whole_lines() {
        let mut client = client(
            r#"while line=$(dd bs=4096 count=1); do case $line in *'}') ;; *) exit 1;; esac
               id=${line#*:}; echo "{\"id\":${id%%,*},\"type\":\"ok\",\"value\":5}"; done"#,
        );
        client.timeout = Duration::from_secs(30);
        for number in 0..4 {
            client.ready().await;
            let completion = read(&mut client).await;
            assert!(number == 0 || completion.outcome == Ok, "{completion:?}");
        }
    }

    #[tokio::test]
    async fn only_the_answer_tells_which_node_was_asked() {
        for (member, expected) in [
            (r#""n2""#, Some("n2")),
            (r#""127.0.0.1:1""#, Some("n1")),
            (r#""http://127.0.0.2:1/""#, Some("n2")),
            (r#""127.0.0.2""#, Some("n2")),
            (r#""elsewhere""#, None),
            ("1", None),
            ("null", None),
        ] {
            let script = format!(r#"ask; echo '{{"id":'$id',"type":"ok","value":5,"node":{member}}}'"#);
            let mut client = client(&script);
            assert!(!client.asks_its_own_node());
            let completion = read(&mut client).await;
            assert_eq!((completion.outcome, completion.node.as_deref()), (Ok, expected));
        }
    }

    #[tokio::test]
    async fn a_read_that_is_not_understood_never_just_drops_out() {
        let answering = |rest: &str| client(&format!(r#"ask; echo '{{"id":'$id',"type":"ok"{rest}}}'"#));
        let damaged = read(&mut answering(r#","value":"5?""#)).await;
        assert!(damaged.value.as_unreadable().unwrap().contains(r#""value":"5?""#));
        for rest in ["", r#","val":5"#, r#","value":5?"#] {
            let error = read(&mut answering(rest)).await.error.unwrap();
            assert!(error.starts_with(Completion::NO_RESULT), "{rest}: {error}");
        }
    }

    #[tokio::test]
    async fn refusals_and_doubts_are_taken_as_they_are_said() {
        let answer = |kind: &str| {
            format!(r#"while ask; do echo "{{\"id\":$id,\"type\":\"{kind}\",\"error\":\"why\"}}"; done"#)
        };
        for (kind, outcome) in [("fail", Fail), ("info", Info)] {
            let completion = read(&mut client(&answer(kind))).await;
            assert_eq!(
                (completion.outcome, completion.error.as_deref()),
                (outcome, Some("why"))
            );
        }
    }

    #[tokio::test]
    async fn broken_programs_are_never_believed_and_never_waited_for() {
        for (what, script) in [
            ("hangs", "ask; sleep 60"),
            ("writes half a line", r#"ask; printf "{\"id\":$id"; sleep 60"#),
            ("ends in the middle of a line", r#"ask; printf "{\"id\":$id""#),
            ("writes a line without end", "ask; tr '\\0' x < /dev/zero"),
            (
                "writes lines without end",
                r#"yes '{"id":1,"type":"ok","value":5}'"#,
            ),
            (
                "answers something else",
                r#"ask; echo '{"id":7,"type":"ok","value":5}'; sleep 60"#,
            ),
            (
                "has no number",
                r#"ask; echo '{"type":"ok","value":5}'; sleep 60"#,
            ),
            ("says what is no JSON", "ask; echo ready; sleep 60"),
            ("closes its output", "ask; exec >&-; sleep 60"),
        ] {
            let began = Instant::now();
            let mut client = client(script);
            for _ in 0..2 {
                let completion = read(&mut client).await;
                assert_eq!(completion.outcome, Info, "{what}: {completion:?}");
            }
            assert!(began.elapsed() < 8 * PATIENCE, "{what}: {:?}", began.elapsed());
        }
        let completion = read(&mut client("exit 3")).await;
        assert_eq!(completion.outcome, Fail, "it read nothing: {completion:?}");
    }

    #[tokio::test]
    async fn a_program_ends_with_all_that_it_has_started() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("pid");
        let mut client = client(&format!("sleep 61 & echo $! > {}; ask; sleep 60", file.display()));
        assert_eq!(read(&mut client).await.outcome, Info);
        let pid = std::fs::read_to_string(file).unwrap();
        let state = || std::fs::read_to_string(format!("/proc/{}/stat", pid.trim())).unwrap_or_default();
        let deadline = Instant::now() + Duration::from_secs(5);
        // Who was killed may wait for the first process to take note of it.
        while !state().is_empty() && !state().contains(") Z") {
            assert!(Instant::now() < deadline, "{}", state());
            sleep(POLL_INTERVAL).await;
        }
    }
}
