//! Every command in the manual works as written: with the built program, in an empty folder.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::folder::Folder;
use crate::seeds::SEEDED;
use crate::support::{has_netns, partita, printed, root, skip_optional, skip_without, turn};

/// Commands that aren't run here, each identified by a part of its text, with the reason.
const NOT_RUN: &[(&str, &str)] = &[
    ("cargo test --workspace", "it runs this test"),
    ("cargo install", "`ci/install-test` installs"),
    (".ci/run", "it builds the workspace and runs its tests"),
    ("ci/all", "it runs this test"),
    ("ci/record-runs", "it rewrites files of the repository"),
    ("ci/quick", "it builds the workspace and runs its tests"),
    ("docker ", "it builds and runs an image on the machine"),
    (
        "--example ",
        "it builds and measures in the repository, for minutes",
    ),
    ("cargo +nightly fuzz", "it needs another compiler"),
    ("./etcd-3", "it needs releases of etcd that Debian doesn't have"),
    ("./apache-zookeeper-", "it needs ZooKeeper's own archive"),
    ("myraft", "`raft_guide` runs it"),
    (
        "examples/dragonboat",
        "it needs a download; `raft_libraries` runs it",
    ),
    (
        "simulate harness/examples/",
        "it needs a download; `raft_libraries` runs it",
    ),
    ("examples/nats-streams", "`raft_groups` runs it"),
    ("partita serve", "it never ends; `serving` tests it"),
    ("--attach ", "it needs a cluster that runs; `attached` tests it"),
    ("--hosts ", "it needs other machines; `hosts` tests it"),
    (
        "matrix --resume",
        "it needs a night that was killed; `nightly` tests it",
    ),
    (
        "--dir shard-",
        "it is a part of an hour's night; `shards` tests it",
    ),
    ("merge shard-", "it needs those parts"),
    (" --on ", "it needs other machines; `shards` tests it"),
    ("--shards 8  ", "it needs Kubernetes; `shards` tests it"),
    (
        "compare runs/night-",
        "it needs two nights, which take an hour each",
    ),
    (
        "redis-sentinel --nodes 3 --nemesis partition",
        "`known_bugs` shows it",
    ),
    (
        "nats --nodes 3 --workload plain-register",
        "`known_bugs` shows it",
    ),
    ("etcd:leased --nodes 3", "`known_bugs` shows it"),
    ("partita run patroni", "`postgres` shows it"),
    ("pip install", "it downloads another release of Patroni"),
    ("partita run consul", "`shipped_definitions` runs it"),
    ("partita run vault", "`shipped_definitions` runs it"),
    ("partita run mongodb", "`shipped_definitions` runs it"),
    ("partita run kafka", "it takes minutes; the nightly runs it"),
    ("partita run cassandra", "it takes minutes; the nightly runs it"),
    ("partita run galera", "`mariadb` shows it"),
    ("shrink runs/latest", "it takes dozens of runs"),
    ("--plan small-plan.toml", "it needs the result of that `shrink`"),
    (
        "shrink history.jsonl",
        "it needs an invalid history; `shrinking` tests it",
    ),
    (
        "partita hunt ",
        "it tries a cluster that was late again, for minutes; `hunting` tests it",
    ),
    (
        "calibrate --seeds 0 --runs",
        "it takes minutes; `defects` tests the same",
    ),
];

/// Files that the reader is assumed to have, each with a shell command that creates it.
const READERS_OWN: &[(&str, &str)] = &[
    (
        "./my-etcd",
        "program=$(command -v etcd) && ln -s $program my-etcd",
    ),
    (
        "./valkey-server",
        "program=$(command -v redis-server) && ln -s $program valkey-server",
    ),
    (
        "./my_raft.py",
        concat!(
            "cp ",
            env!("CARGO_MANIFEST_DIR"),
            "/examples/maelstrom/raft.py my_raft.py"
        ),
    ),
    ("./mykv.toml", "partita new mykv && cp mykv/* ."),
    ("./partita-old", "ln -s $(type -P partita) partita-old"),
    ("./partita-new", "ln -s $(type -P partita) partita-new"),
    ("runs/latest", A_RUN),
    ("runs/A", A_RUN),
    ("runs/B", A_RUN),
    ("history.edn", WRITE_THEN_READ),
    ("jepsen-history.edn.gz", WRITE_THEN_READ),
    ("store/", WRITE_THEN_READ),
    (
        "locks.edn",
        "printf '{:process 0, :type :%s, :f :%s}\n' invoke acquire ok acquire invoke release ok release > locks.edn",
    ),
    (
        "txns.edn",
        "printf '{:process 0, :type :%s, :f :txn, :value [[:append 1 1] [:r 1 %s]]}\n' invoke nil ok '[1]' > txns.edn",
    ),
    (
        "operations.csv",
        "printf 'who,f,value,t0,end\na,write,1,5,9\nb,read,1,10,12\n' > operations.csv",
    ),
];

const A_RUN: &str = "
    partita run --nemesis none --time-limit 3s
    ln -s latest runs/A
    ln -s latest runs/B";

const WRITE_THEN_READ: &str = "
    printf '{:process %s, :type :%s, :f :%s, :value %s}\n' \
        0 invoke write 1  0 ok write 1  1 invoke read nil  1 ok read 1 > history.edn
    gzip --keep --stdout history.edn > jepsen-history.edn.gz
    mkdir -p store/register/20240515T093000.000Z
    cp history.edn store/register/20240515T093000.000Z";

/// Options that set the amount of work, with values that are enough for this test.
const SHORTER: &[(&str, &str)] = &[
    ("--time-limit", "3s"),
    ("--seeds", "2"),
    ("--times", "1"),
    ("--runs", "1"),
];

/// A Markdown file: the lines of its shell samples, and its other samples with their languages.
#[derive(Default)]
pub(crate) struct Page {
    pub(crate) commands: Vec<String>,
    pub(crate) samples: Vec<(String, String)>,
}

impl Page {
    pub(crate) fn read(path: &Path) -> Page {
        let text = fs::read_to_string(path).unwrap();
        let mut page = Page::default();
        let mut lines = text.lines();
        while let Some(line) = lines.next() {
            let Some(language) = line.strip_prefix("```") else {
                continue;
            };
            let sample = lines.by_ref().take_while(|line| *line != "```");
            if language == "sh" {
                page.commands.extend(sample.map(str::to_owned));
            } else {
                let sample = sample.map(|line| format!("{line}\n")).collect();
                page.samples.push((language.to_owned(), sample));
            }
        }
        page
    }

    /// The content of a file that a command names: the sample that begins with its name in a comment, or else the page's
    /// first sample in its language.
    pub(crate) fn sample(&self, file: &str) -> Option<&str> {
        let header = format!("# {file}\n");
        let named = self
            .samples
            .iter()
            .find(|(_, sample)| sample.starts_with(&header));
        let (_, extension) = file.rsplit_once('.')?;
        let language = extension.trim_end_matches('l');
        let is_it = |(of, _): &&(String, String)| of == language || of == extension;
        named
            .or(self.samples.iter().find(is_it))
            .map(|(_, sample)| sample.as_str())
    }
}

/// Shortens a command so that it is done in seconds. A command with a schedule stays as it is.
fn shortened(command: &str) -> String {
    if command.contains("--schedule") {
        return command.to_owned();
    }
    let mut words: Vec<&str> = command.split(' ').collect();
    for (option, enough) in SHORTER {
        if let Some(at) = words.iter().position(|word| word == option) {
            words[at + 1] = enough;
        }
    }
    let short = words.join(" ");
    if short.contains("partita matrix") && !short.contains("--dry-run") {
        short.replace("partita matrix", "partita matrix --dry-run")
    } else if short.contains("partita compare ./") {
        short.replace(" -- ", " --runs 1 -- --time-limit 3s ")
    } else if !short.contains("--time-limit") {
        short.replace("partita run", "partita run --time-limit 3s")
    } else {
        short
    }
}

/// Runs a command with `folder` as the reader's home, so that nothing is written to the real one.
fn shell(command: &str, folder: &Path, programs: &Path) -> Output {
    let path = std::env::var("PATH").unwrap();
    let home = PathBuf::from(std::env::var_os("HOME").unwrap_or_default());
    // Samples in Rust are built with the toolchain that is there.
    let tool =
        |name: &str, folder: &str| std::env::var_os(name).map_or_else(|| home.join(folder), PathBuf::from);
    let command = format!(r#"partita() {{ "$0" partita "$@"; }}; {command}"#);
    Command::new("timeout")
        // Nothing is timed here: this only ends what hangs.
        .arg(partita_skip::wait_limit().as_secs().to_string())
        .args(["bash", "-c", command.as_str(), SEEDED])
        .current_dir(folder)
        .env("HOME", folder)
        .env("CARGO_HOME", tool("CARGO_HOME", ".cargo"))
        .env("RUSTUP_HOME", tool("RUSTUP_HOME", ".rustup"))
        .env("PATH", format!("{}:{path}", programs.display()))
        .output()
        .unwrap()
}

/// Runs a page's commands one after another, and gives those that failed.
fn failures(path: &Path, programs: &Path) -> Vec<String> {
    let page = Page::read(path);
    let home = Folder::new();
    let mut failures = Vec::new();
    'commands: for line in &page.commands {
        if NOT_RUN.iter().any(|(part, _)| line.contains(part)) {
            continue;
        }
        let (command, comment) = line.split_once(" #").unwrap_or((line, ""));
        let command = command.replace("cargo run --release", "cargo run");
        let command = command.trim_end().replace("cargo run -- ", "partita ");
        let short = shortened(&command);
        let _turn = turn();
        for word in command.split(' ').filter(|word| !home.path().join(word).exists()) {
            if let Some((_, make)) = READERS_OWN.iter().find(|(name, _)| *name == word) {
                let made = shell(make, home.path(), programs);
                if !made.status.success() {
                    assert!(make.contains("command -v"), "`{make}`: {}", printed(&made));
                    skip_without(&format!("a program for `{command}`"), false);
                    continue 'commands;
                }
            } else if let Some(sample) = page.sample(word) {
                fs::write(home.path().join(word), sample).unwrap();
            }
        }
        let output = shell(&short, home.path(), programs);
        let text = printed(&output);
        // A verdict, and a pass where nothing else was to be expected.
        let may_fail = short != command
            || ["--defect", "shrink"].iter().any(|part| command.contains(part))
            || comment.contains("invalid");
        match output.status.code() {
            Some(0) => {}
            Some(1..=3) if may_fail => {}
            _ if text.contains("apt-get install") => {
                skip_without(&format!("a program for `{command}`: {text}"), false);
            }
            _ if text.contains("network namespaces") && !has_netns() => {
                skip_optional("network namespaces", false);
            }
            _ => failures.push(format!("{}: `{short}`: {text}", path.display())),
        }
    }
    failures
}

#[test]
#[ignore = "second tier"]
fn commands_in_the_docs_work_as_they_stand() {
    let programs = Folder::new();
    symlink(env!("CARGO_BIN_EXE_partita"), programs.path().join("partita")).unwrap();
    let mut pages = crate::support::manual_pages();
    let stories = crate::doc_links::files(&root().join("harness/examples/real-bugs"), &["md"]);
    pages.extend(stories.into_iter().filter(|page| page.ends_with("README.md")));
    pages.extend(["README.md", "CONTRIBUTING.md"].map(|name| root().join(name)));
    let failures: Vec<String> = std::thread::scope(|scope| {
        let tried = pages.iter().map(|page| {
            let name = page.file_name().unwrap().to_string_lossy().into_owned();
            let thread = std::thread::Builder::new().name(name);
            thread
                .spawn_scoped(scope, || failures(page, programs.path()))
                .unwrap()
        });
        let tried: Vec<_> = tried.collect();
        tried.into_iter().flat_map(|page| page.join().unwrap()).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn the_plan_that_is_built_in_leaves_out_what_is_not_installed() {
    let home = Folder::new();
    let listed = partita(&["matrix", "--dry-run"])
        .current_dir(&home)
        .env("PATH", "")
        .output()
        .unwrap();
    let text = printed(&listed);
    assert_eq!(listed.status.code(), Some(0), "{text}");
    assert!(text.contains("left out: etcd can't be run"), "{text}");
    assert!(
        text.contains("\nraft register ") && !text.contains("\netcd register "),
        "{text}"
    );
}

#[test]
fn the_definition_in_the_readme_is_a_part_of_the_shipped_one() {
    let readme = Page::read(&root().join("README.md"));
    let shown: toml::Table = toml::from_str(readme.sample("ovsdb.toml").unwrap()).unwrap();
    let shipped = fs::read_to_string(root().join("target-adapters/definitions/ovsdb/ovsdb.toml")).unwrap();
    let shipped: toml::Table = toml::from_str(&shipped).unwrap();
    assert!(shown.contains_key("node") && shown.contains_key("client"));
    for (name, table) in &shown {
        for (key, value) in table.as_table().unwrap() {
            assert_eq!(*value, shipped[name][key.as_str()], "[{name}] {key}");
        }
    }
}
