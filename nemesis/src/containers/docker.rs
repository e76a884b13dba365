//! Containers of Docker and Podman.

use std::process::{Child, Command};
use std::sync::Arc;

use serde_json::Value;

use super::{Access, Cli, Engine, Inspected, Status, text};

#[derive(Debug)]
struct Docker {
    cli: Cli,
    /// The name could pass to another container.
    id: String,
}

/// The names of the containers of a compose project, also of those that are down: a part of a cluster is no cluster.
pub(super) fn of_project(
    project: &str,
    service: Option<&str>,
    context: Option<&str>,
) -> Result<Vec<String>, String> {
    let labels = [("project", Some(project)), ("service", service)];
    let filter = |(label, value): (&str, Option<&str>)| {
        Some(format!("--filter=label=com.docker.compose.{label}={}", value?))
    };
    let filters = Vec::from_iter(labels.into_iter().filter_map(filter));
    let arguments = Vec::from_iter(
        [
            "ps",
            "--all",
            "--format={{.Names}} {{.Label \"com.docker.compose.oneoff\"}}",
        ]
        .into_iter()
        .chain(filters.iter().map(String::as_str)),
    );
    let listed = Cli::new("docker", context).output(&arguments, "")?;
    // `docker compose run` makes one-off containers, which are no nodes.
    let services = listed.lines().filter(|line| !line.ends_with(" True"));
    Ok(services
        .filter_map(|line| Some(line.split_whitespace().next()?.to_owned()))
        .collect())
}

fn describe(cli: &Cli, name: &str) -> Result<Value, String> {
    Ok(cli.json(&["container", "inspect", name], "")?[0].clone())
}

pub(super) fn inspect(cli: Cli, name: &str) -> Result<Inspected, String> {
    judge(&describe(&cli, name)?, cli, name)
}

fn judge(container: &Value, cli: Cli, name: &str) -> Result<Inspected, String> {
    let (host, config, id) = (
        &container["HostConfig"],
        &container["Config"],
        text(&container["Id"]),
    );
    // Engines also take a short name for the start of an id.
    if text(&container["Name"]).trim_start_matches('/') != name && name.len() < 12 {
        return Err("there is no container of that name".into());
    }
    if container["State"]["Status"] != "running" {
        return Err(format!(
            "it is {}: start it first",
            text(&container["State"]["Status"])
        ));
    }
    let (network, processes) = (text(&host["NetworkMode"]), text(&host["PidMode"]));
    if network == "host" || network.contains(':') && !network.starts_with("slirp") {
        return Err(format!(
            "it shares its network (`{network}`), so faults would hit others: give it its own"
        ));
    }
    if !["", "private"].contains(&processes) {
        return Err(format!(
            "it shares its PID namespace (`{processes}`), so faults would hit others: give it its own"
        ));
    }
    if id.is_empty() || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err("it has no id".into());
    }
    // Podman 4 has only the second.
    let ports = [&config["ExposedPorts"], &container["NetworkSettings"]["Ports"]]
        .into_iter()
        .find_map(Value::as_object)
        .into_iter()
        .flat_map(|ports| ports.keys());
    let removed =
        "the engine removes it when it ends, so it can't be killed or stopped: start it without --rm";
    let engine = cli.host().map(|host| format!(" at {host}")).unwrap_or_default();
    Ok(Inspected {
        id: id.into(),
        image: text(&config["Image"]).into(),
        context: format!("by {cli}{engine}"),
        ports: ports
            .filter_map(|port| port.strip_suffix("/tcp")?.parse().ok())
            .collect(),
        obstacles: Vec::from_iter((host["AutoRemove"] == true).then(|| (Access::Restart, removed.into()))),
        restart_note: format!(
            "if the engine is out of reach while it is down, run `{cli} start {name}` later"
        ),
        engine: Arc::new(Docker { cli, id: id.into() }),
    })
}

/// From the events of Docker or Podman, one on each line.
fn first_exit_code(events: &str) -> Option<i32> {
    let mut events = events
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let exit = events.find(|event| event["Action"] == "die" || event["Status"] == "died")?;
    let of_docker = text(&exit["Actor"]["Attributes"]["exitCode"]).parse().ok();
    of_docker.or(exit["ContainerExitCode"].as_i64().map(|code| code as i32))
}

impl Engine for Docker {
    fn status(&self) -> Result<Status, String> {
        let state = &describe(&self.cli, &self.id)?["State"];
        let is_running = ["running", "stopping", "paused"].contains(&text(&state["Status"]));
        Ok(Status {
            start: text(&state["StartedAt"]).into(),
            is_running,
            exit_code: state["ExitCode"]
                .as_i64()
                .filter(|_| !is_running)
                .map(|code| code as i32),
        })
    }

    fn exit_code(&self, ended: &Status, now: &Status) -> Option<i32> {
        if now.start == ended.start {
            return now.exit_code;
        }
        // A restart policy has started it again, which sets the code in its state to 0.
        let container = format!("--filter=container={}", self.id);
        let mut arguments = vec![
            "events",
            "--format={{json .}}",
            &container,
            "--since",
            &ended.start,
            "--until",
            &now.start,
        ];
        arguments.extend(self.cli.is_podman().then_some("--stream=false"));
        first_exit_code(&self.cli.output(&arguments, "").ok()?)
    }

    fn agent(&self, image: &str, capabilities: &[&str], is_inner: bool) -> Result<Command, String> {
        // The log would keep all that the agent sends.
        let mut run = self.cli.command(&[
            "run",
            "--interactive",
            "--rm",
            "--pull=never",
            "--log-driver=none",
        ]);
        run.args(["--user=0", "--entrypoint=partita", "--label=partita=agent"]);
        run.arg(format!("--network=container:{}", self.id));
        run.args(is_inner.then(|| format!("--pid=container:{}", self.id)));
        run.args(
            capabilities
                .iter()
                .map(|capability| format!("--cap-add={capability}")),
        );
        run.args(["--", image, "agent"]);
        Ok(run)
    }

    fn follow_log(&self, since: Option<&Status>) -> Command {
        let from = since.map_or("--tail=0".into(), |status| format!("--since={}", status.start));
        self.cli.command(&["logs", "--follow", &from, &self.id])
    }

    fn keeps_network(&self) -> bool {
        false
    }

    fn end(&self, is_graceful: Option<bool>) -> Result<Child, String> {
        // Unlike a signal from within, neither sets off a restart policy. The time is longer than a fault waits.
        let now = is_graceful
            .map(|is_graceful| format!("{} {}", if is_graceful { "stop -t 20" } else { "kill" }, self.id));
        self.cli.janitor(now.as_deref(), &format!("start {}", self.id))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_container_that_shares_a_namespace_is_refused() {
        let judged = |host: Value| {
            let config = json!({"ExposedPorts": {"2380/tcp": {}, "53/udp": {}}});
            let container = json!({"Id": "0a", "Name": "/db", "State": {"Status": "running"}, "HostConfig": host, "Config": config});
            judge(&container, Cli::new("podman", None), "db")
        };
        for (option, value) in [
            ("NetworkMode", "host"),
            ("NetworkMode", "container:b"),
            ("PidMode", "host"),
            ("PidMode", "container:b"),
        ] {
            assert!(
                judged(json!({option: value})).is_err_and(|why| why.contains("would hit others")),
                "{option}"
            );
        }
        let found = judged(json!({"NetworkMode": "db_default", "AutoRemove": true})).unwrap();
        assert_eq!((found.ports, found.obstacles[0].0), (vec![2380], Access::Restart));
    }

    #[test]
    fn podman_declares_ports_with_the_network() {
        let container = json!({
            "Id": "0a", "Name": "db", "State": {"Status": "running"}, "Config": {"Image": "db"},
            "HostConfig": {"NetworkMode": "bridge", "PidMode": "private"},
            "NetworkSettings": {"Ports": {"2379/tcp": null, "2380/tcp": null}},
        });
        assert_eq!(
            judge(&container, Cli::new("podman", None), "db").unwrap().ports,
            [2379, 2380]
        );
    }

    #[test]
    fn the_exit_code_is_that_of_the_first_crash_and_not_of_a_health_check() {
        let event = |(action, code)| {
            json!({"Action": action, "Actor": {"Attributes": {"exitCode": code}}}).to_string()
        };
        let events = [("exec_die", "0"), ("die", "42"), ("die", "1")].map(event);
        assert_eq!(first_exit_code(&events.join("\n")), Some(42));
        assert_eq!(first_exit_code(&events[0]), None);
        assert_eq!(
            first_exit_code(r#"{"Status": "died", "ContainerExitCode": 3}"#),
            Some(3)
        );
    }
}
