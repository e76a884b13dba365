//! `partita new NAME`: creates a sample system, a script, or a node for Maelstrom, to start from.
//! The systems and scripts are in `harness/templates/`; the nodes come from the table of Maelstrom's workloads.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use partita_checker::Verdict;
use partita_targets::maelstrom_workloads::{self, MaelstromWorkload};
use partita_targets::{SHIPPED, Shipped};

use super::{Failure, print};
use crate::os::output::{Kind, Output};
use crate::os::own_executable;
use crate::verdict::failure::usage;

/// Arguments of `new`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The folder to create; its name is the name of the system, as in `mykv`
    folder: PathBuf,
    /// The language of the server; with `shell`, it is in Python, and the client is a shell script that calls curl; `cpp` and `java` need `--from embedded` or `--with client`, and `java` also goes with `--from host`
    #[arg(long, value_enum, default_value_t)]
    language: Language,
    /// Write a node for this workload of Maelstrom instead, in Python or Go
    #[arg(short, long, value_parser = workloads())]
    workload: Option<&'static MaelstromWorkload>,
    /// Copy the definition of this target instead, to change it; `embedded` is a sample that puts an embedded store behind HTTP, in Python, Go, Rust, C++ or Java, `sql` one with an embedded SQL database, `application` one with a queue, a worker and two services, and `host` a host for the simulator, in Python, Rust or Java
    #[arg(long, value_name = "TARGET", value_parser = originals(), conflicts_with = "workload")]
    from: Option<Original>,
    /// Write a script instead, in Python or Go: a model, a check or a workload of your own. `client` writes a client program in any of the languages, for a protocol that a definition does not speak. `schemas` writes or renews the JSON Schemas of definitions, schedules, suppressions and traces
    #[arg(long, value_name = "PART", value_enum, conflicts_with_all = ["from", "workload"])]
    with: Option<Part>,
}

/// What `--with` writes.
#[derive(Clone, Copy, clap::ValueEnum)]
enum Part {
    Model,
    Check,
    Workload,
    Client,
    Schemas,
}

/// What `--from` copies.
#[derive(Clone, Copy)]
enum Original {
    Embedded,
    Sql,
    Application,
    Host,
    Shipped(&'static Shipped),
}

const EMBEDDED: &str = "embedded";
const SQL: &str = "sql";
const APPLICATION: &str = "application";
const HOST: &str = "host";

#[derive(Clone, Copy, Default, clap::ValueEnum)]
enum Language {
    #[default]
    Python,
    Go,
    Node,
    Rust,
    Shell,
    #[value(alias = "c++")]
    Cpp,
    Java,
}

/// The name of a file, and its text.
type Template = (&'static str, &'static str);

macro_rules! template {
    ($folder:literal, $file:literal) => {
        (
            $file,
            include_str!(concat!("../../templates/", $folder, "/", $file)),
        )
    };
}

macro_rules! templates {
    ($folder:literal: $($file:literal),+) => {
        &[$(template!($folder, $file)),+]
    };
}

macro_rules! schema {
    ($file:literal) => {
        ($file, include_str!(concat!("../../schemas/", $file)))
    };
}

/// The JSON Schemas. They keep to draft 4, which is the one that Taplo supports.
static SCHEMAS: [Template; 4] = [
    schema!("definition.schema.json"),
    schema!("schedule.schema.json"),
    schema!("suppressions.schema.json"),
    schema!("trace.schema.json"),
];

impl Language {
    /// The definition, the server, and what else is needed.
    fn templates(self) -> Result<&'static [Template], Failure> {
        let files: &[Template] = match self {
            Language::Python => templates!("python": "definition.toml", "server.py"),
            Language::Go => templates!("go": "definition.toml", "server.go"),
            Language::Node => templates!("node": "definition.toml", "server.mjs"),
            Language::Rust => templates!("rust": "definition.toml", "server.rs"),
            Language::Shell => &[
                template!("shell", "definition.toml"),
                template!("python", "server.py"),
                template!("shell", "client.sh"),
            ],
            Language::Cpp | Language::Java => {
                return Err(usage!(
                    "only `--from embedded` comes in C++ and Java, and `--from host` in Java. A server of your own can be in any language (docs/cluster/connect.md)"
                ));
            }
        };
        Ok(files)
    }
}

fn workloads() -> impl TypedValueParser<Value = &'static MaelstromWorkload> {
    let all = maelstrom_workloads::ALL;
    let values = all
        .iter()
        .map(|it| PossibleValue::new(it.name).aliases(it.aliases));
    PossibleValuesParser::new(values).try_map(move |name| {
        all.iter()
            .find(|it| it.is_called(&name))
            .ok_or("there is no such workload")
    })
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    if let Some(part) = arguments.with {
        return write_part(&arguments.folder, arguments.language, part).map(|()| Verdict::Valid);
    }
    match (arguments.from, arguments.workload) {
        (Some(Original::Embedded), _) => embedded(&arguments.folder, arguments.language)?,
        (Some(Original::Sql), _) => sql(&arguments.folder, arguments.language)?,
        (Some(Original::Application), _) => application(&arguments.folder, arguments.language)?,
        (Some(Original::Host), _) => host(&arguments.folder, arguments.language)?,
        (Some(Original::Shipped(shipped)), _) if !matches!(arguments.language, Language::Python) => {
            return Err(usage!(
                "`{}` is copied as it is: leave out --language",
                shipped.name()
            ));
        }
        (Some(Original::Shipped(shipped)), _) => copy(&arguments.folder, shipped)?,
        (None, Some(workload)) => node(&arguments.folder, arguments.language, workload)?,
        (None, None) => system(&arguments.folder, arguments.language)?,
    }
    Ok(Verdict::Valid)
}

fn originals() -> impl TypedValueParser<Value = Original> {
    let names = PossibleValuesParser::new(SHIPPED.iter().map(Shipped::name).chain([
        EMBEDDED,
        SQL,
        APPLICATION,
        HOST,
    ]));
    names.map(|name| match Shipped::find(&name) {
        Some(shipped) => Original::Shipped(shipped),
        None if name == EMBEDDED => Original::Embedded,
        None if name == SQL => Original::Sql,
        None if name == HOST => Original::Host,
        None => Original::Application,
    })
}

/// Writes a definition, which is the first file and gets the name of the folder, with its other files. Returns its path.
fn write_definition(folder: &Path, files: &[(&str, &str)]) -> Result<String, Failure> {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    partita_targets::check_name(&name).map_err(|wrong| usage!(wrong))?;
    let definition = format!("{name}.toml");
    let mut files: Vec<(&str, &str)> = files.to_vec();
    let [schema, ..] = SCHEMAS;
    let text = format!("#:schema ./{}\n{}", schema.0, files[0].1);
    files[0] = (&definition, &text);
    write(folder, &files, None)?;
    if !folder.join(schema.0).exists() {
        write_schemas(folder, &[schema]).map_err(Failure::Usage)?;
    }
    Ok(folder.join(&definition).display().to_string())
}

/// Replaces older copies that nobody has edited, since those don't know the keys of this release.
fn write_schemas(folder: &Path, schemas: &[Template]) -> anyhow::Result<()> {
    fs::create_dir_all(folder).with_context(|| format!("`{}` can't be written", folder.display()))?;
    let mut changes = Vec::new();
    for &(file, text) in schemas {
        let path = folder.join(file);
        // A copy from version control has lost its mark.
        if !fs::read(&path).is_ok_and(|it| it == text.as_bytes()) {
            changes.push((Output::claim(&path, Kind::Schema, &[])?, text));
        }
    }
    changes.iter().try_for_each(|(output, text)| output.write(text))
}

fn schemas(folder: &Path) -> Result<(), Failure> {
    write_schemas(folder, &SCHEMAS).map_err(Failure::Usage)?;
    for (file, _) in SCHEMAS {
        print(&format!("{}\n", folder.join(file).display()));
    }
    print(
        "Name a schema in the first line of a TOML file, and your editor completes its keys:\n  #:schema ./schedule.schema.json\n",
    );
    Ok(())
}

fn copy(folder: &Path, shipped: &Shipped) -> Result<(), Failure> {
    let definition = write_definition(folder, shipped.files())?;
    print(&format!(
        "{definition} is a copy of `{}`. Change it as docs/reference/definitions.md says, and run it:\n  {}\n",
        shipped.name(),
        command(&["run", &definition]),
    ));
    Ok(())
}

fn embedded(folder: &Path, language: Language) -> Result<(), Failure> {
    let files: &[Template] = match language {
        Language::Python => templates!("embedded/python": "definition.toml", "server.py"),
        Language::Go => templates!("embedded/go": "definition.toml", "store.go", "server.go"),
        Language::Rust => templates!("embedded/rust": "definition.toml", "store.rs", "server.rs"),
        Language::Cpp => templates!("embedded/cpp": "definition.toml", "store.hpp", "server.cpp"),
        Language::Java => templates!("embedded/java": "definition.toml", "Store.java", "Server.java"),
        Language::Node | Language::Shell => {
            return Err(usage!(
                "`--from embedded` comes in Python, Go, Rust, C++ and Java only. A server of your own can be in any language (docs/systems/storage-engines.md)"
            ));
        }
    };
    let store = match language {
        Language::Python => "SQLite",
        _ => "a small store",
    };
    let definition = write_definition(folder, files)?;
    print(&format!(
        "{definition} puts {store} behind HTTP. This makes all its calls, crashes it, fails its writes, and should find nothing:\n  {}\n\
         Its variant `unsynced` acknowledges commits before they are synced. This finds the loss:\n  {}\n\
         Then put your own engine where {} says YOUR ENGINE GOES HERE. What comes next: docs/systems/storage-engines.md\n",
        hunt(&definition),
        hunt(&format!("{definition}:unsynced")),
        folder.join(files[1].0).display(),
    ));
    Ok(())
}

/// The Java package for hosts, which a starter gets as its own copy.
const JAVA_PACKAGE: &[Template] = templates!("../bindings/host/java":
    "jvm.options", "partita/host/Host.java", "partita/host/Io.java", "partita/host/Json.java", "partita/host/Lists.java",
    "partita/host/Node.java", "partita/host/Replay.java", "partita/host/Request.java", "partita/host/Run.java",
    "partita/host/Scheduler.java", "partita/host/SetOrder.java", "partita/host/Status.java"
);

fn host(folder: &Path, language: Language) -> Result<(), Failure> {
    // The crate `partita-host` is in the repository, which is known only where this program was built from it.
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).parent();
    let repository = repository
        .filter(|it| it.join("harness/bindings/host/rust").is_dir())
        .and_then(Path::to_str);
    let manifest = template!("host/rust", "manifest.toml")
        .1
        .replace("REPOSITORY", repository.unwrap_or("REPOSITORY"));
    let (files, build) = match language {
        Language::Python => (
            Vec::from(*templates!("host/python": "definition.toml", "node.py", "host.py")),
            String::new(),
        ),
        Language::Rust => {
            let [definition, source] = *templates!("host/rust": "definition.toml", "main.rs");
            let path = folder.join("Cargo.toml").display().to_string();
            let edit = repository.map_or(
                format!("In {path}, replace REPOSITORY with the path of Partita's repository. "),
                |_| String::new(),
            );
            let build = format!(
                "{edit}Build it:\n  cargo build --release --manifest-path {}\n",
                own_executable::quoted(&path)
            );
            (vec![definition, source, ("Cargo.toml", &manifest)], build)
        }
        Language::Java => {
            let own = templates!("host/java": "definition.toml", "Replica.java");
            let folder = own_executable::quoted_path(folder);
            let build =
                format!("Build it:\n  javac -g -cp {folder} -d {folder}/classes {folder}/Replica.java\n");
            ([&own[..], JAVA_PACKAGE].concat(), build)
        }
        _ => {
            return Err(usage!(
                "`--from host` comes in Python, Rust and Java. Go has a package for hosts, and any language can be one (docs/cluster/simulate.md)"
            ));
        }
    };
    let definition = write_definition(folder, &files)?;
    print(&format!(
        "{definition} names a host for the simulator. {build}This should find nothing:\n  {}\n\
         This finds appends that were acknowledged too early, and lost:\n  {}\n\
         Then put your library where {} says YOUR LIBRARY. What comes next: docs/cluster/simulate.md\n",
        command(&["simulate", &definition, "--seeds", "100"]),
        command(&["simulate", &definition, "--seeds", "100", "--variable", "sync=0"]),
        folder.join(files[1].0).display(),
    ));
    Ok(())
}

fn command(words: &[&str]) -> String {
    own_executable::command(&Vec::from_iter(words.iter().map(|&it| it.to_owned())))
}

/// The command for a short hunt.
fn hunt(target: &str) -> String {
    command(&["hunt", target, "--time-budget", "1m"])
}

fn sql(folder: &Path, language: Language) -> Result<(), Failure> {
    if !matches!(language, Language::Python) {
        return Err(usage!(
            "`--from sql` comes in Python only. Your own programs can be in any language (docs/reference/definitions.md)"
        ));
    }
    let files = templates!("sql": "definition.toml", "server.py", "client.py");
    let definition = write_definition(folder, files)?;
    print(&format!(
        "{definition} runs SQLite as a node. This interleaves transactions on it, and should find nothing:\n  {}\n\
         Its variant `duckdb` needs Python's package of that name:\n  {}\n\
         Then put your own engine where {} says YOUR ENGINE GOES HERE. What comes next: docs/systems/sql.md\n",
        hunt(&definition),
        hunt(&format!("{definition}:duckdb")),
        folder.join(files[1].0).display(),
    ));
    Ok(())
}

fn application(folder: &Path, language: Language) -> Result<(), Failure> {
    if !matches!(language, Language::Python) {
        return Err(usage!(
            "`--from application` comes in Python only. Your own programs can be in any language (docs/systems/applications.md)"
        ));
    }
    let files = templates!("application":
        "definition.toml", "worker.py", "api.py", "bank.py", "plumbing.py", "promise.py"
    );
    let definition = write_definition(folder, files)?;
    print(&format!(
        "{definition} describes a shop that can charge an order twice. This finds that, and needs Redis:\n  {}\n\
         Then change the line below THE BUG in {} as it says, and hunt again. What comes next: docs/systems/applications.md\n",
        command(&["hunt", &definition]),
        folder.join(files[1].0).display(),
    ));
    Ok(())
}

fn system(folder: &Path, language: Language) -> Result<(), Failure> {
    let mut files: Vec<(&str, &str)> = language.templates()?.to_vec();
    let text = [files[0].1, include_str!("../../templates/consensus.toml")].concat();
    files[0].1 = &text;
    let definition = write_definition(folder, &files)?;
    print(&format!(
        "{} is a key-value server with a bug. This finds it:\n  {}\n\
         Then change the line below THE BUG as it says, and run it again.\n\
         Next, put your own server into {definition} (docs/cluster/connect.md), try it, and hunt:\n  {}\n  {}\n\
         For Raft or another consensus protocol, also uncomment the tables at the end of that file (docs/cluster/consensus.md).\n",
        folder.join(files[1].0).display(),
        command(&["run", &definition, "--nodes", "3", "--time-limit", "15s"]),
        command(&["check-target", &definition]),
        hunt(&definition),
    ));
    Ok(())
}

fn client(folder: &Path, language: Language) -> Result<(), Failure> {
    let (source, build, start) = match language {
        Language::Python => (template!("client", "client.py"), None, "python3 client.py"),
        Language::Node => (template!("client", "client.mjs"), None, "node client.mjs"),
        Language::Shell => (template!("shell", "client.sh"), None, "sh client.sh"),
        Language::Go => (
            template!("client", "client.go"),
            Some("go build -o client client.go"),
            "./client",
        ),
        Language::Rust => (
            template!("client", "client.rs"),
            Some("rustc --edition 2021 client.rs"),
            "./client",
        ),
        Language::Cpp => (
            template!("client", "client.cpp"),
            Some("c++ -std=c++17 -o client client.cpp"),
            "./client",
        ),
        Language::Java => (
            template!("client", "Client.java"),
            Some("javac Client.java"),
            "java -XX:TieredStopAtLevel=1 Client",
        ),
    };
    write(folder, &[source], None)?;
    let build = build.map(|it| format!("Build it in that folder:\n  {it}\n"));
    print(&format!(
        "{} reads and writes registers. Put your own calls where it says YOUR PROTOCOL GOES HERE.\n{}\
         In a definition in that folder, replace the table [register] with this, and try it with `check-target`:\n  [client]\n  command = \"{start}\"\n",
        folder.join(source.0).display(),
        build.unwrap_or_default(),
    ));
    Ok(())
}

fn write_part(folder: &Path, language: Language, part: Part) -> Result<(), Failure> {
    let (python, go, histories): (Template, Template, &[Template]) = match part {
        Part::Schemas => return schemas(folder),
        Part::Client => return client(folder, language),
        Part::Model => (
            template!("script/model", "model.py"),
            template!("script/model", "model.go"),
            templates!("script/model": "valid.jsonl", "invalid.jsonl"),
        ),
        Part::Check => (
            template!("script/check", "check.py"),
            template!("script/check", "check.go"),
            templates!("script/check": "valid.jsonl", "invalid.jsonl"),
        ),
        Part::Workload => (
            template!("script/workload", "workload.py"),
            template!("script/workload", "workload.go"),
            &[],
        ),
    };
    let source = match language {
        Language::Python => python,
        Language::Go => go,
        Language::Node | Language::Rust | Language::Shell | Language::Cpp | Language::Java => {
            return Err(usage!(
                "`--with` writes scripts in Python and Go only: give `--language python` or `--language go`. \
                 A script of your own can be in any language (docs/reference/script-protocol.md)"
            ));
        }
    };
    write(folder, &[&[source], histories].concat(), None)?;
    let path = |file: &str| Path::new(".").join(folder).join(file).display().to_string();
    let script = path(source.0);
    let [passes, fails] = match part {
        Part::Workload => {
            let run = ["run", "raft", "--workload", &script, "--time-limit", "15s"];
            [
                command(&run),
                command(&[&run[..], &["--reads", "local"]].concat()),
            ]
        }
        _ => ["valid.jsonl", "invalid.jsonl"]
            .map(|history| command(&["check", &path(history), "--model", &script])),
    };
    print(&format!(
        "{script} is a script to start from. This passes:\n  {passes}\nThis finds a violation:\n  {fails}\n\
         What comes next: docs/systems/scripts.md\n"
    ));
    Ok(())
}

fn node(folder: &Path, language: Language, workload: &MaelstromWorkload) -> Result<(), Failure> {
    // With `./`, no program takes the path for an option.
    let path = |file: &str| Path::new(".").join(folder).join(file).display().to_string();
    let (source, binary, build) = match language {
        Language::Python => {
            let runtime = include_str!("../../examples/maelstrom/node.py");
            let files = [("main.py", workload.template.python), ("node.py", runtime)];
            write(folder, &files, Some("main.py"))?;
            (path("main.py"), path("main.py"), String::new())
        }
        Language::Go => {
            let module = ("go.mod", "module node\n\ngo 1.22\n");
            let files = [
                ("main.go", workload.template.go),
                ("node.go", maelstrom_workloads::GO_RUNTIME),
                module,
            ];
            write(folder, &files, None)?;
            let build = format!("  (cd {} && go build)\n", own_executable::quoted(&path("")));
            (path("main.go"), path("node"), build)
        }
        Language::Node | Language::Rust | Language::Shell | Language::Cpp | Language::Java => {
            return Err(usage!(
                "`--workload` writes nodes in Python and Go only: give `--language python` or `--language go`. \
                 A node of your own can be in any language (docs/systems/maelstrom.md)"
            ));
        }
    };
    let name = workload.name;
    let test = |nodes: &str| {
        let node = ["maelstrom", "test", "-w", name, "--bin", &binary];
        let load = ["--concurrency", "2n", "--rate", "100", "--time-limit", "5"];
        command(&[&node[..], &["--node-count", nodes], &load].concat())
    };
    let limit = match workload.template.passes_as_cluster {
        true => String::new(),
        false => format!(
            "Three of them fail, and its first comment says what to do about that:\n  {}\n",
            test("3")
        ),
    };
    print(&format!(
        "{source} is a node for the workload {name}. Alone, it passes:\n{build}  {}\n\
         {limit}What comes next: docs/systems/challenges.md\n",
        test("1"),
    ));
    Ok(())
}

/// Writes these files into the folder, unless one of them is there already. One can be a program.
fn write(folder: &Path, files: &[(&str, &str)], program: Option<&str>) -> Result<(), Failure> {
    let mut paths = files.iter().map(|(file, _)| folder.join(file));
    if let Some(path) = paths.find(|path| path.symlink_metadata().is_ok()) {
        return Err(usage!("`{}` exists already; nothing was written", path.display()));
    }
    let write = || {
        files.iter().try_for_each(|&(file, text)| {
            fs::create_dir_all(folder.join(file).parent().unwrap_or(folder))?;
            let mode = if program == Some(file) { 0o777 } else { 0o666 };
            let mut options = fs::File::options();
            options.write(true).create_new(true).mode(mode);
            options.open(folder.join(file))?.write_all(text.as_bytes())
        })
    };
    write()
        .with_context(|| format!("`{}` can't be written", folder.display()))
        .map_err(Failure::Usage)
}
