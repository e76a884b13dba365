//! Speaks as much HTTP as Partita's clients need.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::mpsc::{self, Sender, SyncSender};
use std::time::Duration;

use crate::{Input, Result};

const MAX_BODY_BYTES: usize = 16 << 20;

pub struct Request {
    pub path: String,
    pub body: Vec<u8>,
    reply: Sender<(u16, String)>,
}

impl Request {
    /// A request that is dropped without an answer gets a 504, which leaves its outcome unknown.
    pub fn answer(self, status: u16, body: impl ToString) {
        let _ = self.reply.send((status, body.to_string()));
    }
}

pub fn serve(stream: TcpStream, inbox: SyncSender<Input>) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream);
    loop {
        let (path, body) = read_request(&mut reader)?;
        let (reply, answer) = mpsc::channel();
        inbox.send(Input::Request(Request { path, body, reply }))?;
        let answer = answer.recv_timeout(Duration::from_secs(5));
        let (status, body) = answer.unwrap_or_else(|_| (504, "the outcome is unknown".into()));
        let response = format!(
            "HTTP/1.1 {status} \r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        reader.get_mut().write_all(response.as_bytes())?;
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
