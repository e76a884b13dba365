//! A key-value server with copies: PUT /kv/KEY stores a value, GET /kv/KEY answers it.
//!
//! Node 1 is the primary. It alone takes writes, keeps them in a file, and sends them to the copies.
//! (It survives being killed, but not a power cut: it never calls `sync_data`.)

use std::collections::HashMap;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

struct Node {
    is_primary: bool,
    answers_reads: bool,
    copies: Vec<String>,
    store: Mutex<Store>,
}

struct Store {
    writes: File,
    /// By key: the version and the value.
    values: HashMap<String, (u64, String)>,
}

impl Store {
    /// A write is a line: version, key, value. One that is older than the stored version is ignored.
    fn remember(&mut self, write: &str) {
        let mut words = write.splitn(3, ' ');
        let (Some(version), Some(key), Some(value)) = (words.next(), words.next(), words.next()) else {
            return;
        };
        let version = version.parse().unwrap_or(0);
        if version > self.version(key) {
            self.values.insert(key.to_owned(), (version, value.to_owned()));
        }
    }

    fn store(&mut self, write: &str) -> io::Result<()> {
        self.writes.write_all(format!("{write}\n").as_bytes())?;
        self.remember(write);
        Ok(())
    }

    fn version(&self, key: &str) -> u64 {
        self.values.get(key).map_or(0, |(version, _)| *version)
    }
}

impl Node {
    /// Returns a status and a body.
    fn answer(&self, method: &str, path: &str, body: &str) -> io::Result<(u16, String)> {
        let key = path.trim_start_matches("/kv/");
        let mut store = self.store.lock().unwrap();
        if method == "GET" {
            if !self.answers_reads {
                return Ok((421, "only the primary answers reads".to_owned()));
            }
            let value = store.values.get(key).map(|(_, value)| value.clone());
            return Ok(value.map_or((404, String::new()), |value| (200, value)));
        }
        if path == "/copy" {
            store.store(body)?;
        } else if !self.is_primary {
            return Ok((421, "only the primary takes writes".to_owned()));
        } else {
            let write = format!("{} {key} {body}", store.version(key) + 1);
            store.store(&write)?;
            drop(store);
            for copy in &self.copies {
                let _ = send(copy, &write); // if it fails, the copy misses this write
            }
        }
        Ok((200, String::new()))
    }

    /// Answers the requests of one connection.
    fn serve(&self, mut stream: TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut reader = BufReader::new(stream.try_clone()?);
        loop {
            let mut request = String::new();
            if reader.read_line(&mut request)? == 0 {
                return Ok(());
            }
            let mut length = 0;
            loop {
                let mut header = String::new();
                reader.read_line(&mut header)?;
                match header.trim().to_lowercase().split_once(':') {
                    Some(("content-length", given)) => length = given.trim().parse().unwrap_or(0),
                    Some(_) => {}
                    None => break,
                }
            }
            let mut body = vec![0; length];
            reader.read_exact(&mut body)?;
            let mut words = request.split(' ');
            let (method, path) = (words.next().unwrap_or(""), words.next().unwrap_or(""));
            let (status, text) = self.answer(method, path, &String::from_utf8_lossy(&body))?;
            let head = format!("HTTP/1.1 {status} -\r\nContent-Length: {}\r\n\r\n", text.len());
            stream.write_all((head + &text).as_bytes())?;
        }
    }
}

fn send(copy: &str, write: &str) -> io::Result<()> {
    let limit = Duration::from_millis(200);
    let mut stream = TcpStream::connect_timeout(&copy.parse().unwrap(), limit)?;
    stream.set_read_timeout(Some(limit))?;
    let head = format!("PUT /copy HTTP/1.1\r\nContent-Length: {}\r\n\r\n", write.len());
    stream.write_all((head + write).as_bytes())?;
    stream.read_exact(&mut [0])
}

fn listen(node: &Arc<Node>, address: &str) {
    for stream in TcpListener::bind(address).unwrap().incoming().flatten() {
        let node = Arc::clone(node);
        std::thread::spawn(move || node.serve(stream));
    }
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, number, address, peer_address, cluster, data] = &arguments[..] else {
        panic!("expected: number, address, peer address, cluster, data");
    };
    let is_primary = number == "1";
    let path = format!("{data}/writes");
    let writes = OpenOptions::new().create(true).append(true).open(&path).unwrap();
    let mut store = Store { writes, values: HashMap::new() };
    for line in std::fs::read_to_string(&path).unwrap().lines() {
        store.remember(line);
    }
    let node = Arc::new(Node {
        is_primary,
        // THE BUG: every node answers reads, though a copy misses writes while it is down or cut off.
        answers_reads: true, // The cure: answers_reads: is_primary,
        copies: cluster.split(',').skip(1).map(str::to_owned).collect(),
        store: Mutex::new(store),
    });
    let (peers, peer_address) = (Arc::clone(&node), peer_address.clone());
    std::thread::spawn(move || listen(&peers, &peer_address));
    listen(&node, address);
}
