//! Turns a run into what a maintainer needs: a page for the tracker, and an archive that repeats the run on another machine.
//!
//! ```text
//! NAME/report.md         the page
//! NAME/repeat.sh         checks what is missing, and runs plan.toml
//! NAME/plan.toml         the smallest plan, with relative paths
//! NAME/definition.toml   the definition, whose folder is in system/
//! NAME/system/           the files that the definition names
//! NAME/programs/         those that the plan names
//! NAME/run/              the run of the shrunk plan, or else the original one, without the nodes' final data
//! ```

mod archive;
mod of_host;
mod placeholders;
mod portable_plan;
mod programs;
mod repeat_script;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_checker::Verdict;
use partita_reports::Report;
use partita_reports::bug_report::{self, Attachments, Repeats, Supply};
use partita_secrets::patterns::mask;
use partita_secrets::{Secret, find};
use partita_stored_run::node_directory;
use partita_stored_run::secrets::{self, load_hidden};
use partita_stored_run::{Facts, RunFile, Summary};
use serde::Deserialize;

use self::placeholders::Placeholders;
use self::portable_plan::StoredPlan;
use self::programs::Programs;
use super::small_run::{self, SMALL_PLAN};
use crate::os::output::{self, Kind, Output};
use crate::os::{files, own_executable};
use crate::run::finish::after_verdict::is_plain_pass;
use crate::run::finish::used_files::{self, UsedFiles};
use crate::run::virtual_time::environment::{self, Environment};
use crate::text::units;
use crate::verdict::failure::{Failure, usage};
use partita_stored_run::DIAGNOSTICS_FOLDER;

/// What `shrink` and `hunt` leave in the directory of a run.
const REPEATS: &str = RunFile::Repeats.name();

/// The most that a tracker takes as an attachment: GitHub's limit, in bytes.
const ATTACHMENT_MAX: u64 = 25_000_000;

#[derive(Default, Deserialize)]
struct StoredRepeats {
    original: Option<Repeats>,
    small: Option<Repeats>,
}

/// What was written.
pub(crate) struct Written {
    pub(crate) page: PathBuf,
    pub(crate) archive: PathBuf,
    /// The user's files that are in the archive.
    pub(crate) packed: Vec<PathBuf>,
    pub(crate) warnings: Vec<String>,
}

/// Writes the page and the archive into a directory, which is created if necessary.
///
/// # Errors
/// When the run has nothing to report, or a file can't be read or written.
pub(crate) fn write(run: &Report<'_>, into: &Path) -> Result<Written, Failure> {
    let directory = run.directory.canonicalize().context("can't find the run")?;
    refuse_unfit(run, &directory)?;
    if RunFile::Transcript.is_in(&directory) {
        return of_host::write(run, &directory, into);
    }
    // The user may name either of the two runs.
    let parent = directory
        .parent()
        .filter(|it| small_run::find(it).as_ref() == Some(&directory));
    let found = parent
        .filter(|_| !directory.join(SMALL_PLAN).exists())
        .unwrap_or(&directory);
    let Some(small) = small_run::find(found) else {
        return write_about(run, &directory, found, into);
    };
    let mut shrunk = load_hidden(&small).map_err(Failure::usage)?;
    let original: Summary = partita_stored_run::verdict(found).map_err(Failure::usage)?;
    let repeats = (original.facts.of_repeats()).map(|(name, text)| {
        (
            name,
            format!("for the original run, which is not attached: {text}"),
        )
    });
    shrunk.summary.facts = Facts::from_iter(repeats).and(shrunk.summary.facts);
    write_about(&Report::of(&shrunk), &small, found, into)
}

/// Tells the run in `directory`. The one in `found` has the checksums and the results of shrinking, and may be the same.
fn write_about(run: &Report<'_>, directory: &Path, found: &Path, into: &Path) -> Result<Written, Failure> {
    let (name, page_file, archive) = claim(run, into)?;
    let at = |name: &str| Some(directory.join(name)).filter(|path| path.exists());
    let result = |name: &str| Some(found.join(name)).filter(|path| path.exists());
    let read = || -> anyhow::Result<_> {
        let original = StoredPlan::read(&RunFile::Plan.of(directory))?;
        let small = result(SMALL_PLAN)
            .map(|path| StoredPlan::read(&path))
            .transpose()?;
        let small = small.map(|small| small.with_scripts_of(&original));
        let repeats = result(REPEATS).map(|path| files::read_json::<StoredRepeats>(&path));
        let used = result(used_files::FILE).map(|path| files::read_json::<UsedFiles>(&path));
        let definition = at(RunFile::Definition.name())
            .map(|path| files::read(&path))
            .transpose()?;
        let used = used.transpose()?;
        let programs = Programs::find(definition.as_deref(), &original.named_files(), used.as_ref())?;
        Ok((
            original,
            small,
            repeats.transpose()?.unwrap_or_default(),
            used,
            programs,
        ))
    };
    let (original, small, repeats, used, programs) = read().map_err(Failure::Usage)?;
    let smallest = small.as_ref().unwrap_or(&original);
    // If the shrunk run is the one that is told, `original` is its plan.
    let first = StoredPlan::read(&RunFile::Plan.of(found))
        .map_err(Failure::Usage)?
        .with_scripts_of(&original);
    let has_moved = smallest.is_virtual() && !first.is_virtual();

    let mut private_paths = programs.private_paths();
    let homes = std::env::home_dir().map(|home| (home, "HOME"));
    let runs = [
        Some(directory.to_owned()),
        used.as_ref().map(|it| it.directory.clone()),
    ];
    let others = runs.into_iter().flatten().map(|path| (path, "run")).chain(homes);
    private_paths.extend(others.map(|(path, name)| (path.display().to_string(), name.to_owned())));
    // The page cuts what it quotes, so that is masked first.
    let secrets = secrets::within(directory).with(programs.packed().flat_map(|it| secrets_in(it.0)));
    let mut diagnostics = diagnostics(run, directory);
    secrets.hide_in(&mut diagnostics);
    let attached = Attachments {
        archive: name,
        partita_version: env!("CARGO_PKG_VERSION").into(),
        schedule: smallest.in_words(small.is_some()),
        original: repeats.original,
        small: repeats.small,
        programs: programs.all.iter().map(|(_, program)| program.clone()).collect(),
        definition: programs
            .definition
            .as_ref()
            .map(|it| secrets.hide(it).lines().map(|line| mask(line) + "\n").collect()),
        host: None,
        diagnostics,
        caveats: smallest.caveats().into_iter().chain(programs.caveats()).collect(),
        private_paths,
    };
    let page = secrets.hide(&bug_report::page(run, &attached)).into_owned();
    // The files that a repeat reads.
    let mut texts = vec![
        (
            RunFile::Plan.name().to_owned(),
            smallest.portable(&programs, ".")?,
        ),
        (
            format!("run/{}", RunFile::Plan.name()),
            original.portable(&programs, "..")?,
        ),
    ];
    texts.extend((programs.definition.clone()).map(|text| (RunFile::Definition.name().to_owned(), text)));
    if has_moved {
        texts.push(("real-time-plan.toml".to_owned(), first.portable(&programs, ".")?));
    }
    if let Some(recorded) = Environment::of_run(directory).map_err(Failure::Usage)? {
        let text = recorded.portable().context("can't serialize the environment")?;
        texts.push((format!("run/{}", environment::FILE), text));
    }
    let mut placeholders = Placeholders::of(&secrets);
    for (name, text) in &mut texts {
        *text = placeholders.put_into(name, text);
    }
    let mut files = Vec::new();
    for (path, place) in programs.packed() {
        let copy = archive::without_secrets(path, place, &secrets, &mut placeholders);
        files.push((
            place,
            copy.with_context(|| format!("`{}` can't be packed", path.display()))?,
        ));
    }
    let script = repeat_script::text(&run.summary, &attached, has_moved, &placeholders.asked);
    texts.extend([
        ("report.md".to_owned(), page.clone()),
        ("repeat.sh".to_owned(), script),
    ]);

    let contents = archive::Contents {
        top: &attached.archive,
        texts,
        programs: files,
        folder: programs.folder.as_ref().map(|it| it.1.as_str()),
        run: directory,
        secrets: &secrets,
    };
    let left_out = archive::write(&archive, contents)?;
    page_file.write(page)?;

    let mut warnings = warnings(run, &attached, used.is_some());
    warnings.extend(
        left_out
            .iter()
            .map(|name| format!("`{name}` is too large for the archive")),
    );
    warnings.extend(placeholders.asked.iter().map(|it| {
        format!(
            "the archive lacks the secret in `{}`, so repeat.sh asks the reader for one",
            it.line
        )
    }));
    let bytes = fs::metadata(archive.path()).map_or(0, |archive| archive.len());
    if bytes > ATTACHMENT_MAX {
        warnings.push(format!(
            "the archive has {}, more than some trackers take",
            units::size(bytes)
        ));
    }
    Ok(Written {
        page: page_file.path().to_owned(),
        archive: archive.path().to_owned(),
        packed: programs.packed().map(|(path, _)| path.to_owned()).collect(),
        warnings,
    })
}

/// The name of the report, and the files of its page and its archive.
fn claim(run: &Report<'_>, into: &Path) -> Result<(String, Output, Output), Failure> {
    fs::create_dir_all(into)
        .map_err(|error| usage!("--bug-report: `{}` can't be made: {error}", into.display()))?;
    let claimed = output::numbered(&name(run), |name| {
        let claim = |extension, kind| Output::claim(&into.join(format!("{name}.{extension}")), kind, &[]);
        Ok((
            name.to_owned(),
            claim("md", Kind::BugReport)?,
            claim("tar.gz", Kind::Archive)?,
        ))
    });
    claimed.map_err(Failure::Usage)
}

/// The secrets in one of the user's files. In a program, the word after `token =` is code, so only its keys count.
fn secrets_in(path: &Path) -> Vec<Secret> {
    const SETTINGS: [&str; 10] = [
        "cfg",
        "cnf",
        "conf",
        "env",
        "ini",
        "json",
        "properties",
        "toml",
        "yaml",
        "yml",
    ];
    let (text, name) = (
        fs::read_to_string(path).unwrap_or_default(),
        path.to_string_lossy(),
    );
    match name.rsplit('.').next().is_some_and(|it| SETTINGS.contains(&it)) {
        true => find::in_text(&text),
        false => find::private_keys(text.as_bytes()),
    }
}

fn refuse_unfit(run: &Report<'_>, directory: &Path) -> Result<(), Failure> {
    let is_of_host = RunFile::Transcript.is_in(directory);
    let why = if RunFile::Scenario.is_in(directory) && !is_of_host {
        "is a simulated run; send its scenario.json, which repeats it exactly"
    } else if !RunFile::Plan.of(directory).is_file() && !is_of_host {
        "has no plan.toml, so nothing could repeat it"
    } else if !run.judged {
        "was ended before it had a verdict; repeat it with `partita replay`"
    } else if is_plain_pass(&run.summary) {
        "passed, so there is no bug to report"
    } else {
        return Ok(());
    };
    Err(usage!("--bug-report: `{}` {why}", run.directory.display()))
}

/// A name that needs no quotes.
fn name(run: &Report<'_>) -> String {
    let name = format!("bug-{}-{}", run.summary.target, run.summary.seed);
    name.replace(|c: char| !c.is_ascii_alphanumeric(), "-")
}

/// The files of all nodes, those that say most first.
fn diagnostics(run: &Report<'_>, directory: &Path) -> Vec<(String, String)> {
    let of_kind = |kind| {
        run.summary.nodes.iter().filter_map(move |node| {
            let path = node_directory(directory, node)
                .join(DIAGNOSTICS_FOLDER)
                .join(kind);
            let name = format!("run/nodes/{node}/{DIAGNOSTICS_FOLDER}/{kind}");
            Some((name, fs::read_to_string(path).ok()?)).filter(|(_, text)| !text.trim().is_empty())
        })
    };
    let kinds = ["command.txt", "stacks.txt", "logged.txt", "threads.txt"];
    kinds.into_iter().flat_map(of_kind).collect()
}

/// What the sender should mend or know.
fn warnings(run: &Report<'_>, attached: &Attachments, has_checksums: bool) -> Vec<String> {
    let mut warnings = Vec::new();
    for program in &attached.programs {
        let name = &program.name;
        if program.has_changed {
            warnings.push(format!(
                "`{name}` has changed since the run began, and the report describes it as it is now: restore it, or run again"
            ));
        }
        match program.supply {
            Supply::TooLarge => warnings.push(format!(
                "`{name}` ({}) is too large for the archive: tell the reader where to get it",
                units::size(program.bytes)
            )),
            Supply::Gone => warnings.push(format!("`{name}` is gone, so the archive lacks it")),
            Supply::Packed | Supply::Installed => {}
        }
    }
    if !has_checksums && !attached.programs.is_empty() {
        warnings.push("the run has no checksums of its programs, which may have changed since".into());
    }
    if attached.definition.is_some() && bug_report::version(&run.summary, attached).is_none() {
        warnings.push("the system's version is not known: tell the reader, or give `version` under [node] and run again".into());
    }
    warnings.extend(attached.caveats.iter().cloned());
    let is_measured = [attached.original, attached.small]
        .iter()
        .flatten()
        .any(|it| it.runs > 0);
    if !is_measured && run.summary.verdict == Verdict::Invalid {
        let shrink = own_executable::command(&["shrink".into(), run.directory.display().to_string()]);
        warnings.push(format!(
            "the rate was not measured: `{shrink}` measures it, and finds the smallest schedule"
        ));
    }
    warnings
}
