//! The samples of `partita new --from embedded`.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::storage_engines::live;
use crate::support::{free_port, partita, printed, skip_optional, skip_without, turn, until};

/// Each call of the map, and a power cut after the last writes. Given steps are all taken, however slow the machine is.
const LIFE: &str = r#"[
    'create-space("s1")', 'create-space("s2")', 'load("s1", [["a",1],["b",2],["c",3]])', 'snapshot(1)',
    'batch("s1", [["a",null],["d",4]])', 'multi-batch([["s1","e",5],["s2","a",6]])', 'delete("s1", "b")',
    'snapshot-get("s1", 1, "a")', 'snapshot-scan("s1", 1)', 'release(1)', 'get("s1", "d")',
    'range("s1", "a", "e")', 'reverse-range("s1", "a", "e")', 'maintain("compact")', 'reopen()',
    'delete-range("s1", "c", "e")', 'clear("s2")', 'drop-space("s2")', 'sync()',
    'put("s1", "f", 7)', 'put("s1", "g", 8)', { fault = "power-cut", seed = 1 }, 'maintain("verify")',
]"#;

fn command(line: &str, folder: &Path) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("exec {line}")]).current_dir(folder);
    shell
}

fn works(line: &str) -> bool {
    command(line, Path::new("/")).output().unwrap().status.success()
}

/// A sample's server, without Partita.
struct Server {
    process: Child,
    address: String,
    folder: PathBuf,
}

impl Server {
    fn start(folder: &Path, definition: &toml::Table) -> Server {
        let address = format!("127.0.0.1:{}", free_port());
        let line = definition["node"]["command"].as_str().unwrap();
        let mut line = line.replace("{address}", &address).replace("{data}", "data");
        for (name, variable) in definition["variables"].as_table().unwrap() {
            let values = variable.get("values").unwrap_or(variable);
            let first = values.get(0).unwrap_or(values);
            line = line.replace(&format!("{{{name}}}"), &first.to_string());
        }
        fs::create_dir(folder.join("data")).unwrap();
        let server = Server {
            process: command(&line, folder).stderr(Stdio::null()).spawn().unwrap(),
            address,
            folder: folder.to_owned(),
        };
        until("the sample listens", || {
            TcpStream::connect(&server.address).is_ok()
        });
        server
    }

    fn send(&self, call: &str, body: &str) -> TcpStream {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(partita_skip::wait_limit())).unwrap();
        let request = format!("{call} HTTP/1.1\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        stream.write_all(request.as_bytes()).unwrap();
        stream.shutdown(Shutdown::Write).unwrap();
        stream
    }

    /// `None` for an error.
    fn ask(&self, call: &str, body: &str) -> Option<String> {
        let mut response = String::new();
        self.send(call, body).read_to_string(&mut response).unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        head.starts_with("HTTP/1.1 200").then(|| body.to_owned())
    }

    /// Recovers a copy of the data, after this change to each file.
    fn recover(&self, change: impl Fn(&mut Vec<u8>)) -> Option<Value> {
        let copy = Folder::new();
        for file in fs::read_dir(self.folder.join("data")).unwrap().flatten() {
            let mut bytes = fs::read(file.path()).unwrap();
            change(&mut bytes);
            fs::write(copy.path().join(file.file_name()), bytes).unwrap();
        }
        let answer = self.ask("POST /recover", copy.path().to_str().unwrap());
        let descriptors = fs::read_dir(format!("/proc/{}/fd", self.process.id())).unwrap();
        let mut open = descriptors.flatten().flat_map(|it| fs::read_link(it.path()));
        assert_eq!(open.find(|path| path.starts_with(&copy)), None);
        answer.map(|text| serde_json::from_str(&text).unwrap())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Damage is an error, unless it is in the last write, which a crash may have torn.
fn check_damage(server: &Server) {
    let size = || fs::read(server.folder.join("data/log")).unwrap().len();
    let (before, last_write) = (server.recover(|_| {}), size());
    server.ask("PUT /key/s2/c", "3").unwrap();
    for at in 0..size() {
        let expected = before.clone().filter(|_| at >= last_write);
        assert_eq!(
            server.recover(|log| log[at] ^= 1 << (at % 8)),
            expected,
            "byte {at}"
        );
    }
    assert_eq!(server.recover(|log| log.truncate(last_write + 12)), before);
    // The only line then holds all writes.
    server.ask("POST /compact", "").unwrap();
    assert_eq!(server.recover(|log| log[20] ^= 1), None);
}

/// A read is answered while another call waits for the disk, which a pipe stands in for.
fn check_overlap(server: &Server) {
    let log = server.folder.join("data/log");
    fs::remove_file(&log).unwrap();
    assert!(Command::new("mkfifo").arg(&log).status().unwrap().success());
    let _waiting = server.send("GET /verify", "");
    let (mut options, mut pipe) = (File::options(), None);
    options.write(true).custom_flags(nix::libc::O_NONBLOCK);
    until("the sample reads its log", || {
        pipe = options.open(&log).ok();
        pipe.is_some()
    });
    assert_eq!(server.ask("GET /key/s1/a", "").unwrap(), "1");
}

fn check_calls(folder: &Path, definition: &toml::Table) {
    let server = Server::start(folder, definition);
    server.ask("PUT /space/s1", "").unwrap();
    server.ask("PUT /space/s2", "").unwrap();
    server.ask("POST /batch/s1", r#"[["a",1],["b","x, y"]]"#).unwrap();
    assert_eq!(server.recover(|bytes| bytes.fill(b'x')), None);
    let all = json!({ "s1": [["a", 1], ["b", "x, y"]], "s2": [] });
    assert_eq!(server.recover(|_| {}), Some(all));
    // All but SQLite have the same kind of log.
    if definition["run"].get("checksums").is_some() {
        check_damage(&server);
        check_overlap(&server);
    }
}

/// Drawn lives and their crash states raise no false alarm. On a busy machine, the start of the server may take all their time.
fn check_drawn_lives(home: &Path, target: &str) {
    let options =
        "--workload short-lives --nemesis power-cut --min-ok 0 --operation-timeout 60s --time-limit 2s";
    let mut run = partita(&["run", target]);
    let output = run.args(options.split(' ')).current_dir(home).output().unwrap();
    assert!(
        matches!(output.status.code(), Some(0 | 3)),
        "{target}: {}",
        printed(&output)
    );
}

fn check(language: &str, further_variants: &[(&str, i32)]) {
    let _turn = turn();
    let home = Folder::new();
    let mut new = partita(&["new", "mine", "--from", "embedded", "--language", language]);
    assert!(new.current_dir(&home).output().unwrap().status.success());
    let folder = home.path().join("mine");
    let file = folder.join("mine.toml");
    let mut definition: toml::Table = fs::read_to_string(&file).unwrap().parse().unwrap();
    // Each run would build the program again.
    if let Some(first) = definition.remove("first") {
        let built = command(first["setup"].as_str().unwrap(), &folder)
            .output()
            .unwrap();
        assert!(built.status.success(), "{}", printed(&built));
        fs::write(&file, definition.to_string()).unwrap();
    }
    check_calls(&folder, &definition);
    if skip_optional("root and /dev/fuse", disks_can_fail()) {
        return;
    }
    let variants = [("", 0), (":buffered", 0), (":unsynced", 1)];
    for &(variant, expected) in variants.iter().chain(further_variants) {
        let target = format!("{}{variant}", file.display());
        let told = live(home.path(), &target, "[]", LIFE);
        assert_eq!(told["exit_code"], expected, "{variant}: {told:#}");
        assert_eq!(told["faults"]["power-cut"]["took"], 1, "{variant}: {told:#}");
        if expected == 0 {
            check_drawn_lives(home.path(), &target);
        } else {
            assert!(told["reason"].to_string().contains("lost write"), "{told:#}");
        }
    }
}

#[test]
fn the_one_in_python_keeps_its_promises_unless_it_is_unsynced() {
    if !skip_without("python3", works("python3 --version")) {
        check("python", &[(":binary", 0)]);
    }
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_one_in_go_keeps_its_promises_unless_it_is_unsynced() {
    if !skip_without("go", works("go version")) {
        check("go", &[]);
    }
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_one_in_rust_keeps_its_promises_unless_it_is_unsynced() {
    if !skip_without("rustc", works("rustc --version")) {
        check("rust", &[]);
    }
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_one_in_cpp_keeps_its_promises_unless_it_is_unsynced() {
    if !skip_optional("a compiler for C++", works("c++ --version")) {
        check("cpp", &[]);
    }
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_one_in_java_keeps_its_promises_unless_it_is_unsynced() {
    if !skip_optional("a compiler for Java 17", works("javac --release 17 --version")) {
        check("java", &[]);
    }
}
