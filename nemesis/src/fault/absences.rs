//! Follows which nodes faults have taken out of service. That keeps faults within the [exclusions](Exclusion), and tells when a majority
//! was lost.
//!
//! A node is *absent* from when such a fault aims at it. After the healing it stays so while it gives no status, or knows no leader: a
//! process may run long before it has rejoined.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::{Context, Exclusion, Fault};

/// How long a fault waits for nodes to rejoin.
const PATIENCE: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(50);

/// The absences in a cluster. Clones share them.
#[derive(Clone, Debug)]
pub struct Absences(Arc<Mutex<Record>>);

#[derive(Debug, Default)]
struct Record {
    exclusions: Vec<Exclusion>,
    /// The victims of the faults that are in force, each as often as it is one.
    held: Vec<usize>,
    /// When the last fault on each node was healed.
    healed: BTreeMap<usize, Instant>,
    /// Whether too few nodes were left for a majority, at some time since the cluster last had a leader without any fault.
    is_majority_lost: bool,
    /// Whether the operator looks after that now.
    is_repairing: bool,
    repairs: u64,
}

/// Keeps nodes absent until it is dropped.
pub(super) struct Away(Option<Absences>, Vec<usize>);

/// Holds back the faults that take nodes away, until it is dropped.
pub(crate) struct Repair {
    absences: Absences,
    /// Its number in the run.
    pub(crate) number: u64,
}

/// Whether the victims of this fault can't serve for a while.
fn takes_nodes_away(fault: &dyn Fault) -> bool {
    let facts = fault.facts();
    facts.isolates || facts.crashes || facts.stops
}

impl Record {
    /// The nodes on which no fault is in force any more, and that have not rejoined.
    fn rejoining(&self, context: &Context) -> BTreeSet<usize> {
        let healed = self.healed.iter().filter(|(node, _)| !self.held.contains(node));
        let late = healed.filter(|&(&node, &since)| !context.observer.has_rejoined(node, since));
        late.map(|(&node, _)| node).collect()
    }
}

impl Absences {
    /// No node is absent yet. Faults will keep within these exclusions.
    pub fn new(exclusions: Vec<Exclusion>) -> Absences {
        Absences(Arc::new(Mutex::new(Record {
            exclusions,
            ..Record::default()
        })))
    }

    /// Begins a repair, if a majority was lost and no fault keeps a node away any more.
    pub(crate) fn begin_repair(&self) -> Option<Repair> {
        let mut record = self.0.lock();
        if !record.is_majority_lost || !record.held.is_empty() || record.is_repairing {
            return None;
        }
        record.is_repairing = true;
        record.repairs += 1;
        Some(Repair {
            absences: self.clone(),
            number: record.repairs,
        })
    }
}

impl Repair {
    /// The cluster needs no operator any more.
    pub(crate) fn succeed(self) {
        self.absences.0.lock().is_majority_lost = false;
    }
}

impl Drop for Repair {
    fn drop(&mut self) {
        self.absences.0.lock().is_repairing = false;
    }
}

impl Drop for Away {
    fn drop(&mut self) {
        let Some(absences) = &self.0 else { return };
        let mut record = absences.0.lock();
        for &node in &self.1 {
            if let Some(at) = record.held.iter().position(|&it| it == node) {
                record.held.swap_remove(at);
            }
            record.healed.insert(node, Instant::now());
        }
    }
}

impl Context {
    pub(crate) fn absences(&self) -> Option<&Absences> {
        self.operator.as_ref()?.absences()
    }

    /// `None` in the runs that keep no record.
    fn with_record<T>(&self, change: impl FnOnce(&mut Record) -> T) -> Option<T> {
        Some(change(&mut self.absences()?.0.lock()))
    }

    /// Says why this shape of a fault is excluded, if it is.
    pub(super) fn check_shape(&self, fault: &dyn Fault, shape: &str) -> Result<(), String> {
        let why = self.with_record(|record| {
            let exclusion = record.exclusions.iter().find(|it| it.rules_out(fault, shape))?;
            Some(format!("`without_faults` has `{}`", exclusion.entry))
        });
        why.flatten().map_or(Ok(()), Err)
    }

    /// Notes that a fault is about to hit these victims. The error says why it must not.
    pub(super) fn take_away(
        &self,
        fault: &dyn Fault,
        victims: &[usize],
        leaders: &[usize],
    ) -> Result<Away, String> {
        let (cluster, is_absence) = (&self.cluster, takes_nodes_away(fault));
        let taken = self.with_record(|record| {
            let mut absent = BTreeSet::new();
            if is_absence {
                if record.is_repairing {
                    return Err("the operator was at work".to_owned());
                }
                absent = record.rejoining(self);
                absent.extend(&record.held);
            }
            for exclusion in &record.exclusions {
                if let Some(why) = exclusion.refusal(fault, victims, &absent, leaders) {
                    return Err(format!("{why}, and `without_faults` has `{}`", exclusion.entry));
                }
            }
            let held = Vec::from_iter(victims.iter().copied().filter(|_| is_absence));
            absent.extend(&held);
            record.is_majority_lost |= 2 * absent.len() >= cluster.len();
            record.held.extend(&held);
            Ok(held)
        });
        Ok(Away(
            self.absences().cloned(),
            taken.transpose()?.unwrap_or_default(),
        ))
    }

    /// Takes away the next node of a [rolling](super::FaultFacts::is_rolling) fault, once the one before has rejoined.
    pub(super) async fn take_next_away(&self, name: &str, node: usize) -> Result<Away, String> {
        let fault = self.find(name).ok_or("there is no such fault")?;
        self.until_repaired(fault).await;
        self.until_rejoined(fault).await;
        self.take_away(fault, &[node], &[])
    }

    /// Waits while the operator is at work, if this fault would get in the way.
    pub(crate) async fn until_repaired(&self, fault: &dyn Fault) {
        while self.with_record(|it| it.is_repairing) == Some(true) && takes_nodes_away(fault) {
            sleep(POLL).await;
        }
    }

    /// Gives the victims of earlier faults some time to rejoin, if this fault might be refused because of them.
    pub(crate) async fn until_rejoined(&self, fault: &dyn Fault) {
        let must_wait = |record: &mut Record| {
            let is_limited = record.exclusions.iter().any(|it| it.most_absent(fault).is_some());
            is_limited && takes_nodes_away(fault) && !record.rejoining(self).is_empty()
        };
        let deadline = Instant::now() + PATIENCE;
        while self.with_record(must_wait) == Some(true) && Instant::now() < deadline {
            sleep(POLL).await;
        }
    }
}
