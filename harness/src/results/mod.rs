//! The result of many runs: of a hunt or of a matrix run. Nothing here starts a run.
//!
//! - [`Overview`]: what both have to show. [`page`], [`markdown`] and [`junit`] show it to a browser, on the page of a CI job, and
//!   to a CI system. [`outputs`] writes those files, and no others of the same names.
//! - [`test`](mod@test): one test of a matrix, or one shard of a hunt, and its result. [`nights`]: the earlier results of a hunt.
//! - [`listing`]: the findings of one target.
//! - [`shards`]: the parts that ran on other machines, and what is known of them as a whole.
//! - [`matrix`]: the directory of a matrix run, and its verdict.

mod junit;
pub(crate) mod listing;
pub(crate) mod markdown;
pub(crate) mod matrix;
pub(crate) mod nights;
pub(crate) mod outputs;
mod page;
pub(crate) mod shards;
pub(crate) mod test;

use std::path::PathBuf;

use partita_checker::Verdict;

use self::listing::Listing;
use self::nights::Night;
use self::test::TestResult;
use crate::triage::words::news;

pub(crate) const PAGE: &str = "index.html";
/// The result of a matrix run or of a shard, which exists only when that is over.
pub(crate) const RESULT: &str = "result.json";

/// The result of a hunt or a matrix run. What it does not have stays empty, and is not shown.
#[derive(Default)]
pub(crate) struct Overview<'a> {
    /// `hunt` or `matrix`.
    pub(crate) command: &'static str,
    /// The paths of runs begin here.
    pub(crate) directory: PathBuf,
    pub(crate) verdict: Verdict,
    pub(crate) reason: String,
    /// When it began, in UTC, and the seconds of work since.
    pub(crate) started: &'a str,
    pub(crate) seconds: f64,
    /// What was tested, and when.
    pub(crate) subject: String,
    /// What its runs were, in one line.
    pub(crate) work: String,
    /// Commands that concern it as a whole, each with its label.
    pub(crate) commands: Vec<(&'static str, String)>,
    pub(crate) warnings: Vec<String>,
    /// By target.
    pub(crate) findings: Vec<(&'a str, Listing<'a>)>,
    pub(crate) tests: Vec<Row<'a>>,
    /// The oldest first.
    pub(crate) nights: &'a [Night],
    /// The title of each chart, and its counts.
    pub(crate) charts: Vec<(String, Vec<(String, u64)>)>,
    /// What was not checked.
    pub(crate) gaps: Vec<String>,
    /// The directories of runs that belong to no finding or test, each with why it was kept.
    pub(crate) other_runs: Vec<(PathBuf, String)>,
    /// All figures, as lines of text.
    pub(crate) details: String,
    /// Further properties of the JUnit file.
    pub(crate) properties: Vec<(&'static str, String)>,
}

/// A test of a matrix run, or a shard of a hunt.
pub(crate) struct Row<'a> {
    pub(crate) name: &'a str,
    pub(crate) target: &'a str,
    pub(crate) is_canary: bool,
    /// None if it was not done.
    pub(crate) result: Option<&'a TestResult>,
}

impl Overview<'_> {
    /// How many of the findings that fail it are new, in brackets that follow the verdict.
    pub(crate) fn news(&self) -> String {
        let news = news(
            self.findings
                .iter()
                .flat_map(|(_, it)| it.groups().map(|it| it.1)),
        );
        String::from_iter(news.map(|it| format!(" ({it})")))
    }

    /// What a reader must know beside the verdict, in sentences.
    fn notes(&self) -> impl Iterator<Item = String> {
        let warnings = self.warnings.iter().map(|it| format!("Warning: {it}"));
        let excused = self.findings.iter().filter_map(|(_, listing)| listing.excused());
        warnings.chain(excused.map(|it| format!("Excused: {it}.")))
    }
}
