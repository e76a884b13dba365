//! Checks the events of one Raft group. Most traces have only one, which has no name.

use std::collections::BTreeSet;

use crate::cluster::Cluster;
use crate::event::{Event, Kind, Name};
use crate::evidence::{self, TraceEvidence};
use crate::invariants::{self, Check, NodeStep};
use crate::transition::{self, Transition};
use crate::{Limit, Violation, window};

/// A step that breaks an invariant, unless the trace leaves out the events that would excuse it. That may turn out only later.
pub(crate) struct Suspicion {
    pub(crate) violation: Violation,
    pub(crate) node: Name,
    needs: TraceEvidence,
    pub(crate) safe_if: Option<&'static str>,
}

impl Suspicion {
    pub(crate) fn line(&self) -> u64 {
        self.violation.lines.last().copied().unwrap_or_default()
    }
}

pub(crate) struct Group {
    pub(crate) name: Name,
    pub(crate) cluster: Cluster,
    /// The first line that needed something which is forgotten.
    pub(crate) beyond_limit: Option<(u64, Limit)>,
    checks: Vec<Check>,
    suspicions: Vec<Suspicion>,
}

impl Group {
    pub(crate) fn new(name: Name) -> Group {
        Group {
            name,
            cluster: Cluster::default(),
            beyond_limit: None,
            checks: invariants::ALL.iter().map(|it| (it.start)()).collect(),
            suspicions: Vec::new(),
        }
    }

    fn preface(&self) -> String {
        match self.name.is_nobody() {
            true => String::new(),
            false => format!("in group {}, ", self.name.0),
        }
    }

    /// Returns what the event shows its node to do. The error says why nothing more can be checked.
    pub(crate) fn check(&mut self, mut event: Event) -> Result<Option<Transition>, String> {
        if matches!(event.kind, Kind::Launch | Kind::Wipe) {
            self.cluster.restart(&event);
            return Ok(None);
        }
        let effect = self.cluster.learn(&mut event);
        let cluster = &self.cluster;
        if cluster.is_too_large() {
            return Err(format!(
                "the trace names more than {} nodes; give each node one name",
                window::NODES
            ));
        }
        let transition = transition::of(cluster, &event, &effect);
        let step = NodeStep {
            cluster,
            node: &cluster.nodes[&event.by],
            event: &event,
            effect: &effect,
        };
        for (at, invariant) in invariants::ALL.iter().enumerate() {
            let own = || {
                self.suspicions
                    .iter()
                    .filter(|it| it.violation.invariant == invariant.name)
            };
            if invariant.applies(cluster)
                && !own().any(|it| it.safe_if.is_none() && cluster.has(it.needs))
                && let Some(breach) = (self.checks[at])(&step)
                && !own().any(|it| (it.needs, it.safe_if) == (breach.needs, breach.safe_if))
            {
                let lines = BTreeSet::from_iter(breach.lines.into_iter().chain([event.line]));
                let violation = Violation {
                    invariant: invariant.name,
                    what: format!("{}{} {}", self.preface(), cluster.label(&event.by), breach.what),
                    lines: lines.into_iter().filter(|&it| it > 0).collect(),
                };
                self.suspicions.push(Suspicion {
                    violation,
                    node: event.by.clone(),
                    needs: breach.needs,
                    safe_if: breach.safe_if,
                });
            }
        }
        let limit = cluster
            .reached
            .take()
            .or_else(|| cluster.limit_for(&event, &effect));
        self.beyond_limit = self.beyond_limit.or(limit.map(|it| (event.line, it)));
        self.cluster.finish(event, effect);
        Ok(transition)
    }

    /// The suspicions for which the trace has the evidence.
    /// `reported` is what the nodes write for any group.
    pub(crate) fn shown(&self, reported: TraceEvidence) -> impl Iterator<Item = &Suspicion> {
        self.suspicions
            .iter()
            .filter(move |it| self.cluster.has(it.needs & !reported))
    }

    /// The least evidence that an invariant lacks; `None` if it does not apply.
    pub(crate) fn lacks(&self, invariant: &invariants::Invariant) -> Option<TraceEvidence> {
        let cluster = &self.cluster;
        // Without `commit` no position is missing, and without reads it is those without a lease that are.
        let moot = |kind, detail| if cluster.has(kind) { 0 } else { detail };
        let evidence = cluster.evidence
            | moot(evidence::COMMIT, evidence::POSITION)
            | moot(evidence::READ, evidence::UNLEASED);
        let missing = invariant
            .needs(cluster)
            .iter()
            .map(|it| it & !evidence)
            .min_by_key(|it| it.count_ones());
        Some(missing.unwrap_or(0))
            .filter(|it| invariant.applies(cluster) && it & (evidence::LEASED | evidence::UNLEASED) == 0)
    }
}
