//! A hunt: what its episodes have in common, and what they may differ in.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Context;
use partita_nemesis::fault;
use rand::RngExt;

use super::choice::Space;
use super::corpus::{Corpus, Schedule};
use super::place::Place;
use crate::plan::{OnViolation, Options, Plan, node_names, words};
use crate::registry;

/// How many times as many clients and operations as usual an episode has. The usual load finds most.
const CLIENTS: [f64; 4] = [1.0, 1.0, 0.3, 3.0];
const RATES: [f64; 4] = [1.0, 1.0, 0.2, 4.0];
/// Numbers of nodes beside the usual one.
const NODES: [usize; 2] = [3, 5];
/// Entries from one snapshot to the next in our own servers, beside the usual number: bugs of snapshots need many.
const SNAPSHOT_ENTRIES: u64 = 20;

/// The options that a hunt varies unless they are given.
pub(crate) const VARIED: [&str; 5] = ["nodes", "concurrency", "rate", "snapshot_entries", "workload"];

/// A hunt that can begin, or go on.
pub(crate) struct Hunt {
    pub(crate) place: Place,
    /// What all episodes have in common. Its own faults are never injected.
    pub(crate) plan: Plan,
    pub(crate) space: Space,
    /// How many episodes can't be judged: the checker gave up, or the cluster once did not recover in time. Those before the
    /// hunt was taken up don't count.
    pub(crate) undecided: u64,
}

/// The options of all episodes of a hunt that has these.
pub(crate) fn common(options: Options) -> Options {
    Options {
        on_violation: OnViolation::Stop,
        ..options
    }
}

impl Hunt {
    /// Begins a hunt in a new directory.
    ///
    /// # Errors
    /// When the directory can't be made, or as [`Hunt::new`].
    pub(crate) fn begin(
        directory: &Path,
        options: Options,
        varied: BTreeSet<String>,
    ) -> anyhow::Result<Hunt> {
        let options = common(options);
        let command = words(&options, Path::new(""))?;
        let place = Place::create(directory, Corpus::new(command, varied))?;
        Hunt::new(place, options)
    }

    /// Takes up the hunt in a directory.
    ///
    /// # Errors
    /// When there is none, or it can't be taken up here.
    pub(crate) fn resume(directory: &Path) -> anyhow::Result<Hunt> {
        let place = Place::resume(directory)?;
        let options = Options::parse(&place.corpus.command);
        let options =
            options.with_context(|| format!("the command of the hunt in `{}`", directory.display()))?;
        Hunt::new(place, options)
    }

    /// # Errors
    /// When the options make no sense, or ask for something impossible.
    fn new(place: Place, options: Options) -> anyhow::Result<Hunt> {
        let plan = Plan::new(options)?;
        let space = space(&plan, &place.corpus.varied)?;
        Ok(Hunt {
            place,
            plan,
            space,
            undecided: 0,
        })
    }

    /// The options of the episode with this number.
    pub(super) fn options(&self, schedule: &Schedule, number: u64) -> Options {
        let purpose = format!("run {number}");
        let mut rng = partita_generator::random(self.plan.seed, &purpose);
        let mut options = Options {
            concurrency: schedule.concurrency,
            rate: schedule.rate,
            snapshot_entries: schedule.snapshot_entries,
            faults: schedule.faults.clone(),
            invariants: self.plan.target.is_ours() && !self.plan.names_other_programs(),
            // Short enough to type.
            seed: rng.random::<u32>().into(),
            ..Options::clone(&self.plan)
        };
        if schedule.workload.is_some() {
            options.workload.clone_from(&schedule.workload);
        }
        if options.nodes.len() != schedule.nodes {
            options.nodes = node_names(schedule.nodes);
        }
        options.name_faults();
        options
    }

    /// The faults that could have been injected, and never were.
    pub(crate) fn never_took(&self) -> Vec<&str> {
        let kinds = self.space.clusters.iter().flat_map(|(_, kinds)| kinds);
        let names: BTreeSet<&str> = kinds.map(|kind| kind.name.as_str()).collect();
        let took = |name: &str| {
            let mut faults = self.place.corpus.faults.iter();
            faults.any(|(fault, tally)| tally.took > 0 && fault.split(':').next() == Some(name))
        };
        names.into_iter().filter(|name| !took(name)).collect()
    }
}

/// What episodes may differ in.
fn space(plan: &Plan, varied: &BTreeSet<String>) -> anyhow::Result<Space> {
    let is_varied = |name: &str| varied.contains(name);
    let usual = plan.nodes.len();
    let mut sizes = BTreeSet::from([usual]);
    // One or two nodes are another kind of system.
    if is_varied("nodes") && !crate::run::deployment::of(plan).is_shared() && usual >= NODES[0] {
        sizes.extend(NODES);
    }
    let clusters = sizes.into_iter().map(|nodes| {
        let mut options = Options::clone(plan);
        options.faults.clear();
        if nodes != usual {
            options.nodes = node_names(nodes);
        }
        Ok((nodes, Plan::new(options)?.kinds()?))
    });
    let scaled = |name: &str, by: [f64; 4]| if is_varied(name) { by.to_vec() } else { vec![1.0] };
    let clients = scaled("concurrency", CLIENTS).into_iter();
    let mut snapshot_entries = vec![plan.snapshot_entries];
    if is_varied("snapshot_entries") && plan.target.is_ours() {
        snapshot_entries.push(Some(SNAPSHOT_ENTRIES));
    }
    let others = registry::workloads().filter(|workload| is_varied("workload") && workload.remembers());
    let others = others.filter(|workload| workload.name() != plan.workload.name());
    // One that does not fit the target, or what is set, can't be planned.
    let others = others.filter(|workload| {
        let workload = Some(workload.name().to_owned());
        let options = Options::clone(plan);
        Plan::new(Options { workload, ..options }).is_ok()
    });
    let clusters: Vec<_> = clusters.collect::<anyhow::Result<_>>()?;
    let kinds = clusters.iter().flat_map(|(_, kinds)| kinds);
    let faults = kinds.filter_map(|kind| fault::find_with(plan.target.faults(), &kind.name));
    let slowing = faults.filter(|fault| fault.slows()).map(|fault| {
        let settings = fault.settings().iter().map(|setting| setting.name);
        let times = settings.filter(|name| name.rsplit('_').next() == Some("ms"));
        (fault.name().to_owned(), times.collect())
    });
    Ok(Space {
        slowing: slowing.collect(),
        workloads: others.map(|workload| workload.name().to_owned()).collect(),
        clusters,
        concurrency: clients
            .map(|by| (f64::from(plan.concurrency) * by).ceil() as u32)
            .collect(),
        rates: scaled("rate", RATES)
            .into_iter()
            .map(|by| plan.rate * by)
            .collect(),
        snapshot_entries,
        load_ms: plan.time_limit_ms,
    })
}
