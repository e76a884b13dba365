//! Runs what a definition has besides its nodes: builds, the `setup` of each node, and jobs.

use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use partita_target::Stages;

use super::DefinedTarget;
use super::spawn_command::{CommandSpec, spawn};
use super::validated::{NodeSpec, RoleSpec};
use crate::server_launcher_common::process;
use crate::{BoxFuture, Node, Target};

impl DefinedTarget {
    /// Writes the `files` of a node, and runs its `setup`.
    pub(super) fn set_up_node(
        &self,
        role: &RoleSpec,
        node_spec: &NodeSpec,
        cluster: &[Node],
        node: &Node,
    ) -> io::Result<()> {
        for (name, text) in &node_spec.files {
            let path = self.data(node).join(name);
            if let Some(folder) = path.parent() {
                std::fs::create_dir_all(folder)?;
            }
            std::fs::write(path, self.text(text, cluster, node))?;
        }
        match &node_spec.setup {
            Some(_) if self.state.is_built && self.definition.build_command(node_spec).is_some() => Ok(()),
            Some(setup) => {
                let mut command = self.command_in(node_spec, setup, cluster, node);
                command.words = self.as_user(role, command.words);
                set_up(&command, self.facts().start_limit)
            }
            None => Ok(()),
        }
    }

    async fn job(&self, cluster: &[Node], role: usize, folder: &Path) -> io::Result<ExitStatus> {
        // The environment that it shares with the servers may name a node's address.
        let nowhere = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let node = &Node {
            name: self.facts().roles[role].name.to_owned(),
            peer_listen: nowhere,
            client_listen: nowhere,
            peer: nowhere,
            client: nowhere,
            control: nowhere,
        };
        let (role, data) = (&self.definition.roles[role], folder.join("data"));
        self.attach(node, &data);
        if !data.exists() {
            std::fs::create_dir_all(&data)?;
            let is_set_up = self.set_up_node(role, &role.plain, cluster, node);
            // The next try must not take it for done.
            is_set_up.inspect_err(|_| drop(std::fs::remove_dir_all(&data)))?;
        }
        let mut spec = self.command_in(&role.plain, &role.plain.command, cluster, node);
        spec.words = self.as_user(role, spec.words);
        let log = File::options()
            .create(true)
            .append(true)
            .open(folder.join("node.log"))?;
        let mut command = spec.command();
        command.stdout(log.try_clone()?).stderr(log);
        let mut child =
            spawn(command).map_err(|error| io::Error::other(format!("`{}`: {error}", spec.words[0])))?;
        child.wait().await
    }
}

impl Stages for DefinedTarget {
    fn build(&self) -> io::Result<()> {
        let roles = self.definition.roles.iter();
        let specs = [&self.definition.roles[0].first]
            .into_iter()
            .chain(roles.map(|role| &role.plain));
        let mut commands = Vec::from_iter(specs.filter_map(|spec| self.definition.build_command(spec)));
        commands.dedup_by(|a, b| a.words == b.words);
        let limit = self.facts().start_limit;
        commands.iter().try_for_each(|command| set_up(command, limit))
    }

    fn run_job<'a>(
        &'a self,
        cluster: &'a [Node],
        role: usize,
        folder: &'a Path,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            match self.job(cluster, role, folder).await {
                Ok(status) if status.success() => Ok(()),
                Ok(status) => Err(format!("ended with {status}")),
                Err(error) => Err(format!("can't be run: {error}")),
            }
        })
    }

    fn settle<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
    ) -> Option<BoxFuture<'a, Result<(), String>>> {
        (!self.definition.settle.is_empty()).then(|| Box::pin(self.is_settled(cluster, source)) as _)
    }

    fn after_lost_majority<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
    ) -> Option<BoxFuture<'a, Result<(), String>>> {
        (!self.definition.after_lost_majority.is_empty()).then(|| Box::pin(self.repair(cluster, source)) as _)
    }
}

/// Runs what a node needs before its first start.
fn set_up(command_spec: &CommandSpec, limit: Duration) -> io::Result<()> {
    let name = command_spec.words.join(" ");
    let wrong = |what: String| io::Error::other(format!("`{name}` {what}"));
    let mut child = process(&command_spec.words)
        .envs(&command_spec.environment)
        .current_dir(&command_spec.folder)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .spawn()
        .map_err(|error| wrong(format!("can't be run: {error}")))?;
    let deadline = Instant::now() + limit;
    loop {
        match child.try_wait()? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(wrong(format!("ended with {status}"))),
            None if Instant::now() > deadline => {
                child.kill()?;
                child.wait()?;
                return Err(wrong(format!("took longer than {} s", limit.as_secs())));
            }
            None => std::thread::sleep(Duration::from_millis(5)),
        }
    }
}
