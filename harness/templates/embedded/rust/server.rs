//! An embedded store behind HTTP. The definition lists the calls. To test your own engine, change store.rs.
//!
//! Values are JSON, of any length. They are stored as they come and never parsed on the way out, so that damage reaches Partita.

mod store;

use std::collections::HashMap;
use std::io::{self, BufRead, BufReader, Read, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::{io::IntoRawFd, net::UnixStream};
use std::sync::atomic::{AtomicI32, Ordering::SeqCst};
use std::sync::{Arc, Mutex, RwLock};
use std::{process, thread};

use store::{Entry, Options, Result, Store, View, Write};

struct Server {
    store: Store,
    options: Options,
    snapshots: Mutex<HashMap<String, Arc<View>>>,
}

/// Calls share this lock, so they overlap. Only the open and the close have it alone.
static SERVER: RwLock<Option<Server>> = RwLock::new(None);

impl Server {
    /// The answer to a request.
    fn perform(&self, method: &str, path: &str, body: &str) -> Result<String> {
        let (store, snapshots) = (&self.store, || self.snapshots.lock().unwrap());
        let parts = Vec::from_iter(path.split('/').skip(1));
        if method == "GET" {
            let held = |number: &str| snapshots().get(number).cloned().ok_or("no such snapshot");
            return Ok(match parts[..] {
                ["key", space, key] => or_null(store.view().get(space, key)?),
                ["entries", space] => listing(store.view().scan(space)?),
                ["range", space, from, to] => listing(store.view().range(space, from, to, false)?),
                ["reverse-range", space, from, to] => listing(store.view().range(space, from, to, true)?),
                ["snapshot", number, space, key] => or_null(held(number)?.get(space, key)?),
                ["snapshot", number, space] => listing(held(number)?.scan(space)?),
                ["spaces"] => format!("{:?}", store.view().spaces()?),
                ["verify"] => store.verify().map(|()| String::new())?,
                _ => return Err("no such call".into()),
            });
        }
        match (method, &parts[..]) {
            ("PUT", ["key", space, key]) => store.write(&[(space, key, Some(body))])?,
            ("DELETE", ["key", space, key]) => store.write(&[(space, key, None)])?,
            ("POST", ["batch", space]) => store.write(&batch(Some(space), body)?)?,
            ("POST", ["batch"]) => store.write(&batch(None, body)?)?,
            ("POST", ["load", space]) => store.load(&batch(Some(space), body)?)?,
            ("DELETE", ["entries", space]) => store.clear(space)?,
            ("DELETE", ["range", space, from, to]) => store.delete_range(space, from, to)?,
            ("PUT", ["snapshot", number]) => {
                let snapshot = store.snapshot()?;
                snapshots().insert(number.to_string(), snapshot);
            }
            ("DELETE", ["snapshot", number]) => _ = snapshots().remove(*number),
            ("PUT", ["space", space]) => store.create_space(space)?,
            ("DELETE", ["space", space]) => store.drop_space(space)?,
            ("POST", ["sync"]) => store.sync()?,
            ("POST", ["compact"]) => store.compact()?,
            ("POST", ["recover"]) => return self.recover(body),
            _ => return Err("no such call".into()),
        }
        Ok(String::new())
    }

    /// All entries of a second store, in a folder that a crash has left.
    fn recover(&self, folder: &str) -> Result<String> {
        let store = Store::open(folder.as_ref(), self.options.clone())?;
        let mut members = Vec::new();
        for space in store.view().spaces()? {
            members.push(format!("\"{space}\":{}", listing(store.view().scan(&space)?)));
        }
        store.close()?;
        Ok(format!("{{{}}}", members.join(",")))
    }
}

/// The writes in a body. Each is a space, unless the path has named it, a key and a value. Texts have no escapes.
fn batch<'a>(space: Option<&'a str>, body: &'a str) -> Result<Vec<Write<'a>>> {
    let mut in_text = false;
    let pieces = body.split(|it: char| {
        in_text ^= it == '"';
        !in_text && (it.is_whitespace() || "[],".contains(it))
    });
    let mut words = pieces.filter(|it| !it.is_empty()).peekable();
    let mut writes = Vec::new();
    while words.peek().is_some() {
        let mut next = || words.next().ok_or("a write needs a space, a key and a value");
        let (space, key, value) = (space.map_or_else(&mut next, Ok)?, next()?, next()?);
        let value = (value != "null").then_some(value);
        writes.push((space.trim_matches('"'), key.trim_matches('"'), value));
    }
    Ok(writes)
}

fn or_null(value: Option<String>) -> String {
    value.unwrap_or_else(|| "null".to_owned())
}

fn listing(entries: Vec<Entry>) -> String {
    let items = entries.iter().map(|(key, value)| format!("[\"{key}\",{value}]"));
    format!("[{}]", Vec::from_iter(items).join(","))
}

/// Answers the requests of one connection. It ends if one is cut short, because a part of a value must not be stored.
fn serve(mut stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if reader.read_line(&mut head)? == 0 {
                return Ok(());
            }
        }
        let lower = head.to_lowercase();
        let length = lower.lines().find_map(|it| it.strip_prefix("content-length:"));
        let mut body = vec![0; length.and_then(|it| it.trim().parse().ok()).unwrap_or(0)];
        reader.read_exact(&mut body)?;
        let mut words = head.split(' ');
        let (method, path) = (words.next().unwrap_or(""), words.next().unwrap_or(""));
        let result = match &*SERVER.read().unwrap() {
            Some(server) => server.perform(method, path, &String::from_utf8_lossy(&body)),
            None => return Ok(()), // the store is closed
        };
        let (status, answer) = match result {
            Ok(answer) => (200, answer),
            // A write may have happened all the same, and that is how Partita takes a 500.
            Err(error) => {
                eprintln!("{method} {path}: {error}");
                (500, error.to_string())
            }
        };
        let length = answer.len();
        let response = format!("HTTP/1.1 {status} -\r\nContent-Length: {length}\r\n\r\n{answer}");
        stream.write_all(response.as_bytes())?;
    }
}

/// Returns a socket that gets a byte at SIGTERM. A handler may do little more than write one.
fn catch_sigterm() -> io::Result<UnixStream> {
    const SIGTERM: i32 = 15;
    static SENDER: AtomicI32 = AtomicI32::new(-1);
    extern "C" {
        fn signal(number: i32, handler: extern "C" fn(i32)) -> usize;
        fn write(descriptor: i32, bytes: *const u8, length: usize) -> isize;
    }
    extern "C" fn handler(_: i32) {
        unsafe { write(SENDER.load(SeqCst), &0, 1) };
    }
    let (sender, receiver) = UnixStream::pair()?;
    SENDER.store(sender.into_raw_fd(), SeqCst);
    unsafe { signal(SIGTERM, handler) };
    Ok(receiver)
}

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, address, data, writes, checksum, compact_after] = &arguments[..] else {
        panic!("expected: address, data, synced or unsynced, checksum, writes between compactions");
    };
    // A panic of the engine ends the process, so that Partita sees a crash and not a server that stays silent.
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("{panic}");
        process::exit(101)
    }));
    let mut sigterm = catch_sigterm()?;
    let options = Options {
        synced: writes != "unsynced",
        checksum: checksum.clone(),
        compact_after: compact_after.parse()?,
    };
    // The store comes first, because Partita takes an open port to mean that it is open.
    *SERVER.write().unwrap() = Some(Server {
        store: Store::open(data.as_ref(), options.clone())?,
        options,
        snapshots: Mutex::default(),
    });
    let listener = TcpListener::bind(address)?;
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || serve(&stream));
        }
    });
    sigterm.read_exact(&mut [0])?;
    let Server { store, snapshots, .. } = SERVER.write().unwrap().take().unwrap();
    drop(snapshots);
    store.close()
}
