//! Recognises the workload of a test in a store of Jepsen or Maelstrom, so that its history is checked for what that workload
//! promises, and not for more.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use partita_checker::transactions::Level;
use partita_checker::{Model, Options};
use partita_history::{History, PairingError};
use partita_targets::maelstrom_workloads;

use super::find_history::{is_time, name_of};
use crate::registry::consistency::Consistency;

/// How much of a `results.edn` is searched. It may list every stale element.
const RESULTS_BYTES_MAX: u64 = 64 << 20;
const LOG_BYTES_MAX: u64 = 256 << 10;

/// Jepsen's checkers, the keys by which their results are known, and their models. The first that fits counts.
const CHECKERS: [(&str, [&str; 2], &str); 4] = [
    ("set-full", [":stable-count", ":never-read"], "eventual-set"),
    ("pn-counter", [":acceptable", ":final-reads"], "eventual-counter"),
    ("total-queue", [":recovered", ":duplicated"], "eventual-queue"),
    ("set", [":recovered", ":unexpected"], "eventual-set"),
];

/// What the files beside a history say about its test. Nothing, for a history from elsewhere.
#[derive(Default)]
pub(super) struct StoredTest {
    /// The model of its workload, and how that is known.
    workload: Option<(&'static str, String)>,
    /// Maelstrom's `--consistency-models`.
    pub(super) isolation: Option<Level>,
    /// Maelstrom records what nodes answered as it is, so a number that comes back as text is a node's mistake.
    pub(super) is_maelstroms: bool,
    /// Maelstrom's nodes, and how many workers it had.
    nodes: Vec<String>,
    concurrency: u64,
}

impl StoredTest {
    /// Reads `results.edn` and `jepsen.log`, as far as they are there.
    pub(super) fn beside(history: &Path) -> StoredTest {
        let results = beginning(&history.with_file_name("results.edn"), RESULTS_BYTES_MAX);
        let log = beginning(&history.with_file_name("jepsen.log"), LOG_BYTES_MAX);
        // The log begins with the test's options, one a line.
        let option = |key: &str| {
            log.split_once(&format!("\n :{key}"))
                .map(|(_, rest)| rest.trim_start())
        };
        let words = |key| -> Vec<&str> {
            let list = option(key).and_then(|rest| rest.strip_prefix(['[', '('])?.split_once([']', ')']));
            let words = list
                .map_or("", |(list, _)| list)
                .split(|it: char| it.is_whitespace() || "\":".contains(it));
            words.filter(|word| !word.is_empty()).collect()
        };
        let is_maelstroms = results.contains(":msgs-per-op") || option("bin ").is_some();
        let has = |keys: &[&str]| keys.iter().all(|key| results.contains(key));
        let workload = match CHECKERS.iter().find(|(_, keys, _)| has(keys)) {
            // With its option `linearizable?`, which Maelstrom never sets, set-full fails a test for staleness alone.
            Some(("set-full", ..)) if !is_maelstroms && fails_for_staleness(&results) => None,
            Some((checker, _, model)) => Some((*model, format!("results.edn is from the checker {checker}"))),
            None => by_folder(history),
        };
        let concurrency =
            option("concurrency ").and_then(|rest| rest.split_whitespace().next()?.parse().ok());
        StoredTest {
            workload,
            isolation: match words("consistency-models")[..] {
                [level] => level.parse().ok().and_then(Consistency::isolation),
                _ => None,
            },
            is_maelstroms,
            nodes: words("nodes").into_iter().map(str::to_owned).collect(),
            concurrency: concurrency.unwrap_or(0),
        }
    }

    /// Says which node each client spoke to: worker i stays with node i mod N, and its processes are i, i + concurrency, ...
    /// Jepsen's clients may go to any node.
    pub(super) fn assign_nodes(&self, history: &mut History) -> Result<(), PairingError> {
        if !self.is_maelstroms || self.nodes.is_empty() || self.concurrency == 0 {
            return Ok(());
        }
        history.assign_nodes(|process| &self.nodes[(process % self.concurrency) as usize % self.nodes.len()])
    }

    /// The model of its workload, if that knows all functions of the history.
    pub(super) fn model(&self, history: &History) -> Option<&'static Model> {
        let model = Model::by_name(self.workload.as_ref()?.0)?;
        let known = (model.specification)(&Options::default()).functions();
        let is_known = |f: &&str| {
            known
                .iter()
                .any(|it| it.is_called(f) || it.is_called_until_empty(f))
        };
        history.functions().iter().all(is_known).then_some(model)
    }

    /// A note on why this model or its level is used, if the store is the reason.
    pub(super) fn note(&self, used: &Model) -> Option<String> {
        let workload = self.workload.as_ref().filter(|(name, _)| *name == used.name);
        let model = workload.map(|(name, evidence)| format!("checked as `{name}`, because {evidence}"));
        if !used.has_levels() {
            return model.map(|model| model + "; `--consistency linearizable` asks for more");
        }
        let level = self
            .isolation
            .map(|level| format!("the level `{level}` is that of the test, as jepsen.log says"));
        model
            .into_iter()
            .chain(level)
            .reduce(|model, level| format!("{model}; {level}"))
    }
}

/// The first bytes of a file; none if it can't be read.
fn beginning(file: &Path, bytes_max: u64) -> String {
    let mut bytes = Vec::new();
    // A named pipe would block.
    if file.is_file() {
        let _ = File::open(file).and_then(|file| file.take(bytes_max).read_to_end(&mut bytes));
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The workload of a history in `WORKLOAD/TIMESTAMP/`.
fn by_folder(history: &Path) -> Option<(&'static str, String)> {
    // `store/latest` is a link.
    let history = fs::canonicalize(history).ok()?;
    let test = history.parent().filter(|test| is_time(&name_of(test)))?;
    let folder = name_of(test.parent()?);
    let row = maelstrom_workloads::find(&folder).filter(|row| row.store.folder_chooses_model)?;
    let model = partita_workloads::find(row.name)?.model();
    Some((model, format!("the store's workload is {folder}")))
}

/// Whether set-full found stale elements and nothing else, and still says invalid.
fn fails_for_staleness(results: &str) -> bool {
    // The value that follows each occurrence of a key.
    let values = |key| {
        let rests = results.split(key).skip(1);
        rests.filter_map(|rest| {
            rest.trim_start()
                .split(|it: char| !it.is_ascii_alphanumeric())
                .next()
        })
    };
    values(":valid? ").any(|it| it == "false")
        && values(":stale-count ").any(|it| it != "0")
        && values(":lost-count ").all(|it| it == "0")
}
