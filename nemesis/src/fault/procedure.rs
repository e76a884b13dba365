//! What the procedures share that take a cluster back to an earlier state: they stop nodes, run the target's commands, and start the nodes
//! with another command. Each states what it may undo before it does so.

use std::sync::Arc;
use std::time::Duration;

use partita_generator::possible_fault::FaultRole;
use partita_target::ProcedureStep;
use tokio::time::Instant;

use super::admin_interface::{ClusterOperator, Rewinder};
use super::builtin_definition::Builtin;
use super::injection_context::Hit;
use super::kill::Killed;
use super::{Capability, Context, Fault, roles};
use crate::CommandSpec;

pub(super) const REWINDING: Builtin = Builtin {
    roles: &[FaultRole::Rewind],
    needs_real_time: true,
    ..Builtin::PLAIN
};

/// How long a step is repeated that other faults may be in the way of, and how often.
const PATIENCE: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(500);

/// Waits until this fault may begin, and holds others back until the result is dropped. Faults that change members, programs or files at
/// rest may overlap each other, but no procedure that replaces those.
pub(crate) async fn take_turn<'a>(context: &'a Context, fault: &dyn Fault) -> Option<impl Send + use<'a>> {
    let (facts, roles, turn) = (fault.facts(), roles(fault), &context.cluster.procedure_turn);
    let loses_disk = roles.contains(&FaultRole::DiskLoss);
    let replaces_member = loses_disk
        && context
            .operator
            .as_ref()
            .is_some_and(|it| it.replaces_lost_disks());
    // The voters that a demotion leaves must neither be removed nor lose their data.
    if roles.contains(&FaultRole::Rewind) || roles.contains(&FaultRole::Demotion) || replaces_member {
        Some((Some(turn.write().await), None))
    } else if loses_disk
        || roles.contains(&FaultRole::FileDamage)
        || facts.needs == Some(Capability::Members)
        || facts.needs_other_program
    {
        Some((None, Some(turn.read().await)))
    } else {
        None
    }
}

pub(super) struct Procedure<'a> {
    pub(super) context: &'a Context,
    pub(super) operator: &'a dyn ClusterOperator,
    pub(super) rewinder: &'a dyn Rewinder,
}

impl<'a> Procedure<'a> {
    pub(super) fn of(context: &'a Context) -> Result<Procedure<'a>, String> {
        let both = context
            .operator
            .as_deref()
            .and_then(|it| Some((it, it.rewinder()?)));
        let (operator, rewinder) = both.ok_or("the target has no call for it")?;
        Ok(Procedure {
            context,
            operator,
            rewinder,
        })
    }

    /// The node from whose data the cluster is to go on. The error says why the procedure can't begin.
    pub(super) fn source(&self, hit: &Hit<'_>) -> Result<usize, String> {
        self.rewinder.may_begin()?;
        match hit.victims[..] {
            _ if !hit.cluster.unexpected_exits().is_empty() => Err("a node has ended by itself".into()),
            [node] if !hit.cluster.corrupted.has(node) => Ok(node),
            [node] => Err(format!(
                "a fault has damaged the data of {}",
                hit.cluster.name(node)
            )),
            _ => Err("it takes the data of exactly one node".into()),
        }
    }

    /// The error has the command and its output.
    pub(super) async fn run(&self, step: ProcedureStep, node: usize) -> Result<(), String> {
        let (commands, cluster) = (
            self.rewinder.commands(step, node)?,
            Arc::clone(&self.context.cluster),
        );
        let ran =
            tokio::task::spawn_blocking(move || commands.iter().try_for_each(|it| cluster.run_for(node, it)));
        ran.await.map_err(|it| it.to_string())?
    }

    /// Takes a step on the files of a node that has a stand-in. A crash meanwhile could leave half of the result, which no operator would use.
    pub(super) async fn run_on_files(&self, step: ProcedureStep, node: usize) -> Result<(), String> {
        let cluster = &self.context.cluster;
        let stand_in = cluster.status(node).pid();
        self.run(step, node).await?;
        cluster.settle_disk(node);
        match stand_in.is_some() && cluster.status(node).pid() == stand_in {
            true => Ok(()),
            false => Err(format!(
                "another fault has crashed {} meanwhile",
                cluster.name(node)
            )),
        }
    }

    /// Stops these nodes at once, deletes their data, and leaves stand-ins.
    pub(super) async fn park(&self, nodes: &[usize]) -> Result<(), String> {
        Killed::all(&self.context.cluster, nodes)
            .wait(&self.context.cluster)
            .await;
        for &node in nodes {
            patiently(|| self.operator.park(node)).await?;
        }
        Ok(())
    }

    /// Ends a node's stand-in, so that its next start has this command.
    pub(super) async fn release(&self, node: usize, command: CommandSpec) {
        let cluster = &self.context.cluster;
        cluster.set_command(node, command);
        cluster.excuse(node, None);
        Killed::all(cluster, &[node]).wait(cluster).await;
    }
}

pub(super) async fn patiently<T, F: Future<Output = Result<T, String>>>(
    step: impl Fn() -> F,
) -> Result<T, String> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let result = step().await;
        if result.is_ok() || Instant::now() >= deadline {
            return result;
        }
        tokio::time::sleep(PAUSE).await;
    }
}
