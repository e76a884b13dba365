//! The end of a run: first the verdict is printed, then the explanation, then the report is written.

use std::panic::resume_unwind;
use std::path::Path;
use std::thread;

use anyhow::Context;
use partita_checker::Verdict;
use partita_history::History;
use partita_reports::run::{Summary, times};
use partita_reports::{Part, Run};
use tokio::runtime::Runtime;

use super::super::{print, print_painted, say, terminal, units};
use crate::plan::quoted;
use crate::progress::{self, Progress};
use crate::run::phases::PendingExplanation;
use crate::run::timings::Timings;
use crate::run::{broken_clients, directory, message_diagram, remarks, sparse_files};

/// The progress message while only the report is missing.
const STILL_TO_COME: &str = "still to come: the report";

/// What Ctrl-C does before there is a verdict. The nodes end with this process.
pub(super) fn without_verdict(directory: &Path, quiet: bool) -> progress::Ending {
    let directory = directory.to_owned();
    let at_once = move || {
        directory::remove_unfinished(&directory);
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
    progress::Ending {
        early: "ending early",
        at_once: Box::new(at_once),
    }
}

/// Where the results of a run go.
pub(super) struct Ending<'a> {
    pub(super) directory: &'a Path,
    pub(super) json: bool,
    pub(super) quiet: bool,
    pub(super) keep_data: bool,
    pub(super) times: &'a Timings,
    pub(super) progress: &'a Progress,
    pub(super) runtime: &'a Runtime,
}

impl Ending<'_> {
    /// Prints and writes the results.
    ///
    /// # Errors
    /// When the run broke, or its verdict can't be written.
    pub(super) fn finish(
        &self,
        mut summary: Summary,
        ran: anyhow::Result<Option<PendingExplanation>>,
    ) -> anyhow::Result<Verdict> {
        let explained = ran.and_then(|story| {
            let Some(story) = story else { return Ok(None) };
            self.tell_verdict(&summary)?;
            self.runtime.block_on(story.told(&mut summary)).map(Some)
        });
        let phases = times(&self.times.phases());
        summary.facts.insert("time taken".to_owned(), phases);
        match explained {
            Ok(Some(history)) => self.report(summary, Some(history)),
            Ok(None) => self.report(summary, None),
            Err(error) => {
                summary.verdict = Verdict::HarnessFailure;
                summary.exit_code = summary.verdict.exit_code();
                summary.reason = format!("{error:#}");
                // The first error is the one to fix; that the report fails too is a consequence.
                let _ = self.report(summary, None);
                Err(error)
            }
        }
    }

    /// Prints the verdict, before anything else.
    fn tell_verdict(&self, summary: &Summary) -> anyhow::Result<()> {
        self.tell(&self.bare(summary), Part::Verdict);
        self.write(summary)?;
        self.progress.end_with(self.interruption(summary.verdict));
        self.progress.for_now(match summary.verdict {
            Verdict::Invalid => "still to come: the explanation, the report",
            _ => STILL_TO_COME,
        });
        Ok(())
    }

    /// What Ctrl-C does after the verdict: it stands, and everything else can be made again from the files.
    fn interruption(&self, verdict: Verdict) -> progress::Ending {
        let (directory, quiet) = (self.directory.to_owned(), self.json || self.quiet);
        let at_once = move || {
            // Files that can't be removed stay, as at the end of any run.
            let _ = tidy_up(&directory, verdict, false);
            directory::remove_unfinished(&directory);
            if !quiet {
                let run = quoted(&directory.display().to_string());
                say(&format!(
                    "\nended; the verdict stands, and `partita report {run}` writes the report"
                ));
            }
            verdict.exit_code()
        };
        progress::Ending {
            early: match verdict {
                Verdict::Invalid => "the explanation is cut short, and the report follows",
                _ => "the report is still being written",
            },
            at_once: Box::new(at_once),
        }
    }

    /// Prints everything but a verdict that was printed before, and writes the reports. There is a history if the run was
    /// judged.
    fn report(&self, summary: Summary, history: Option<History>) -> anyhow::Result<Verdict> {
        let lap = self.times.lap("report");
        let mut run = match history {
            Some(history) => self.load(summary, history),
            None => {
                self.write(&summary)?;
                let run = partita_reports::load(self.directory)?;
                self.tell(&run, Part::Verdict);
                run
            }
        };
        if let Some(note) = partita_reports::no_failover(&run) {
            run.summary.facts.insert("failover".to_owned(), note);
        }
        for (name, text) in remarks::shown(&run.summary).filter(|_| !self.json) {
            self.progress.make_room();
            print(&terminal::fitted(&format!("  {name}: {text}\n\n")));
        }
        for name in broken_clients::FACTS {
            if let Some(fact) = run.summary.facts.get(name).filter(|_| !self.json) {
                // A CI's log takes a line that begins with `::` for a command, also behind blanks.
                let lines = fact
                    .lines()
                    .map(|line| format!("  | {}\n", partita_history::printable(line)));
                self.progress.make_room();
                print(&format!("  {name}:\n{}\n", lines.collect::<String>()));
            }
        }
        self.tell(&run, Part::Story);
        self.progress.on_terminal(STILL_TO_COME);
        thread::scope(|scope| {
            scope.spawn(|| self.pack());
            let tidied = scope.spawn(|| {
                let _lap = self.times.lap("tidying up");
                tidy_up(self.directory, run.summary.verdict, self.keep_data)
            });
            self.or_warn(partita_reports::write_loaded(&run).context("can't write the report"));
            drop(lap);
            self.or_warn(tidied.join().unwrap_or_else(|panic| resume_unwind(panic)));
        });
        run.summary.phases = self.times.phases();
        self.or_warn(self.write(&run.summary));
        if self.json {
            print(&format!("{}\n", super::json(&run.summary, self.directory)));
        } else {
            let size = directory::size(self.directory).map_or_else(|_| "?".into(), units::size);
            self.progress.make_room();
            print(&format!("  {:<14}{size}\n", "size"));
            self.tell(&run, Part::Time);
            self.tell(&run, Part::Files);
            self.tell(&run, Part::End);
        }
        if !self.quiet {
            // With --quiet this is one of many runs, which get one summary for all.
            let added = terminal::add_to_step_summary(|| partita_reports::markdown(&run));
            self.or_warn(added.context("can't write the step's summary"));
        }
        Ok(run.summary.verdict)
    }

    /// Writes what was learned since the verdict, and reads what the report shows beside it, as far as that is possible.
    fn load(&self, summary: Summary, history: History) -> Run {
        self.or_warn(self.write(&summary));
        let drawn = message_diagram::diagram(self.directory, &summary, &history);
        if let Some(diagram) = self.or_warn(drawn.context("can't draw the messages")).flatten() {
            let text = serde_json::to_string(&diagram).map_err(anyhow::Error::from);
            self.or_warn(text.and_then(|text| directory::write(self.directory, "messages.json", &text)));
        }
        let bare = self.bare(&summary);
        let loaded = partita_reports::load_judged(self.directory, summary, history);
        self.or_warn(loaded.context("the report has nothing but the verdict"))
            .unwrap_or(bare)
    }

    /// The run with nothing but its verdict.
    fn bare(&self, summary: &Summary) -> Run {
        Run {
            directory: self.directory.to_owned(),
            summary: summary.clone(),
            judged: true,
            ..Run::default()
        }
    }

    /// The verdict is told and written, so it stands, whatever becomes of the files after it.
    fn or_warn<T>(&self, done: anyhow::Result<T>) -> Option<T> {
        done.inspect_err(|error| {
            self.progress.make_room();
            say(&format!("warning: {error:#}"));
        })
        .ok()
    }

    fn write(&self, summary: &Summary) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(summary)?;
        directory::write(self.directory, "verdict.json", &text)
    }

    /// Prints a part of the summary for people.
    fn tell(&self, run: &Run, part: Part) {
        if !self.json {
            self.progress.make_room();
            print_painted(&partita_reports::text_part(
                run,
                part,
                terminal::width(),
                terminal::color(),
            ));
        }
    }

    fn pack(&self) {
        let _lap = self.times.lap("packing");
        if let Err(error) = partita_reports::compression::pack(self.directory) {
            // An uncompressed history is just as good.
            say(&format!("can't compress the history: {error}"));
        }
    }
}

/// Removes the nodes' data after a valid run unless it is to be kept, and otherwise reduces its size.
fn tidy_up(run: &Path, verdict: Verdict, keep_data: bool) -> anyhow::Result<()> {
    if verdict == Verdict::Valid && !keep_data {
        return directory::remove_data(run).context("can't remove the nodes' data");
    }
    sparse_files::dig(&run.join("nodes")).context("can't reduce the size of the nodes' data")
}
