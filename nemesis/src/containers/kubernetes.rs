//! Pods. An agent is an ephemeral container, whose main process only waits for the agent that `kubectl exec` starts in it: what a
//! main process prints would be kept as a log.

use std::process::{Child, Command};
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use serde_json::{Value, json};

use super::{Access, Cli, Engine, Inspected, Status, items, text};

/// How long an ephemeral container may take to start. Its image may have to be pulled.
const START_TIMEOUT: Duration = Duration::from_secs(180);
const POLL: Duration = Duration::from_millis(200);
const AS_JSON: [&str; 2] = ["--output=json", "--request-timeout=30s"];

#[derive(Debug)]
struct Pod {
    cli: Cli,
    name: String,
    /// A new pod of the same name is another.
    uid: String,
    /// The container that is the node.
    container: String,
}

fn kubectl(namespace: &str, context: Option<&str>) -> Cli {
    Cli::new("kubectl", context).with(format!("--namespace={namespace}"))
}

/// The pods with these labels, each as `NAMESPACE/NAME`.
pub(super) fn select(namespace: &str, labels: &str, context: Option<&str>) -> Result<Vec<String>, String> {
    let arguments = ["get", "pods", &format!("--selector={labels}")];
    let pods = kubectl(namespace, context).json(&[&arguments[..], &AS_JSON].concat(), "")?;
    Ok(items(&pods["items"])
        .map(|pod| format!("{namespace}/{}", text(&pod["metadata"]["name"])))
        .collect())
}

fn describe(cli: &Cli, name: &str) -> Result<Value, String> {
    cli.json(&[&["get", "pod", name], &AS_JSON[..]].concat(), "")
}

pub(super) fn inspect(namespace: &str, name: &str, context: Option<&str>) -> Result<Inspected, String> {
    let cli = kubectl(namespace, context);
    judge(&describe(&cli, name)?, cli)
}

fn judge(pod: &Value, cli: Cli) -> Result<Inspected, String> {
    let (metadata, spec) = (&pod["metadata"], &pod["spec"]);
    if let Some(shared) = ["hostNetwork", "hostPID"]
        .into_iter()
        .find(|shared| spec[shared] == true)
    {
        return Err(format!(
            "it has `{shared}`, so faults would hit the machine: remove that"
        ));
    }
    let default = &metadata["annotations"]["kubectl.kubernetes.io/default-container"];
    let container = items(&spec["containers"])
        .find(|it| it["name"] == *default)
        .unwrap_or(&spec["containers"][0]);
    let [name, uid, own] =
        [&metadata["name"], &metadata["uid"], &container["name"]].map(|value| text(value).to_owned());
    let engine = Pod {
        cli,
        name,
        uid,
        container: own,
    };
    if !engine.status_in(pod).is_running {
        return Err(format!("its container `{}` does not run", engine.container));
    }
    let mut obstacles = Vec::new();
    if spec["shareProcessNamespace"] == true {
        let why = "its containers share their processes, so those of one can't be paused or killed: remove `shareProcessNamespace`";
        obstacles.extend([Access::Pause, Access::Restart].map(|access| (access, why.to_owned())));
    }
    if spec["restartPolicy"] != "Always" {
        obstacles.push((
            Access::Restart,
            "it would stay down if it were killed or stopped: set `restartPolicy: Always`".into(),
        ));
    }
    let ports = items(&container["ports"]).filter(|port| port["protocol"] == "TCP");
    Ok(Inspected {
        id: engine.uid.clone(),
        image: text(&container["image"]).into(),
        context: format!("container {}, by {}", engine.container, engine.cli),
        ports: ports
            .filter_map(|port| port["containerPort"].as_u64()?.try_into().ok())
            .collect(),
        obstacles,
        restart_note: "Kubernetes decides when it starts again, and only its volumes keep their files".into(),
        engine: Arc::new(engine),
    })
}

impl Pod {
    fn describe(&self) -> Result<Value, String> {
        let pod = describe(&self.cli, &self.name)?;
        match pod["metadata"]["uid"] == *self.uid {
            true => Ok(pod),
            false => Err("the pod was replaced".into()),
        }
    }

    fn status_in(&self, pod: &Value) -> Status {
        let own = items(&pod["status"]["containerStatuses"]).find(|it| it["name"] == *self.container);
        let own = own.unwrap_or(&Value::Null);
        let ended = own["state"]
            .get("terminated")
            .unwrap_or(&own["lastState"]["terminated"]);
        Status {
            start: text(&own["containerID"]).into(),
            is_running: own["state"].get("running").is_some(),
            exit_code: ended["exitCode"].as_i64().map(|code| code as i32),
        }
    }

    fn wait_until_running(&self, agent: &str) -> Result<(), String> {
        let began = Instant::now();
        loop {
            let pod = self.describe()?;
            let own = items(&pod["status"]["ephemeralContainerStatuses"]).find(|it| it["name"] == agent);
            let state = own.map_or(&Value::Null, |own| &own["state"]);
            if state.get("running").is_some() {
                return Ok(());
            }
            let why = state.get("terminated").unwrap_or(&state["waiting"]);
            let is_on_its_way = ["", "ContainerCreating", "PodInitializing"].contains(&text(&why["reason"]));
            if !is_on_its_way || began.elapsed() > START_TIMEOUT {
                return Err(format!(
                    "the container {agent} does not run: {} {}",
                    text(&why["reason"]),
                    text(&why["message"])
                ));
            }
            std::thread::sleep(POLL);
        }
    }
}

impl Engine for Pod {
    fn status(&self) -> Result<Status, String> {
        Ok(self.status_in(&self.describe()?))
    }

    fn agent(&self, image: &str, capabilities: &[&str], is_inner: bool) -> Result<Command, String> {
        // An ephemeral container can't be removed, nor its name used again.
        let name = format!(
            "partita-{:x}",
            UNIX_EPOCH.elapsed().unwrap_or_default().as_micros()
        );
        let custom = match capabilities {
            [] => json!({}),
            add => {
                json!({"securityContext": {"runAsUser": 0, "runAsNonRoot": false, "capabilities": {"add": add}}})
            }
        };
        let options = [
            format!("--image={image}"),
            format!("--container={name}"),
            format!("--target={}", self.container),
        ];
        let mut debug = vec![
            "debug",
            &self.name,
            "--profile=baseline",
            "--custom=/dev/stdin",
            "--image-pull-policy=IfNotPresent",
        ];
        debug.extend(options[..2 + usize::from(is_inner)].iter().map(String::as_str));
        debug.extend(["--", "partita", "agent", "--wait"]);
        self.cli.output(&debug, &custom.to_string())?;
        self.wait_until_running(&name)?;
        Ok(self.cli.command(&[
            "exec",
            "--stdin",
            &self.name,
            &options[1],
            "--",
            "partita",
            "agent",
        ]))
    }

    fn follow_log(&self, since: Option<&Status>) -> Command {
        let lines = if since.is_some() { "--tail=-1" } else { "--tail=0" };
        self.cli.command(&[
            "logs",
            "--follow",
            lines,
            &self.name,
            "--container",
            &self.container,
        ])
    }

    fn keeps_network(&self) -> bool {
        true
    }

    fn end(&self, _: Option<bool>) -> Result<Child, String> {
        Err("Kubernetes can't end a single container".into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_on_the_hosts_namespaces_is_refused() {
        let judged = |member: &str| {
            let ports = json!([{"containerPort": 2379, "protocol": "TCP"}]);
            let pod = json!({
                "metadata": {"annotations": {"kubectl.kubernetes.io/default-container": "db"}},
                "spec": {member: true, "restartPolicy": "Always", "containers": [{"name": "proxy"}, {"name": "db", "ports": ports}]},
                "status": {"containerStatuses": [{"name": "db", "state": {"running": {}}}]},
            });
            judge(&pod, Cli::new("kubectl", Some("none")))
        };
        for member in ["hostNetwork", "hostPID"] {
            assert!(judged(member).is_err_and(|why| why.contains("would hit the machine")));
        }
        let found = judged("shareProcessNamespace").unwrap();
        assert_eq!((found.ports, found.obstacles.len()), (vec![2379], 2));
    }
}
