//! The smoke test of `partita check-target`: tries each function once on a cluster without faults, to see whether Partita
//! understands the system.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context;
use futures_util::future::OptionFuture;
use futures_util::future::join_all;
use partita_generator::Op;
use partita_history::{Outcome, Value, object, ordered_map};
use partita_nemesis::Cluster;
use partita_target::RECOVER;
use partita_targets::Remark;
use partita_workloads::sql;
use tokio::time::{Instant, sleep};

use super::caller::{Attempt, Caller};
use super::follow_workload;
use crate::run::clients::keyless;
use crate::run::cluster::cluster_operator::Launcher;
use crate::run::cluster::node_status::StatusPoller;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::{startup, stray_files};
use crate::run::finish::{last_look, teardown};
use crate::run::observe::node_diagnostics;

/// How long the nodes may take to show in their status what was written.
const APPLY_LIMIT: Duration = Duration::from_secs(2);
/// How long the first operation is repeated while all nodes refuse it, if no status tells when they have a leader.
const ELECTION_LIMIT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(200);

/// The results of a smoke test.
pub(crate) struct SmokeTest {
    /// The status of each node.
    pub(crate) nodes: Vec<String>,
    /// What could not be confirmed.
    pub(crate) unconfirmed: Vec<String>,
    pub(crate) tried: Vec<Attempt>,
    /// A node whose read was right only when it was repeated.
    pub(super) lagging: Option<String>,
    /// How the first node has ended that did so by itself.
    pub(super) exit: Option<String>,
    /// What is no mistake, and worth knowing.
    pub(crate) notes: Vec<String>,
}

/// Starts the cluster, tries each function, and ends it.
///
/// # Errors
/// When the nodes do not start, with the ends of their logs, or the harness broke.
pub(crate) async fn attempt(run: &RunContext<'_>) -> anyhow::Result<SmokeTest> {
    let cluster = run
        .deployment
        .connect(run.plan, &run.programs, &run.sandbox, &run.directory)
        .await?;
    let seen = with_cluster(run, &cluster).await;
    cluster.stop_all(teardown::STOP_LIMIT).await;
    last_look::check_agents(&cluster).and(seen)
}

async fn with_cluster(run: &RunContext<'_>, cluster: &std::sync::Arc<Cluster>) -> anyhow::Result<SmokeTest> {
    crate::run::watchers::trace::begin(run.plan, &run.directory, cluster)?;
    let started = startup::start_nodes(run, cluster, None, startup::Needs::default()).await?;
    let (launcher, status) = started.context("interrupted while the nodes started")?;
    let Launcher { target, nodes, .. } = &launcher;
    let homes = run.plan.homes();
    let mut caller = Caller::new(run, &launcher);
    let (mut tried, mut unconfirmed, mut lagging) = (Vec::new(), Vec::new(), None);
    for (object, steps) in object::ALL.iter().map(|object| (object.name, object.example)) {
        if !target.facts().serves_all_objects && object != run.workload.object() {
            continue;
        }
        let offered = target.functions(object);
        if object == object::ORDERED_MAP.name && run.plan.placement.is_attached() && !offered.is_empty() {
            unconfirmed.push(format!(
                "[{object}] is not tried on an existing cluster, because that would clear it"
            ));
            continue;
        }
        let steps = steps.iter().filter(|(f, ..)| offered.contains(f));
        for (number, &(f, argument, expected)) in steps.enumerate() {
            // Rotate through the nodes, so that each is tried. Only one of them holds a snapshot.
            let node = if argument.contains("snapshot") {
                homes[0]
            } else {
                homes[number % homes.len()]
            };
            let mut argument: serde_json::Value = serde_json::from_str(argument).context("an argument")?;
            if let Some(members) = argument
                .as_object_mut()
                .filter(|_| !offered.contains(&"create-space"))
            {
                members.remove(ordered_map::SPACE);
            }
            let op = Op::new(f, object.into(), serde_json::from_value(argument)?);
            let mut attempt = caller.call(object, node, &op, expected).await?;
            let may_elect = tried.is_empty() && homes.len() > 1 && !target.facts().has_leader;
            let deadline = Instant::now() + ELECTION_LIMIT;
            while may_elect && attempt.is_refused() && Instant::now() < deadline {
                sleep(PAUSE).await;
                attempt = caller.call(object, node, &op, expected).await?;
            }
            // The node that has served the last operation must know of it.
            let is_elsewhere = tried.last().is_some_and(|it: &Attempt| it.node != attempt.node);
            let may_lag = is_elsewhere && number > 0 && object::signature_in(object, f).is_read_only;
            let deadline = Instant::now() + APPLY_LIMIT;
            // A node that is still joining may also drop its connections.
            while may_lag
                && (attempt.is_other_value() || attempt.is_unanswered())
                && Instant::now() < deadline
            {
                sleep(PAUSE).await;
                let earlier =
                    std::mem::replace(&mut attempt, caller.call(object, node, &op, expected).await?);
                let has_lagged = earlier.is_other_value() && attempt.expected.is_none();
                lagging = lagging.or(has_lagged.then_some(earlier.node));
            }
            tried.push(attempt);
        }
        // The calls of a built-in target have tests of their own.
        if target.facts().definition.is_some() {
            for &workload in partita_workloads::ALL.iter().filter(|it| it.object() == object) {
                follow_workload::confirm(&mut caller, workload, &mut tried).await?;
            }
            unconfirmed.extend(untried(object, offered, &tried));
        }
    }
    let own = run.workload.object();
    if run.plan.is_sql() {
        tried.extend(try_sql(&mut caller, homes[0]).await?);
    } else if object::find(own).is_none() {
        follow_workload::confirm(&mut caller, run.workload, &mut tried).await?;
        unconfirmed.extend(untried(own, run.workload.functions(), &tried));
    }
    for &f in target.facts().maintenance {
        let op = keyless(f, Value::Null);
        let attempt = caller.call(object::MAINTENANCE, homes[0], &op, Some("")).await?;
        // It may have nothing to do, and say so with an error. But a wrong path looks the same.
        if attempt.expected.is_some() {
            unconfirmed.push(format!("the maintenance call `{f}` did not succeed"));
        }
        tried.push(Attempt {
            expected: None,
            ..attempt
        });
    }
    if target.facts().recovers && run.plan.placement.is_local() && target.facts().image.is_none() {
        let has_spaces = target.functions(object::ORDERED_MAP.name).contains(&"spaces");
        let (attempt, doubt) = try_recover(&mut caller, homes[0], has_spaces).await?;
        tried.push(attempt);
        unconfirmed.extend(doubt);
    }
    if let Some(stages) = target.facts().stages {
        let settled = async || {
            OptionFuture::from(stages.settle(nodes, cluster.control_source()))
                .await?
                .err()
        };
        let limit = if tried.iter().any(|it| it.expected.is_some()) {
            Duration::ZERO
        } else {
            target.facts().recovery_limit
        };
        let unsettled = until_none(limit, settled).await;
        unconfirmed.extend(unsettled.map(|why| format!("not settled within {} s: {why}", limit.as_secs())));
    }
    unconfirmed.extend(
        until_none(APPLY_LIMIT, async || unfit(run, &launcher, &status).await)
            .await
            .unwrap_or_default(),
    );
    let answers = status.poll_all().await;
    let states = nodes
        .iter()
        .zip(answers)
        .enumerate()
        .map(|(at, (node, answer))| match answer {
            Ok(statuses) if target.facts().has_leader => {
                let no_term = match statuses.values().any(|it| it.term > 0) {
                    true => "",
                    false => " (it reports no term)",
                };
                format!("{}: {}{no_term}", node.name, status.state(at))
            }
            Ok(_) => format!("{}: answers", node.name),
            Err(why) => format!("{}: {why}", node.name),
        });
    Ok(SmokeTest {
        nodes: states.collect(),
        tried,
        unconfirmed,
        lagging,
        exit: node_diagnostics::unexpected_exits(cluster).into_iter().next(),
        notes: Vec::from_iter(stray_files::find(run, &launcher, cluster)),
    })
}

/// Asks for the dialect and for one row. Standard SQL has no `SELECT` without `FROM`, so that may take a table.
async fn try_sql(caller: &mut Caller<'_>, node: usize) -> anyhow::Result<Vec<Attempt>> {
    const ONE: &str = "[[[1]]]";
    let execute = |text: String| keyless(sql::EXECUTE, Value::List(vec![Value::Str(text)]));
    let mut tried = vec![
        caller
            .call(sql::NAME, node, &keyless(sql::DIALECT, Value::Null), Some(""))
            .await?,
    ];
    let bare = caller
        .call(sql::NAME, node, &execute("SELECT 1".into()), Some(ONE))
        .await?;
    if bare.completion.outcome != Outcome::Fail {
        tried.push(bare);
        return Ok(tried);
    }
    let table = format!(
        "partita_{:x}",
        UNIX_EPOCH.elapsed().unwrap_or_default().as_micros()
    );
    let mut client = caller.client(sql::NAME, node)?;
    for (text, expected) in [
        (format!("CREATE TABLE {table} (k int PRIMARY KEY)"), ""),
        (format!("INSERT INTO {table} VALUES (1)"), ""),
        (format!("SELECT * FROM {table}"), ONE),
        (format!("DROP TABLE {table}"), ""),
    ] {
        tried.push(
            caller
                .perform(&mut *client, (sql::NAME, node), &execute(text), Some(expected))
                .await?,
        );
    }
    Ok(tried)
}

/// Tries `recover` on an empty directory. An error is only a doubt, since the store may need the files of its setup.
async fn try_recover(
    caller: &mut Caller<'_>,
    node: usize,
    has_spaces: bool,
) -> anyhow::Result<(Attempt, Option<String>)> {
    let (map, directory) = (
        object::ORDERED_MAP.name,
        std::path::absolute(caller.run.directory.join(RECOVER))?,
    );
    std::fs::create_dir(&directory).context("can't create a directory for `recover`")?;
    let value = Value::map([("directory".into(), Value::Str(directory.display().to_string()))]);
    let mut attempt = caller.call(map, node, &keyless(RECOVER, value), Some("")).await?;
    let has_failed = attempt.completion.outcome != Outcome::Ok;
    let is_empty = |space: &Value| {
        space
            .as_pair()
            .is_some_and(|(_, entries)| entries.items().is_empty())
    };
    let spaces = attempt.completion.value.items();
    let names_spaces = !matches!(spaces, [only] if only.as_pair().is_some_and(|it| it.0.is_null()));
    if has_failed {
        attempt.expected = None;
    } else if attempt.expected.is_some() || !spaces.iter().all(is_empty) || names_spaces != has_spaces {
        let form = if has_spaces { "{}" } else { "[]" };
        attempt.expected = Some(format!("no entries, as the directory is empty: {form}"));
    }
    Ok((
        attempt,
        has_failed.then(|| "`recover` did not succeed on an empty directory".to_owned()),
    ))
}

/// A sentence for each of these functions that has no attempt.
fn untried(object: &str, functions: &[&str], tried: &[Attempt]) -> Vec<String> {
    let untried = functions
        .iter()
        .filter(|f| !tried.iter().any(|it| it.object == object && it.f == **f));
    Vec::from_iter(
        untried.map(|f| format!("`{f}` of `{object}` was not tried: no workload that can run has called it")),
    )
}

/// Asks again and again until there is no complaint. Returns the last one if the time is over.
async fn until_none<T>(limit: Duration, complaint: impl AsyncFn() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + limit;
    loop {
        let complaint = complaint().await?;
        if Instant::now() >= deadline {
            return Some(complaint);
        }
        sleep(PAUSE).await;
    }
}

/// Asks for statuses and checksums. Returns the pointers that have never fitted, and why nodes gave no checksum.
async fn unfit(run: &RunContext<'_>, launcher: &Launcher, status: &StatusPoller) -> Option<Vec<String>> {
    status.poll_all().await;
    // Runs don't compare the nodes of an existing cluster.
    let sums = OptionFuture::from(
        (!run.plan.placement.is_attached())
            .then(|| join_all((0..run.plan.nodes.len()).map(|node| status.observer.checksums(node)))),
    )
    .await;
    let mut unfit = Vec::new();
    for remark in launcher.target.remarks() {
        if let Remark::UnfitPointer { text, .. } = remark {
            unfit.push(text);
        }
    }
    let mut sums = launcher.nodes.iter().zip(sums.unwrap_or_default());
    unfit.extend(
        sums.find_map(|(node, sum)| Some(format!("{} gives no checksum: {}", node.name, sum.err()?))),
    );
    (!unfit.is_empty()).then_some(unfit)
}
