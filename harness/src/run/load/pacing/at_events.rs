//! Shows a [`ServerGuide`] the events of the nodes and the successes of the clients, and times the faults that it draws.

use std::time::Duration;

use partita_generator::faults::PlannedFault;
use partita_generator::guided_faults::ServerGuide;
use partita_generator::hunt::strategies::election_ms;
use partita_generator::milestone::Milestone;
use tokio::sync::mpsc::UnboundedReceiver;

use super::timetable::{Due, Timetable};
use crate::plan::Plan;
use crate::run::cluster::startup::LiveCluster;
use crate::run::observe::recorder::Recorder;

/// How often the successes are counted.
const TICK: Duration = Duration::from_millis(20);

pub(super) struct AtEvents {
    guide: ServerGuide,
    timetable: Timetable,
    events: UnboundedReceiver<(Milestone, usize)>,
    load_ms: u64,
    successes: u64,
}

impl AtEvents {
    pub(super) fn new(plan: &Plan, live: &LiveCluster) -> AtEvents {
        let (load_ms, allowed) = (plan.time_limit_ms, plan.guided.clone().unwrap_or_default());
        let election_ms = election_ms(
            plan.election_ms.max(plan.target.facts().slow_election_ms),
            load_ms,
        );
        let mut statuses = live.status.latest().into_iter();
        let leader = statuses.position(|it| it.is_some_and(|it| it.role == super::LEADER));
        let mut guide = ServerGuide::new(plan.seed, plan.nodes.clone(), allowed, load_ms, election_ms);
        guide.begin(leader);
        AtEvents {
            guide,
            timetable: Timetable::new(&[]),
            events: live.faults.cluster.events(),
            load_ms,
            successes: 0,
        }
    }

    /// Waits a moment, and returns what is due by then. `None` once the load is over.
    pub(super) async fn step(&mut self, recorder: &Recorder) -> Option<Vec<Due>> {
        let now_ms = || recorder.now() / 1_000_000;
        let next = recorder.moment(self.timetable.next_ms(self.load_ms) * 1_000_000);
        let event =
            tokio::time::timeout_at(next.min(tokio::time::Instant::now() + TICK), self.events.recv()).await;
        let successes = recorder.counts().ok;
        let changes = match event {
            Ok(Some((event, node))) => self.guide.after(event, node, now_ms()),
            _ if std::mem::replace(&mut self.successes, successes) < successes => {
                self.guide.after_success(now_ms())
            }
            _ => Vec::new(),
        };
        changes.into_iter().for_each(|it| self.timetable.change(it));
        let mut due = Vec::new();
        while self.timetable.next_ms(self.load_ms) <= now_ms() {
            due.push(self.timetable.take(self.load_ms)?);
        }
        Some(due)
    }

    /// The task at this position has healed its fault.
    pub(super) fn ended(&mut self, position: usize) {
        self.guide.ended(self.timetable.id(position));
    }

    /// The faults that have begun, as a plan can repeat them.
    pub(super) fn into_faults(self) -> Vec<PlannedFault> {
        let begun = self.timetable.into_begun().into_iter();
        begun.map(|it| self.guide.stored(it)).collect()
    }
}
