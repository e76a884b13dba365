//! Speaks as much HTTP as Partita's clients need.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use serde_json::{Value, json};

use super::{Event, Inbox, ids, network};
use crate::{Answer, Call, Input, RequestId, Result};

const MAX_BODY_BYTES: usize = 16 << 20;
const TIMEOUT: Duration = Duration::from_secs(5);

/// A status code and a body.
type Response = (u16, String);

/// The requests that wait for their answers.
#[derive(Default)]
pub(super) struct Clients {
    waiting: Mutex<BTreeMap<RequestId, mpsc::Sender<Answer>>>,
    requests: AtomicU64,
}

impl Clients {
    fn ask(&self, call: Call, inbox: &Inbox) -> Result<Answer> {
        let request = RequestId(self.requests.fetch_add(1, Ordering::Relaxed));
        let (client, answer) = mpsc::channel();
        self.waiting.lock().unwrap().insert(request, client);
        inbox.send(Event::Input(Input::Request(request, call)))?;
        let answer = answer.recv_timeout(TIMEOUT).unwrap_or(Answer::Unknown);
        self.waiting.lock().unwrap().remove(&request);
        Ok(answer)
    }

    pub fn answer(&self, request: RequestId, answer: Answer) {
        if let Some(client) = self.waiting.lock().unwrap().get(&request) {
            let _ = client.send(answer);
        }
    }
}

pub(super) struct Routes {
    /// The optional commands that the node understands.
    pub commands: &'static [&'static str],
    /// The numbers of all nodes.
    pub numbers: Vec<u64>,
    pub clients: Arc<Clients>,
    pub inbox: Inbox,
}

impl Routes {
    pub fn serve(self, address: SocketAddr) -> Result<()> {
        network::listen(address, move |stream| {
            stream.set_nodelay(true)?;
            let mut reader = BufReader::new(stream);
            loop {
                let (path, body) = read_request(&mut reader)?;
                let (code, body) = self.respond(&path, &body)?;
                let response = format!("HTTP/1.1 {code} \r\nContent-Length: {}\r\n\r\n{body}", body.len());
                reader.get_mut().write_all(response.as_bytes())?;
            }
        })
    }

    fn respond(&self, path: &str, body: &[u8]) -> Result<Response> {
        let path = path.trim_start_matches('/');
        let (action, argument) = path.split_once('/').unwrap_or((path, ""));
        let command = match action {
            "add" => "voter",
            "add-learner" => "learner",
            other => other,
        };
        let key = argument.to_owned();
        let call = match command {
            "status" => return self.status(),
            "read" => Call::Read { key },
            "append" => match serde_json::from_slice::<Value>(body) {
                Ok(value) => Call::Append {
                    key,
                    value: value.to_string(),
                },
                Err(error) => return Ok((400, error.to_string())),
            },
            _ if !self.commands.contains(&command) => return Ok((404, "there is no such action".into())),
            "snapshot" => Call::Snapshot,
            _ => match self.id(argument)?.and_then(|id| Call::about(command, id)) {
                Some(call) => call,
                None => return Ok((404, "there is no such node".into())),
            },
        };
        Ok(match self.clients.ask(call, &self.inbox)? {
            Answer::Ok => (200, String::new()),
            Answer::List(list) => (200, list),
            Answer::Fail(reason) => (409, reason),
            Answer::Unknown => (504, "the outcome is unknown".into()),
        })
    }

    /// The present id of the node with this number.
    fn id(&self, number: &str) -> Result<Option<u64>> {
        let number = number.parse().ok().filter(|it| self.numbers.contains(it));
        match (number, std::env::var_os("SHARED")) {
            (Some(number), Some(shared)) => ids::published(number, Path::new(&shared)).map(Some),
            _ => Ok(number),
        }
    }

    fn status(&self) -> Result<Response> {
        let (client, status) = mpsc::channel();
        self.inbox.send(Event::Status(client))?;
        let status = status.recv_timeout(TIMEOUT)?;
        let numbers = |ids: &[u64]| ids.iter().copied().map(ids::number).collect::<BTreeSet<_>>();
        let body = json!({
            "leader": status.leader.map(ids::number),
            "term": status.term,
            "applied": status.applied,
            "checksum": status.checksum,
            "learners": numbers(&status.learners),
            "members": numbers(&[status.voters, status.learners].concat()),
            "snapshot": status.snapshot,
            "installed": status.installed,
        });
        Ok((200, body.to_string()))
    }
}

fn read_request(reader: &mut BufReader<TcpStream>) -> Result<(String, Vec<u8>)> {
    let mut lines = reader.lines();
    let mut next_line = || lines.next().ok_or("the client has gone");
    let path = next_line()??
        .split(' ')
        .nth(1)
        .ok_or("the request has no path")?
        .to_owned();
    let mut length = 0;
    while let Some((name, value)) = next_line()??.split_once(':') {
        if name.eq_ignore_ascii_case("content-length") {
            length = value.trim().parse()?;
        }
    }
    if length > MAX_BODY_BYTES {
        return Err("the body is too large".into());
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    Ok((path, body))
}
