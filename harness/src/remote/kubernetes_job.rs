//! Runs the shards as an Indexed Job. Kubernetes schedules the pods and replaces those that are evicted; we only fetch from them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::thread::ScopedJoinHandle;
use std::time::Duration;

use anyhow::{anyhow, bail};
use partita_nemesis::containers::Cli;
use partita_nemesis::shard_connection::{Launcher, StartError};
use serde_json::Value;

use super::job_manifest::{CONTAINER, SHARD};
use super::receive_results::receive;
use super::send_results::{Request, has_begun};
use super::{Fetched, Progress, Report, Work};
use crate::results::RESULT;
use crate::results::shards::Placement;

const POLL: Duration = Duration::from_secs(1);
/// For so many polls the API server may be unreachable, the Job may wait for its first pod, or a shard may send nothing.
const FAILURES_MAX: usize = 60;

fn ask(kubectl: &Cli, arguments: &[&str], input: &str) -> anyhow::Result<Value> {
    let arguments = [arguments, &["-o", "json", "--request-timeout=30s"]].concat();
    kubectl.json(&arguments, input).map_err(anyhow::Error::msg)
}

/// Each connection to a pod is fetched into a directory of its own.
pub(super) fn run(work: &Work, job: &Value, folder: &Path, report: Report<'_>) -> anyhow::Result<Fetched> {
    let kubectl = Cli::new("kubectl", None);
    let created = ask(&kubectl, &["create", "-f", "-"], &job.to_string())?;
    let [name, namespace] = ["name", "namespace"].map(|member| text(&created["metadata"][member]));
    let kubectl = kubectl.with(format!("--namespace={namespace}"));
    let janitor = kubectl.janitor(
        None,
        &format!("delete job {name} --wait=false --ignore-not-found --request-timeout=30s"),
    );
    let mut janitor = janitor.map_err(|why| anyhow!("{why}; delete the Job {name}"))?;
    report(Progress::Note(format!(
        "the Job {name} runs {} ({kubectl})",
        crate::text::units::counted(work.shards, "shard")
    )));
    let mut starts = vec![Vec::new(); work.shards as usize];
    let mut placements = BTreeMap::new();
    let followed = std::thread::scope(|scope| {
        let mut follower = Follower {
            kubectl: &kubectl,
            scope,
            folder,
            work,
            report,
            fetches: starts.iter().map(|_| None).collect(),
            starts: &mut starts,
            placements: &mut placements,
            reported: BTreeSet::new(),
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
    let error = followed.err().map(|error| format!("{error:#}"));
    error
        .iter()
        .for_each(|error| report(Progress::Note(error.clone())));
    for (&index, placement) in &mut placements {
        let failure = placement.failure.take().or(error.clone());
        placement.failure = failure.filter(|_| !is_complete(&starts[index]));
    }
    let numbered = |(shard, starts): (u64, Vec<PathBuf>)| starts.into_iter().map(move |start| (shard, start));
    Ok(Fetched {
        starts: (1..).zip(starts).flat_map(numbered).collect(),
        placements: placements.into_values().collect(),
    })
}

fn is_complete(starts: &[PathBuf]) -> bool {
    starts.last().is_some_and(|start| start.join(RESULT).exists())
}

/// The position of a pod's shard.
fn index(pod: &Value) -> Option<usize> {
    text(&pod["metadata"]["annotations"]["batch.kubernetes.io/job-completion-index"])
        .parse()
        .ok()
}

/// The state of our container. A patch or a service mesh may have added others.
fn own_state(pod: &Value) -> &Value {
    let own = items(&pod["status"]["containerStatuses"]).find(|it| it["name"] == CONTAINER);
    own.map_or(&Value::Null, |own| &own["state"])
}

/// Whether only a sidecar still runs. Kubernetes then neither replaces the pod nor ends the Job.
fn is_held_by_sidecar(pod: &Value) -> bool {
    let is_evicted = items(&pod["status"]["conditions"]).any(|it| it["type"] == "DisruptionTarget");
    own_state(pod).get("terminated").is_some()
        && items(&pod["status"]["containerStatuses"]).any(|it| it["state"].get("running").is_some())
        && pod["metadata"].get("deletionTimestamp").is_none()
        && !is_evicted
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
    work: &'env Work,
    report: Report<'env>,
    /// By shard.
    fetches: Vec<Option<ScopedJoinHandle<'scope, Option<StartError>>>>,
    starts: &'s mut [Vec<PathBuf>],
    placements: &'s mut BTreeMap<usize, Placement>,
    reported: BTreeSet<String>,
}

impl Follower<'_, '_, '_> {
    /// Fetches from the Job's pods until all shards are here, or the Job is over.
    fn follow(&mut self, job: &str) -> anyhow::Result<()> {
        let (mut failures, mut without_pods) = (0, Some(0));
        while !self.work.is_cancelled.load(Relaxed)
            && !(0..self.starts.len()).all(|index| self.is_complete(index))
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
            let mut pods = Vec::from_iter(items(&pods["items"]));
            pods.sort_by_key(|&pod| text(&pod["metadata"]["creationTimestamp"]));
            pods.iter().try_for_each(|pod| self.look_at(pod))?;
            let held = BTreeSet::from_iter(
                pods.into_iter()
                    .filter(|pod| is_held_by_sidecar(pod))
                    .filter_map(index),
            );
            if (0..self.starts.len()).all(|index| held.contains(&index) || self.is_complete(index)) {
                break;
            }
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
        is_complete(&self.starts[index])
    }

    fn look_at(&mut self, pod: &Value) -> anyhow::Result<()> {
        let (metadata, status) = (&pod["metadata"], &pod["status"]);
        let Some(index) = index(pod).filter(|&index| index < self.starts.len() && !self.is_complete(index))
        else {
            return Ok(());
        };
        let (name, shard, report) = (text(&metadata["name"]), index as u64 + 1, self.report);
        let state = own_state(pod);
        let placement = Placement {
            shard,
            host: name.to_owned(),
            failure: None,
        };
        let placement = self.placements.entry(index).insert_entry(placement).into_mut();
        // Ours waits for these.
        let before = items(&status["initContainerStatuses"]).find_map(|it| it["state"].get("waiting"));
        let unscheduled = items(&status["conditions"]).find(|it| it["reason"] == "Unschedulable");
        if let Some(why) = unscheduled
            .or(before)
            .or(state.get("waiting"))
            .or(state.get("terminated"))
        {
            let (reason, message) = (text(&why["reason"]), text(&why["message"]).trim());
            let code = why.get("exitCode").map(|code| format!(", exit code {code}"));
            let cause = format!("{reason}{}: {message}", code.unwrap_or_default());
            let cause = cause.trim_end_matches([':', ' ']);
            let is_starting = matches!(reason, "ContainerCreating" | "PodInitializing");
            placement.failure = (!is_starting).then(|| cause.to_owned());
            let note = format!("shard {shard}, pod {name}: {cause}");
            if matches!(
                reason,
                "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" | "StartError"
            ) {
                bail!(note);
            }
            if !is_starting && self.reported.insert(format!("{name} {reason}")) {
                report(Progress::Note(note));
            }
        }
        if let Some(ended) = self.fetches[index].take_if(|fetch| fetch.is_finished())
            && let Ok(Some(error @ StartError::OtherVersion(_))) = ended.join()
        {
            bail!("the image has another version of Partita: {error}");
        }
        let is_fetching = self.fetches[index].is_some();
        if state.get("running").is_some()
            && metadata.get("deletionTimestamp").is_none()
            && !is_fetching
            && !self.is_complete(index)
        {
            let latest_first = self.starts[index].iter().rev();
            if latest_first.take_while(|start| !has_begun(start)).count() == FAILURES_MAX {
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
            let (launcher, work) = (Launcher::installed(exec), self.work);
            self.fetches[index] = Some(self.scope.spawn(move || {
                let error =
                    receive(launcher, &Request::Follow, None, work, shard, &directory, report).err()?;
                report(Progress::Note(format!("shard {shard}: {error:#}")));
                error.downcast().ok()
            }));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_sidecar_is_not_taken_for_the_shard() {
        for (sidecar, own, is_held) in [
            ("running", "terminated", true),
            ("terminated", "running", false),
            ("terminated", "terminated", false),
        ] {
            let both = [("envoy", sidecar), (CONTAINER, own)]
                .map(|(name, state)| json!({"name": name, "state": {state: {}}}));
            let pod = json!({"status": {"containerStatuses": both}});
            assert_eq!(
                (own_state(&pod), is_held_by_sidecar(&pod)),
                (&json!({own: {}}), is_held)
            );
        }
    }
}
