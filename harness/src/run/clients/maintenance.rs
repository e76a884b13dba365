//! Makes the target's calls that must change nothing, beside the clients of any workload.
//!
//! Models know nothing of them, so they are not in the history, but in a file of their own.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow};
use partita_generator::random;
use partita_history::{Cause, Outcome, Value, object};
use partita_stored_run::RunFile;
use partita_targets::{Client, ClientOptions, Completion, Request};
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::ClientFactory;
use crate::plan::Plan;
use crate::run::observe::recorder::Recorder;

pub(crate) const FILE: &str = RunFile::Maintenance.name();

/// The call that checks the store's own files. Unlike the others, it has no reason to fail in a sound store.
pub(crate) const VERIFY: &str = "verify";

/// A run takes one of these for the longest pause between two calls. If all had many flushes, no log would grow long.
const PAUSES_MS: [u64; 3] = [400, 400, 4_000];

/// A line of the file.
#[derive(Serialize, Deserialize)]
pub(crate) struct Made {
    pub(crate) call: String,
    node: String,
    /// On the run's clock.
    pub(crate) began: u64,
    ended: u64,
    pub(crate) outcome: Outcome,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

impl Made {
    pub(crate) fn new(call: &str, node: &str, [began, ended]: [u64; 2], completion: &Completion) -> Made {
        Made {
            call: call.to_owned(),
            node: node.to_owned(),
            began,
            ended,
            outcome: completion.outcome,
            error: completion.error.clone(),
        }
    }

    /// Adds a call of a test case whose history has no place for it.
    pub(crate) fn append_to(&self, run: &Path) -> anyhow::Result<()> {
        let line = serde_json::to_string(self)? + "\n";
        let file = File::options().create(true).append(true).open(run.join(FILE));
        file.and_then(|mut it| it.write_all(line.as_bytes()))
            .with_context(|| format!("can't write {FILE}"))
    }
}

/// A client of this node for those calls.
pub(crate) fn client(factory: &ClientFactory, node: usize, number: u64) -> anyhow::Result<Box<dyn Client>> {
    let options = ClientOptions {
        object: object::MAINTENANCE,
        ..factory.options
    };
    let mut client = factory.unpadded(node, &format!("maintenance-{number}"), options)?;
    client.disable_failover();
    Ok(client)
}

pub(crate) async fn perform(client: &mut dyn Client, call: &str) -> Completion {
    client.ready().await;
    let request = Request {
        f: call,
        key: None,
        value: &Value::Null,
    };
    client.perform(request).await
}

/// Makes calls until `stop` becomes true. Returns for each how often it was made, and how often it succeeded.
pub(crate) async fn work(
    plan: &Plan,
    factory: &ClientFactory,
    recorder: &Recorder,
    directory: &Path,
    mut stop: watch::Receiver<bool>,
) -> anyhow::Result<BTreeMap<&'static str, (u64, u64)>> {
    let (calls, rng) = (plan.maintenance(), &mut random(plan.seed, "maintenance"));
    let cannot = || format!("can't write {FILE}");
    let mut file = File::create_new(directory.join(FILE)).with_context(cannot)?;
    let longest_ms = PAUSES_MS[rng.random_range(0..PAUSES_MS.len())];
    let (mut idle, mut counts) = (BTreeMap::new(), BTreeMap::<&str, (u64, u64)>::new());
    for number in 0.. {
        // Each is made once early on, so that even a short run has all.
        let first = calls.get(number as usize);
        let pause = rng.random_range(0..if first.is_some() { PAUSES_MS[0] } else { longest_ms });
        tokio::select! {
            biased;
            _ = stop.wait_for(|&stop| stop) => break,
            () = tokio::time::sleep(Duration::from_millis(pause)) => {}
        }
        let call = *first
            .or(calls.choose(rng))
            .ok_or_else(|| anyhow!("there is no call"))?;
        let node = rng.random_range(0..factory.homes.len());
        let mut client = idle
            .remove(&node)
            .map_or_else(|| client(factory, node, number), Ok)?;
        let began = recorder.now();
        let completion = perform(&mut *client, call).await;
        let (outcome, home) = (completion.outcome, &factory.nodes[factory.homes[node]].name);
        let answered = completion.node.as_ref().unwrap_or(home);
        let made = Made::new(call, answered, [began, recorder.now()], &completion);
        writeln!(file, "{}", serde_json::to_string(&made)?).with_context(cannot)?;
        let (all, ok) = counts.entry(call).or_default();
        (*all, *ok) = (*all + 1, *ok + u64::from(outcome == Outcome::Ok));
        idle.extend((outcome != Outcome::Info).then_some((node, client)));
    }
    Ok(counts)
}

/// The nodes whose last answer to a `verify` was an error, each with that error. A call that got no answer says nothing of the files.
pub(crate) fn failed_verifies(run: &Path) -> Vec<(String, String)> {
    let is_answered = |it: &Made| match it.error.as_deref().and_then(Cause::of) {
        Some(cause) => matches!(cause, Cause::Status(_)),
        None => it.outcome != Outcome::Info,
    };
    let answered = read(run)
        .into_iter()
        .filter(|it| it.call == VERIFY && is_answered(it));
    let mut last = BTreeMap::new();
    for it in answered {
        last.insert(
            it.node,
            (it.outcome != Outcome::Ok).then(|| it.error.unwrap_or_default()),
        );
    }
    last.into_iter()
        .filter_map(|(node, error)| Some((node, error?)))
        .collect()
}

/// The calls that a run has made.
pub(crate) fn read(run: &Path) -> Vec<Made> {
    partita_stored_run::read_records(&run.join(FILE), &mut Vec::new()).unwrap_or_default()
}
