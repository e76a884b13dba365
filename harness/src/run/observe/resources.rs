//! Samples what the nodes use, and notices when the machine keeps them or the controller waiting.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use partita_kernel::procfs;
use partita_nemesis::Cluster;
use partita_stored_run::RunFile;
use partita_stored_run::resources::Sample;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::log_arrivals::LogArrivals;
use super::recorder::Recorder;
use crate::plan::Plan;

/// A standstill is noticed by a timer that is late, so it must be longer than a tick.
const TICK: Duration = Duration::from_millis(50);
const TICKS_OF_ROUND: u32 = 5;
const ROUNDS_OF_SAMPLE: u64 = 2;
/// A round is starved if a timer or a sync has waited so long in it. The shortest usual election timeout is 150 ms.
const STARVED: Duration = Duration::from_millis(125);
/// A round is also starved if a node's thread has waited for a processor during this share of it. Many short waits only make a node slower.
const WAITED_SHARE: f64 = 0.8;
/// A round is not starved by such waits if the node has run for this share of it, since its threads have then waited for each other.
const RAN_SHARE: f64 = 0.5;
/// No load makes a timer this late.
const STANDSTILL: Duration = Duration::from_secs(3);

/// The times, on the run's clock, in which nodes could not work.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct HostStalls {
    pub(crate) starved: Vec<Range<u64>>,
    /// The times among `starved` in which not even a timer came.
    pub(crate) standstills: Vec<Range<u64>>,
    /// By node: when it had no process.
    pub(crate) down: BTreeMap<usize, Vec<Range<u64>>>,
}

/// Samples until it is stopped or dropped.
pub(crate) struct Sampling(oneshot::Sender<()>, JoinHandle<io::Result<HostStalls>>);

struct Sampler {
    /// If the nodes run on this machine.
    nodes: Option<(Arc<Cluster>, File)>,
    /// A file on the nodes' disk, if a promise makes it worth the syncs.
    canary: Option<File>,
    /// How long each thread has waited for a processor so far.
    waits: BTreeMap<i32, Duration>,
    /// How long each node has run so far.
    ran: BTreeMap<usize, Duration>,
    rounds: u64,
    seen: HostStalls,
}

impl Sampling {
    pub(crate) fn start(
        plan: &Plan,
        run: &Path,
        cluster: &Arc<Cluster>,
        recorder: &Arc<Recorder>,
    ) -> anyhow::Result<Sampling> {
        let mut sampler = Sampler::new(plan, run, cluster)
            .with_context(|| format!("can't create {}", RunFile::Resources.name()))?;
        let mut logs = LogArrivals::new(plan, cluster);
        let (recorder, (stop, mut stopped)) = (Arc::clone(recorder), oneshot::channel());
        let task = async move {
            let (mut began, mut due) = (recorder.now(), recorder.now());
            loop {
                let mut is_late = false;
                for _ in 0..TICKS_OF_ROUND {
                    let is_over = tokio::time::timeout(TICK, &mut stopped).await.is_ok();
                    let now = recorder.now();
                    logs.note();
                    let tick = std::mem::replace(&mut due, now)..now;
                    let length = Duration::from_nanos(tick.end - tick.start);
                    is_late |= length >= TICK + STARVED;
                    extend(&mut sampler.seen.standstills, length >= STANDSTILL, tick);
                    if is_over {
                        extend(&mut sampler.seen.starved, is_late, began..now);
                        return Ok(sampler.seen);
                    }
                }
                // The time that this takes makes the next tick late.
                let round = std::mem::replace(&mut began, due)..due;
                sampler = tokio::task::spawn_blocking(move || sampler.look(round, is_late).map(|()| sampler))
                    .await??;
            }
        };
        Ok(Sampling(stop, tokio::spawn(task)))
    }

    pub(crate) async fn stop(self) -> anyhow::Result<HostStalls> {
        drop(self.0);
        self.1
            .await?
            .with_context(|| format!("can't write {}", RunFile::Resources.name()))
    }
}

impl Sampler {
    fn new(plan: &Plan, run: &Path, cluster: &Arc<Cluster>) -> io::Result<Sampler> {
        let is_local = plan.placement.is_local();

        let unnamed =
            |path: &Path| File::create_new(path).and_then(|file| fs::remove_file(path).map(|()| file));
        Ok(Sampler {
            nodes: Some(Arc::clone(cluster))
                .zip(is_local.then(|| RunFile::Resources.create(run)).transpose()?),
            canary: (is_local && plan.promises_liveness())
                .then(|| unnamed(&run.join("canary")))
                .transpose()?,
            waits: BTreeMap::new(),
            ran: BTreeMap::new(),
            rounds: 0,
            seen: HostStalls::default(),
        })
    }

    fn look(&mut self, round: Range<u64>, mut is_starved: bool) -> io::Result<()> {
        if let Some((cluster, file)) = &mut self.nodes {
            let before = std::mem::take(&mut self.waits);
            let share = |it| Duration::from_nanos(round.end - round.start).mul_f64(it);
            let has_waited = |(thread, all): &(i32, Duration)| {
                *all >= before.get(thread).copied().unwrap_or_default() + share(WAITED_SHARE)
            };
            for node in 0..cluster.len() {
                let state = cluster.status(node);
                extend(
                    self.seen.down.entry(node).or_default(),
                    state.has_ended(),
                    round.clone(),
                );
                let Some(pid) = state.pid() else { continue };
                let usage = procfs::usage(pid);
                if self.rounds.is_multiple_of(ROUNDS_OF_SAMPLE) && usage.memory_bytes > 0 {
                    let sample = Sample {
                        time: round.end,
                        node: cluster.name(node).into(),
                        pid,
                        memory_bytes: usage.memory_bytes,
                        descriptors: usage.descriptors,
                        threads: usage.waits.len() as u64,
                    };
                    file.write_all((serde_json::to_string(&sample)? + "\n").as_bytes())?;
                }
                let ran = usage
                    .ran
                    .saturating_sub(self.ran.insert(node, usage.ran).unwrap_or_default());
                is_starved |= self.rounds > 0 && ran < share(RAN_SHARE) && usage.waits.iter().any(has_waited);
                self.waits.extend(usage.waits);
            }
        }
        extend(&mut self.seen.starved, is_starved, round);
        self.rounds += 1;
        self.canary.as_ref().map_or(Ok(()), |file| {
            file.write_all_at(&[0], 0).and_then(|()| file.sync_data())
        })
    }
}

/// Adds a round to the times in which something held, if it `holds`.
fn extend(times: &mut Vec<Range<u64>>, holds: bool, round: Range<u64>) {
    match times.last_mut() {
        _ if !holds => {}
        Some(last) if last.end == round.start => last.end = round.end,
        _ => times.push(round),
    }
}
