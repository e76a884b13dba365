//! Takes up the hunt that a directory holds. Its findings outlast a change of its options, and of the place of its files.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, bail};

use super::super::{run_options, say};
use crate::os::own_executable::command;
use crate::plan::Plan;
use crate::search::hunt::directory::HuntDir;
use crate::search::hunt::saved_state::Corpus;
use crate::search::hunt::{self, Hunt};
use crate::triage::known;

/// The hunt in this directory, with its stored options.
pub(super) fn resume(directory: &Path) -> anyhow::Result<Hunt> {
    let mut dir = HuntDir::resume(directory)?;
    let stored = run_options::parse_command(&dir.corpus.command)
        .with_context(|| format!("the command of the hunt in `{}`", directory.display()))?;
    let mut request = stored.clone();
    request.checkout = dir.corpus.checkout.as_ref().map(Into::into);
    request.follow_checkout();
    if request != stored {
        dir.corpus.command = request.words();
    }
    Hunt::new(dir, Plan::new(request)?)
}

/// The hunt of this plan in `--dir`.
pub(super) fn resume_or_begin(
    directory: &Path,
    plan: Plan,
    varied: BTreeSet<String>,
    is_seed_given: bool,
) -> anyhow::Result<Hunt> {
    if !HuntDir::exists(directory) {
        return Hunt::begin(directory, plan, varied);
    }
    let mut dir = open(directory, &plan)?;
    let words = moved(&dir.corpus.command, &plan.shortest_request().words());
    let stored = run_options::parse_command(&words).and_then(Plan::new).ok();
    if let Some(stored) = stored.filter(|it| dir.has_options(it, &plan, &varied, is_seed_given)) {
        dir.corpus.command = words;
        return Hunt::new(dir, stored);
    }
    let reset = format!(
        "The options have changed from `{}`. Findings and earlier nights are kept, and the counts and the coverage begin anew.",
        command(&words)
    );
    dir.begin_again(hunt::initial_state(&plan, varied)?)?;
    let mut hunt = Hunt::new(dir, plan)?;
    say(&partita_history::printable(&reset));
    hunt.session.night.reset = Some(reset);
    Ok(hunt)
}

/// The directory of a hunt in the system of this plan, or in another variant of it.
fn open(directory: &Path, plan: &Plan) -> anyhow::Result<HuntDir> {
    let dir = HuntDir::resume(directory)?;
    if !has_target(&dir.corpus, plan.target_as_named()) {
        bail!(
            "the hunt in `{}` has other options, with another target (`{}`): name another --dir, or use --resume",
            directory.display(),
            command(&dir.corpus.command)
        );
    }
    Ok(dir)
}

/// Whether the hunt is in this target, or in another variant of it.
pub(super) fn has_target(corpus: &Corpus, target: &str) -> bool {
    let stored = corpus.command.get(1).map(|it| known::file(it));
    stored.as_ref().and_then(|it| it.file_name()) == known::file(target).file_name()
}

/// A stored command line, with each of its files where today's has it.
fn moved(stored: &[String], today: &[String]) -> Vec<String> {
    let is_same_file = |old: &str, new: &str| {
        old.contains('/') && new.contains('/') && Path::new(old).file_name() == Path::new(new).file_name()
    };
    let word = |(at, old): (usize, &String)| {
        today
            .get(at)
            .filter(|new| is_same_file(old, new))
            .unwrap_or(old)
            .clone()
    };
    stored.iter().enumerate().map(word).collect()
}
