//! The one table of the runs that follow a violation: [`REPEATS`]. `run` makes them, and so a matrix does too. A hunt makes them for its runs.
//!
//! What a repeat finds against a violation is a [`Doubt`], which the judge stores. A [crash at the start](failed_start) is the opposite
//! case: it is no violation until another run has started.

pub(crate) mod failed_start;
mod late_recovery;

use std::path::Path;
use std::time::Duration;

use partita_checker::Verdict;
use partita_stored_run::evidence::Doubt;
use partita_stored_run::{CheckKind, Facts, Summary};

use super::shrink::triage::at_sight;
use super::{exact_replay, on_ext4};
use crate::ending::{self, Stage};
use crate::judge;
use crate::plan::Plan;
use crate::run::cluster::setup::RunContext;
use crate::run::control;
use crate::run::finish::conclusion::{Repeats, STILL_TO_COME};
use crate::run::virtual_time::departures::Departures;
use crate::triage::Case;
use crate::triage::known::{self, Suppression};

/// One kind of further run.
pub(crate) struct Repeat {
    /// The name of the repeat's phase.
    pub(crate) name: &'static str,
    /// What the user is told meanwhile.
    pub(crate) doing: &'static str,
    pub(crate) in_hunt: InHunt,
    /// Whether it can take the violation back, so that the verdict must wait for it.
    pub(crate) decides: bool,
    applies: fn(&Confirmation<'_>, &Summary) -> bool,
    make: fn(&Confirmation<'_>, &Summary) -> Shown,
}

/// Which violations of a hunt get a repeat. Each violation of a single run gets all.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum InHunt {
    /// Each, and its run makes the repeat itself. So do the runs of `shrink` and `replay`.
    ByItsRun,
    Each,
    /// Only the first that fails the hunt.
    First,
}

/// In the order in which they are made.
const REPEATS: [Repeat; 6] = [
    // A mistake in the definition fails with one client too.
    Repeat {
        name: "control",
        doing: "trying the same with one client",
        in_hunt: InHunt::First,
        decides: true,
        applies: |it, summary| control::is_wanted(it.plan, &failed(summary)),
        make: control,
    },
    // After virtual time has refused or faked a call that matters, a violation stands only if real time shows it too.
    Repeat {
        name: "in real time",
        doing: "trying the same in real time",
        in_hunt: InHunt::ByItsRun,
        decides: true,
        applies: |it, _| it.departures.is_some_and(Departures::cast_doubt),
        make: in_real_time,
    },
    // A correct cluster can be slow on a busy machine.
    Repeat {
        name: "repeats of the recovery",
        doing: "trying whether the recovery fails again",
        in_hunt: InHunt::Each,
        decides: true,
        applies: late_recovery::is_in_doubt,
        make: |it, _| Shown {
            doubt: late_recovery::doubt(it),
            ..Shown::default()
        },
    },
    // The others only tell a maintainer more.
    Repeat {
        name: "second run",
        doing: "running it a second time",
        in_hunt: InHunt::First,
        decides: false,
        applies: |it, _| it.plan.virtual_time,
        make: |it, _| {
            Shown::saying(|facts| {
                facts.second_run = Some(exact_replay::run_again(it.run, it.plan, it.is_cancelled))
            })
        },
    },
    Repeat {
        name: "in real time",
        doing: "trying the same in real time",
        in_hunt: InHunt::First,
        decides: false,
        applies: |it, _| it.plan.has_virtual_servers() && !exact_replay::has_run_in_real_time(it.run),
        make: |it, summary| Shown {
            doubt: None,
            ..in_real_time(it, summary)
        },
    },
    Repeat {
        name: "on ext4",
        doing: "trying the same under the rules of ext4",
        in_hunt: InHunt::First,
        decides: false,
        applies: |it, _| it.plan.has_strict_disks(),
        make: |it, _| Shown::saying(|facts| facts.on_ext4 = Some(on_ext4::confirm(it.run, it.is_cancelled))),
    },
];

/// A run whose violation may get repeats.
pub(crate) struct Confirmation<'a> {
    pub(crate) run: &'a Path,
    pub(crate) plan: &'a Plan,
    /// Only the run itself knows them. `None` also if real time has shown the violation before.
    pub(crate) departures: Option<&'a Departures>,
    pub(crate) suppressions: &'a [Suppression],
    /// In a hunt: its time for each violation.
    pub(crate) time_in_hunt: Option<Duration>,
    pub(crate) is_cancelled: &'a dyn Fn() -> bool,
}

/// What one repeat has shown.
#[derive(Default)]
struct Shown {
    facts: Facts,
    doubt: Option<Doubt>,
    control: Option<control::Failed>,
}

impl Shown {
    fn saying(say: impl FnOnce(&mut Facts)) -> Shown {
        let mut shown = Shown::default();
        say(&mut shown.facts);
        shown
    }
}

/// The verdict of a run after its repeats.
pub(crate) struct Confirmed {
    pub(crate) summary: Summary,
    /// The trial of the control that has failed in the same way.
    pub(crate) control: Option<control::Failed>,
}

impl Confirmation<'_> {
    fn is_due(&self, repeat: &Repeat, summary: &Summary) -> bool {
        summary.verdict == Verdict::Invalid && (repeat.applies)(self, summary)
    }

    /// Whether any of the `wanted` repeats would be made.
    pub(crate) fn has_any(&self, summary: &Summary, wanted: impl Fn(&Repeat) -> bool) -> bool {
        REPEATS.iter().any(|it| wanted(it) && self.is_due(it, summary))
    }

    /// Makes the `wanted` repeats that apply. What `on_begin` returns is dropped when that repeat is over.
    ///
    /// # Errors
    /// When the verdict or a doubt can't be stored.
    pub(crate) fn make<T>(
        &self,
        mut summary: Summary,
        wanted: impl Fn(&Repeat) -> bool,
        on_begin: impl Fn(&Repeat) -> T,
    ) -> anyhow::Result<Confirmed> {
        let mut control = None;
        for repeat in &REPEATS {
            if !wanted(repeat) || !self.is_due(repeat, &summary) {
                continue;
            }
            let _during = on_begin(repeat);
            // The violation is on record, whatever happens now, and the other runs are compared with it.
            ending::store_verdict(self.run, &summary)?;
            let shown = (repeat.make)(self, &summary);
            summary.facts = summary.facts.and(shown.facts);
            if let Some(doubt) = &shown.doubt {
                summary = judge::add_doubt(self.run, summary, doubt)?;
            }
            control = control.or(shown.control);
        }
        Ok(Confirmed { summary, control })
    }

    /// Makes the `wanted` repeats of a run that has ended, and writes its verdict and its report again.
    pub(crate) fn make_later(
        &self,
        wanted: impl Fn(&Repeat) -> bool,
        on_begin: impl Fn(&Repeat),
    ) -> anyhow::Result<Confirmed> {
        let summary = partita_stored_run::verdict(self.run)?;
        // A cluster that never ran has nothing that these runs could vary.
        if partita_stored_run::open(self.run)?
            .evidence
            .exits
            .has_crashed_at_start
            || !self.has_any(&summary, &wanted)
        {
            let control = None;
            return Ok(Confirmed { summary, control });
        }
        let confirmed = self.make(summary, wanted, on_begin)?;
        rewrite(self.run, &confirmed.summary)?;
        Ok(confirmed)
    }
}

/// The repeats that a run makes itself, before it ends.
pub(crate) struct OwnRepeats<'a> {
    pub(crate) run: &'a RunContext<'a>,
    /// `None` if a violation in virtual time counts, whichever calls were refused or faked.
    pub(crate) departures: Option<Departures>,
    /// Whether the caller repeats a violation itself, as far as it wants to.
    pub(crate) once: bool,
}

impl OwnRepeats<'_> {
    fn with_confirmation<T>(&self, work: impl FnOnce(&Confirmation<'_>) -> T) -> T {
        let run = self.run;
        let suppressions = known::read(&known::file(run.plan.target_as_named()));
        work(&Confirmation {
            run: &run.directory,
            plan: run.plan,
            departures: self.departures.as_ref(),
            // Only hunts and matrices complain of that file.
            suppressions: suppressions.as_deref().unwrap_or_default(),
            time_in_hunt: None,
            is_cancelled: &|| run.progress.is_interrupted(),
        })
    }

    fn wants(&self, repeat: &Repeat, decide: bool) -> bool {
        repeat.decides == decide && (!self.once || repeat.in_hunt == InHunt::ByItsRun)
    }
}

impl Repeats for OwnRepeats<'_> {
    fn may_decide(&self, summary: &Summary) -> bool {
        self.with_confirmation(|it| it.has_any(summary, |it| self.wants(it, true)))
    }

    fn make(&self, summary: Summary, decide: bool) -> anyhow::Result<Summary> {
        let RunContext { progress, times, .. } = self.run;
        let on_begin = |repeat: &Repeat| {
            match decide {
                true => progress.phase(repeat.doing),
                false => progress.on_terminal(&format!("{}; {STILL_TO_COME}", repeat.doing)),
            }
            times.lap(repeat.name)
        };
        let confirmed =
            self.with_confirmation(|it| it.make(summary, |it| self.wants(it, decide), on_begin))?;
        Ok(confirmed.summary)
    }
}

/// Beside another violation, a late recovery has had no repeats of its own. This takes it back if shrinking has not seen it again.
pub(crate) fn doubt_unrepeated_recovery(run: &Path) -> anyhow::Result<()> {
    let doubt = Doubt::Late("that did not repeat".into());
    rewrite(
        run,
        &judge::add_doubt(run, partita_stored_run::verdict(run)?, &doubt)?,
    )
}

fn rewrite(run: &Path, summary: &Summary) -> anyhow::Result<()> {
    ending::end(run, Stage::Decided(summary.clone()), &()).map(drop)
}

fn failed(summary: &Summary) -> Vec<CheckKind> {
    let failed = summary.checks.iter().filter(|it| it.verdict == Verdict::Invalid);
    failed.map(CheckKind::of).collect()
}

/// A control whose trace shows nothing but wrong steps that the user knows of casts no doubt on the definition.
pub(crate) fn casts_doubt(control: &control::Failed, plan: &Plan, suppressions: &[Suppression]) -> bool {
    let cases = Plan::of_run(&control.run, plan.target_as_named())
        .and_then(|it| at_sight(&it, &control.run, suppressions));
    let is_known_step = |it: &Case| it.known.is_some() && it.signature.kind() == CheckKind::Consensus;
    control.is_never_right || !cases.is_ok_and(|all| !all.is_empty() && all.iter().all(is_known_step))
}

fn control(it: &Confirmation<'_>, summary: &Summary) -> Shown {
    let checks = failed(summary);
    let control = control::failures(it.plan, &checks, it.run, it.is_cancelled)
        .find(|failed| casts_doubt(failed, it.plan, it.suppressions));
    // The control with which a hunt has begun has read what it wrote.
    let control = control.filter(|failed| it.time_in_hunt.is_none() || !failed.is_never_right);
    Shown {
        facts: Facts::default(),
        doubt: control.clone().map(|failed| failed.doubt(it.run)),
        control,
    }
}

fn in_real_time(it: &Confirmation<'_>, summary: &Summary) -> Shown {
    let (text, is_confirmed) = exact_replay::run_in_real_time(it.run, summary, it.plan, it.is_cancelled);
    Shown {
        doubt: it.departures.filter(|_| !is_confirmed).map(Departures::doubt),
        ..Shown::saying(|facts| facts.in_real_time = Some(text))
    }
}
