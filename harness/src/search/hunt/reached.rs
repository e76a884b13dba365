//! How often a hunt has brought a cluster into the states in which consensus goes wrong.

use std::collections::{BTreeMap, BTreeSet};

use partita_generator::possible_fault::FaultRole;
use partita_history::{FaultOutcome, FaultPhase};
use partita_nemesis::fault::{self, Capability};
use partita_stored_run::groups::named;
use partita_stored_run::node_record::{Event, NodeRecord};
use partita_stored_run::timeline::tenures;
use partita_stored_run::{ReachedGroups, Run, Traced};
use serde::Serialize;

use crate::plan::Plan;

/// A restart is just after a vote if it comes so soon. The election may then still be open.
const JUST_AFTER_NS: u64 = 1_000_000_000;

/// Only what was confirmed counts. What no run could see is `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Reached {
    /// The elections after each cluster's first.
    pub(super) elections: Option<u64>,
    /// Terms with several candidates.
    contested_elections: Option<u64>,
    restarts_after_vote: Option<u64>,
    truncations: Option<u64>,
    snapshots_installed: Option<u64>,
    catch_ups: Option<u64>,
    /// The faults that hit a node while it caught up.
    faults_in_catch_ups: Option<u64>,
    /// Removals and additions.
    member_changes: u64,
    /// The times that all nodes were down at once.
    full_restarts: u64,
    #[serde(skip_serializing_if = "ReachedGroups::is_empty")]
    groups: ReachedGroups,
}

/// A count, its noun in the singular and the plural, and what would raise it or let it be seen.
type Row = (Option<u64>, [&'static str; 2], String);

impl Reached {
    pub(super) fn of(
        plan: &Plan,
        run: &Run,
        record: &NodeRecord,
        traced: Traced,
        groups: ReachedGroups,
    ) -> Reached {
        if !has_cluster(plan) {
            // Without replicas there are none.
            return Reached {
                elections: Some(0),
                snapshots_installed: Some(0),
                ..Reached::default()
            };
        }
        let leadership = partita_reports::availability(run, run.summary.duration_ms * 1_000_000).leadership;
        // Statuses miss short terms and a leader that is elected again, and events are followed only during the load.
        let terms = record
            .parts()
            .map(|part| BTreeSet::from_iter(tenures(&part).iter().map(|it| it.term)).len());
        let later_terms = terms.map(|it| it.saturating_sub(1)).sum();
        let seen = Reached::of_events(record);
        let elections = leadership.map(|it| it.changes.max(later_terms) as u64);
        let isolates = |name: &str| {
            fault::find_with(plan.target.facts().faults, name).is_some_and(|it| it.facts().isolates)
        };
        let has_positions = (record.entries.iter())
            .any(|it| matches!(&it.event, Event::Status(it) if it.leader.is_some() && it.applied > 0));
        let (catch_ups, faults_in_catch_ups) = has_positions
            .then(|| super::catch_ups::count(&run.history.faults, record, isolates))
            .unzip();
        let mut reached = Reached {
            catch_ups,
            faults_in_catch_ups,
            elections: traced.elections.max(elections),
            contested_elections: traced.contested_elections.max(seen.contested_elections),
            truncations: traced.truncations.max(seen.truncations),
            snapshots_installed: run.summary.snapshots_installed,
            groups,
            ..seen
        };
        for event in run
            .history
            .faults
            .iter()
            .filter(|it| it.value.outcome == Some(FaultOutcome::Confirmed))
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

    /// The first election comes before the load. It does not count, but shows whether candidates and votes can be seen.
    fn of_events(record: &NodeRecord) -> Reached {
        let (mut reached, mut votes) = (Reached::default(), BTreeMap::new());
        let mut candidates = BTreeMap::<u64, BTreeSet<&str>>::new();
        for it in &record.entries {
            let is_of_load = it.time > 0;
            match it.event {
                Event::Candidate { term } => {
                    let rivals = candidates.entry(term).or_default();
                    let is_second = is_of_load && rivals.insert(&it.node) && rivals.len() == 2;
                    *reached.contested_elections.get_or_insert(0) += u64::from(is_second);
                }
                Event::Voted {} => {
                    reached.restarts_after_vote.get_or_insert(0);
                    votes.extend(is_of_load.then_some((&it.node, it.time)));
                }
                Event::Started {}
                    if votes
                        .remove(&it.node)
                        .is_some_and(|at| it.time - at <= JUST_AFTER_NS) =>
                {
                    *reached.restarts_after_vote.get_or_insert(0) += 1;
                }
                Event::Truncated {} => *reached.truncations.get_or_insert(0) += u64::from(is_of_load),
                Event::ShowsTruncations {} => drop(reached.truncations.get_or_insert(0)),
                _ => {}
            }
        }
        reached
    }

    pub(super) fn add(&mut self, other: Reached) {
        for (own, other) in [
            (&mut self.elections, other.elections),
            (&mut self.contested_elections, other.contested_elections),
            (&mut self.restarts_after_vote, other.restarts_after_vote),
            (&mut self.truncations, other.truncations),
            (&mut self.snapshots_installed, other.snapshots_installed),
            (&mut self.catch_ups, other.catch_ups),
            (&mut self.faults_in_catch_ups, other.faults_in_catch_ups),
        ] {
            *own = own.iter().copied().chain(other).reduce(|a, b| a + b);
        }
        self.member_changes += other.member_changes;
        self.full_restarts += other.full_restarts;
        self.groups.add(other.groups);
    }

    /// For a chart.
    pub(crate) fn counts(&self, plan: &Plan) -> Vec<(String, u64)> {
        self.rows(plan)
            .filter_map(|(count, [_, name], _)| Some((name.into(), count?)))
            .collect()
    }

    /// One line with the counts. Nothing for a system without replicas.
    pub(crate) fn text(&self, plan: &Plan) -> String {
        let counts = self
            .rows(plan)
            .filter_map(|(count, nouns, _)| Some(format!("{} {}", count?, nouns[usize::from(count? != 1)])));
        counts
            .reduce(|all, next| format!("{all}, {next}"))
            .map(|it| format!("  reached: {it}\n"))
            .unwrap_or_default()
            + &self.of_groups()
    }

    fn of_groups(&self) -> String {
        let ReachedGroups { all, written, drawn } = &self.groups;
        let share = |some: &BTreeSet<String>| match Vec::from_iter(all.difference(some)) {
            missed if missed.is_empty() => "all".to_owned(),
            missed => format!("{} (not {})", all.len() - missed.len(), named(missed)),
        };
        match all.len() {
            0 => String::new(),
            count => format!(
                "  Raft groups: of {count}, writes reached {}, and faults drew {}\n",
                share(written),
                share(drawn)
            ),
        }
    }

    /// A line for each count of zero, and one for all that could not be counted for the same reason.
    pub(crate) fn missed(&self, plan: &Plan) -> String {
        let (mut text, mut unseen) = (String::new(), BTreeMap::<String, Vec<&str>>::new());
        for (count, [one, many], cure) in self.rows(plan) {
            match count {
                Some(0) => text += &format!("  NO {one} was seen: {cure}\n"),
                Some(_) => {}
                None => unseen.entry(cure).or_default().push(many),
            }
        }
        text.extend(
            unseen
                .iter()
                .map(|(why, nouns)| format!("  not counted: {}; {why}\n", nouns.join(", "))),
        );
        text
    }

    fn rows(&self, plan: &Plan) -> impl Iterator<Item = Row> {
        let facts = plan.target.facts();
        let lack = |keys: &str, what: &str| match facts.definition {
            Some(_) => format!("the definition needs {keys}"),
            None => format!("target `{}` {what}", plan.target.name()),
        };
        let cure = |fault: &str| match plan.left_out.get(fault) {
            _ if plan.asked().contains(&(fault, None)) => "try a longer --time-budget or --time-limit".into(),
            Some(why) => format!("`{fault}` was left out: {why}"),
            None => format!("add `{fault}` to --nemesis"),
        };
        let row = |count: Option<u64>, nouns, fault, unseen: String| {
            (count, nouns, if count.is_some() { cure(fault) } else { unseen })
        };
        let told = |is_declared: bool, keys| match is_declared {
            true => "no run has shown any sign of them".to_owned(),
            false => lack(keys, "does not tell of them"),
        };
        let of_event = |line: Option<&str>| match plan.virtual_time || !plan.placement.is_local() {
            true => "they are followed only in real time, and on this machine".to_owned(),
            false => told(
                plan.expects_trace() || line.is_some(),
                "a trace, or [status] candidate_log, vote_log and truncation_log",
            ),
        };
        let of_members = match facts.administers.contains(&Capability::Members) {
            true => cure("membership"),
            false => lack(
                "[change] add and remove, [joining], and [status] members",
                "has no means for that",
            ),
        };
        let logs = facts.event_logs;
        let no_positions = || told(facts.definition.is_none(), "[status] applied and leader");
        let of_events = [
            row(
                self.catch_ups,
                ["catch-up", "catch-ups"],
                "partition",
                no_positions(),
            ),
            row(
                self.faults_in_catch_ups,
                ["fault in a catch-up", "faults in catch-ups"],
                "kill",
                no_positions(),
            ),
            row(
                self.contested_elections,
                ["contested election", "contested elections"],
                "partition",
                of_event(logs.candidate),
            ),
            row(
                self.restarts_after_vote,
                ["restart just after a vote", "restarts just after a vote"],
                "kill",
                of_event(logs.vote),
            ),
            row(
                self.truncations,
                ["truncated log", "truncated logs"],
                "partition",
                of_event(logs.truncation),
            ),
        ];
        let elections = row(
            self.elections,
            ["election", "elections"],
            "partition",
            told(facts.has_leader, "[status] leads"),
        );
        let others = [
            row(
                self.snapshots_installed,
                ["installed snapshot", "installed snapshots"],
                "partition",
                told(facts.snapshot_evidence.is_some(), "[status] snapshots_installed"),
            ),
            (
                Some(self.member_changes),
                ["change of members", "changes of members"],
                of_members,
            ),
            (
                Some(self.full_restarts),
                ["restart of all nodes", "restarts of all nodes"],
                match plan.rules_out("kill", "all") {
                    true => "`without_faults` rules that out".into(),
                    false => cure("kill"),
                },
            ),
        ];
        let of_events = of_events.into_iter().filter(move |_| facts.has_leader);
        let rows = [elections].into_iter().chain(of_events).chain(others);
        rows.filter(|_| has_cluster(plan))
    }
}

fn has_cluster(plan: &Plan) -> bool {
    let facts = plan.target.facts();
    plan.nodes.len() > 1 && facts.has_replicas && !facts.relays_messages && !plan.is_sql()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::asked;

    fn of(events: impl IntoIterator<Item = (u8, Event)>) -> Reached {
        Reached::of_events(&NodeRecord::of_events(Default::default(), events))
    }

    #[test]
    fn rivals_of_one_term_and_restarts_within_a_second_of_a_vote_are_counted() {
        let (voted, started, stands) = (Event::Voted {}, Event::Started {}, |term| Event::Candidate {
            term,
        });
        let reached = of([
            (1, voted.clone()),
            (1, started.clone()),
            (2, voted.clone()),
            (1, stands(2)),
            (1, stands(3)),
            (2, stands(3)),
            (3, stands(3)),
            (3, voted),
            (2, started.clone()),
            (3, started.clone()),
            (3, started),
            (3, Event::Truncated {}),
        ]);
        let counts = [
            reached.contested_elections,
            reached.restarts_after_vote,
            reached.truncations,
        ];
        assert_eq!(counts, [Some(1); 3]);
    }

    #[test]
    fn what_could_not_be_seen_is_not_zero() {
        let (mut reached, plan) = (of([]), asked("zookeeper").unwrap());
        reached.add(of([(1, Event::Voted {}), (1, Event::ShowsTruncations {})]));
        assert_eq!(
            reached.text(&plan),
            "  reached: 0 restarts just after a vote, 0 truncated logs, 0 changes of members, 0 restarts of all nodes\n"
        );
        let missed = reached.missed(&plan);
        assert!(
            missed.contains("not counted: contested elections; target `zookeeper` does not tell of them"),
            "{missed}"
        );
        assert!(!missed.contains("NO installed snapshot"), "{missed}");
    }
}
