//! Prints the results of a run: the verdict first, then the explanation, then where the report is.

use std::cell::RefCell;
use std::path::Path;

use anyhow::Context;
use partita_checker::Verdict;
use partita_checker::findings::Findings;
use partita_history::{History, printable};
use partita_reports::{Part, Report, Screen};
use partita_stored_run::secrets::{Secrets, load_hidden};
use partita_stored_run::{LONG_LOGS, Summary, times};

use super::super::{print, print_painted, say, terminal, units};
use crate::judge::{self, broken_clients, remarks};
use crate::maelstrom::store::{self, Store};
use crate::os::files;
use crate::os::own_executable::quoted;
use crate::reproduce::confirmation::{Confirmation, InHunt, Repeat};
use crate::reproduce::{exact_replay, on_ext4};
use crate::run::cluster::setup::RunContext;
use crate::run::directory;
use crate::run::finish::after_verdict;
use crate::run::finish::judging::Judging;
use crate::run::phases::Ran;
use crate::run::progress::OnInterrupt;
use crate::run::virtual_time::departures;
use crate::triage::known;
use crate::verdict;

/// The progress message while only the report is missing.
const STILL_TO_COME: &str = "still to come: the report";

/// What Ctrl-C does before there is a verdict. The nodes end with this process.
pub(super) fn without_verdict(directory: &Path, quiet: bool) -> OnInterrupt {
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
    OnInterrupt {
        early: "ending early",
        at_once: Box::new(at_once),
    }
}

/// How the results of a run are printed.
pub(super) struct Output<'a> {
    pub(super) run: &'a RunContext<'a>,
    pub(super) json: bool,
    pub(super) quiet: bool,
    pub(super) keep_data: bool,
    pub(super) once: bool,
    pub(super) is_confirmed: bool,
    pub(super) no_report: bool,
    pub(super) store: Option<&'a Store>,
    pub(super) screen: RefCell<Screen>,
}

impl Output<'_> {
    /// Prints and writes the results.
    ///
    /// # Errors
    /// When the run broke, or its verdict can't be written.
    pub(super) fn finish(&self, ran: Ran) -> anyhow::Result<Verdict> {
        let (run, departures) = (self.run, &ran.departures);
        if let Some(text) = departures.describe().filter(|_| ran.judging.is_ok()) {
            run.facts.note(departures::FACT, text);
        }
        let suppressions = known::read(&known::file(run.plan.target_as_named()));
        let confirmation = Confirmation {
            run: &run.directory,
            plan: run.plan,
            departures: Some(departures).filter(|_| !self.is_confirmed),
            // Only hunts and matrices complain of that file.
            suppressions: suppressions.as_deref().unwrap_or_default(),
            time_in_hunt: None,
            is_cancelled: &|| run.progress.is_interrupted(),
        };
        let settle = |judging| self.settle(judging, &confirmation);
        let judging = ran.judging.map_err(|error| departures.add_to(error));
        let (summary, judged) = match judging.and_then(|it| it.map(settle).transpose()) {
            Ok(Some((summary, history, findings))) => (summary, Some((history, findings))),
            Ok(None) => (ran.summary, None),
            Err(error) => {
                // The first error is the one to fix; that the report fails too is a consequence.
                let _ = self.report(self.with_all_facts(verdict::fail(ran.summary, &error)), None);
                return Err(error);
            }
        };
        let summary = self.repeat(summary, &confirmation, false)?;
        // In virtual time, another file gives times to the bytes of a log.
        if !run.plan.virtual_time && !run.plan.target.facts().relays_messages {
            // A log that can't be shortened stays as it is.
            if let Ok(Some(note)) = directory::long_logs::shorten(&run.directory, &summary) {
                run.facts.note(LONG_LOGS, note);
            }
        }
        let summary = self.with_all_facts(summary);
        match judged {
            Some(_) if self.no_report => self.without_report(summary),
            judged => self.report(summary, judged),
        }
    }

    /// Prints the verdict as soon as no repeat can change it, and returns it with its explanation.
    fn settle(
        &self,
        judging: Judging,
        confirmation: &Confirmation<'_>,
    ) -> anyhow::Result<(Summary, History, Vec<Findings>)> {
        let early = &judging.verdict.summary;
        let must_wait = confirmation.has_any(early, |it| it.decides && self.wants(it));
        match must_wait {
            true => judge::write_verdict(&self.run.directory, &self.run.facts.added_to(early.clone()))?,
            false => self.print_verdict(early)?,
        }
        let (explained, history) = self.run.runtime.block_on(judging.finish(self.run))?;
        let mut summary = explained.summary;
        if must_wait {
            summary = self.repeat(summary, confirmation, true)?;
            self.print_verdict(&summary)?;
        }
        Ok((summary, history, explained.findings))
    }

    fn wants(&self, repeat: &Repeat) -> bool {
        !self.once || repeat.in_hunt == InHunt::ByItsRun
    }

    /// Makes the repeats that `decide` the verdict, or else the others.
    fn repeat(
        &self,
        summary: Summary,
        confirmation: &Confirmation<'_>,
        decide: bool,
    ) -> anyhow::Result<Summary> {
        let run = self.run;
        let on_begin = |repeat: &Repeat| {
            match decide {
                true => run.progress.phase(repeat.doing),
                false => run
                    .progress
                    .on_terminal(&format!("{}; {STILL_TO_COME}", repeat.doing)),
            }
            run.times.lap(repeat.name)
        };
        let wanted = |it: &Repeat| it.decides == decide && self.wants(it);
        Ok(confirmation
            .make(run.facts.added_to(summary), wanted, on_begin)?
            .summary)
    }

    fn with_all_facts(&self, summary: Summary) -> Summary {
        self.run.facts.note("time taken", times(&self.run.times.phases()));
        self.run.facts.added_to(summary)
    }

    /// For one of the many runs of `shrink`, whose reports would take longer than their loads.
    fn without_report(&self, mut summary: Summary) -> anyhow::Result<Verdict> {
        let directory = &self.run.directory;
        Secrets::of(&after_verdict::verdict_only(directory, &summary)).hide_in(&mut summary);
        judge::write_verdict(directory, &summary)?;
        // Files that can't be removed stay, as at the end of any run.
        let _ = after_verdict::tidy_up(directory, summary.verdict == Verdict::Invalid);
        print(&format!("{}\n", super::json(&summary, directory)));
        Ok(summary.verdict)
    }

    /// Prints the verdict, before anything else.
    fn print_verdict(&self, summary: &Summary) -> anyhow::Result<()> {
        let summary = &self.run.facts.added_to(summary.clone());
        let mut run = after_verdict::verdict_only(&self.run.directory, summary);
        Secrets::of(&run).hide_in_run(&mut run);
        // The headline reads the list of violations from that file. A full disk must not cost the user the verdict.
        let written = judge::write_verdict(&self.run.directory, summary);
        self.print_part(&Report::new(&run, &[]), Part::Verdict);
        written?;
        self.run.progress.on_interrupt(self.interruption(summary));
        self.run.progress.on_terminal(match summary.verdict {
            Verdict::Invalid => "still to come: the explanation, the report",
            _ => STILL_TO_COME,
        });
        Ok(())
    }

    /// The verdict that gives the exit code.
    fn exit_verdict(&self, summary: &Summary) -> Verdict {
        self.store
            .map_or(summary.verdict, |_| store::exit_verdict(summary))
    }

    /// What Ctrl-C does after the verdict: it stands, and everything else can be rebuilt from the files.
    fn interruption(&self, summary: &Summary) -> OnInterrupt {
        let (verdict, exit_code) = (summary.verdict, self.exit_verdict(summary).exit_code());
        let (directory, quiet) = (self.run.directory.clone(), self.json || self.quiet);
        let keep_data = !after_verdict::is_plain_pass(summary);
        let at_once = move || {
            // Files that can't be removed stay, as at the end of any run.
            let _ = after_verdict::tidy_up(&directory, keep_data);
            directory::remove_unfinished(&directory);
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

    /// Prints everything but a verdict that was printed before, and writes the reports. There is a history if the run was
    /// judged.
    fn report(&self, summary: Summary, judged: Option<(History, Vec<Findings>)>) -> anyhow::Result<Verdict> {
        let lap = self.run.times.lap("report");
        let warn = |done: anyhow::Result<()>| {
            if let Err(error) = done {
                self.run.progress.make_room();
                say(&format!("warning: {error:#}"));
            }
        };
        let (mut run, findings) = match judged {
            Some((history, mut findings)) => {
                let mut run = after_verdict::load(&self.run.directory, summary, history, &warn);
                let secrets = Secrets::of(&run);
                if secrets.hide_in_run(&mut run) {
                    secrets.hide_in(&mut findings);
                }
                // If the explanation failed there are none; without the file, a later report makes them.
                if !findings.is_empty() {
                    warn(
                        partita_reports::write_findings(&run.directory, &findings)
                            .context("can't store the findings"),
                    );
                }
                (run, findings)
            }
            None => {
                judge::write_verdict(&self.run.directory, &summary)?;
                let mut run = load_hidden(&self.run.directory)?;
                // Also without a verdict, the user must learn what was done to the system.
                run.summary = verdict::with_counts(run.summary, &run.history);
                let report = Report::of(&run);
                self.print_part(&report, Part::Verdict);
                let findings = report.all_findings().cloned().collect();
                (run, findings)
            }
        };
        let report = Report::new(&run, &findings);
        let stored = self.store.map(|store| store.write(&report, &warn));
        if let Some(results) = stored.filter(|_| !self.json) {
            self.run.progress.make_room();
            print(&format!("{results}\n"));
        }
        self.print_part(&report, Part::Story);
        self.run.progress.on_terminal(STILL_TO_COME);
        after_verdict::write(self.run, &report, lap, self.keep_data, &warn);
        run.summary.phases = self.run.times.phases();
        let report = Report::new(&run, &findings);
        warn(judge::write_verdict(&self.run.directory, &run.summary));
        let verdict = self.exit_verdict(&run.summary);
        if self.json {
            let mut json = super::json(&run.summary, &self.run.directory);
            json["exit_code"] = verdict.exit_code().into();
            print(&format!("{json}\n"));
        } else {
            if terminal::is_verbose() {
                let size = files::size(&self.run.directory).map_or_else(|_| "?".into(), units::size);
                self.run.progress.make_room();
                print(&format!("  {:<14}{size}\n", "size"));
                self.print_part(&report, Part::Time);
            }
            self.print_part(&report, Part::Files);
            // Only then has the verdict scrolled away.
            if terminal::is_verbose() || self.store.is_some() {
                self.print_part(&report, Part::End);
            }
        }
        if !self.quiet {
            // With --quiet this is one of many runs, which get one summary for all.
            let added = terminal::add_to_step_summary(|| report.markdown());
            warn(added.context("can't write the step's summary"));
        }
        Ok(verdict)
    }

    /// Prints a part of the summary for people.
    fn print_part(&self, report: &Report<'_>, part: Part) {
        if !self.json {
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
    let departures = (!after_verdict::is_plain_pass(summary)).then_some(departures::FACT);
    let names = (broken_clients::FACTS.into_iter())
        .chain(exact_replay::FACTS)
        .chain([on_ext4::FACT])
        .chain(departures);
    let facts = names.filter_map(|name| Some((name, summary.facts.get(name)?)));
    remarks::shown(summary).chain(facts).collect()
}

fn whole_remark((name, text): (&str, &String)) -> String {
    // A CI's log takes a line that begins with `::` for a command, also behind blanks.
    let quoted = text.lines().map(|it| format!("  | {}\n", printable(it)));
    match text.contains('\n') {
        true => format!("  {name}:\n{}\n", String::from_iter(quoted)),
        false => terminal::fitted(&format!("  {name}: {}\n\n", printable(text))),
    }
}
