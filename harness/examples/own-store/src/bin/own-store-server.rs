//! A tiny store. The first node keeps everything on its disk, and the others pass requests on to it.
//!
//! A request is one line, and so is the answer:
//!
//! | request | answer |
//! |---|---|
//! | `put KEY VALUE` | `done` |
//! | `get KEY` | the value, or `null` |
//! | `cached KEY` | the same from what this node has seen, which may be old |
//! | `role` | `leader` or `follower` |
//!
//! `refused` means that nothing was done. If the connection ends without an answer, nobody knows.

use std::collections::HashMap;
use std::fs::{self, File, OpenOptions};
use std::io::{BufRead, BufReader, Result, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

/// How long the first node may take to answer another.
const PATIENCE: Duration = Duration::from_millis(500);

struct Node {
    /// The first node, if this is another.
    leader: Option<SocketAddr>,
    disk: Mutex<File>,
    values: Mutex<HashMap<String, String>>,
}

/// `own-store-server DATA LISTEN_PEER LISTEN_CLIENT [LEADER]`
fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let address = |at: usize| arguments[at].parse::<SocketAddr>().expect("an address");
    let path = Path::new(&arguments[0]).join("writes");
    let text = fs::read_to_string(&path).unwrap_or_default();
    // The last line is partial if the node was killed mid-write; no client got `done` for it.
    let whole = &text[..text.rfind('\n').map_or(0, |end| end + 1)];
    let disk = OpenOptions::new().create(true).append(true).open(path)?;
    disk.set_len(whole.len() as u64)?;
    let writes = whole.lines().filter_map(|line| line.split_once(' '));
    let node = Arc::new(Node {
        leader: (arguments.len() > 3).then(|| address(3)),
        disk: Mutex::new(disk),
        values: Mutex::new(writes.map(|(key, value)| (key.into(), value.into())).collect()),
    });
    let [peers, clients] = [TcpListener::bind(address(1))?, TcpListener::bind(address(2))?];
    let for_peers = Arc::clone(&node);
    thread::spawn(move || listen(&peers, &for_peers));
    listen(&clients, &node);
    Ok(())
}

fn listen(listener: &TcpListener, node: &Arc<Node>) {
    for stream in listener.incoming().flatten() {
        let node = Arc::clone(node);
        // If it fails, the connection ends, and so the other side learns of it.
        thread::spawn(move || node.serve(&stream));
    }
}

impl Node {
    fn serve(&self, mut stream: &TcpStream) -> Result<()> {
        for line in BufReader::new(stream).lines() {
            let answer = self.answer(&line?)?;
            stream.write_all(format!("{answer}\n").as_bytes())?;
        }
        Ok(())
    }

    fn answer(&self, request: &str) -> Result<String> {
        let words: Vec<_> = request.split(' ').collect();
        let value = |key| {
            self.values
                .lock()
                .unwrap()
                .get(key)
                .cloned()
                .unwrap_or("null".into())
        };
        Ok(match (&words[..], self.leader) {
            (["role"], None) => "leader".into(),
            (["role"], Some(_)) => "follower".into(),
            (["cached", key], _) => value(*key),
            (["get", key], None) => value(*key),
            (["put", key, value], None) => {
                let mut disk = self.disk.lock().unwrap();
                disk.write_all(format!("{key} {value}\n").as_bytes())?;
                disk.sync_data()?;
                self.remember(key, value);
                "done".into()
            }
            (["get" | "put", key, new @ ..], Some(leader)) => {
                let Ok(mut stream) = TcpStream::connect_timeout(&leader, PATIENCE) else {
                    return Ok("refused".into());
                };
                stream.set_read_timeout(Some(PATIENCE))?;
                stream.write_all(format!("{request}\n").as_bytes())?;
                let mut answer = String::new();
                BufReader::new(stream).read_line(&mut answer)?;
                let answer = answer
                    .strip_suffix('\n')
                    .ok_or(std::io::ErrorKind::UnexpectedEof)?;
                self.remember(key, new.first().unwrap_or(&answer));
                answer.into()
            }
            _ => "refused".into(),
        })
    }

    fn remember(&self, key: &str, value: &str) {
        self.values.lock().unwrap().insert(key.into(), value.into());
    }
}
