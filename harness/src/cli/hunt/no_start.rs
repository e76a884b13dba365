//! Replaces the result of the last night when a hunt can't start. A green page would otherwise stand for tonight too.

use std::fs::File;

use partita_checker::Verdict;

use super::{Arguments, Failure, request, stored, write};
use crate::os::files;
use crate::results::nights::Night;
use crate::results::{Overview, outputs};
use crate::search::hunt::saved_state::Corpus;

/// Changes nothing but the result, and only in the directory of a hunt in the same target that is not running.
pub(super) fn publish(arguments: &Arguments, failure: &Failure) {
    let directory = arguments.resume.clone().unwrap_or_else(|| arguments.directory());
    let corpus = Corpus::read(&directory.join(files::HUNT)).ok();
    let target = request(arguments).ok().filter(|_| arguments.resume.is_none());
    let is_own = match &corpus {
        Some(corpus) => target.is_none_or(|it| stored::has_target(corpus, &it.target)),
        // Its state is damaged, or its shards have theirs.
        None => outputs::is_of_hunt(&directory),
    };
    let lock = File::open(&directory).ok().filter(|it| it.try_lock().is_ok());
    if !is_own || lock.is_none() || arguments.dry_run || outputs::check(&directory).is_err() {
        return;
    }
    let (corpus, night) = (corpus.unwrap_or_default(), Night::begin(None));
    let kept = match corpus.cases.is_empty() {
        true => "",
        false => " The findings of earlier nights are kept for the next.",
    };
    write(&Overview {
        command: "hunt",
        directory,
        verdict: Verdict::HarnessFailure,
        reason: format!("the hunt could not start: {}", failure.message()),
        started: &night.started,
        subject: night.line(),
        work: format!("This time: nothing was tested.{kept}"),
        nights: &corpus.nights,
        ..Overview::default()
    });
}
