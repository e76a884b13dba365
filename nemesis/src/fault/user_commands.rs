//! Faults that the user defines by commands, with which Partita can also break a cluster that it did not start.

use std::sync::Arc;

use futures_util::future::join_all;
use partita_generator::faults::PlannedFault;
use partita_target::{BoxFuture, CommandFault};

use super::injection_context::{ExplicitVictims, Hit, Injection};
use super::{Category, Context, Fault, FaultFacts, Injected, Shape};
use crate::cluster::Cluster;
use crate::fault_evidence::FaultEvidence;
use crate::sandbox::NetworkKind;
use crate::shape::nodes;

impl Fault for CommandFault {
    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn shapes(&self) -> &'static [Shape] {
        nodes::PROCESS.listed
    }

    fn facts(&self) -> FaultFacts {
        FaultFacts {
            category: Category::by_name(self.name),
            networks: &[
                NetworkKind::Netns,
                NetworkKind::Switch,
                NetworkKind::Proxy,
                NetworkKind::Attached,
            ],
            isolates: true,
            ..FaultFacts::default()
        }
    }

    fn inject<'a>(&'a self, context: &'a Context, planned: &'a PlannedFault) -> BoxFuture<'a, Injected> {
        Box::pin(async move {
            let injection = inject(self, context, planned).await;
            injection.unwrap_or_else(|why| Injected::skipped(&planned.shape, why))
        })
    }
}

async fn inject(fault: &CommandFault, context: &Context, planned: &PlannedFault) -> Injection {
    let hit = Hit::aim(fault, None, ExplicitVictims::Node, context, planned).await?;
    let (id, operator) = (hit.id, context.operator.as_ref());
    let work = |&node: &usize| {
        let commands = operator?.commands(fault.name, node)?;
        Some(move |cluster: &Cluster| cluster.inject_by_commands(id, node, commands))
    };
    let work: Option<Vec<_>> = hit.victims.iter().map(work).collect();
    let evidence = at_once(&context.cluster, work.ok_or("it has no commands")?).await;
    let mut injected = hit.injected(hit.victims.clone(), evidence, move |context, nodes| async move {
        let work = |node| move |cluster: &Cluster| cluster.heal_by_commands(id, node);
        at_once(&context.cluster, nodes.into_iter().map(work).collect()).await
    });
    injected.effect.nodes_were = format!("hit by `{}`", fault.name);
    Ok(injected)
}

/// Does something to several nodes at once, each in a thread that it may block.
async fn at_once<W>(cluster: &Arc<Cluster>, work: Vec<W>) -> FaultEvidence
where
    W: FnOnce(&Cluster) -> FaultEvidence + Send + 'static,
{
    let tasks = work.into_iter().map(|work| {
        let cluster = Arc::clone(cluster);
        tokio::task::spawn_blocking(move || work(&cluster))
    });
    let found = join_all(tasks).await.into_iter();
    let found = found.map(|found| found.unwrap_or_else(|panic| FaultEvidence::uncertain(panic.to_string())));
    found
        .reduce(FaultEvidence::and)
        .unwrap_or_else(|| FaultEvidence::uncertain("no node was hit"))
}
