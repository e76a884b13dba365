//! Runs the shards as an Indexed Job. Kubernetes schedules the pods and replaces those that are evicted; we only fetch from them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::ScopedJoinHandle;
use std::time::Duration;

use anyhow::{anyhow, bail};
use partita_nemesis::containers::Cli;
use serde_json::{Value, json};

use super::receive_results::receive;
use super::send_results::has_begun;
use super::{Progress, Report, Work};
use crate::night::directory::RESULT;

const SHARD: &str = "/runs/shard";
const CONTAINER: &str = "partita";
/// The cores that a pod asks for, for each cluster that it runs at a time.
const CORES: u32 = 2;
/// How long a finished shard waits to be fetched, and how long a finished Job stays.
const LINGER: Duration = Duration::from_secs(3600);
/// How often a shard's pod is replaced after it was killed. Evictions don't count.
const RESTARTS_MAX: u32 = 3;
const POLL: Duration = Duration::from_secs(1);
/// For so many polls the API server may be unreachable, the Job may wait for its first pod, or a shard may send nothing.
const FAILURES_MAX: usize = 60;

/// The Job. Its pods have the file in an annotation, so there is no second object to clean up.
pub(super) fn job(work: &Work, image: &str) -> Value {
    let jobs = work.jobs.unwrap_or(1);
    let mut arguments = Vec::from_iter(
        work.command
            .iter()
            .chain(&["/partita/work"])
            .map(|&word| word.to_owned()),
    );
    arguments.extend(work.options.iter().cloned());
    arguments.extend([
        format!("--shard=auto/{}", work.shards),
        format!("--jobs={jobs}"),
        format!("--dir={SHARD}"),
        format!("--linger={}s", LINGER.as_secs()),
    ]);
    // A small cluster runs the shards one after the other, each with its canaries.
    let deadline = work
        .longest
        .saturating_add(LINGER)
        .as_secs()
        .saturating_mul(work.shards)
        .min(i32::MAX as u64);
    let file = json!({"path": "work", "fieldRef": {"fieldPath": "metadata.annotations['partita/work']"}});
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"generateName": format!("partita-{}-", work.command[0])},
        "spec": {
            "completionMode": "Indexed",
            "completions": work.shards,
            "parallelism": work.shards,
            "backoffLimitPerIndex": RESTARTS_MAX,
            // A shard with a verdict is never repeated: a lucky second try would hide a violation.
            "podFailurePolicy": {"rules": [
                {"action": "FailIndex", "onExitCodes": {"operator": "In", "values": [1, 2, 3, 254, 255]}},
                {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]},
            ]},
            "activeDeadlineSeconds": deadline,
            "ttlSecondsAfterFinished": LINGER.as_secs(),
            "template": {
                "metadata": {"annotations": {"partita/work": work.file}},
                "spec": {
                    "restartPolicy": "Never",
                    "automountServiceAccountToken": false,
                    // The first process of a container ignores SIGTERM.
                    "terminationGracePeriodSeconds": 1,
                    "containers": [{
                        "name": CONTAINER,
                        "image": image,
                        "command": ["partita"],
                        "args": arguments,
                        "workingDir": "/runs",
                        "terminationMessagePolicy": "FallbackToLogsOnError",
                        // No limit: throttling would disturb the clusters' timing.
                        "resources": {"requests": {"cpu": (CORES * u32::from(jobs)).to_string()}},
                        "volumeMounts": [{"name": "work", "mountPath": "/partita"}, {"name": "runs", "mountPath": "/runs"}],
                    }],
                    "volumes": [{"name": "work", "downwardAPI": {"items": [file]}}, {"name": "runs", "emptyDir": {}}],
                },
            },
        },
    })
}

fn ask(kubectl: &Cli, arguments: &[&str], input: &str) -> anyhow::Result<Value> {
    let arguments = [arguments, &["-o", "json", "--request-timeout=30s"]].concat();
    kubectl.json(&arguments, input).map_err(anyhow::Error::msg)
}

/// Returns the directories that the shards were fetched into: one for each connection to a pod.
pub(super) fn run(
    work: &Work,
    image: &str,
    folder: &Path,
    report: Report<'_>,
) -> anyhow::Result<Vec<(u64, PathBuf)>> {
    let kubectl = Cli::new("kubectl", None);
    let created = ask(&kubectl, &["create", "-f", "-"], &job(work, image).to_string())?;
    let [name, namespace] = ["name", "namespace"].map(|member| text(&created["metadata"][member]));
    let kubectl = kubectl.with(format!("--namespace={namespace}"));
    let janitor = kubectl.janitor(
        None,
        &format!("delete job {name} --wait=false --ignore-not-found --request-timeout=30s"),
    );
    let mut janitor = janitor.map_err(|why| anyhow!("{why}; delete the Job {name}"))?;
    report(Progress::Note(format!(
        "the Job {name} runs {} ({kubectl})",
        crate::units::counted(work.shards, "shard")
    )));
    let mut starts = vec![Vec::new(); work.shards as usize];
    let followed = std::thread::scope(|scope| {
        let mut follower = Follower {
            kubectl: &kubectl,
            scope,
            folder,
            is_needless: &work.is_needless,
            report,
            fetches: starts.iter().map(|_| None).collect(),
            starts: &mut starts,
            said: BTreeSet::new(),
        };
        let followed = follower.follow(name);
        if followed.is_ok() {
            follower
                .fetches
                .into_iter()
                .flatten()
                .for_each(|fetch| drop(fetch.join()));
        }
        // Waiting closes its input. The end of the pods ends all fetches.
        let _ = janitor.wait();
        followed
    });
    if let Err(error) = followed {
        report(Progress::Note(format!("{error:#}")));
    }
    let numbered = |(shard, starts): (u64, Vec<PathBuf>)| starts.into_iter().map(move |start| (shard, start));
    Ok((1..).zip(starts).flat_map(numbered).collect())
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

struct Follower<'scope, 'env, 's> {
    kubectl: &'env Cli,
    scope: &'scope std::thread::Scope<'scope, 'env>,
    folder: &'env Path,
    is_needless: &'env Arc<AtomicBool>,
    report: Report<'env>,
    /// By shard.
    fetches: Vec<Option<ScopedJoinHandle<'scope, ()>>>,
    starts: &'s mut [Vec<PathBuf>],
    said: BTreeSet<String>,
}

impl Follower<'_, '_, '_> {
    /// Fetches from the Job's pods until all shards are here, or the Job is over.
    fn follow(&mut self, job: &str) -> anyhow::Result<()> {
        let (mut failures, mut without_pods) = (0, Some(0));
        while !self.is_needless.load(Relaxed) && !(0..self.starts.len()).all(|index| self.is_complete(index))
        {
            std::thread::sleep(POLL);
            let selector = format!("batch.kubernetes.io/job-name={job}");
            let state = ask(self.kubectl, &["get", "job", job], "");
            let (state, pods) = match state
                .and_then(|state| Ok((state, ask(self.kubectl, &["get", "pods", "-l", &selector], "")?)))
            {
                Ok(found) => found,
                Err(error) if failures == FAILURES_MAX || error.to_string().contains("(NotFound)") => {
                    return Err(error);
                }
                Err(_) => {
                    failures += 1;
                    continue;
                }
            };
            failures = 0;
            // Only the Job's events report a policy or quota that refuses its pods.
            without_pods = without_pods
                .filter(|_| pods["items"][0].is_null())
                .map(|polls| polls + 1);
            if without_pods == Some(FAILURES_MAX) {
                let described = self
                    .kubectl
                    .output(&["describe", "job", job], "")
                    .map_err(anyhow::Error::msg)?;
                let events = described.split_once("Events:").unwrap_or_default().1;
                bail!("the Job got no pod. Its events:{events}");
            }
            items(&pods["items"]).try_for_each(|pod| self.look_at(pod))?;
            let mut conditions = items(&state["status"]["conditions"]).filter(|it| it["status"] == "True");
            if let Some(end) = conditions.find(|it| it["type"] == "Complete" || it["type"] == "Failed") {
                if !(0..self.starts.len()).all(|index| self.is_complete(index)) {
                    (self.report)(Progress::Note(format!(
                        "the Job is over: {}",
                        text(&end["message"])
                    )));
                }
                break;
            }
        }
        Ok(())
    }

    fn is_complete(&self, index: usize) -> bool {
        self.starts[index]
            .last()
            .is_some_and(|start| start.join(RESULT).exists())
    }

    fn look_at(&mut self, pod: &Value) -> anyhow::Result<()> {
        let (metadata, status) = (&pod["metadata"], &pod["status"]);
        let index =
            text(&metadata["annotations"]["batch.kubernetes.io/job-completion-index"]).parse::<usize>();
        let Some(index) = index
            .ok()
            .filter(|&index| index < self.starts.len() && !self.is_complete(index))
        else {
            return Ok(());
        };
        let (name, shard, report) = (text(&metadata["name"]), index as u64 + 1, self.report);
        let state = &status["containerStatuses"][0]["state"];
        let unscheduled = items(&status["conditions"]).find(|it| it["reason"] == "Unschedulable");
        if let Some(why) = unscheduled.or(state.get("waiting")).or(state.get("terminated")) {
            let (reason, message) = (text(&why["reason"]), text(&why["message"]).trim());
            let note = format!("shard {shard}, pod {name}: {reason}: {message}");
            if matches!(
                reason,
                "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" | "StartError"
            ) {
                bail!(note);
            }
            if reason != "ContainerCreating" && self.said.insert(format!("{name} {reason}")) {
                report(Progress::Note(note));
            }
        }
        let is_fetching = self.fetches[index]
            .as_ref()
            .is_some_and(|fetch| !fetch.is_finished());
        if state.get("running").is_some()
            && metadata.get("deletionTimestamp").is_none()
            && !is_fetching
            && !self.is_complete(index)
        {
            let in_vain = self.starts[index].iter().rev();
            if in_vain.take_while(|start| !has_begun(start)).count() == FAILURES_MAX {
                bail!("nothing can be fetched from the pod {name}");
            }
            let directory = self
                .folder
                .join(format!("{shard}-{}", self.starts[index].len() + 1));
            self.starts[index].push(directory.clone());
            report(Progress::Note(format!("shard {shard} runs in the pod {name}")));
            let exec = self.kubectl.command(&[
                "exec",
                "-i",
                name,
                "-c",
                CONTAINER,
                "--",
                "partita",
                "send-shard",
                SHARD,
            ]);
            let is_needless = self.is_needless;
            self.fetches[index] = Some(self.scope.spawn(move || {
                if let Err(error) = receive(exec, std::io::empty(), shard, &directory, is_needless, report) {
                    report(Progress::Note(format!("shard {shard}: {error:#}")));
                }
            }));
        }
        Ok(())
    }
}
