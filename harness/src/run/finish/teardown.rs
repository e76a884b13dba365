//! Stops the nodes, and finds out whether the machine is to blame for any that exited earlier.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use partita_history::printable;
use partita_nemesis::{Cluster, UnexpectedExit};
use partita_secrets::hide;
use partita_stored_run::NOT_RECOVERED;
use partita_stored_run::evidence::{Crash, Evidence, Exits, Load, LoggedError, Logs, Recovery};
use partita_stored_run::node_record::{Entry, Event, NodeRecord};

use crate::os::files;
use crate::run::cluster::setup::RunContext;
use crate::run::observe::crash::{self, is_ending};
use crate::run::observe::exits::{FREE_BYTES_MIN, add_if_new, crashes, machine_failed, unpromised_kill};
use crate::run::observe::seen::{Seen, TimeZero};
use crate::run::observe::{empty_disk, logged_errors, node_diagnostics, sanitizers};
use crate::text::log_templates::readable;

/// How long killed nodes may take to exit. They need a processor for that, which a busy machine may not have for a while.
pub(crate) const STOP_LIMIT: Duration = Duration::from_secs(30);

/// In so many last lines of the log of a node that did not recover, a panic is looked for.
const PANIC_LINES: usize = 500;
/// How far back in a log the end of a process is looked for. The node may have been started again after it.
const TRACE_BYTES: u64 = 8 << 20;
/// How many characters of a log line are quoted.
const QUOTE_WIDTH: usize = 300;
/// How many of the exits that faults explain are shown with the verdict.
const EXCUSED_MAX: usize = 3;

/// Records which nodes have exited or panicked, and the errors in their logs. What they do later is no part of the test.
///
/// # Errors
/// When nodes exited because the machine failed them or Partita refused them a call, or a file can't be read or written.
pub(crate) fn record_ends(
    run: &RunContext<'_>,
    cluster: &Cluster,
    zero: Option<TimeZero>,
    seen: Option<&Seen>,
) -> anyhow::Result<()> {
    let nothing = Seen::default();
    let Seen { load, recovery, .. } = seen.unwrap_or(&nothing);
    let (mut crashes, mut entries) = (crashes(cluster, zero), exit_entries(run, cluster, zero, load));
    let searched = search_logs(run, cluster, zero, &mut crashes);
    entries.extend(crashes.iter().filter(|it| it.is_only_logged).map(|it| Entry {
        time: it.time.unwrap_or(load.end()),
        node: it.node.clone(),
        event: Event::Panicked {
            gist: it.last_words.clone(),
        },
    }));
    if zero.is_some() {
        NodeRecord::append(&run.directory, &entries)?;
    }
    let exits = exits(run, cluster, zero, &crashes, recovery);
    if exits.is_err() {
        // What the machine did to a node must not convict the system later.
        Evidence::amend(&run.directory, |it| Evidence {
            exits: Exits::default(),
            ..it
        })?;
    }
    let (exits, logs) = (exits?, searched?);
    let is_bug = |(exit, trace): &(UnexpectedExit, _)| crash::is_unintended(exit, Option::as_ref(trace));
    let has_crashed = cluster
        .crashes()
        .iter()
        .min_by_key(|it| it.0.at)
        .is_some_and(is_bug)
        || crashes.iter().any(|it| it.is_only_logged || it.is_reported);
    let has_crashed = has_crashed && zero.is_none() && !run.progress.is_interrupted();
    Evidence::amend(&run.directory, |it| Evidence {
        exits: Exits {
            crashes,
            has_crashed_at_start: has_crashed && it.refused_values.is_none(),
            ..exits
        },
        logs,
        ..it
    })?;
    Ok(())
}

/// Records the first kill at a slow stop that the system need not survive. Call it when no node will be stopped any more.
pub(crate) fn record_unpromised_kill(
    run: &RunContext<'_>,
    cluster: &Cluster,
    zero: TimeZero,
) -> anyhow::Result<()> {
    if let Some(kill) = unpromised_kill(cluster, zero, |node| run.plan.must_not_kill(node)) {
        run.facts.note("killed at a slow stop", &kill.node);
        let unpromised_kill = Some(kill);
        Evidence::amend(&run.directory, |it| Evidence {
            unpromised_kill,
            ..it
        })?;
    }
    Ok(())
}

/// Adds to each failure the panic in its node's log, if there is one. Its refusal goes into a signature, where no secret could be found any more.
pub(crate) fn with_panics(cluster: &Cluster, mut recovery: Recovery) -> Recovery {
    for failure in &mut recovery.failures {
        failure.refusal = (failure.refusal.take()).map(|it| hide(&it).into_owned());
        if let Some(node) = failure.nodes.first().and_then(|name| cluster.find(name)) {
            failure.add_panic(&cluster.log_tail(node, PANIC_LINES));
        }
    }
    recovery
}

fn exits(
    run: &RunContext<'_>,
    cluster: &Cluster,
    zero: Option<TimeZero>,
    crashes: &[Crash],
    recovery: &Recovery,
) -> anyhow::Result<Exits> {
    let first = cluster.unexpected_exits().into_iter().min_by_key(|exit| exit.at);
    if first.is_some() {
        run.facts.note(
            "last words",
            Vec::from_iter(crashes.iter().map(|it| &*it.last_words)).join("\n"),
        );
    }
    if let Some(crash) = crashes
        .iter()
        .filter(|it| !it.is_reported)
        .min_by_key(|it| it.time)
    {
        if let Some(function) = crash.functions.first() {
            let did = if crash.is_only_logged {
                "panicked"
            } else {
                "crashed"
            };
            let (node, said) = (&crash.node, readable(&crash.last_words));
            run.facts
                .set(|it| it.crash = Some(format!("{node} {did} in `{function}`: {said}")));
        }
        if !crash.stack.is_empty() {
            run.facts.set(|it| it.stack = Some(crash.stack.clone()));
        }
    }
    if let Some(failure) = recovery.failures.first() {
        run.facts.note(NOT_RECOVERED, failure.what.clone());
    }
    run.facts.extend(cluster.facts().clone());
    let excused = cluster.excused_exits();
    run.facts.list("ended because of a fault", &excused);
    let mut shown = Vec::from_iter(
        excused
            .iter()
            .take(EXCUSED_MAX)
            .map(|it| format!("{:.QUOTE_WIDTH$}", printable(&hide(it)))),
    );
    shown.extend(
        (excused.len() > EXCUSED_MAX)
            .then(|| format!("and {} more, in the report", excused.len() - EXCUSED_MAX)),
    );
    run.facts
        .set(|it| it.excused_exits = (!shown.is_empty()).then(|| shown.join("; ")));
    // Later exits may follow from the first. A node that may exit matters only if the cluster did not recover.
    let counts = |node: &str, pid| match &first {
        Some(first) => (first.node.as_str(), first.pid) == (node, pid),
        None => !recovery.failures.is_empty(),
    };
    // A server that handles the signal exits with 0, or with the code that a shell would give.
    let is_polite = |it: &UnexpectedExit| {
        it.exit.code() == Some(0) || it.exit.unwrapped().signal().is_some_and(is_ending)
    };
    let were_cancelled = run.progress.is_interrupted() && first.as_ref().is_some_and(is_polite);
    if !were_cancelled
        && let Some(why) =
            crate::run::observe::exits::refused_exit(cluster, counts).or_else(|| machine_failed(cluster))
    {
        bail!("{why}");
    }
    let is_empty = |node| empty_disk::has_no_file(&cluster.data(node));
    Ok(Exits {
        first: first.and_then(|it| Some(zero?.until(it.at))),
        were_cancelled,
        disturbance: cluster
            .disturbance()
            .or_else(|| run.plan.long_cut_of_containers()),
        has_no_data: run.plan.placement.is_local() && (0..cluster.len()).all(is_empty),
        ..Exits::default()
    })
}

fn exit_entries(run: &RunContext<'_>, cluster: &Cluster, zero: Option<TimeZero>, load: &Load) -> Vec<Entry> {
    let mut entries = Vec::from_iter(cluster.unexpected_exits().into_iter().map(|exit| Entry {
        time: zero.map_or(0, |it| it.until(exit.at)),
        event: Event::Exited {
            how: hide(&node_diagnostics::how_it_ended(&exit)).into_owned(),
            data_since: load.data_since,
        },
        node: exit.node,
    }));
    let time = load.end();
    for node in 0..cluster.len() {
        let name = cluster.name(node);
        let entry = |event| Entry {
            time,
            node: name.into(),
            event,
        };
        let excused = cluster.excused_exits_of(node).into_iter();
        entries.extend(excused.map(|it| {
            entry(Event::Excused {
                how: hide(&it).into_owned(),
            })
        }));
        if run.plan.placement.is_local() && entries.iter().all(|it| it.node != name) {
            let line = crash_of_child(&end_of_log(cluster, node)).map(|it| hide(it).into_owned());
            entries.extend(line.map(|it| {
                entry(Event::ChildCrashed {
                    line: format!("{it:.QUOTE_WIDTH$}"),
                })
            }));
        }
    }
    entries
}

/// Shells and supervisors name the signal that has killed their child as `strsignal` does.
fn crash_of_child(log: &str) -> Option<&str> {
    let names = [
        "Segmentation fault",
        "Illegal instruction",
        "Floating point exception",
    ];
    let at = names
        .iter()
        .find_map(|it| memchr::memmem::find(log.as_bytes(), it.as_bytes()))?;
    log[log[..at].rfind('\n').map_or(0, |it| it + 1)..].lines().next()
}

/// Finds the reports of sanitizers and the forbidden lines, before diagnostics add to the logs. It marks the crashes that they report,
/// and adds the panics that nothing has explained: their processes may have gone on, or we may have ended them first.
fn search_logs(
    run: &RunContext<'_>,
    cluster: &Cluster,
    zero: Option<TimeZero>,
    crashes: &mut Vec<Crash>,
) -> anyhow::Result<Logs> {
    let (mut logs, mut errors) = (Logs::default(), Vec::new());
    let mut facts = run.target.facts();
    if run.plan.excuses_alarms() {
        facts.alarms = &[];
    }
    for node in 0..cluster.len() {
        let Some(log) = run.deployment.log(cluster, node).filter(|it| it.is_file()) else {
            continue;
        };
        let end = LazyCell::new(|| end_of_log(cluster, node));
        // Nobody knows why the processes of others have ended. Maelstrom's nodes are judged as Maelstrom does.
        let explained = match run.deployment.sees_processes() && cluster.relay().is_none() {
            true => cluster.explained_output(node),
            false => Vec::from_iter(std::iter::once(0..u64::MAX)),
        };
        let (number, node) = (node, cluster.name(node));
        let aborts = Vec::from_iter(
            crashes
                .iter_mut()
                .filter(|it| it.node == node && sanitizers::is_last_line(&end, &it.last_words)),
        );
        let found = logged_errors::search(&log, &facts, !aborts.is_empty(), &explained, zero.map(|it| it.us));
        let found = found.with_context(|| format!("can't search `{}`", log.display()))?;
        for crash in aborts {
            crash.is_reported = found.errors.iter().any(|it| it.sanitizer.is_some());
        }
        for (time, trace) in found.panics {
            let has_room = cluster.free_bytes(number).is_none_or(|it| it >= FREE_BYTES_MIN);
            ensure!(has_room, "{node} panicked, and the disk is full");
            // The run has a note about the calls that Partita's disks refuse.
            let is_refusal = ["not supported", "not implemented"]
                .iter()
                .any(|it| trace.gist.contains(it));
            if !is_refusal || cluster.refused_calls(number).is_empty() {
                add_if_new(crashes, crash::of_panic(node, time, &trace));
            }
        }
        errors.extend(found.errors.into_iter().map(|it| LoggedError {
            node: node.into(),
            ..it
        }));
        logs.searched += 1;
        logs.empty
            .extend(log.metadata().is_ok_and(|it| it.len() == 0).then(|| node.into()));
    }
    let mut names = BTreeSet::new();
    errors.sort_by_key(|it| it.time.unwrap_or(u64::MAX));
    errors.retain(|it| names.insert(it.name()));
    for error in &mut errors {
        error.quote = Vec::from_iter(
            hide(&error.quote)
                .lines()
                .map(|it| format!("{:.QUOTE_WIDTH$}", printable(it))),
        )
        .join("\n");
    }
    Ok(Logs { errors, ..logs })
}

fn end_of_log(cluster: &Cluster, node: usize) -> String {
    files::read_end(
        &cluster.folder(node).join(partita_stored_run::NODE_LOG),
        TRACE_BYTES,
    )
    .unwrap_or_else(|_| cluster.log_tail(node, PANIC_LINES))
}

/// Stops all nodes.
///
/// # Errors
/// When one can't be stopped.
pub(crate) async fn stop_nodes(run: &RunContext<'_>, cluster: &Cluster) -> anyhow::Result<()> {
    let _lap = run.times.lap("end of the nodes");
    let left = cluster.stop_all(STOP_LIMIT).await;
    if !left.is_empty() {
        bail!("could not kill {}", left.join(", "));
    }
    Ok(())
}
