//! A user's model, check or workload, as a program that speaks JSON lines (`docs/reference/script-protocol.md`).
//!
//! - [`launch`]: starts the program. [`connection`]: asks it, and says why no answer came.
//! - [`checker`]: its model and its check. [`workload`]: its generator. [`modules`]: the files that must go with it.
//! - [`wide_integers`]: whether it can read the numbers of a history.
//!
//! Only [`Script::load`] runs one, and only a path that the user gave, or a plan that the user asked to run, leads there.

mod checker;
mod connection;
mod launch;
mod wide_integers;
mod workload;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError};

use anyhow::{Context, bail};
use partita_checker::Model;
use partita_history::{Operation, Outcome, Value};
pub(crate) use partita_judge::script::is_path;
pub(crate) use partita_target::internal::script_modules as modules;
use partita_workloads::Workload;
use serde::{Deserialize, Serialize};

use self::checker::ModelFacts;
use self::connection::Connection;
use self::workload::ScriptWorkload;

/// The folder of a run that has the copies of its scripts.
pub(crate) const FOLDER: &str = "scripts";

static LOADED: Mutex<BTreeMap<PathBuf, &'static Script>> = Mutex::new(BTreeMap::new());

/// Returns the model. If it is a script's, its check is told the prefix that the cluster got before each key.
pub(crate) fn with_key_prefix(model: &'static Model, prefix: &str) -> &'static Model {
    let loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    let is_its = |script: &Script| script.as_model.get().is_some_and(|it| std::ptr::eq(*it, model));
    let Some(script) = loaded.values().find(|it| !prefix.is_empty() && is_its(it)) else {
        return model;
    };
    let serves = Serves {
        model: script.serves.model.clone(),
        check: script.serves.check,
        workload: None,
    };
    Script::leaked(&script.path, serves, prefix)
        .model()
        .unwrap_or(model)
}

/// A program, and what it serves.
pub(crate) struct Script {
    pub(crate) path: PathBuf,
    /// What results call it. It has a dot, so it can't be taken for a built-in name.
    name: String,
    serves: Serves,
    key_prefix: String,
    /// The first error of a generator, which has no other way to report one.
    failure: OnceLock<String>,
    as_model: OnceLock<&'static Model>,
    as_workload: OnceLock<ScriptWorkload>,
}

/// The answer to `hello`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Serves {
    model: Option<ModelFacts>,
    check: bool,
    workload: Option<workload::Facts>,
}

impl Script {
    /// Asks the program at this path what it serves, the first time.
    ///
    /// # Errors
    /// When it can't be started, or does not answer as the protocol says.
    pub(crate) fn load(path: &str) -> anyhow::Result<&'static Script> {
        let cannot = || format!("the script `{path}` can't be read");
        let absolute = std::path::absolute(path).with_context(cannot)?;
        let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(script) = loaded.get(&absolute) {
            return Ok(script);
        }
        if absolute.metadata().with_context(cannot)?.is_dir() {
            bail!("`{path}` is a folder: name the script in it");
        }
        let (_, serves) = Connection::open(&absolute, &|| false).with_context(|| format!("`{path}`"))?;
        let script = Script::leaked(&absolute, serves, "");
        loaded.insert(absolute, script);
        Ok(script)
    }

    fn leaked(path: &Path, serves: Serves, key_prefix: &str) -> &'static Script {
        Box::leak(Box::new(Script {
            name: name_of(path),
            path: path.to_owned(),
            serves,
            key_prefix: key_prefix.to_owned(),
            failure: OnceLock::new(),
            as_model: OnceLock::new(),
            as_workload: OnceLock::new(),
        }))
    }

    /// Its model and its check as one, if it has either.
    pub(crate) fn model(&'static self) -> Option<&'static Model> {
        (self.serves.model.is_some() || self.serves.check).then(|| {
            *self
                .as_model
                .get_or_init(|| partita_checker::model::unlisted(self))
        })
    }

    pub(crate) fn workload(&'static self) -> Option<&'static dyn Workload> {
        let facts = self.serves.workload.as_ref()?;
        Some(self.as_workload.get_or_init(|| ScriptWorkload::new(self, facts)))
    }

    /// Fails if its generator has.
    pub(crate) fn check_generator(&self) -> anyhow::Result<()> {
        match self.failure.get() {
            Some(error) => bail!("{error}"),
            None => Ok(()),
        }
    }

    fn blame(&self, error: impl std::fmt::Display) -> String {
        format!("`{}`: {error}", self.name)
    }
}

/// The name of the file, fit for the name of a run directory.
fn name_of(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = name.replace(|c: char| !c.is_alphanumeric() && !"._-".contains(c), "-");
    if is_path(&name) { name } else { name + ".script" }
}

/// An operation, as a script gets it.
#[derive(Serialize)]
struct Sent<'a> {
    f: &'a str,
    key: Option<&'a Value>,
    value: &'a Value,
    outcome: Outcome,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<&'a Value>,
    #[serde(flatten)]
    circumstances: Option<Circumstances<'a>>,
}

#[derive(Serialize)]
struct Circumstances<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<usize>,
    process: u64,
    invoked: u32,
    completed: Option<u32>,
    invoked_ns: u64,
    completed_ns: Option<u64>,
    node: Option<&'a str>,
    error: Option<&'a str>,
}

impl<'a> Sent<'a> {
    /// Only what was asked and answered, so that like operations are equal.
    fn plain(it: &Operation<'a>) -> Sent<'a> {
        Sent {
            f: it.f,
            key: it.key,
            value: it.input,
            outcome: it.outcome,
            result: Some(it.output).filter(|_| it.outcome == Outcome::Ok),
            circumstances: None,
        }
    }

    fn whole(id: Option<usize>, it: &Operation<'a>) -> Sent<'a> {
        // An operation of unknown outcome may go on after its client has given up.
        let completed = it.completed.filter(|_| it.outcome != Outcome::Info);
        let circumstances = Circumstances {
            id,
            process: it.process,
            invoked: it.invoked.position,
            completed: completed.map(|moment| moment.position),
            invoked_ns: it.invoked.time,
            completed_ns: completed.map(|moment| moment.time),
            node: it.node,
            error: it.error,
        };
        Sent {
            circumstances: Some(circumstances),
            ..Sent::plain(it)
        }
    }
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("values of histories are JSON")
}
