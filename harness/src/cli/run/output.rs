//! Prints the results of a run: the verdict first, then the explanation, then where the report is.

use std::cell::RefCell;
use std::path::Path;

use partita_checker::Verdict;
use partita_history::printable;
use partita_reports::{Part, Report, Screen};
use partita_stored_run::Summary;

use super::super::{print, print_painted, say, terminal, units};
use crate::judge::remarks;
use crate::maelstrom::store;
use crate::os::files;
use crate::os::own_executable::quoted;
use crate::run::cluster::setup::RunContext;
use crate::run::finish::after_verdict;
use crate::run::finish::conclusion::Audience;
use crate::run::progress::OnInterrupt;

/// What Ctrl-C does before there is a verdict. The nodes end with this process.
pub(super) fn without_verdict(directory: &Path, quiet: bool) -> OnInterrupt {
    let directory = directory.to_owned();
    let at_once = move || {
        partita_stored_run::remove_unfinished(&directory);
        if !quiet {
            let runs = directory.parent().unwrap_or(&directory);
            let [run, runs] = [&directory, runs].map(|path| quoted(&path.display().to_string()));
            say(&format!(
                "\nended without a verdict\n  `partita check {run}` checks the recorded history\n  \
                 `partita clean --runs-dir {runs}` removes the nodes' data"
            ));
        }
        Verdict::HarnessFailure.exit_code()
    };
    OnInterrupt {
        early: "ending early",
        at_once: Box::new(at_once),
    }
}

/// How the results of a run are printed.
pub(super) struct Output<'a> {
    pub(super) run: &'a RunContext<'a>,
    pub(super) results: &'a super::Results<'a>,
    pub(super) screen: RefCell<Screen>,
}

impl Audience for Output<'_> {
    fn on_verdict(&self, report: &Report<'_>) {
        self.print_part(report, Part::Verdict);
        self.run.progress.on_interrupt(self.interruption(&report.summary));
    }

    fn on_explanation(&self, report: &Report<'_>) {
        let warn = |done: anyhow::Result<()>| done.err().iter().for_each(|it| self.warn(it));
        let stored = self.results.store.map(|store| store.write(report, &warn));
        if let Some(results) = stored.filter(|_| !self.results.json) {
            self.run.progress.make_room();
            print(&format!("{results}\n"));
        }
        self.print_part(report, Part::Story);
    }

    fn on_end(&self, report: &Report<'_>) {
        if self.results.json {
            let mut json = super::json(&report.summary, &self.run.directory);
            json["exit_code"] = self.exit_verdict(&report.summary).exit_code().into();
            print(&format!("{json}\n"));
        } else {
            if terminal::is_verbose() {
                let size = files::size(&self.run.directory).map_or_else(|_| "?".into(), units::size);
                self.run.progress.make_room();
                print(&format!("  {:<14}{size}\n", "size"));
                self.print_part(report, Part::Time);
            }
            self.print_part(report, Part::Files);
            // Only then has the verdict scrolled away.
            if terminal::is_verbose() || self.results.store.is_some() {
                self.print_part(report, Part::End);
            }
        }
        // With --quiet this is one of many runs, which get one summary for all.
        if !self.results.quiet
            && let Err(error) = terminal::add_to_step_summary(|| report.markdown())
        {
            self.warn(&anyhow::Error::from(error).context("can't write the step's summary"));
        }
    }

    fn warn(&self, error: &anyhow::Error) {
        self.run.progress.make_room();
        say(&format!("warning: {error:#}"));
    }
}

impl Output<'_> {
    /// The verdict that gives the exit code.
    pub(super) fn exit_verdict(&self, summary: &Summary) -> Verdict {
        self.results
            .store
            .map_or(summary.verdict, |_| store::exit_verdict(summary))
    }

    /// What Ctrl-C does after the verdict: it stands, and everything else can be rebuilt from the files.
    fn interruption(&self, summary: &Summary) -> OnInterrupt {
        let (verdict, exit_code) = (summary.verdict, self.exit_verdict(summary).exit_code());
        let (directory, quiet) = (
            self.run.directory.clone(),
            self.results.json || self.results.quiet,
        );
        let keep_data = !after_verdict::is_plain_pass(summary);
        let at_once = move || {
            // Files that can't be removed stay, as at the end of any run.
            let _ = after_verdict::tidy_up(&directory, keep_data);
            partita_stored_run::remove_unfinished(&directory);
            if !quiet {
                let run = quoted(&directory.display().to_string());
                say(&format!(
                    "\nended; the verdict stands, and `partita report {run}` writes the report"
                ));
            }
            exit_code
        };
        OnInterrupt {
            early: match verdict {
                Verdict::Invalid => "the explanation is cut short, and the report follows",
                _ => "the report is still being written",
            },
            at_once: Box::new(at_once),
        }
    }

    /// Prints a part of the summary for people.
    fn print_part(&self, report: &Report<'_>, part: Part) {
        if !self.results.json {
            self.run.progress.make_room();
            let (mut screen, remarks) = (self.screen.borrow_mut(), all_remarks(&report.summary));
            let whole = || report.verbose_text_part(part, terminal::width(), terminal::color());
            print_painted(&match (part, terminal::is_verbose()) {
                (Part::Verdict, false) => screen.verdict(report),
                (Part::Story, false) => screen.story(report, &remarks),
                (Part::Files, false) => screen.files(report),
                (Part::Story, true) => String::from_iter(remarks.into_iter().map(whole_remark)) + &whole(),
                _ => whole(),
            });
        }
    }
}

/// What the harness has to say beside the result, by name.
fn all_remarks(summary: &Summary) -> Vec<(&'static str, &String)> {
    let (facts, is_plain_pass) = (&summary.facts, after_verdict::is_plain_pass(summary));
    remarks::shown(summary)
        .chain(facts.of_clients())
        .chain(facts.of_repeats())
        .chain(facts.of_virtual_time().filter(|_| !is_plain_pass))
        .collect()
}

fn whole_remark((name, text): (&str, &String)) -> String {
    // A CI's log takes a line that begins with `::` for a command, also behind blanks.
    let quoted = text.lines().map(|it| format!("  | {}\n", printable(it)));
    match text.contains('\n') {
        true => format!("  {name}:\n{}\n", String::from_iter(quoted)),
        false => terminal::fitted(&format!("  {name}: {}\n\n", printable(text))),
    }
}
