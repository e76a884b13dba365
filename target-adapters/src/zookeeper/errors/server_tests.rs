//! The table of errors, tried on the ZooKeeper that is installed, laid out as upstream's archive unpacks.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use partita_skip::wait_limit;
use tokio::time::{Instant, sleep};

use super::super::executable::{self, JAR};
use super::super::jute::Writer;
use super::super::session::{OpCode, Session};
use super::super::{PLAIN, status};
use super::{ERRORS, is_definite};
use crate::tcp::tests::{Process, free_address, node_at, program as find};
use crate::{Options, Start, Target};

/// What needs a server that is overloaded, cut off or guarded, or one that fails.
const NOT_PROVOKED: &[i32] = &[-5, -112, -119, -124, -127];

/// Copies Debian's jars into `lib/`, without the list by which Debian's finds its neighbours.
const INSTALL_SCRIPT: &str = r#"
import os, shutil, sys, zipfile
debian, folder = sys.argv[1:]
os.makedirs(folder + "/lib"); os.makedirs(folder + "/conf")
with zipfile.ZipFile(debian) as old, zipfile.ZipFile(folder + "/lib/zookeeper-3.8.0.jar", "w") as new:
    for entry in old.infolist():
        if entry.filename == "META-INF/MANIFEST.MF":
            lines = old.read(entry).decode().replace("\r\n ", "").replace("\n ", "").splitlines()
            needed = next(line for line in lines if line.startswith("Class-Path: ")).split()[1:]
            new.writestr(entry, "Manifest-Version: 1.0\n\n")
        else:
            new.writestr(entry, old.read(entry))
for jar in filter(os.path.exists, needed):
    shutil.copy(jar, folder + "/lib/")
"#;

/// `None`, and the test is skipped, if ZooKeeper or Python is missing.
fn unpacked(folder: &Path) -> Option<PathBuf> {
    let debian = find("zookeeper.jar", JAR, "zookeeper")?;
    let python = find("python3", "/usr/bin/python3", "python3")?;
    let root = folder.join("apache-zookeeper-3.8.0-bin");
    let laid_out = Command::new(python)
        .args(["-c", INSTALL_SCRIPT])
        .args([&debian, &root])
        .status();
    assert!(laid_out.unwrap().success());
    Some(root)
}

/// A request to create a znode.
fn creation(path: &str, data: &str, permissions: i32, flags: i32) -> Writer {
    Writer::default()
        .bytes(path.as_bytes())
        .bytes(data.as_bytes())
        .int(1)
        .int(permissions)
        .bytes(b"world")
        .bytes(b"anyone")
        .int(flags)
}

fn setting(path: &str, data: &str, version: i32) -> Writer {
    Writer::default()
        .bytes(path.as_bytes())
        .bytes(data.as_bytes())
        .int(version)
}

#[tokio::test]
async fn errors_are_as_the_table_has_them_on_an_unpacked_archive() {
    const ALL: i32 = 31;
    const READ_ONLY: i32 = 1;
    const EPHEMERAL: i32 = 1;
    const WITH_TIME_TO_LIVE: i32 = 5;

    let folder = tempfile::tempdir().unwrap();
    let Some(root) = unpacked(folder.path()) else {
        return;
    };
    let located = executable::locate(Some(&root)).unwrap();
    let jar = root.join("lib/zookeeper-3.8.0.jar");
    assert_eq!(located.path, jar);
    assert!(located.version.starts_with("ZooKeeper 3."), "{}", located.version);
    assert_eq!(executable::locate(Some(&jar)).unwrap().version, located.version);
    let alone = folder.path().join("alone.jar");
    std::fs::copy(&jar, &alone).unwrap();
    let refused = executable::locate(Some(&alone)).unwrap_err();
    assert!(refused.contains("lacks the jars that it needs"), "{refused}");

    let (at, mut node) = (free_address(), node_at(free_address()));
    (node.client_listen, node.client, node.control) = (at, at, at);
    let data = folder.path().join("data");
    std::fs::create_dir(&data).unwrap();
    let cluster = [node];
    PLAIN.prepare(&cluster, &cluster[0], &data).unwrap();
    let settings = std::fs::read_to_string(data.join("zoo.cfg")).unwrap();
    let settings = settings.replace("skipACL=yes", "enforceQuota=true");
    std::fs::write(data.join("zoo.cfg"), settings).unwrap();
    let options = Options::default();
    let command = PLAIN.command(&located, &options, &cluster, &cluster[0], &data, Start::Member);
    let words: Vec<_> = command[1..].iter().map(String::as_str).collect();
    let _server = Process::start(Path::new(&command[0]), &words, &data);
    let deadline = Instant::now() + wait_limit();
    let mut session = loop {
        match Session::open(at).await {
            Ok(session) => break session,
            Err(error) => assert!(Instant::now() < deadline, "{error}"),
        }
        sleep(std::time::Duration::from_millis(50)).await;
    };
    let observer = PLAIN.observer(&cluster, None, wait_limit()).unwrap();
    assert_eq!(observer.status(0).await.unwrap().role, "leader");
    assert!(status("").is_err());

    let mut seen = BTreeSet::new();
    for (expected, kind, request) in [
        (0, OpCode::Create, creation("/a", "1", ALL, 0)),
        (-110, OpCode::Create, creation("/a", "1", ALL, 0)),
        (-103, OpCode::SetData, setting("/a", "2", 7)),
        (-101, OpCode::SetData, setting("/b", "2", -1)),
        (-8, OpCode::Create, creation("b", "1", ALL, 0)),
        (-6, OpCode::Create, creation("/b", "1", ALL, WITH_TIME_TO_LIVE)),
        (0, OpCode::Create, creation("/short", "1", ALL, EPHEMERAL)),
        (-108, OpCode::Create, creation("/short/b", "1", ALL, 0)),
        (0, OpCode::Create, creation("/guarded", "1", READ_ONLY, 0)),
        (-102, OpCode::SetData, setting("/guarded", "2", -1)),
        (
            -114,
            OpCode::Create,
            Writer::default().bytes(b"/b").bytes(b"1").int(0).int(0),
        ),
        (0, OpCode::Create, creation("/zookeeper/quota/a", "", ALL, 0)),
        (
            0,
            OpCode::Create,
            creation("/zookeeper/quota/a/zookeeper_limits", "byteHardLimit=3", ALL, 0),
        ),
        (
            0,
            OpCode::Create,
            creation("/zookeeper/quota/a/zookeeper_stats", "count=1,bytes=1", ALL, 0),
        ),
        (-125, OpCode::SetData, setting("/a", "too much", -1)),
    ] {
        let answer = session.ask(kind, request).await.unwrap();
        assert_eq!(answer.error, expected);
        if expected != 0 {
            assert!(is_definite(expected));
            seen.insert(expected);
        }
    }
    // None of them had an effect.
    let kept = session
        .ask(OpCode::GetData, Writer::default().bytes(b"/a").flag(false))
        .await;
    assert!(kept.unwrap().record.starts_with(&[0, 0, 0, 1, b'1']));
    seen.extend(NOT_PROVOKED);
    assert_eq!(seen, ERRORS.iter().map(|error| error.code).collect());
}
