//! The Indexed Job that runs the shards, and the user's changes to it.

use std::path::Path;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use partita_nemesis::containers::Cli;
use serde_json::{Value, json};

use super::Work;

pub(super) const SHARD: &str = "/runs/shard";
pub(super) const CONTAINER: &str = "partita";
/// The cores that a pod asks for, for each cluster that it runs at a time.
const CORES: u32 = 2;
/// How long a finished shard waits to be fetched, and how long a finished Job stays.
const LINGER: Duration = Duration::from_secs(3600);
/// How often a shard's pod is replaced after it was killed. Evictions don't count.
const RESTARTS_MAX: u32 = 3;
/// The user of our image. The kubelet can't tell from a name in an image that it is not root.
const USER: u32 = 1000;

/// The Job. Its pods have the file in an annotation, so there is no second object to clean up.
pub(super) fn job(work: &Work, image: &str) -> Value {
    let jobs = work.jobs.unwrap_or(1);
    let mut arguments = work.arguments("/partita/work");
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
    // What Pod Security `restricted` demands.
    let of_pod =
        json!({"runAsNonRoot": true, "runAsUser": USER, "seccompProfile": {"type": "RuntimeDefault"}});
    let of_container = json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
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
                {"action": "FailIndex", "onExitCodes": {"containerName": CONTAINER, "operator": "In", "values": [1, 2, 3, 254, 255]}},
                {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]},
            ]},
            "activeDeadlineSeconds": deadline,
            "ttlSecondsAfterFinished": LINGER.as_secs(),
            "template": {
                "metadata": {"annotations": {"partita/work": work.file}},
                "spec": {
                    "restartPolicy": "Never",
                    "automountServiceAccountToken": false,
                    "securityContext": of_pod,
                    // The first process of a container ignores SIGTERM.
                    "terminationGracePeriodSeconds": 1,
                    "containers": [{
                        "name": CONTAINER,
                        "image": image,
                        "command": ["partita"],
                        "args": arguments,
                        "workingDir": "/runs",
                        "securityContext": of_container,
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

/// The Job after a strategic merge patch. `kubectl` knows by which keys lists are merged, and needs no cluster for it.
pub(super) fn patched(job: &Value, patch: &Path) -> anyhow::Result<Value> {
    let patch = patch.display().to_string();
    let arguments = [
        "patch",
        "--local",
        "--filename=-",
        "--output=json",
        "--patch-file",
        &patch,
    ];
    let patched = Cli::new("kubectl", None).json(&arguments, &job.to_string());
    let patched = patched.map_err(|why| anyhow!("--job-patch {patch}: {why}"))?;
    // Shards would be missing, or be repeated for their verdicts.
    for member in ["completionMode", "completions", "podFailurePolicy"] {
        ensure!(
            patched["spec"][member] == job["spec"][member],
            "--job-patch {patch}: the shards depend on `spec.{member}`: leave it out"
        );
    }
    Ok(patched)
}
