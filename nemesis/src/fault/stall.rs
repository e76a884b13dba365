//! Single threads stand still while the others run, as when one is descheduled, or waits for a page or a full log pipe.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use partita_generator::possible_fault::{ALL_FUNCTIONS, FUNCTIONS, FaultRole, Unit};
use partita_generator::random;
use partita_history::{counted, printable};
use rand::RngExt as _;
use tokio::task::JoinSet;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::thread_trigger::{WRAPPER_LIMIT, unfit, wait_for_event};
use super::{Allowed, Context, Setting};
use crate::breakpoints::Unfit;
use crate::cluster::hits::Stalled;
use crate::event::Event;
use crate::fault_evidence::FaultEvidence;
use crate::node::ProcessState;
use crate::thread_stall::{self, StallOptions, StallRecord};

pub(super) const STALL: Builtin = Builtin {
    name: "stall",
    summary: "Stalls single threads at their system calls or in their functions, for 10 us to 1 s, while the others run.",
    nodes_were: "stalled in single threads",
    lengths_ms: &[1_000..=2_000, 2_000..=3_000],
    roles: &[FaultRole::ThreadStall],
    units: &[(LONGEST.name, Unit::Milliseconds)],
    settings: &[LONGEST, CALLS],
    impossible: thread_stall::impossible,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

const LONGEST: Setting = Setting {
    name: "longest_ms",
    summary: "the longest stall, in milliseconds",
    allowed: Allowed::Whole {
        least: 1,
        most: 60_000,
    },
};
const LONGEST_MS: u64 = 1_000;
const CALLS: Setting = Setting {
    name: "calls",
    summary: "which system calls get long stalls: only writes to the log, or all",
    allowed: Allowed::Word(&[LOG, "all"]),
};
const LOG: &str = "log";

/// How often to look whether the cluster has changed.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// How many threads of all victims are held in functions at a time. A request to a cluster may pass each of them.
const THREADS: usize = 4;
/// How long it may take to read a program and to set its breakpoints.
const BREAKPOINTS_LIMIT: Duration = Duration::from_secs(10);

/// Waits until each of these nodes has its breakpoints, or a stall in their place. The error says that a name fits no function.
async fn wait_for_breakpoints(hit: &Hit<'_>, nodes: &[usize], began: Instant) -> Result<(), String> {
    let is_settled = |&node: &usize| {
        let record = hit.cluster.node(node).stalls_so_far(hit.id);
        record.first.is_some() || record.unfit.is_some() && began.elapsed() > WRAPPER_LIMIT
    };
    while !nodes.iter().all(is_settled) && began.elapsed() < BREAKPOINTS_LIMIT {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    match unfit(hit, began) {
        Some(Unfit::Name(why)) => Err(why),
        _ => Ok(()),
    }
}

/// What a fault that was to hold threads in functions has not done.
fn gap(functions: &str, records: &[StallRecord]) -> Option<String> {
    let unfit = records.iter().find_map(|it| match &it.unfit {
        Some(Unfit::Program(why)) => Some(format!(
            "threads were stalled only at system calls and not in functions, since {why}"
        )),
        Some(Unfit::Name(why)) => Some(format!(
            "on some nodes no thread was held in a function, since {why}"
        )),
        None => None,
    });
    let is_unused = records.iter().all(|it| it.count == 0);
    unfit.or_else(|| {
        is_unused.then(|| match functions {
            ALL_FUNCTIONS => {
                "a stall held no thread in any function; if a launcher starts the server, let it use `exec`"
                    .into()
            }
            _ => format!("no thread was held in `{:.100}`", printable(functions)),
        })
    })
}

async fn inject(mut hit: Hit<'_>) -> Injection {
    let (cluster, id, mut running) = (hit.cluster, hit.id, hit.running()?);
    let longest = Duration::from_millis(hit.settings.whole(LONGEST.name).unwrap_or(LONGEST_MS));
    // By default, three faults in four give long stalls only to writes of log lines. The rest of the cluster
    // then works well enough to move on meanwhile.
    let only_log_lines = hit
        .settings
        .text(CALLS.name)
        .map_or_else(|| random(hit.seed, "calls").random_ratio(3, 4), |it| it == LOG);
    let (guard, event, began) = (hit.release_on_drop(), Event::of(hit.settings), Instant::now());
    let functions = hit.settings.text(FUNCTIONS).map(str::to_owned);
    for &node in &hit.victims {
        cluster.node(node).begin_stalls(
            id,
            StallOptions {
                seed: hit.seed,
                node,
                longest,
                only_log_lines,
                event: event.clone(),
                functions: functions.clone(),
                threads: THREADS / hit.victims.len(),
            },
        )?;
    }
    // Dropping it ends the tasks.
    let mut rate_tasks = JoinSet::new();
    if event.is_some() {
        running = wait_for_event(&hit, began).await?;
        hit.victims.clone_from(&running);
    } else {
        rate_tasks.spawn(raise_rate_after_changes(
            hit.context.clone(),
            id,
            hit.victims.clone(),
        ));
        rate_tasks.spawn(take_turns(hit.context.clone(), id, hit.victims.clone()));
    }
    if functions.is_some() {
        wait_for_breakpoints(&hit, &running, began).await?;
    }
    let probes = cluster.on_each(&running, move |_, node| node.probe_stalls(id));
    let evidence = FaultEvidence::from_iter(probes.await);
    Ok(
        hit.injected(hit.victims.clone(), evidence, move |context, nodes| async move {
            let _guard = guard;
            rate_tasks.shutdown().await;
            let records = context
                .cluster
                .on_each(&nodes, move |_, node| node.end_stalls(id))
                .await;
            if let Some(gap) = functions.and_then(|it| gap(&it, &records)) {
                *context.cluster.breakpoint_gap.lock() = Some(gap);
            }
            let describe = |(&node, record): (&usize, StallRecord)| {
                let (name, held) = (context.cluster.name(node), record.still_traced);
                let mut evidence = FaultEvidence::new(
                    held == 0,
                    format!("{name} had {}", counted(record.count, "stall")),
                );
                // In real time, a stall ends with its fault.
                let end = if context.cluster.carries_all_bytes() {
                    Duration::MAX
                } else {
                    began.elapsed()
                };
                context
                    .cluster
                    .stalls
                    .lock()
                    .extend(record.long.into_iter().map(|it| Stalled {
                        fault: id,
                        node,
                        at: began + it.at,
                        length: it.length.min(end.saturating_sub(it.at)),
                        call: it.call,
                        line: it.line,
                        function: it.function,
                    }));
                evidence.note(format!("{} still traced", counted(held, "thread")));
                evidence
            };
            nodes.iter().zip(records).map(describe).collect()
        }),
    )
}

/// What a node has to react to: healed faults, new roles, and processes that were started or resumed.
async fn situation(context: &Context) -> (u64, BTreeMap<String, String>, Vec<ProcessState>) {
    let cluster = &context.cluster;
    let states = (0..cluster.len()).map(|node| cluster.status(node)).collect();
    (
        cluster.healings.load(Relaxed),
        context.observer.roles().await,
        states,
    )
}

async fn raise_rate_after_changes(context: Context, id: u64, nodes: Vec<usize>) {
    let mut before = situation(&context).await;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now = situation(&context).await;
        if now != before {
            nodes
                .iter()
                .for_each(|&node| context.cluster.node(node).raise_stall_rate(id));
        }
        before = now;
    }
}

/// Tells each node of the long stalls of the others.
async fn take_turns(context: Context, id: u64, nodes: Vec<usize>) {
    let mut suspended_until = Instant::now();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        for &node in &nodes {
            // The time is taken before the request, and a little is left out, so that slow answers can't prolong the suspension for ever.
            let asked = Instant::now();
            let length = suspended_until.saturating_duration_since(asked + POLL_INTERVAL);
            suspended_until =
                suspended_until.max(asked + context.cluster.node(node).suspend_long_stalls(id, length));
        }
    }
}
