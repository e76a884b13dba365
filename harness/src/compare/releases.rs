//! A side whose findings are compared: a release of a target, or the one that a hunt has tested.

use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use partita_targets::Program;

use crate::os::files;
use crate::plan::{ParseOptions, Plan, RunRequest};
use crate::reproduce::shrink::triage::at_sight;
use crate::run::cluster::program_fingerprints::{Programs, located, sum};
use crate::search::hunt::saved_state::Corpus;
use crate::triage::Case;
use crate::triage::known::{self, Suppression};

pub(super) struct Release {
    /// Has the system, its program and its promises.
    pub(super) plan: Plan,
    programs: Programs,
    pub(super) suppressions: Vec<Suppression>,
    /// Its own findings. Those that have come with this program are `recent`, and their runs have whole paths.
    pub(super) cases: Vec<Case>,
    /// Whether it is that of a hunt in which no run did enough.
    pub(super) is_untested: bool,
}

impl Release {
    /// # Errors
    /// When its program is missing, or its suppressions can't be read.
    pub(super) fn new(plan: Plan) -> anyhow::Result<Release> {
        ensure!(
            !plan.placement.is_attached(),
            "an attached cluster runs one release, and a comparison would give it faults: compare clusters that Partita starts"
        );
        Ok(Release {
            programs: Programs::locate(&plan).map_err(|it| anyhow!(it.message()))?,
            suppressions: known::read(&known::file(plan.target_as_named()))?,
            cases: Vec::new(),
            is_untested: false,
            plan,
        })
    }

    /// Reads a hunt, and changes nothing in it.
    ///
    /// # Errors
    /// Also when its program has been replaced by another version.
    pub(super) fn of_hunt(directory: &Path, parse: ParseOptions) -> anyhow::Result<Release> {
        partita_stored_run::secrets::recall(directory);
        let corpus = Corpus::read(&directory.join(files::HUNT))?;
        let stored = parse(corpus.command.get(1..).unwrap_or_default(), &[])?;
        let mut moved = RunRequest {
            checkout: corpus.checkout.map(Into::into),
            ..stored.clone()
        };
        moved.follow_checkout();
        // Its own files come first, or the hunts of two checkouts would both test the current one.
        let of = |request| Plan::new(request).and_then(Release::new);
        let mut release = of(stored).or_else(|_| of(moved))?;
        let now = &release.programs.first.version;
        if let Some(then) = corpus.target_version.filter(|it| it != now) {
            return Err(anyhow!(
                "it ran {then}, but `{}` is now {now}: put that release back, or hunt each release with its own --binary",
                release.path().display()
            ));
        }
        release.is_untested = corpus.runs <= corpus.starved;
        release.cases = corpus.cases;
        for case in &mut release.cases {
            // A finding outlasts its night and a change of the options, and so may be one of another program.
            case.recent = u64::from(case.last > 0 && (case.recent > 0 || case.absent_for == 0));
            case.run = directory.join(&case.run);
        }
        Ok(release)
    }

    /// The findings of one of its runs.
    pub(super) fn cases_of(&self, run: &Path) -> anyhow::Result<Vec<Case>> {
        partita_stored_run::secrets::recall(run);
        let plan = Plan::of_run(run, self.plan.target_as_named());
        let cases = plan.and_then(|it| at_sight(&it, run, &self.suppressions));
        let mut cases = cases.with_context(|| format!("can't read the findings of `{}`", run.display()))?;
        cases.iter_mut().for_each(|it| it.run = run.to_owned());
        Ok(cases)
    }

    fn path(&self) -> PathBuf {
        located(self.plan.binary.as_ref().unwrap_or(&self.programs.first.path))
    }

    /// Whether both run one program as the same target, whatever the program is called.
    pub(super) fn is_same(&self, other: &Release) -> bool {
        let (own, others) = (self.path(), other.path());
        let is_one_file = own
            .canonicalize()
            .ok()
            .is_some_and(|it| Some(it) == others.canonicalize().ok());
        // Two wrappers may have the same text, and each start what lies beside it.
        let is_copy = self.programs.first.version == other.programs.first.version
            && sum(&own).ok().is_some_and(|it| Some(it) == sum(&others).ok());
        (is_one_file || is_copy)
            && self.plan.target_as_named() == other.plan.target_as_named()
            && self.plan.binary_b == other.plan.binary_b
    }

    /// `etcd with /usr/bin/etcd (etcd 3.4.23)`.
    pub(super) fn name(&self) -> String {
        // A program that can't be asked for its version has its path there.
        let named = |path: &Path, program: &Program| match Path::new(&program.version).is_absolute() {
            true => path.display().to_string(),
            false => format!("{} ({})", path.display(), program.version),
        };
        let other = self.programs.other.as_ref();
        let other = other.map(|it| format!(", and upgrades to {}", named(&it.path, it)));
        format!(
            "{} with {}{}",
            self.plan.target_as_named(),
            named(&self.path(), &self.programs.first),
            other.unwrap_or_default()
        )
    }
}
