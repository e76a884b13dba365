//! Faults that the user defines by commands, with which Partita can also break a cluster that it did not start.

use std::sync::Arc;

use futures_util::future::join_all;
use partita_generator::faults::PlannedFault;
use partita_target::{BoxFuture, CommandFault};

use super::node_fault::Hit;
use super::{Context, Fault, Injected, Shape, selection};
use crate::cluster::Cluster;
use crate::lab::NetworkKind;
use crate::network::Evidence;

impl Fault for CommandFault {
    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn shapes(&self) -> &'static [Shape] {
        selection::PROCESS_SHAPES
    }

    fn networks(&self) -> &'static [NetworkKind] {
        &[
            NetworkKind::Netns,
            NetworkKind::Switch,
            NetworkKind::Proxy,
            NetworkKind::Attached,
        ]
    }

    fn isolates(&self) -> bool {
        true
    }

    fn inject<'a>(&'a self, context: &'a Context, planned: &'a PlannedFault) -> BoxFuture<'a, Injected> {
        Box::pin(async move {
            let hit = match Hit::aim(self, context, planned).await {
                Ok(hit) => hit,
                Err(skipped) => return *skipped,
            };
            let administrator = context.administrator.as_ref();
            let commands = |&node: &usize| administrator?.commands(self.name, node);
            let commands: Option<Vec<_>> = hit.victims.iter().map(commands).collect();
            let Some(commands) = commands else {
                return hit.skipped("it has no commands");
            };
            let (id, nodes) = (planned.id, hit.victims.clone());
            let work = nodes.iter().copied().zip(commands);
            let work = work.map(|(node, commands)| {
                move |cluster: &Cluster| cluster.inject_by_commands(id, node, commands)
            });
            let evidence = at_once(&context.cluster, work).await;
            let healed = nodes.clone();
            let undo = Box::new(move |context: Context| {
                Box::pin(async move {
                    let work = healed.into_iter();
                    let work = work.map(|node| move |cluster: &Cluster| cluster.heal_by_commands(id, node));
                    at_once(&context.cluster, work).await.into()
                }) as _
            });
            let mut injected = hit.injected(&nodes, evidence, undo);
            injected.effect.nodes_were = format!("hit by `{}`", self.name);
            injected
        })
    }
}

/// Does something to several nodes at once, each in a thread that it may block.
async fn at_once<W>(cluster: &Arc<Cluster>, work: impl Iterator<Item = W>) -> Evidence
where
    W: FnOnce(&Cluster) -> Evidence + Send + 'static,
{
    let tasks = work.map(|work| {
        let cluster = Arc::clone(cluster);
        tokio::task::spawn_blocking(move || work(&cluster))
    });
    let found = join_all(tasks).await.into_iter();
    let found = found.map(|found| found.unwrap_or_else(|panic| Evidence::new(false, panic.to_string())));
    found
        .reduce(Evidence::and)
        .unwrap_or_else(|| Evidence::new(false, "no node was hit".into()))
}
