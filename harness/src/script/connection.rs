//! Sends requests to one process of a script, and reads its answers. It needs no thread: a run may still have to enter its
//! namespaces.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::FileTypeExt as _;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, poll};
use partita_history::{Value, printable};
use serde::de::DeserializeOwned;

use super::Serves;
use super::launch::Process;
use crate::text::console;

/// How long a script may take to start, which may include compiling it; and for any later answer but that of a check.
const START_LIMIT: Duration = Duration::from_secs(60);
pub(super) const ANSWER_LIMIT: Duration = Duration::from_secs(10);
/// How long to wait for its last words.
const LAST_WORDS: Duration = Duration::from_millis(500);
const POLL_MS: u16 = 50;
const LINE_BYTES_MAX: usize = 256 << 20;
/// How many lines of standard error are passed on, for all scripts together, and how many are kept for an error.
const FORWARDED_MAX: usize = 200;
const KEPT_MAX: usize = 400;
/// How much of a line is quoted.
const QUOTED_BYTES: usize = 300;

/// Why there is no answer, with the script's own words.
#[derive(Debug)]
pub(super) enum NoAnswer {
    Broke(String),
    /// The caller's time is over.
    Cancelled(String),
}

impl std::fmt::Display for NoAnswer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (NoAnswer::Broke(why) | NoAnswer::Cancelled(why)) = self;
        f.write_str(why)
    }
}

impl std::error::Error for NoAnswer {}

/// The members of an answer, without its `id`.
pub(super) struct Answer {
    pub(super) members: Value,
    request: &'static str,
}

impl Answer {
    pub(super) fn parse<T: DeserializeOwned>(&self) -> Result<T, NoAnswer> {
        serde_json::from_str(&super::json(&self.members)).map_err(|error| {
            let error = error.to_string();
            self.wrong(error.rsplit_once(" at line ").map_or(&error, |(what, _)| what))
        })
    }

    pub(super) fn wrong(&self, why: &str) -> NoAnswer {
        let (request, answer) = (self.request, quoted(super::json(&self.members).as_bytes()));
        NoAnswer::Broke(format!(
            "it answered `{request}` with `{answer}`: {}",
            printable(why)
        ))
    }
}

pub(super) struct Connection {
    requests: File,
    answers: File,
    /// Until it is closed.
    errors: Option<File>,
    /// None if the script was running already, behind a socket.
    process: Option<Process>,
    file_name: String,
    id: i64,
    unread: Vec<u8>,
    /// Its standard error since the last request, and the line that is not complete.
    said: VecDeque<String>,
    saying: Vec<u8>,
    buffer: Box<[u8]>,
}

fn quoted(line: &[u8]) -> String {
    let start = String::from_utf8_lossy(&line[..line.len().min(QUOTED_BYTES)]);
    let rest = if line.len() > QUOTED_BYTES { "..." } else { "" };
    format!("{}{rest}", printable(start.trim()))
}

fn file(descriptor: Option<impl Into<OwnedFd>>) -> io::Result<File> {
    let file = File::from(descriptor.ok_or(io::ErrorKind::BrokenPipe)?.into());
    fcntl(&file, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    Ok(file)
}

impl Connection {
    /// Starts the script at this path, or connects to it if the path is a socket, and greets it.
    pub(super) fn open(
        path: &Path,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<(Connection, Serves), NoAnswer> {
        let mut connection = Connection::new(path).map_err(|error| NoAnswer::Broke(error.to_string()))?;
        let serves = connection.greet(is_cancelled)?.parse()?;
        Ok((connection, serves))
    }

    /// Whether a new process of the script answers a greeting that has this `id`.
    pub(super) fn echoes(path: &Path, id: i64, is_cancelled: &dyn Fn() -> bool) -> bool {
        Connection::new(path).is_ok_and(|mut connection| {
            connection.id = id - 1;
            connection.greet(is_cancelled).is_ok()
        })
    }

    fn greet(&mut self, is_cancelled: &dyn Fn() -> bool) -> Result<Answer, NoAnswer> {
        self.ask("hello", r#""protocol":1"#, START_LIMIT, is_cancelled)
    }

    fn new(path: &Path) -> io::Result<Connection> {
        let (requests, answers, errors, process) = if path.metadata()?.file_type().is_socket() {
            let socket = file(Some(UnixStream::connect(path)?))?;
            (socket.try_clone()?, socket, None, None)
        } else {
            let mut process = Process::start(path)?;
            let child = &mut process.child;
            let errors = Some(file(child.stderr.take())?);
            (
                file(child.stdin.take())?,
                file(child.stdout.take())?,
                errors,
                Some(process),
            )
        };
        Ok(Connection {
            requests,
            answers,
            errors,
            process,
            file_name: path
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned(),
            id: 0,
            unread: Vec::new(),
            said: VecDeque::new(),
            saying: Vec::new(),
            buffer: vec![0; 1 << 16].into(),
        })
    }

    /// Sends a request with these further members, which are JSON without the braces. After an error the connection is of no use.
    pub(super) fn ask(
        &mut self,
        request: &'static str,
        members: &str,
        limit: Duration,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Answer, NoAnswer> {
        self.id += 1;
        self.said.clear();
        let line = format!("{{\"id\":{},\"request\":\"{request}\",{members}}}\n", self.id);
        let asked = || format!("The request was `{}`", quoted(line.as_bytes()));
        let (began, mut unsent, mut searched) = (Instant::now(), line.as_bytes(), 0);
        let end = loop {
            if !unsent.is_empty() {
                match self.requests.write(unsent) {
                    Ok(count) => unsent = &unsent[count..],
                    Err(error) if is_transient(&error) => {}
                    // What it answered before it ended is still to be read.
                    Err(_) => unsent = &[],
                }
            }
            if !self.receive(!unsent.is_empty()) && !self.unread[searched..].contains(&b'\n') {
                let ended = self.how_it_ended();
                return Err(NoAnswer::Broke(format!(
                    "{ended}{}. {}",
                    self.last_words(),
                    asked()
                )));
            }
            if let Some(at) = self.unread[searched..].iter().position(|&byte| byte == b'\n') {
                break searched + at;
            }
            searched = self.unread.len();
            if searched > LINE_BYTES_MAX {
                let why = format!("its answer is longer than {} MiB", LINE_BYTES_MAX >> 20);
                return Err(NoAnswer::Broke(format!("{why}. {}", asked())));
            }
            if began.elapsed() > limit || is_cancelled() {
                let (seconds, words) = (began.elapsed().as_secs(), self.where_it_hangs());
                let why = format!(
                    "it did not answer with a flushed line in {seconds} s{words}. {}",
                    asked()
                );
                return Err(if is_cancelled() {
                    NoAnswer::Cancelled(why)
                } else {
                    NoAnswer::Broke(why)
                });
            }
        };
        let answer = self.understand(request, &self.unread[..end]);
        self.unread.drain(..=end);
        answer.map_err(|why| NoAnswer::Broke(format!("{why}. {}", asked())))
    }

    fn understand(&self, request: &'static str, line: &[u8]) -> Result<Answer, String> {
        let answer = Value::from_json(&String::from_utf8_lossy(line)).map_err(|error| {
            let advice = "Only answers may go to standard output: print to standard error";
            format!(
                "it wrote `{}`, which is not JSON ({error}). {advice}",
                quoted(line)
            )
        })?;
        if let Some(error) = answer.get("error").filter(|it| !it.is_null()) {
            return Err(printable(&error.to_string()).trim_end_matches('.').to_owned());
        }
        match &answer {
            Value::Map(map) if *answer.member("id") == Value::Int(self.id) => {
                let is_kept = |(name, _): &&(Value, Value)| !matches!(name, Value::Str(it) if it == "id" || it == "error");
                let members = Value::map(map.entries().iter().filter(is_kept).cloned());
                Ok(Answer { members, request })
            }
            _ => Err(format!(
                "it wrote `{}`, which lacks the `id` of the request",
                quoted(line)
            )),
        }
    }

    /// Waits a moment for anything to read, and reads it. Returns false at the end of the answers.
    fn receive(&mut self, has_unsent: bool) -> bool {
        let mut watched = vec![PollFd::new(self.answers.as_fd(), PollFlags::POLLIN)];
        watched.extend(
            self.errors
                .iter()
                .map(|it| PollFd::new(it.as_fd(), PollFlags::POLLIN)),
        );
        watched.extend(has_unsent.then(|| PollFd::new(self.requests.as_fd(), PollFlags::POLLOUT)));
        // An interruption is like a timeout.
        let _ = poll(&mut watched, POLL_MS);
        let [has_answers, has_errors] = [0, 1].map(|at| watched.get(at).and_then(PollFd::any) == Some(true));
        if has_errors {
            self.read_errors();
        }
        match has_answers.then(|| self.answers.read(&mut self.buffer)) {
            Some(Ok(count @ 1..)) => self.unread.extend_from_slice(&self.buffer[..count]),
            Some(Err(error)) if is_transient(&error) => {}
            Some(_) => return false,
            None => {}
        }
        true
    }

    fn read_errors(&mut self) {
        static FORWARDED: AtomicUsize = AtomicUsize::new(0);
        let Some(errors) = &mut self.errors else { return };
        let count = match errors.read(&mut self.buffer) {
            Ok(count @ 1..) => count,
            Err(error) if is_transient(&error) => return,
            _ => {
                (self.errors, self.buffer[0]) = (None, b'\n');
                1
            }
        };
        for part in self.buffer[..count].split_inclusive(|&byte| byte == b'\n') {
            self.saying.extend_from_slice(part);
            self.saying.truncate(QUOTED_BYTES + 1);
            let line = part
                .ends_with(b"\n")
                .then(|| quoted(&std::mem::take(&mut self.saying)));
            let Some(line) = line.filter(|line| !line.is_empty()) else {
                continue;
            };
            let forwarded = match FORWARDED.fetch_add(1, Relaxed) {
                ..FORWARDED_MAX => Some(line.as_str()),
                FORWARDED_MAX => Some("(further lines are not shown)"),
                _ => None,
            };
            if let Some(text) = forwarded {
                let _ = writeln!(
                    anstream::stderr().lock(),
                    "{}",
                    console::line(&format!("{}: {text}", self.file_name))
                );
            }
            if self.said.len() == KEPT_MAX {
                self.said.pop_front();
            }
            self.said.push_back(line);
        }
    }

    fn hear_it_out(&mut self) {
        let began = Instant::now();
        while self.errors.is_some() && began.elapsed() < LAST_WORDS {
            self.read_errors();
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    fn how_it_ended(&mut self) -> String {
        self.hear_it_out();
        let began = Instant::now();
        while let Some(process) = self.process.as_mut().filter(|_| began.elapsed() < LAST_WORDS) {
            if let Ok(Some(status)) = process.child.try_wait() {
                if status.success() && self.id == 1 {
                    return "it ended without an answer; in Python, a script ends with `partita.serve(...)`"
                        .to_owned();
                }
                return format!("it ended ({status}) without an answer");
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        "it closed its output without an answer".to_owned()
    }

    fn where_it_hangs(&mut self) -> String {
        if self.process.as_ref().is_some_and(Process::ask_for_stack) {
            self.said.clear();
            self.hear_it_out();
        }
        self.last_words()
    }

    /// The lines of its standard error that are likely to say what went wrong, and where.
    fn last_words(&self) -> String {
        const PLACES: usize = 3;
        let lines = || self.said.iter().enumerate();
        let places = lines().filter(|(_, line)| line.contains(&self.file_name));
        let errors = lines().filter(|(_, line)| line.contains("Error") || line.starts_with("panic"));
        let mut chosen = Vec::from_iter(places.take(PLACES).chain(errors.rev().take(1)));
        if chosen.len() < 2 {
            chosen.extend(
                lines()
                    .next_back()
                    .filter(|(_, line)| !line.starts_with("File \"<")),
            );
        }
        chosen.sort_unstable();
        chosen.dedup();
        let chosen = Vec::from_iter(chosen.into_iter().map(|(_, line)| line.as_str()));
        match chosen.is_empty() {
            true => String::new(),
            false => format!("; it said: {}", chosen.join(" | ")),
        }
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted
    )
}
