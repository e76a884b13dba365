//! How often a hunt has brought a cluster into the states in which consensus goes wrong.

use partita_generator::possible_fault::FaultRole;
use partita_history::{FaultOutcome, FaultPhase};
use partita_nemesis::fault::{self, Capability};
use partita_reports::Run;
use serde::Serialize;

use crate::plan::Plan;

/// Only what was confirmed counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Reached {
    /// Those after a cluster's first.
    elections: u64,
    snapshots_installed: u64,
    /// Removals and additions.
    member_changes: u64,
    /// The times that all nodes were down at once.
    full_restarts: u64,
}

impl Reached {
    pub(super) fn of(plan: &Plan, run: &Run) -> Reached {
        if !has_cluster(plan) {
            return Reached::default();
        }
        let leadership = partita_reports::availability(run, run.summary.duration_ms * 1_000_000).leadership;
        let mut reached = Reached {
            elections: leadership.map_or(0, |it| it.changes as u64),
            snapshots_installed: run.summary.snapshots_installed.unwrap_or(0),
            ..Reached::default()
        };
        for event in run
            .history
            .faults
            .iter()
            .filter(|it| it.value.outcome == Some(FaultOutcome::Took))
        {
            let Some(fault) = fault::find_with(plan.target.facts().faults, &event.f) else {
                continue;
            };
            let (facts, nodes) = (fault.facts(), event.value.nodes.len());
            if facts.needs == Some(Capability::Members) {
                // Its injection removes these nodes, and its healing finds them added.
                reached.member_changes += nodes as u64;
            } else if facts.crashes || fault::roles(fault).contains(&FaultRole::CleanRestart) {
                reached.full_restarts +=
                    u64::from(event.value.phase == FaultPhase::Injected && nodes == plan.nodes.len());
            }
        }
        reached
    }

    pub(super) fn add(&mut self, other: Reached) {
        self.elections += other.elections;
        self.snapshots_installed += other.snapshots_installed;
        self.member_changes += other.member_changes;
        self.full_restarts += other.full_restarts;
    }

    /// For a chart.
    pub(crate) fn counts(self, plan: &Plan) -> Vec<(String, u64)> {
        self.rows(plan)
            .map(|(count, [_, name], _)| (name.into(), count))
            .collect()
    }

    /// One line with the counts. Nothing for a system without replicas.
    pub(crate) fn text(self, plan: &Plan) -> String {
        let counts = self
            .rows(plan)
            .map(|(count, nouns, _)| format!("{count} {}", nouns[usize::from(count != 1)]));
        counts
            .reduce(|all, next| format!("{all}, {next}"))
            .map(|it| format!("  reached: {it}\n"))
            .unwrap_or_default()
    }

    /// A line for each count of zero, with what would change it.
    pub(crate) fn missed(self, plan: &Plan) -> String {
        let zeros = self.rows(plan).filter(|it| it.0 == 0);
        zeros
            .map(|(_, [noun, _], cure)| format!("  NO {noun} was seen: {cure}\n"))
            .collect()
    }

    /// Each count, its noun in the singular and the plural, and what would raise it.
    fn rows(self, plan: &Plan) -> impl Iterator<Item = (u64, [&'static str; 2], String)> {
        let facts = plan.target.facts();
        let cure = |is_possible: bool, keys: &str, fault: &str| match is_possible {
            false if facts.definition.is_some() => format!("the definition needs {keys}"),
            false => format!("target `{}` has no means for that", plan.target.name()),
            true if plan.asked().contains(&(fault, None)) => {
                "try a longer --time-budget or --time-limit".into()
            }
            true => match plan.left_out.get(fault) {
                Some(why) => format!("`{fault}` was left out: {why}"),
                None => format!("add `{fault}` to --nemesis"),
            },
        };
        let changes_members = facts.administers.contains(&Capability::Members);
        let rows = [
            (
                self.elections,
                ["election", "elections"],
                cure(facts.has_leader, "[status] leads", "partition"),
            ),
            (
                self.snapshots_installed,
                ["installed snapshot", "installed snapshots"],
                cure(
                    facts.snapshot_evidence.is_some(),
                    "[status] snapshots_installed",
                    "partition",
                ),
            ),
            (
                self.member_changes,
                ["change of members", "changes of members"],
                cure(
                    changes_members,
                    "[change] add and remove, [joining], and [status] members",
                    "membership",
                ),
            ),
            (
                self.full_restarts,
                ["restart of all nodes", "restarts of all nodes"],
                cure(true, "", "kill"),
            ),
        ];
        rows.into_iter().filter(|_| has_cluster(plan))
    }
}

fn has_cluster(plan: &Plan) -> bool {
    let facts = plan.target.facts();
    plan.nodes.len() > 1 && facts.has_replicas && !facts.relays_messages && !plan.is_sql()
}
