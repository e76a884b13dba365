//! Shows the result of a matrix run or a hunt on the terminal, and on the page of a CI job.

use partita_checker::Verdict;

use super::terminal::{self, painted};
use super::{Failure, say, units};
use crate::os::files;
use crate::results::{Overview, PAGE, markdown};
use crate::text::console::{line, plain};

/// The verdict, each test that has failed, and the findings. A hunt on one machine has no tests, and prints its figures instead.
pub(super) fn text(it: &Overview<'_>) -> String {
    let mut text = format!(
        "{}{}: {}\n{}\n",
        painted(it.verdict),
        it.news(),
        plain(&it.reason),
        line(&it.work)
    );
    text.extend(it.warnings.iter().map(|it| format!("warning: {}\n", line(it))));
    let done = it.tests.iter().filter_map(|it| it.result);
    for done in done.filter(|it| it.verdict != Verdict::Valid) {
        text += &format!("  {}: {}: {}\n", done.name, done.verdict, plain(&done.reason));
        text.extend(
            done.worst_attempt()
                .map(|it| format!("    reproduce: {}\n", it.command)),
        );
    }
    for (target, listing) in it.findings.iter().filter(|it| !it.1.cases.is_empty()) {
        text += &format!("\nFindings in {}:\n{}\n", plain(target), listing.text());
    }
    let size = files::size(&it.directory).map_or_else(|_| "?".into(), units::size);
    let (directory, page) = (it.directory.display(), it.directory.join(PAGE));
    text + &format!("in {directory} ({size}); see {}\n", page.display())
}

/// Says on the page of a CI job why `what` has no result.
pub(super) fn add_failure_to_step_summary(what: &str, failure: &Failure) {
    add_to_step_summary(|| {
        format!(
            "## The {what} could not run\n\n{}",
            markdown::block(&failure.message())
        )
    });
}

/// A CI job whose page lacks the summary still has its verdict.
pub(super) fn add_to_step_summary(markdown: impl FnOnce() -> String) {
    if let Err(error) = terminal::add_to_step_summary(markdown) {
        say(&format!("warning: can't write the step's summary: {error}"));
    }
}
