//! Stores all that the run has seen, and what its plan expected, for the [judge](crate::judge).

use partita_history::History;
use partita_nemesis::Cluster;
use partita_stored_run::evidence::{Conditions, Evidence, Extent, Impairment, Load, Origin, Recovery};

use super::teardown;
use crate::os::checkout;
use crate::plan::Plan;
use crate::run::cluster::setup::RunContext;
use crate::run::observe::impairments;
use crate::run::observe::recorder::read_history;
use crate::run::observe::resources::HostStalls;
use crate::run::observe::seen::{Seen, TimeZero};

const MS: u64 = 1_000_000;

/// Stores which run this is and how it is to be checked, before anything can end it.
///
/// # Errors
/// When a file can't be written.
pub(crate) fn begin(run: &RunContext<'_>) -> anyhow::Result<()> {
    let evidence = Evidence {
        extent: Extent::Unfinished,
        run: run.identity(None),
        origin: origin(run.plan),
        expected: run.plan.expected(&History::default()),
        recovery: Recovery::unfinished(None),
        ..Evidence::default()
    };
    Ok(evidence.write(&run.directory)?)
}

fn origin(plan: &Plan) -> Option<Origin> {
    let named = Some(plan.target_as_named()).filter(|it| partita_targets::is_definition(it));
    let absolute = |named| std::path::absolute(named).ok()?.to_str().map(str::to_owned);
    Some(Origin {
        checkout: checkout::current()?,
        definition: named.and_then(absolute),
    })
}

/// Completes the evidence. Returns the history, which must be complete.
///
/// # Errors
/// When it can't be read back, or a file can't be written.
pub(crate) fn store(
    run: &RunContext<'_>,
    cluster: &Cluster,
    zero: Option<TimeZero>,
    seen: Seen,
) -> anyhow::Result<History> {
    let lap = run.times.lap("reading back");
    let history = read_history(&run.directory)?;
    drop(lap);
    let plan = run.plan;
    Evidence::amend(&run.directory, |so_far| Evidence {
        extent: Extent::Whole,
        liveness: (plan.without_majorities().is_none())
            .then(|| conditions(plan, &history, &seen.load, seen.host_stalls, &so_far)),
        recovery: teardown::with_panics(cluster, seen.recovery),
        run: run.identity(zero),
        expected: plan.expected(&history),
        load: seen.load,
        nodes: seen.nodes,
        watched: seen.watched,
        ..so_far
    })?;
    Ok(history)
}

/// All that the [check of liveness](crate::judge::liveness) needs beside the history and the record of the nodes.
fn conditions(
    plan: &Plan,
    history: &History,
    load: &Load,
    host_stalls: HostStalls,
    seen: &Evidence,
) -> Conditions {
    let mut impairments = impairments::of(plan, history);
    for (node, times) in host_stalls.down {
        impairments.extend(times.into_iter().map(|during| Impairment {
            during,
            nodes: vec![node],
            ..Impairment::default()
        }));
    }
    // A node that has crashed never counts again, and the others are held to the promise. That is too much if it was in the middle of a
    // change of members.
    impairments.extend(seen.exits.crashes.iter().map(|crash| {
        Impairment {
            during: crash.time.unwrap_or(0)..u64::MAX,
            nodes: (0..plan.nodes.len())
                .filter(|&it| plan.nodes[it] == crash.node || plan.changes_members())
                .collect(),
            ..Impairment::default()
        }
    }));
    let workers = match load.do_clients_begin_at_home {
        true => plan.concurrency as usize,
        false => 0,
    };
    // What follows a kill that the system need not survive is no finding of its own.
    let kill = seen.unpromised_kill.as_ref();
    Conditions {
        nodes: plan.nodes.clone(),
        homes: plan.homes().into_iter().cycle().take(workers).collect(),
        has_direct_calls: false,
        operation_timeout: plan.operation_timeout_ms.saturating_mul(MS),
        until: kill.map_or(u64::MAX, |it| it.time).min(load.end()),
        impairments,
        starved: host_stalls.starved,
        max_outage: plan.promised_outage_ms().map(|it| it * MS),
        max_outage_per_key: !plan.target.facts().run_defaults.blocks_keys,
        recovery_limit: u64::try_from(plan.target.facts().recovery_limit.as_nanos()).ok(),
        stable_leader: plan.promises_stable_leader(),
    }
}
