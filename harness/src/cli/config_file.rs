//! Defaults that users set: the folder of runs in `PARTITA_RUNS_DIR`, and options of commands in `partita.toml`:
//!
//! ```toml
//! runs-dir = "/data/runs"     # for runs and hunts; the environment beats it
//!
//! [run]
//! target = "etcd"
//! nodes = 3
//! nemesis = ["kill", "partition"]
//! ```
//!
//! They replace the defaults of clap, so an option on the command line overrides them.

use std::ffi::OsString;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::bail;
use clap::builder::{ArgPredicate, OsStr, Resettable};
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Command, ValueHint};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::last_run;
use crate::os::files;
use crate::os::own_executable::first_line;
use crate::registry::name_lookup::unknown;

const FILE: &str = "partita.toml";
const VARIABLE: &str = "PARTITA_RUNS_DIR";
/// The default folder of runs.
const RUNS: &str = "runs";
/// Scripts look for the results of these commands in `runs`, whatever folder is set for all others. Only their own option moves them.
const STAY_IN_RUNS: [&str; 3] = ["matrix", "merge", "simulate"];

/// The user's defaults.
#[derive(Default)]
pub(super) struct Defaults {
    file: Option<File>,
    /// The folder of runs, from the environment.
    runs: Option<PathBuf>,
}

struct File {
    path: PathBuf,
    text: String,
}

impl Defaults {
    /// Reads what this user has set for this folder.
    ///
    /// # Errors
    /// When there is a file that can't be read.
    pub(super) fn read() -> anyhow::Result<Defaults> {
        let here = std::env::current_dir().unwrap_or_default();
        let read = |path: PathBuf| files::read(&path).map(|text| File { path, text });
        let runs = std::env::var_os(VARIABLE).filter(|path| !path.is_empty());
        Ok(Defaults {
            file: find(&here, std::env::home_dir().as_deref())
                .map(read)
                .transpose()?,
            runs: runs.map(PathBuf::from),
        })
    }

    /// Applies these defaults to the command. In the command line, replaces `runs/latest` by the last run if it does
    /// not exist.
    ///
    /// # Errors
    /// When something in the file is unknown or can't be used: what, and in which line.
    pub(super) fn apply(
        &self,
        mut command: Command,
        words: &[OsString],
    ) -> anyhow::Result<(Command, Vec<OsString>)> {
        let mut runs = self.runs.clone();
        if let Some(file) = &self.file {
            let table = file.table()?;
            for (name, value) in table.get_ref() {
                if let DeValue::Table(options) = value.get_ref() {
                    command = file.of_command(
                        command,
                        name,
                        options,
                        self.runs.is_some() && !STAY_IN_RUNS.contains(&name.get_ref().as_ref()),
                    )?;
                } else if is(name.get_ref(), "runs-dir") {
                    let path = value.get_ref().as_str();
                    let path = path.ok_or_else(|| file.error(value.span(), "`runs-dir` must be a path"))?;
                    runs.get_or_insert_with(|| file.folder().join(path));
                } else {
                    command = file.option(command, name, value)?;
                }
            }
        }
        let runs = runs.unwrap_or_else(|| RUNS.into());
        let words = words
            .iter()
            .map(|word| match Path::new(word).strip_prefix("runs/latest") {
                Ok(rest) if !Path::new("runs/latest").exists() => last_run::find(&runs)
                    .join(rest)
                    .components()
                    .collect::<PathBuf>()
                    .into(),
                _ => word.clone(),
            });
        let words = words.collect();
        Ok((
            command.mut_subcommands(|its| match STAY_IN_RUNS.contains(&its.get_name()) {
                true => its,
                false => its.mut_args(|arg| placed(arg, &runs)),
            }),
            words,
        ))
    }
}

/// Whether `partita.toml` sets options of `partita run`.
pub(super) fn change_runs() -> bool {
    let file = Defaults::read().ok().and_then(|defaults| defaults.file);
    let table = file.as_ref().and_then(|file| file.table().ok());
    table.is_some_and(|table| table.get_ref().contains_key("run"))
}

/// The file in this folder, or in one above it: up to the root of the repository or the home folder, but not beyond, where
/// others may write.
fn find(here: &Path, home: Option<&Path>) -> Option<PathBuf> {
    let is_end = |folder: &Path| Some(folder) == home || folder.join(".git").exists();
    let end = here.ancestors().position(is_end).unwrap_or(0);
    let mut files = here.ancestors().take(end + 1).map(|folder| folder.join(FILE));
    files.find(|file| file.is_file())
}

/// Moves the default of an argument into the folder of runs, if it lies under `runs`.
fn placed(arg: Arg, runs: &Path) -> Arg {
    let default = arg.get_default_values().first().map(PathBuf::from);
    let Some(rest) = default.as_ref().and_then(|path| path.strip_prefix(RUNS).ok()) else {
        return arg;
    };
    let path = if rest == Path::new("latest") {
        last_run::find(runs)
    } else if rest == Path::new("") {
        let of_last = || last_run::find(runs).parent().map(Path::to_owned);
        // A folder to read must exist; one to write will be created.
        let elsewhere = (arg.is_positional() && !runs.is_dir()).then(of_last).flatten();
        elsewhere.unwrap_or_else(|| runs.to_owned())
    } else {
        runs.join(rest)
    };
    arg.default_value(path.into_os_string())
}

/// Whether a name refers to an option. Both `time-limit` and `time_limit` do.
fn is(name: &str, option: &str) -> bool {
    name.replace('_', "-") == option.replace('_', "-")
}

/// What an argument is called in the file.
pub(super) fn name_of(arg: &Arg) -> &str {
    arg.get_long().unwrap_or(arg.get_id().as_str())
}

impl File {
    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }

    fn error(&self, span: Range<usize>, what: &str) -> anyhow::Error {
        files::error_at(&self.path, &self.text, span, what)
    }

    fn table(&self) -> anyhow::Result<Spanned<DeTable<'_>>> {
        DeTable::parse(&self.text)
            .map_err(|error| self.error(error.span().unwrap_or_default(), error.message()))
    }

    /// Sets options of one command.
    fn of_command(
        &self,
        mut command: Command,
        name: &Spanned<std::borrow::Cow<'_, str>>,
        options: &DeTable<'_>,
        runs_are_set: bool,
    ) -> anyhow::Result<Command> {
        let known = command.get_subcommands().filter(|it| !it.is_hide_set());
        let known: Vec<String> = known.map(|it| it.get_name().to_owned()).collect();
        let Some(its) = command.find_subcommand_mut(name.get_ref().as_ref()) else {
            let names = known.iter().map(String::as_str);
            bail!(self.error(name.span(), &unknown("command", name.get_ref(), names)));
        };
        // A command that this system lacks has no options to set.
        #[cfg(not(target_os = "linux"))]
        if its.get_arguments().all(Arg::is_hide_set) {
            return Ok(command);
        }
        for (option, value) in options {
            // The file may have come with the history, and to check one must run nothing unasked.
            let is_script =
                is(option.get_ref(), "model") && value.get_ref().as_str().is_none_or(crate::script::is_path);
            if is_script && ["check", "verify", "shrink"].contains(&name.get_ref().as_ref()) {
                bail!(self.error(
                    value.span(),
                    "a script checks a history only if the command line names it: give --model"
                ));
            }
            if !(runs_are_set && is(option.get_ref(), "runs-dir")) {
                *its = self.option(std::mem::take(its), option, value)?;
            }
        }
        Ok(command)
    }

    /// Sets one option.
    fn option(
        &self,
        command: Command,
        name: &Spanned<std::borrow::Cow<'_, str>>,
        value: &Spanned<DeValue<'_>>,
    ) -> anyhow::Result<Command> {
        let args = || {
            command
                .get_arguments()
                .filter(|arg| !arg.is_hide_set() && !arg.is_required_set())
        };
        let Some(arg) = args().find(|arg| is(name.get_ref(), name_of(arg))) else {
            let what = unknown("option", name.get_ref(), args().map(name_of));
            bail!(self.error(name.span(), &what));
        };
        let values = match value.get_ref() {
            DeValue::Array(values) => values.iter().map(|value| self.text_of(arg, value)).collect(),
            _ => self.text_of(arg, value).map(|value| vec![value]),
        }?;
        self.check(&command, arg, &values, value.span())?;
        let values: Vec<OsStr> = values.into_iter().map(OsStr::from).collect();
        // An option on the command line that excludes this one beats it.
        let excluding: Vec<_> = command
            .get_arguments()
            .filter(|other| {
                let excludes = |a: &Arg, b: &Arg| command.get_arg_conflicts_with(a).contains(&b);
                excludes(arg, other) || excludes(other, arg)
            })
            .map(|other| other.get_id().clone())
            .collect();
        let usual = arg.get_default_values().first().cloned();
        let usual = || usual.clone().map_or(Resettable::Reset, Resettable::Value);
        let beaten: Vec<_> = excluding
            .into_iter()
            .map(|other| (other, ArgPredicate::IsPresent, usual()))
            .collect();
        let id = arg.get_id().clone();
        Ok(command.mut_arg(id, |arg| {
            // A switch that is on can be turned off: `--lease-reads=false`.
            let arg = match arg.get_action() {
                ArgAction::SetTrue => arg
                    .action(ArgAction::Set)
                    .value_parser(clap::value_parser!(bool))
                    .num_args(0..=1)
                    .require_equals(true)
                    .default_missing_value("true"),
                _ => arg,
            };
            arg.default_values(values).default_value_ifs(beaten)
        }))
    }

    /// A value as on the command line. Paths in the file are relative to it.
    fn text_of(&self, arg: &Arg, value: &Spanned<DeValue<'_>>) -> anyhow::Result<String> {
        Ok(match value.get_ref() {
            DeValue::String(text) => {
                let beside = self.folder().join(text.as_ref());
                let is_path = arg.get_value_hint() == ValueHint::AnyPath;
                let is_script = ["model", "workload"].contains(&name_of(arg)) && crate::script::is_path(text);
                // A program without a folder is looked for on the search path.
                if is_script
                    || is_path && (text.contains('/') || beside.exists() || is(name_of(arg), "runs-dir"))
                {
                    beside.display().to_string()
                } else {
                    text.to_string()
                }
            }
            DeValue::Integer(number) => number.as_str().to_owned(),
            DeValue::Float(number) => number.as_str().to_owned(),
            DeValue::Boolean(it) => it.to_string(),
            _ => bail!(self.error(value.span(), "expected a string, a number, true or false")),
        })
    }

    /// Checks a value as if it had been typed.
    fn check(
        &self,
        command: &Command,
        arg: &Arg,
        values: &[String],
        span: Range<usize>,
    ) -> anyhow::Result<()> {
        if matches!(arg.get_action(), ArgAction::SetTrue) {
            let is_switch = matches!(values, [value] if value == "true" || value == "false");
            return match is_switch {
                true => Ok(()),
                false => Err(self.error(span, &format!("`{}` must be true or false", name_of(arg)))),
            };
        }
        let alone = command.clone().no_binary_name(true);
        let alone = alone.mut_args(|arg| arg.required(false));
        let words = values.iter().map(|value| match arg.get_long() {
            Some(long) => format!("--{long}={value}"),
            None => value.clone(),
        });
        match alone.try_get_matches_from(words) {
            Err(error) if error.kind() != ErrorKind::MissingRequiredArgument => {
                Err(self.error(span, &first_line(&error)))
            }
            _ => Ok(()),
        }
    }
}
