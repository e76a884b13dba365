//! What a plan of the workload `sql` needs: its levels, its forms and its crashes.

use anyhow::{Context, bail, ensure};
use partita_checker::sql::{self, Shrinking, TestCase};
use partita_checker::transactions::Level;

use partita_nemesis::fault::{self, Fault};
use partita_sql_workload::Forms;
use partita_targets::Target;

use super::{Load, OnViolation, Plan, RunRequest, is_crash};
use crate::registry::consistency::Consistency;
use crate::triage::signature::Signature;
use crate::triage::trigger::Need;
use crate::triage::{Case, Shrank};

/// The only fault that test cases take from a set.
const KILL: &str = "kill";

/// An isolation to ask for, if the target has any, and the level that it must give.
pub(crate) type Promise = (Option<&'static str>, Level);

/// What a target with so many nodes promises, the default first.
fn promises(target: &dyn Target, nodes: usize) -> Vec<Promise> {
    let facts = target.facts();
    if facts.isolations.is_empty() {
        let named = facts
            .run_defaults
            .consistency
            .unwrap_or(Level::Serializable.name());
        // Test cases ignore real time, so they check a part of the strict and the strong levels.
        let levels = [Level::Serializable, Level::SnapshotIsolation].into_iter();
        let is_meant = |level: &Level| {
            ["", "strict-", "strong-", "strong-session-"]
                .iter()
                .any(|it| named.strip_prefix(it) == Some(level.name()))
        };
        return levels.filter(is_meant).map(|level| (None, level)).collect();
    }
    let speaks = |scheme| facts.url.as_ref().is_some_and(|url| url.scheme == scheme);
    let promise = |&isolation: &&'static str| match isolation {
        // InnoDB gets there by read locks, which don't reach other nodes.
        "serializable" if speaks("mysql") && nodes > 1 => None,
        "serializable" => Some((Some(isolation), Level::Serializable)),
        "snapshot-isolation" => Some((Some(isolation), Level::SnapshotIsolation)),
        "repeatable-read" if speaks("postgresql") => Some((Some(isolation), Level::SnapshotIsolation)),
        _ => None,
    };
    facts.isolations.iter().filter_map(promise).collect()
}

/// Fills in the levels that were not given, and reads the user's forms.
pub(super) fn settle(options: &mut RunRequest, target: &dyn Target, nodes: usize) -> anyhow::Result<()> {
    let promises = promises(target, nodes);
    if options.isolation.is_none() {
        options.isolation = promises.first().and_then(|it| it.0).map(str::to_owned);
    }
    // What is not ours never crashes, so a set, such as a hunt's default, has nothing for it.
    options
        .nemesis
        .retain(|name| options.attach.is_empty() || fault::Set::find(name).is_none());
    let isolation = options.isolation.as_deref();
    if options.consistency.is_none() {
        let Some(&(_, level)) = promises.iter().find(|it| it.0 == isolation) else {
            bail!(
                "workload `sql` can check serializable and snapshot-isolation, and `{}` is not known to promise either{}{}. To see \
                 the anomalies that it allows, add --consistency serializable",
                target.name(),
                isolation
                    .map(|it| format!(" at --isolation {it}"))
                    .unwrap_or_default(),
                if nodes > 1 { " on several nodes" } else { "" },
            );
        };
        options.consistency = Some(Consistency::Isolation(level));
    }
    if let (Some(path), None) = (&mut options.forms, &options.forms_text) {
        *path = std::path::absolute(&*path).context("--forms")?;
        options.forms_text = Some(crate::os::files::read(path).context("--forms")?);
    }
    Ok(())
}

impl Plan {
    pub(crate) fn is_sql(&self) -> bool {
        self.load() == Load::Sql
    }

    pub(crate) fn sql_promises(&self) -> Vec<Promise> {
        promises(self.target, self.nodes.len())
    }

    pub(crate) fn sql_level(&self) -> sql::Level {
        sql::level(self.checking().options().consistency).unwrap_or(sql::Level::Serializable)
    }

    pub(crate) fn sql_forms(&self, dialect: &str) -> anyhow::Result<Forms> {
        let promised = self.sql_promises().first().map(|it| it.1.name());
        let isolation = self
            .isolation
            .or(promised)
            .or(self.target.facts().run_defaults.consistency);
        let forms = Forms::new(
            dialect,
            isolation.unwrap_or_default(),
            self.forms_text.as_deref(),
            &[],
        );
        forms
            .map_err(anyhow::Error::msg)
            .with_context(|| match &self.forms {
                Some(path) => format!("--forms `{}`", path.display()),
                None => "the templates of workload `sql`".into(),
            })
    }

    /// The crashes with which some of its test cases end.
    pub(super) fn sql_crashes(&self) -> Vec<&'static dyn Fault> {
        let named = Vec::from_iter(self.asked_by_name());
        match &self.sql_test_case {
            Some(test_case) if !test_case.crash => Vec::new(),
            Some(_) => Vec::from_iter(named.first().copied().or(fault::find(KILL))),
            None => named,
        }
    }

    fn can_crash(&self) -> bool {
        self.nodes.len() == 1 && !self.placement.is_attached()
    }

    /// Replaces its sets of faults by the one that test cases take from them.
    pub(super) fn name_sql_crashes(&mut self) {
        let has_kill = self.can_crash() && self.asked().contains(&(KILL, None));
        let nemesis = &mut self.options.nemesis;
        nemesis.retain(|name| fault::Set::find(name).is_none() && name != KILL);
        nemesis.extend(has_kill.then(|| KILL.to_owned()));
        self.options.left_out.clear();
    }

    pub(super) fn check_sql(&self) -> anyhow::Result<()> {
        if !self.is_sql() {
            let name = self.workload.name();
            ensure!(
                self.forms.is_none(),
                "--forms is for the workload `sql`, not for `{name}`"
            );
            ensure!(
                self.sql_test_case.is_none(),
                "`sql_life` is for the workload `sql`, not for `{name}`"
            );
            return Ok(());
        }
        ensure!(
            self.models[0].name == sql::MODEL.name,
            "workload `sql` has a model of its own: leave out --model"
        );
        let is_timed = self.schedule_file.is_some() || !self.schedule.is_empty() || !self.faults.is_empty();
        ensure!(
            !is_timed,
            "in workload `sql` a crash ends a test case, so it takes no schedule: name the crash with --nemesis"
        );
        if let Some(other) = self.asked_by_name().find(|it| !is_crash(*it)) {
            let crashes = Vec::from_iter(fault::all().filter(|it| is_crash(*it)).map(|it| it.name()));
            bail!(
                "workload `sql` has no fault `{}`; it has: {}",
                other.name(),
                crashes.join(", ")
            );
        }
        ensure!(
            self.can_crash() || self.sql_crashes().is_empty(),
            "a test case of workload `sql` can end in a crash only on a single node that Partita starts"
        );
        if let Some(test_case) = &self.sql_test_case {
            test_case
                .validate()
                .map_err(anyhow::Error::msg)
                .context("`sql_life`")?;
        }
        self.sql_forms("").map(drop)
    }

    /// Leaves out of its request the levels that are the defaults.
    pub(super) fn omit_sql_levels(&self, request: &mut RunRequest) {
        let promises = self.sql_promises();
        let is_promised = promises.contains(&(self.isolation, self.checking().options().consistency));
        request.consistency = self.consistency.filter(|_| !is_promised);
        let usual = promises.first().and_then(|it| it.0);
        request.isolation = self.isolation.filter(|it| Some(*it) != usual).map(str::to_owned);
    }

    /// The request for this test case alone.
    pub(crate) fn for_sql_test_case(&self, test_case: &TestCase) -> RunRequest {
        // Whatever crash it had, the one that loses most can do the same.
        let crash = self
            .sql_crashes()
            .into_iter()
            .max_by_key(|it| it.facts().crash_rank);
        RunRequest {
            sql_test_case: Some(test_case.clone()),
            nemesis: Vec::from_iter(crash.filter(|_| test_case.crash).map(|it| it.name().to_owned())),
            forms: None,
            known: Vec::new(),
            on_violation: OnViolation::default(),
            ..self.to_request()
        }
    }

    /// What tells the violation of this test case from others. A suppression at one isolation must not cover another.
    pub(crate) fn sql_case(&self, test_case: &TestCase, shrinking: Shrinking) -> Case {
        let forms = test_case.forms().into_iter().map(Need::Form);
        let isolation = self.isolation.map(|it| Need::Variable(format!("isolation={it}")));
        Case {
            signature: Signature::sql(),
            symptom: Signature::sql().line(),
            object: self.workload.object().into(),
            trigger: forms
                .chain(isolation)
                .chain(
                    self.for_sql_test_case(test_case)
                        .nemesis
                        .into_iter()
                        .map(Need::Fault),
                )
                .collect(),
            shrank: match shrinking {
                Shrinking::Done => Shrank::Fully,
                Shrinking::Untried => Shrank::Partly,
                Shrinking::NotRepeated => Shrank::NotRepeated,
            },
            ..Case::default()
        }
    }
}
