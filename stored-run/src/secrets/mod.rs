//! Gathers the secrets of a run from its directory, and hides them in all that pages and summaries are made from.
//!
//! - What the run was given is in its definition and its plan, and what its system has printed is in its logs and answers.
//! - The `record` has what only the run's own process knew: saved values, and the secrets of its environment.
//! - `files` masks the bytes of a file.

mod files;
mod record;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use partita_checker::findings::Findings;
use partita_history::{History, Value, format, jsonl};
use partita_secrets::{Secret, Secrets, find};

use self::files::UpToDamage;
use crate::{DIAGNOSTICS_FOLDER, LoadError, NODES, Run, RunFile, looks_like_run};

pub(crate) use self::files::copy_file;
pub use self::files::masked;
pub(crate) use self::record::unmasked_variables;
pub use self::record::{begin, close, keep_saved};

/// The files of a run, a hunt or a matrix run that hold the values of variables.
const WITH_VARIABLES: [&str; 6] = [
    RunFile::Plan.name(),
    RunFile::SmallPlan.name(),
    RunFile::Scenario.name(),
    "corpus.json",
    "corpus.json.old",
    "night.json",
];
/// How much of a log is searched at once, and how much of that is searched again with the next piece, in bytes.
const PIECE: u64 = 1 << 20;
const OVERLAP: usize = 8 << 10;

/// The secrets that a run, a hunt or a matrix run was given. `read` returns one of its files.
pub fn given(read: &dyn Fn(&str) -> Option<String>) -> Vec<Secret> {
    let (mut found, mut variables) = (Vec::new(), Vec::new());
    for text in WITH_VARIABLES.into_iter().filter_map(read) {
        let stored = find::in_stored(&text);
        found.extend(stored.secrets);
        variables.extend(stored.variables);
    }
    let definition = read(RunFile::Definition.name());
    found.extend(
        definition
            .iter()
            .flat_map(|it| find::in_definition(it, &variables)),
    );
    found
}

/// What was given to this directory, and what its record has.
fn stored(directory: &Path) -> Vec<Secret> {
    let read = |name: &str| Some(String::from_utf8_lossy(&read_file(&directory.join(name))?).into_owned());
    [given(&read), record::secrets(directory)].concat()
}

/// Nodes may have left anything under a name, even a pipe, which would wait for a writer.
fn read_file(path: &Path) -> Option<Vec<u8>> {
    fs::read(Some(path).filter(|it| it.is_file())?).ok()
}

/// Has this process mask the secrets that another one knew in this directory.
pub fn recall(directory: &Path) {
    partita_secrets::learn(stored(directory));
}

/// All secrets of the run or the folder of runs in this directory.
pub fn within(directory: &Path) -> Secrets {
    let is_run = looks_like_run(directory);
    let mut found = Vec::new();
    add_within(directory, is_run, &mut found);
    if is_run {
        let is_key = |it: &PathBuf| it.extension().is_some_and(|it| it == "pem" || it == "key");
        let keys = files_below(directory).into_iter().filter(is_key);
        found.extend(keys.flat_map(|it| find::private_keys(&read_file(&it).unwrap_or_default())));
    }
    partita_secrets::known().with(found)
}

/// The pages above the runs quote only their verdicts, so what a system has printed is not needed for them.
fn add_within(directory: &Path, with_printed: bool, found: &mut Vec<Secret>) {
    found.extend(stored(directory));
    let is_run = looks_like_run(directory);
    if is_run && with_printed {
        let history = crate::history(directory).ok().flatten().unwrap_or_default();
        found.extend(unordinary(printed(directory, &history), &history));
    }
    for folder in entries(directory, true) {
        if !is_run || !is_of_nodes(&folder) {
            add_within(&folder, with_printed, found);
        }
    }
}

/// Whether the nodes write this folder of a run. Any other may hold further runs, such as the control.
fn is_of_nodes(folder: &Path) -> bool {
    folder.ends_with(NODES) || folder.ends_with("shared")
}

/// The folders or else the files in a directory, without links.
fn entries(directory: &Path, folders: bool) -> Vec<PathBuf> {
    let is_wanted = |it: fs::FileType| if folders { it.is_dir() } else { it.is_file() };
    let all = fs::read_dir(directory).into_iter().flatten().flatten();
    Vec::from_iter(
        all.filter(|it| it.file_type().is_ok_and(is_wanted))
            .map(|it| it.path()),
    )
}

/// The files of a run, without those of the further runs in it.
fn files_below(run: &Path) -> Vec<PathBuf> {
    let (mut files, mut folders) = (entries(run, false), entries(run, true));
    while let Some(folder) = folders.pop() {
        if !looks_like_run(&folder) {
            files.extend(entries(&folder, false));
            folders.extend(entries(&folder, true));
        }
    }
    files
}

/// The output of the nodes, of client programs and of commands.
fn logs(run: &Path) -> Vec<PathBuf> {
    let of_node = |node: PathBuf| {
        [
            entries(&node, false),
            entries(&node.join(DIAGNOSTICS_FOLDER), false),
        ]
        .concat()
    };
    Vec::from_iter(entries(&run.join(NODES), true).into_iter().flat_map(of_node))
}

/// What the system has shown under a telling name, in any line of a log or in any answer.
fn printed(run: &Path, history: &History) -> BTreeSet<Secret> {
    let mut found = BTreeSet::from_iter(answers(history).flat_map(|it| find::in_output(it.as_bytes())));
    let others = [RunFile::Replies, RunFile::Messages]
        .into_iter()
        .filter_map(|it| it.find(run));
    for path in logs(run).into_iter().chain(others) {
        let Ok(file) = File::open(path).and_then(|it| format::decompressed(BufReader::new(it))) else {
            continue;
        };
        let (mut file, mut piece) = (BufReader::new(UpToDamage(file)), Vec::new());
        while file
            .by_ref()
            .take(PIECE)
            .read_to_end(&mut piece)
            .is_ok_and(|it| it > 0)
        {
            // A cut value would count as a secret of its own.
            let _ = file.by_ref().take(PIECE).read_until(b'\n', &mut piece);
            found.extend(find::in_output(&piece));
            piece.drain(..piece.len().saturating_sub(OVERLAP));
        }
    }
    found
}

/// Leaves out the keys and values of the workload. A server may call one a token, but a verdict rests on it.
fn unordinary(mut found: BTreeSet<Secret>, history: &History) -> BTreeSet<Secret> {
    fn remove(value: &Value, found: &mut BTreeSet<Secret>) {
        match value {
            Value::Str(text) => drop(found.remove(&Secret::Printed(text.clone()))),
            Value::List(items) => items.iter().for_each(|it| remove(it, found)),
            _ => {}
        }
    }
    for it in history.operations() {
        if found.is_empty() {
            break;
        }
        let values = it.key.into_iter().chain([it.input, it.output]);
        values.for_each(|it| remove(it, &mut found));
    }
    found
}

/// The errors of a history, the results that have texts in them, and what its faults have seen.
fn answers(history: &History) -> impl Iterator<Item = String> {
    fn has_text(value: &Value) -> bool {
        match value {
            // The items of a list are alike.
            Value::List(items) => items.first().is_some_and(has_text),
            other => matches!(other, Value::Str(_) | Value::Map(_)),
        }
    }
    let of_operations = history.operations().filter_map(|it| {
        it.error
            .map(str::to_owned)
            .or_else(|| has_text(it.output).then(|| serde_json::to_string(it.output).ok())?)
    });
    let faults = history.faults.iter();
    of_operations.chain(faults.flat_map(|it| [it.value.what.clone(), it.value.evidence.clone()]))
}

/// Hides its secrets in a run that was loaded and in its findings, but not in its files. Returns whether its history had one.
///
/// The logs are searched only if they were loaded, so a bare verdict is soon masked.
pub fn hide(run: &mut Run, findings: &mut Vec<Findings>) -> bool {
    recall(&run.directory);
    let mut found = BTreeSet::new();
    if !run.logs.is_empty() || !run.history.is_empty() {
        found = printed(&run.directory, &run.history);
    }
    let facts = run.summary.facts.sentences();
    let reasons = run.summary.checks.iter().map(|it| &it.reason);
    let said = reasons.chain([&run.summary.reason]).chain(facts.values());
    found.extend(said.flat_map(|it| find::in_output(it.as_bytes())));
    // What was printed stays with this run. Else the signatures of a search would depend on the order of its seeds.
    let secrets = partita_secrets::known().with(unordinary(found, &run.history));
    if secrets.is_empty() {
        return false;
    }
    secrets.hide_in(&mut run.summary);
    secrets.hide_in(&mut run.evidence);
    secrets.hide_in(&mut run.messages);
    secrets.hide_in(findings);
    let lines = run.logs.iter_mut().flat_map(|it| &mut it.lines);
    for text in lines.chain(&mut run.plan).chain(&mut run.notes) {
        if secrets.is_in(text) {
            *text = secrets.hide(text).into_owned();
        }
    }
    let has_any = answers(&run.history).any(|it| secrets.is_in(&it));
    if has_any {
        run.history = hidden_history(&secrets, &run.directory).unwrap_or_else(|| {
            run.notes
                .push("The history is left out, since its secrets could not be hidden.".into());
            History::default()
        });
    }
    has_any
}

fn hidden_history(secrets: &Secrets, run: &Path) -> Option<History> {
    let file = File::open(RunFile::History.find(run)?).ok()?;
    let text = io::read_to_string(format::decompressed(BufReader::new(file)).ok()?).ok()?;
    let hidden = text.lines().filter_map(|line| {
        let mut event = serde_json::from_str(line).ok()?;
        Some(match secrets.hide_in_json(&mut event, &|_| false) {
            true => format!("{event}\n"),
            false => format!("{line}\n"),
        })
    });
    jsonl::read(String::from_iter(hidden).as_bytes(), true).ok()
}

/// Loads a run, in order to make pages of it.
pub fn load_hidden(directory: &Path) -> Result<Run, LoadError> {
    let mut run = crate::load(directory)?;
    hide(&mut run, &mut Vec::new());
    Ok(run)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loaded_run_has_no_secret_and_keeps_its_own_values() {
        let folder = tempfile::tempdir().unwrap();
        let run = folder.path();
        RunFile::Definition
            .write(run, "command = 'db --password=MadeUp1'")
            .unwrap();
        let event = |kind| {
            format!(
                r#"{{"time":0,"process":1,"type":"{kind}","f":"write","value":"owner1a","error":"no MadeUp1"}}"#
            ) + "\n"
        };
        RunFile::History
            .write(run, event("invoke") + &event("fail"))
            .unwrap();
        // The name stands far from both ends, where one piece of the log ends.
        let filler = "-".repeat(1_023) + "\n";
        let log = filler.repeat(1_023) + &"-".repeat(1_014) + " token=made2up\n" + &filler.repeat(300);
        fs::create_dir_all(crate::node_directory(run, "n1")).unwrap();
        fs::write(
            crate::node_log(run, "n1"),
            log + "MadeUp1 made2up token=owner1a\n",
        )
        .unwrap();

        let mut loaded = crate::load(run).unwrap();
        loaded.summary.reason = "it said made2up".into();
        assert!(hide(&mut loaded, &mut Vec::new()));
        assert_eq!(loaded.logs[0].lines.last().unwrap(), "*** *** token=owner1a");
        assert_eq!(loaded.summary.reason, "it said ***");
        assert_eq!(loaded.history.get(0).unwrap().error, Some("no ***"));
    }
}
