//! Runs a schedule of faults, and heals all of them whatever happens.

mod lost_majority;
mod trigger;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use partita_generator::faults::PlannedFault;
use partita_generator::milestone::Milestone;
use partita_generator::possible_fault::FaultRole;
use partita_history::{FaultEffect, FaultOutcome, FaultPhase, FaultValue};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::event::Event;
use crate::fault::{self, Context, Failpoint, Fault};

/// Receives each phase of a fault as it happens: the fault's name, and what happened.
pub type Sink = Arc<dyn Fn(&str, FaultValue) + Send + Sync>;

/// Nanoseconds since the start of the run.
pub type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Everything that is needed to run a schedule.
#[derive(Clone)]
pub struct Nemesis {
    /// The cluster, and the means to observe and administer it.
    pub context: Context,
    /// Where the phases of faults go.
    pub sink: Sink,
    /// The run's clock.
    pub clock: Clock,
}

/// Why a schedule was not carried out to its end.
#[derive(Debug, thiserror::Error)]
pub enum ScheduleError {
    /// The schedule names an unknown fault.
    #[error("there is no fault `{0}`")]
    Unknown(String),
    /// The settings of a fault are invalid.
    #[error("the settings of fault number {0}: {1}")]
    Settings(u64, String),
    /// A fault's code panicked; everything was healed.
    #[error("a fault panicked: {0}")]
    Panicked(String),
}

/// Carries out the schedule, whose times count from now. Ends when every fault is healed; once `stop` turns true
/// it injects no more and heals at once. If that is earlier than planned, call [`Cluster::cut_short`] first, or a healing may undo data.
///
/// Faults may overlap, but of one name only those that [can](fault::FaultFacts::overlaps_itself): else, if a healing takes
/// long, the next of its name waits. Whatever happens (an error, a panic, this future being dropped), links are
/// opened, paused nodes continued and killed ones restarted.
pub async fn run(
    nemesis: &Nemesis,
    schedule: &[PlannedFault],
    mut stop: watch::Receiver<bool>,
) -> Result<(), ScheduleError> {
    check(schedule, |name| nemesis.context.find(name))?;
    let start = Instant::now();
    let safety_net = Arc::new(SafetyNet::under(&nemesis.context.cluster));
    let mut turns: BTreeMap<&str, Arc<Mutex<bool>>> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    // A channel wakes several receivers in a random order, so each fault has one of its own.
    let mut stops = Vec::new();
    let with_source = |it| Some((it, trigger::source(it, schedule, &nemesis.context)?));
    let sources = Vec::from_iter(schedule.iter().filter_map(with_source));
    for id in sources.iter().flat_map(|&(it, source)| [it.id, source]) {
        nemesis.context.cluster.follow_milestones(id);
    }
    for planned in schedule {
        let (own_stop, is_stopped) = watch::channel(*stop.borrow());
        stops.push(own_stop);
        let turn = Arc::clone(turns.entry(&planned.fault).or_default());
        let scheduled = ScheduledFault {
            nemesis: nemesis.clone(),
            planned: planned.clone(),
            source: sources.iter().find(|it| it.0.id == planned.id).map(|it| it.1),
            strikes: trigger::strikes(planned, &sources),
            start,
            turn,
            safety_net: Arc::clone(&safety_net),
        };
        tasks.spawn(async move {
            scheduled.run(is_stopped).await;
            scheduled
                .nemesis
                .context
                .cluster
                .end_milestones(scheduled.planned.id);
        });
    }
    let mut passing_on = JoinSet::new();
    passing_on.spawn(async move {
        stopped(&mut stop).await;
        for stop in &stops {
            stop.send_replace(true);
        }
    });
    let mut result = Ok(());
    while let Some(ended) = tasks.join_next().await {
        if let Err(error) = ended {
            // Cancel the other faults. The safety net heals everything once they have all ended.
            tasks.abort_all();
            result = result.and(Err(ScheduleError::Panicked(error.to_string())));
        }
    }
    if result.is_ok() {
        // Each fault has healed itself, or reported that it could not.
        safety_net.all_went_well.store(true, Relaxed);
    }
    result
}

/// A plan may have been written by hand: all that it names must be there.
fn check(
    schedule: &[PlannedFault],
    find: impl Fn(&str) -> Option<&'static dyn Fault>,
) -> Result<(), ScheduleError> {
    for planned in schedule {
        let fault = find(&planned.fault);
        let fault = fault.ok_or_else(|| ScheduleError::Unknown(planned.fault.clone()))?;
        let wrong = |why| ScheduleError::Settings(planned.id, why);
        fault::check(fault, &planned.settings).map_err(wrong)?;
    }
    Ok(())
}

/// Heals everything when its last holder drops it, unless all went well. Every fault in progress holds it, so it does not
/// heal while one is still being injected.
struct SafetyNet {
    cluster: Arc<Cluster>,
    all_went_well: AtomicBool,
}

impl SafetyNet {
    fn under(cluster: &Arc<Cluster>) -> Self {
        SafetyNet {
            cluster: Arc::clone(cluster),
            all_went_well: AtomicBool::new(false),
        }
    }
}

impl Drop for SafetyNet {
    fn drop(&mut self) {
        if !self.all_went_well.load(Relaxed)
            && let Err(error) = self.cluster.final_heal()
        {
            tracing::error!("healing failed: {error}");
        }
    }
}

/// A fault that had to wait longer than this for the last one of its name is late.
const LATE: Duration = Duration::from_millis(50);
/// How long the cluster is left alone before a fault that is late.
const RECOVERY_PAUSE: Duration = Duration::from_millis(700);

/// One fault of the schedule, from its planned time to its healing.
struct ScheduledFault {
    nemesis: Nemesis,
    planned: PlannedFault,
    /// The fault whose milestone it waits for.
    source: Option<u64>,
    /// The faults that wait for its own.
    strikes: Vec<u64>,
    start: Instant,
    /// Held by the one fault of this name that is in force, where there can be only one. True if the last one has left
    /// the cluster alone for a while: it waited in vain for a failpoint, or watched the restart.
    turn: Arc<Mutex<bool>>,
    #[expect(dead_code, reason = "it is held, not used")]
    safety_net: Arc<SafetyNet>,
}

impl ScheduledFault {
    async fn run(&self, mut stop: watch::Receiver<bool>) {
        let Some(fault) = self.nemesis.context.find(&self.planned.fault) else {
            return;
        };
        let due = self.start + Duration::from_millis(self.planned.at_ms);
        if stopped_before(&mut stop, due).await {
            return;
        }
        let at = Failpoint::of(&self.planned.settings);
        // A search plans more crashes than most systems have time for. Those that never get their turn are left out.
        let mut early_turn = None;
        if at.as_ref().is_some_and(Failpoint::searches) && !fault.facts().overlaps_itself {
            tokio::select! {
                biased;
                () = stopped(&mut stop) => return,
                turn = self.turn.lock() => early_turn = Some(turn),
            }
        }
        let began = self.now();
        let shape = self.planned.shape.as_str();
        let what = fault
            .shapes()
            .iter()
            .chain(fault.facts().shapes_on_request)
            .find(|known| known.name == shape)
            .map_or_else(|| shape.to_owned(), |known| format!("{shape}: {}", known.summary));
        let settings = match &self.planned.settings {
            none if none.is_empty() => String::new(),
            settings => format!("; {settings}"),
        };
        self.record(FaultValue {
            what: what + &settings,
            ..self.value(FaultPhase::Planned, began)
        });

        let context = &self.nemesis.context;
        let named = fault::named_group(fault, &self.planned.settings);
        let group = match context.observer.draw_group(self.planned.seed, named.as_deref()) {
            Ok(group) => group,
            Err(why) => return self.skip(began, why),
        };
        if let Some(when) = &self.planned.when {
            let waited = tokio::select! {
                biased;
                held = trigger::wait(when, context) => held,
                () = stopped(&mut stop) => Err("the run ended".into()),
            };
            if let Err(why) = waited {
                return self.skip(began, format!("it waited for `{when}`: {why}"));
            }
        }
        let mut subject = None;
        if let Some(milestone) = Milestone::awaited(&self.planned.settings) {
            let reached = tokio::select! {
                biased;
                node = trigger::milestone(milestone, self.source, context) => node,
                () = stopped(&mut stop) => Err("the run ended"),
            };
            match reached {
                Ok(node) => subject = Some(node),
                Err(why) => return self.skip(began, format!("it waited for `{}`: {why}", milestone.name())),
            }
        }
        // While two followers wait for a snapshot, too few nodes may be left to write one.
        let may_overlap = fault.facts().overlaps_itself && !fault.shape_facts(shape).awaits_snapshot;
        let waited = Instant::now();
        let turn = async {
            match may_overlap || early_turn.is_some() {
                true => early_turn,
                false => Some(self.turn.lock().await),
            }
        };
        let mut turn = tokio::select! {
            biased;
            turn = turn => turn,
            () = stopped(&mut stop) => {
                return self.skip(began, "the run ended before the last fault of this name was healed".into());
            }
        };
        if waited.elapsed() > LATE && turn.as_deref() != Some(&true) {
            // The one before took longer than planned: the cluster must still work again before the next.
            let _ = stopped_before(&mut stop, Instant::now() + RECOVERY_PAUSE).await;
        }
        let is_for_this_moment =
            subject.is_some() || self.planned.when.is_some() || fault.shape_facts(shape).hits_previous;
        let may_begin = async {
            if !is_for_this_moment {
                context.until_rejoined(fault).await;
            }
            context.until_repaired(fault).await;
            fault::procedure::take_turn(context, fault).await
        };
        let among_procedures = tokio::select! {
            biased;
            turn = may_begin => turn,
            () = stopped(&mut stop) => None,
        };
        if *stop.borrow() {
            // The stop came during the wait for other faults. A fault injected now would hit the end of the run.
            return self.skip(began, "the run ended before it began".into());
        }
        let (mut began, clock_read) = (self.now(), Instant::now());
        let late = Some(waited.elapsed()).filter(|&it| it > LATE);
        let fails_a_call = crate::fault::roles(fault).contains(&FaultRole::FailedCall);
        let usual = fails_a_call.then(|| Failpoint::any_crash_point().to_string());
        let event = Event::of(&self.planned.settings).map(|it| it.to_string());
        let failpoint = self
            .planned
            .settings
            .text(Failpoint::SETTING)
            .or(usual.as_deref())
            .or(event.as_deref());
        context.cluster.remember_hit(subject.as_slice());
        let mut injecting = fault.inject(context, &self.planned);
        let injected = tokio::select! {
            biased;
            injected = &mut injecting => injected,
            () = stopped(&mut stop), if failpoint.is_some() => match context.cluster.imposed_at(self.planned.id) {
                Some(_) => injecting.await,
                None => {
                    let failpoint = partita_history::printable(failpoint.unwrap_or_default());
                    let why = match context.cluster.has_missed_aim(self.planned.id) {
                        true => "the schedule went on",
                        false => "the run ended",
                    };
                    return self.skip(began, format!("it waited for `{failpoint}`: {why}"));
                }
            }
        };
        if let Some(is_settled) = turn.as_deref_mut() {
            *is_settled = event.is_some()
                || at.is_some_and(|at| injected.outcome == FaultOutcome::Skipped || at.follows_restart());
        }
        // One event may bring about that of the next fault.
        turn.take_if(|_| event.is_some());
        if let Some(imposed) = context.cluster.imposed_at(self.planned.id) {
            // It may have waited for a leader, a failpoint, or for nodes to lag, before it took effect.
            let waited = imposed.saturating_duration_since(clock_read).as_nanos();
            began += u64::try_from(waited).unwrap_or_default();
        }
        let value = FaultValue {
            outcome: Some(injected.outcome),
            // Only a role makes the group matter.
            what: match group.as_ref().filter(|_| !injected.roles.is_empty()) {
                Some(group) => format!(
                    "{}, aimed at group {}",
                    injected.what,
                    partita_history::printable(group)
                ),
                None => injected.what.clone(),
            },
            nodes: injected.nodes.clone(),
            roles: injected.roles.clone(),
            links: injected.links.clone(),
            effect: (injected.outcome != FaultOutcome::Skipped).then(|| FaultEffect {
                late_ms: late.map(|it| it.as_millis() as u64),
                ..injected.effect.clone()
            }),
            evidence: injected.evidence.clone(),
            ..self.value(FaultPhase::Injected, began)
        };
        self.record(value.clone());
        if injected.outcome != FaultOutcome::Skipped && fault.facts().lasts {
            let from = match fault::counts_from_start(&self.planned) {
                true => context.cluster.imposed_at(self.planned.id).unwrap_or(clock_read),
                false => Instant::now(),
            };
            let due = from + Duration::from_millis(self.planned.for_ms);
            let _ = stopped_before(&mut stop, due).await;
        }
        let began = self.now();
        context.cluster.healings.fetch_add(1, Relaxed);
        let subject = subject.or_else(|| context.cluster.find(value.nodes.first()?));
        if let Some(healed) = injected.heal(context).await {
            let outcome = Some(healed.outcome);
            let phase = FaultPhase::Healed;
            self.record(FaultValue {
                phase,
                outcome,
                effect: context
                    .cluster
                    .has_missed_aim(self.planned.id)
                    .then(|| FaultEffect {
                        has_missed_aim: true,
                        ..FaultEffect::default()
                    }),
                evidence: healed.evidence,
                started: began,
                ..value
            });
            if let Some(node) = subject {
                context
                    .cluster
                    .reach(self.planned.id, Milestone::Restarted, node)
                    .await;
            }
        }
        drop(among_procedures);
        context.cluster.end_milestones(self.planned.id);
        context.cluster.until_over(&self.strikes).await;
        // A run that ends early leaves that to its recovery, if it has one.
        if context.cluster.may_undo_data().is_ok() {
            self.nemesis.repair_lost_majority().await;
        }
    }

    fn skip(&self, began: u64, evidence: String) {
        self.record(FaultValue {
            outcome: Some(FaultOutcome::Skipped),
            evidence,
            ..self.value(FaultPhase::Injected, began)
        });
    }

    fn now(&self) -> u64 {
        (self.nemesis.clock)()
    }

    fn record(&self, value: FaultValue) {
        (self.nemesis.sink)(&self.planned.fault, value);
    }

    fn value(&self, phase: FaultPhase, started: u64) -> FaultValue {
        FaultValue {
            id: self.planned.id,
            phase,
            outcome: None,
            what: self.planned.shape.clone(),
            started,
            nodes: Vec::new(),
            roles: BTreeMap::new(),
            links: Vec::new(),
            effect: None,
            evidence: String::new(),
            disk_losses: Vec::new(),
            spans: Vec::new(),
        }
    }
}

/// Waits for the time, or for the stop if that comes first; returns whether it came.
async fn stopped_before(stop: &mut watch::Receiver<bool>, time: Instant) -> bool {
    tokio::time::timeout_at(time, stopped(stop)).await.is_ok()
}

/// Waits for the stop signal; forever if its sender is gone.
async fn stopped(stop: &mut watch::Receiver<bool>) {
    if stop.wait_for(|stop| *stop).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Checks that no fault is left: every link carries traffic, every disk works, and every started node runs, with its own
/// clock and program. The error lists what is left.
pub async fn verify_healed(cluster: &Cluster) -> Result<(), Vec<String>> {
    let mut leftovers = Vec::new();
    let cut = cluster.cut_links();
    if !cut.is_empty() {
        let names: Vec<String> = cut.into_iter().map(|link| cluster.link_name(link)).collect();
        leftovers.push(format!("links are cut: {}", names.join(", ")));
    }
    leftovers.extend(cluster.network().leftovers().await);
    let unfinished = (0..cluster.len()).filter(|&node| !cluster.has_finished(node));
    leftovers.extend(unfinished.flat_map(|node| cluster.node(node).leftovers()));
    if leftovers.is_empty() {
        Ok(())
    } else {
        Err(leftovers)
    }
}

#[cfg(test)]
mod tests {
    use partita_generator::settings::{Settings, Value};

    use super::*;

    #[test]
    fn unknown_names_in_a_plan_are_refused_before_any_fault() {
        let checked = |fault: &str, settings: &[(&str, Value)]| {
            let planned = PlannedFault {
                id: 3,
                at_ms: 0,
                for_ms: 1,
                fault: fault.into(),
                shape: "all".into(),
                required: false,
                when: None,
                seed: 1,
                settings: settings.iter().cloned().collect::<Settings>(),
            };
            check(&[planned], fault::find).map_err(|error| error.to_string())
        };
        assert_eq!(checked("loss", &[("percent", Value::Whole(20))]), Ok(()));
        assert_eq!(checked("flood", &[]), Err("there is no fault `flood`".into()));
        let error = checked("loss", &[("percent", Value::Whole(101))]).unwrap_err();
        let expected = "the settings of fault number 3: percent = 101: it must be";
        assert!(error.starts_with(expected), "{error}");
    }
}
