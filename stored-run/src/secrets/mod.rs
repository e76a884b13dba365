//! Finds a run's secrets, and hides them in all that pages and summaries are made from.
//!
//! A secret is found by its name or its shape, and is then hidden by its value wherever it stands. So a story keeps its fencing tokens
//! and terms, and a password is hidden in a log line that does not say what it is.

mod patterns;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::ops::Range;
use std::path::Path;

use memchr::memmem;
use partita_history::{History, Value, format, jsonl};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::{LoadError, Run, RunFile, compression};

pub use self::patterns::{HIDDEN, among, escaped, found_secrets, mask, mask_sql, mentions, names_secret};

/// A shorter value would match all kinds of things.
const LENGTH_MIN: usize = 6;
/// Secrets that only the system knows are looked for in so many lines at each end of a log, and in so many answers.
const LINES_MAX: usize = 200;
/// Each costs a pass over the logs and the history.
const LEARNT_MAX: usize = 32;
/// How far from a plain word the name may stand that makes it a secret, in bytes.
const NAME_DISTANCE_MAX: usize = 256;

#[derive(Debug, Default)]
pub struct Secrets {
    /// The longest first, since one may be a part of another.
    values: Vec<String>,
    /// A password such as `postgres` is hidden only where a name beside it says what it is.
    words: Vec<String>,
}

impl Secrets {
    /// The secrets of the environment and of the run's definition, and those that the system has shown under a telling name.
    pub fn of(run: &Run) -> Secrets {
        let definition = fs::read_to_string(RunFile::Definition.of(&run.directory)).ok();
        let environment =
            std::env::vars_os().map(|(name, value)| format!("{}={}", name.display(), value.display()));
        let lines = definition
            .iter()
            .chain(&run.plan)
            .flat_map(|it| it.lines().map(str::to_owned))
            .chain(environment);
        let given = BTreeSet::from_iter(lines)
            .into_iter()
            .flat_map(|it| found_secrets(&it));
        let given = Vec::from_iter(given);
        let placeholders = Vec::from_iter(
            given
                .iter()
                .filter_map(|it| Some(it.strip_prefix('{')?.split('}').next()?.to_owned())),
        );
        // Paths, pointers and placeholders only say where a secret is.
        let given = given
            .into_iter()
            .filter(|it| !it.starts_with(['/', '.', '{', '[']));
        let settings = definition
            .iter()
            .filter_map(|it| it.parse::<toml::Table>().ok())
            .flat_map(texts);
        let variables = std::env::vars_os()
            .map(|(name, value)| (name.display().to_string(), value.display().to_string()));
        let whole = settings.chain(variables).filter(|(name, value)| {
            is_whole_secret(name, value) || placeholders.contains(name) && !value.starts_with(['/', '.', '{'])
        });
        let given = given.chain(whole.map(|it| it.1));
        let is_word = |it: &String| {
            it.len() < LENGTH_MIN
                || it.len() < 20
                    && (it.chars().all(|it| matches!(it, 'a'..='z' | '-' | '_')) || it.parse::<f64>().is_ok())
        };
        let (words, mut values): (Vec<_>, Vec<_>) = given.partition(is_word);
        values.extend(definition.iter().flat_map(|_| learnt(run)).take(LEARNT_MAX));
        values.sort_by_key(|it| Reverse(it.len()));
        Secrets {
            values,
            words: words.into_iter().filter(|it| it.len() >= LENGTH_MIN).collect(),
        }
    }

    /// The secrets that are known before the run in this directory has any result.
    pub fn given(directory: &Path) -> Secrets {
        Secrets::of(&Run {
            directory: directory.to_owned(),
            plan: fs::read_to_string(RunFile::Plan.of(directory)).ok(),
            ..Run::default()
        })
    }

    /// The secrets of a run, or of all runs in a folder.
    pub fn within(directory: &Path) -> Secrets {
        // Secrets are learnt only from the system of a definition. A damaged run still has those that it was given.
        let loaded = RunFile::Definition
            .is_in(directory)
            .then(|| crate::load(directory));
        let Some(Ok(run)) = loaded else {
            return Secrets::given_within(directory);
        };
        Secrets::of(&run)
    }

    fn given_within(directory: &Path) -> Secrets {
        let mut all = Secrets::given(directory);
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let folders = entries.filter(|it| it.file_type().is_ok_and(|it| it.is_dir()));
        for folder in folders.take_while(|_| !crate::looks_like_run(directory)) {
            let Secrets { values, words } = Secrets::given_within(&folder.path());
            all.values.extend(values);
            all.words.extend(words);
        }
        for list in [&mut all.values, &mut all.words] {
            list.sort_by(|a, b| b.len().cmp(&a.len()).then(a.cmp(b)));
            list.dedup();
        }
        all
    }

    /// Keeps those that only this process knows, since its environment has them.
    pub(crate) fn of_environment(mut self) -> Secrets {
        let values = Vec::from_iter(std::env::vars_os().map(|it| it.1.display().to_string()));
        for list in [&mut self.values, &mut self.words] {
            list.retain(|secret| values.iter().any(|it| it.contains(secret)));
        }
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty() && self.words.is_empty()
    }

    /// Where they stand in these bytes, as they are or as JSON escapes them. The places are in order, and don't overlap.
    pub fn places(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        let find = |secret: &String| {
            let quoted = Json::from(secret.as_str()).to_string();
            let forms = BTreeSet::from([secret.as_str(), &quoted[1..quoted.len() - 1]]);
            let of_form =
                |form: &str| Vec::from_iter(memmem::find_iter(bytes, form).map(|at| at..at + form.len()));
            Vec::from_iter(forms.into_iter().flat_map(of_form))
        };
        let is_named = |word: &Range<usize>| {
            let near = word.start.saturating_sub(NAME_DISTANCE_MAX);
            let line = memchr::memrchr(b'\n', &bytes[near..word.start]).map_or(near, |at| near + at + 1);
            let named = patterns::secret_places(&bytes[line..bytes.len().min(word.end + NAME_DISTANCE_MAX)]);
            named.iter().any(|it| it.contains(&(word.start - line)))
        };
        let words = self.words.iter().flat_map(find).filter(is_named);
        let mut places = Vec::from_iter(self.values.iter().flat_map(find).chain(words));
        places.sort_by_key(|it| it.start);
        places.dedup_by(|next, last| {
            let overlaps = next.start < last.end;
            if overlaps {
                last.end = last.end.max(next.end);
            }
            overlaps
        });
        places
    }

    /// How many bytes on each side of a place decide whether it holds a secret.
    pub(crate) fn reach(&self) -> usize {
        // An escape has at most six bytes.
        NAME_DISTANCE_MAX
            + 6 * self
                .values
                .iter()
                .chain(&self.words)
                .map(String::len)
                .max()
                .unwrap_or(0)
    }

    fn is_in(&self, text: &str) -> bool {
        self.values.iter().chain(&self.words).any(|it| text.contains(it))
    }

    pub fn hide(&self, text: &str) -> String {
        let text = self
            .values
            .iter()
            .fold(text.to_owned(), |text, it| text.replace(it, "***"));
        let is_named = |word: &String| text.contains(word) && found_secrets(&text).contains(word);
        if self.words.iter().any(is_named) {
            mask(&text)
        } else {
            text
        }
    }

    /// Hides them in each string of some data.
    pub fn hide_in<T: Serialize + DeserializeOwned>(&self, data: &mut T) {
        let Ok(mut json) = serde_json::to_value(&*data) else {
            return;
        };
        if self.hide_in_json(&mut json)
            && let Ok(hidden) = serde_json::from_value(json)
        {
            *data = hidden;
        }
    }

    /// Returns whether there was one.
    fn hide_in_json(&self, json: &mut Json) -> bool {
        let mut has_any = false;
        match json {
            Json::String(text) if self.is_in(text) => (*text, has_any) = (self.hide(text), true),
            Json::Array(items) => items.iter_mut().for_each(|it| has_any |= self.hide_in_json(it)),
            Json::Object(members) => members
                .values_mut()
                .for_each(|it| has_any |= self.hide_in_json(it)),
            _ => {}
        }
        has_any
    }

    /// Changes only what was loaded, and not the run's files. Returns whether its history had a secret.
    pub fn hide_in_run(&self, run: &mut Run) -> bool {
        if self.is_empty() {
            return false;
        }
        self.hide_in(&mut run.summary);
        self.hide_in(&mut run.messages);
        for text in run
            .logs
            .iter_mut()
            .flat_map(|it| &mut it.lines)
            .chain(&mut run.plan)
            .filter(|it| self.is_in(it))
        {
            *text = self.hide(text);
        }
        let of_faults = run
            .history
            .faults
            .iter()
            .flat_map(|it| [it.value.what.clone(), it.value.evidence.clone()]);
        let has_any = answers(&run.history).chain(of_faults).any(|it| self.is_in(&it));
        if has_any {
            run.history = self.history(&run.directory).unwrap_or_else(|| {
                run.notes
                    .push("The history is left out, since its secrets could not be hidden.".into());
                History::default()
            });
        }
        has_any
    }

    fn history(&self, run: &Path) -> Option<History> {
        let file = File::open(compression::find(&RunFile::History.of(run))?).ok()?;
        let text = io::read_to_string(format::decompressed(BufReader::new(file)).ok()?).ok()?;
        let hidden = text.lines().filter_map(|line| {
            let mut event = serde_json::from_str(line).ok()?;
            Some(if self.hide_in_json(&mut event) {
                format!("{event}\n")
            } else {
                format!("{line}\n")
            })
        });
        jsonl::read(String::from_iter(hidden).as_bytes(), true).ok()
    }
}

/// The strings of a table and of those in it, each with its key.
fn texts(table: toml::Table) -> Vec<(String, String)> {
    let of_entry = |(name, value)| match value {
        toml::Value::String(text) => vec![(name, text)],
        toml::Value::Table(inner) => texts(inner),
        _ => Vec::new(),
    };
    table.into_iter().flat_map(of_entry).collect()
}

/// Where name and value are given apart, a secret may have any sign in it. It must look drawn, and not be a path.
fn is_whole_secret(name: &str, value: &str) -> bool {
    let is_drawn = [char::is_uppercase, char::is_lowercase, char::is_numeric]
        .into_iter()
        .all(|it| value.contains(it));
    (mentions(name.as_bytes()) || name.ends_with("_KEY")) && is_drawn && !Path::new(value).exists()
}

/// Loads a run, in order to make pages of it.
pub fn load_hidden(directory: &Path) -> Result<Run, LoadError> {
    let mut run = crate::load(directory)?;
    Secrets::of(&run).hide_in_run(&mut run);
    Ok(run)
}

/// The errors of a history, and the results that have texts in them.
fn answers(history: &History) -> impl Iterator<Item = String> {
    fn has_text(value: &Value) -> bool {
        match value {
            // The items of a list are alike.
            Value::List(items) => items.first().is_some_and(has_text),
            other => matches!(other, Value::Str(_) | Value::Map(_)),
        }
    }
    history.operations().filter_map(|it| {
        it.error
            .map(str::to_owned)
            .or_else(|| has_text(it.output).then(|| serde_json::to_string(it.output).ok())?)
    })
}

/// Prose often has a word after `token:`, so these must also look like a secret.
fn learnt(run: &Run) -> BTreeSet<String> {
    let ends = run
        .logs
        .iter()
        .flat_map(|it| {
            it.lines
                .iter()
                .take(LINES_MAX)
                .chain(it.lines.iter().rev().take(LINES_MAX))
        })
        .cloned();
    let errors = run
        .history
        .operations()
        .filter_map(|it| it.error)
        .take(LINES_MAX)
        .map(str::to_owned);
    let results = answers(&run.history)
        .take(LINES_MAX)
        .filter(|it| it.starts_with('{') && mentions(it.as_bytes()));
    let texts = BTreeSet::from_iter(ends.chain(errors).chain(results));
    let is_random = |it: &String| {
        it.len() > LENGTH_MIN
            && it.contains(char::is_numeric)
            && it.contains(char::is_alphabetic)
            && !it.starts_with(['/', '[', '{'])
            && !it.starts_with("0x")
    };
    texts
        .iter()
        .flat_map(|it| found_secrets(&it[..it.floor_char_boundary(2_000)]))
        .filter(is_random)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeLog;

    #[test]
    fn the_value_of_a_variable_is_hidden_whatever_signs_it_has() {
        let folder = tempfile::tempdir().unwrap();
        let definition = "command = 'db --token {ring}'\nvariables.ring = 'Made4Up4'\n[node.environment]\nDB_PASSWORD = 'Xy7;made-up'\nRING_KEY = '/Made+Up3'\nTOKEN_FILE = '/etc/t'\nMODE = 'Fast2Go'";
        fs::write(folder.path().join("definition.toml"), definition).unwrap();
        let hidden = Secrets::given(folder.path()).hide("Made4Up4 Xy7;made-up /Made+Up3 /etc/t Fast2Go");
        assert_eq!(hidden, "*** *** *** /etc/t Fast2Go");
    }

    #[test]
    fn a_secret_is_hidden_wherever_it_stands_and_other_words_stay() {
        let folder = tempfile::tempdir().unwrap();
        let definition = "command = 'db --password=MadeUp1'\nurl = 'postgres://postgres:postgres@db'\nheaders.Authorization = 'Bearer {token}'";
        fs::write(folder.path().join("definition.toml"), definition).unwrap();
        let event = |kind: &str| {
            format!(
                "{{\"time\":0,\"process\":1,\"type\":\"{kind}\",\"f\":\"read\",\"value\":null,\"error\":\"no MadeUp1\"}}\n"
            )
        };
        fs::write(
            folder.path().join("history.jsonl"),
            event("invoke") + &event("fail"),
        )
        .unwrap();
        let lines = [
            ("argv: db MadeUp1", "argv: db ***"),
            (
                "db --user root:Made2Up2 -encrypt=Made3Up3",
                "db --user root:*** -encrypt=***",
            ),
            ("postgres has started", "postgres has started"),
            ("at postgres://app:postgres@db", "at postgres://app:***@db"),
            (
                "dsn app:madeup22@tcp(db:3306)/shop",
                "dsn app:***@tcp(db:3306)/shop",
            ),
            (
                "fencing_token: 34, holder: n2, term: 7",
                "fencing_token: 34, holder: n2, term: 7",
            ),
        ];
        let mut run = crate::load(folder.path()).unwrap();
        run.summary.reason = "it said MadeUp1".into();
        run.logs = vec![NodeLog {
            lines: lines.map(|it| it.0.to_owned()).into(),
            ..NodeLog::default()
        }];
        Secrets::of(&run).hide_in_run(&mut run);
        assert_eq!(run.logs[0].lines, lines.map(|it| it.1));
        assert_eq!(
            (&*run.summary.reason, run.history.get(0).unwrap().error),
            ("it said ***", Some("no ***"))
        );
        assert_eq!(mask(lines[5].0), lines[5].0);
    }
}
