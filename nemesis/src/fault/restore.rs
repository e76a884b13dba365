//! A backup is taken under load, and later the cluster is restored from it.

use partita_target::ProcedureStep;
use tokio::time::Instant;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::procedure::{Procedure, REWINDING, patiently};
use super::{Context, kill};
use crate::fault_evidence::FaultEvidence;
use crate::sandbox::NetworkKind;
use crate::shape::nodes::ONE;
use crate::shape::shapes;

pub(super) const RESTORE: Builtin = Builtin {
    name: "restore",
    summary: "Takes a backup under load. Healing restores the cluster from it, which may undo the later writes.",
    shapes: shapes![ONE.summary("a backup of the leader, or of any node if none leads")],
    networks: &[
        NetworkKind::Netns,
        NetworkKind::Switch,
        NetworkKind::Proxy,
        NetworkKind::Attached,
    ],
    inject: |hit| Box::pin(inject(hit)),
    ..REWINDING
};

async fn inject(mut hit: Hit<'_>) -> Injection {
    // Many systems back up whatever the node has that is asked.
    if hit.shape == ONE.shape.name && !hit.leaders.is_empty() {
        hit.victims = hit.leaders[..1].to_vec();
    }
    let procedure = Procedure::of(hit.context)?;
    let node = procedure.source(&hit)?;
    let (name, began, process) = (
        hit.cluster.name(node),
        Instant::now(),
        hit.cluster.status(node).pid(),
    );
    procedure.run(ProcedureStep::Backup, node).await?;
    if hit.cluster.status(node).pid() != process {
        return Err(format!("{name} did not run throughout its backup"));
    }
    let evidence = FaultEvidence::new(
        true,
        format!("the backup of {name} took {} ms", began.elapsed().as_millis()),
    );
    let injected = hit.injected(vec![node], evidence, move |context, _| async move {
        heal(&context, node, began)
            .await
            .unwrap_or_else(FaultEvidence::uncertain)
    });
    Ok(injected.detailed("a backup, from which healing restores the cluster"))
}

async fn heal(context: &Context, source: usize, backup_began: Instant) -> Result<FaultEvidence, String> {
    if let Err(why) = context.cluster.may_undo_data() {
        return Ok(FaultEvidence::skipped(&format!(
            "the backup was not restored: {why}"
        )));
    }
    let (procedure, all) = (Procedure::of(context)?, Vec::from_iter(0..context.cluster.len()));
    let rewinder = procedure.rewinder;
    rewinder.begin(backup_began);
    if rewinder.restores_online() {
        // One that has failed may still take effect, so it is neither repeated nor ever over.
        procedure.run(ProcedureStep::Restore, source).await?;
        rewinder.end(&[]);
        return Ok(FaultEvidence::new(true, "the running cluster was restored"));
    }
    replace_data(&procedure, &all)
        .await
        .inspect_err(|why| rewinder.fail(why))?;
    Ok(
        FaultEvidence::new(true, "all nodes were stopped, emptied and restored")
            .and(kill::restart(context.clone(), all).await),
    )
}

async fn replace_data(procedure: &Procedure<'_>, all: &[usize]) -> Result<(), String> {
    let commands: Vec<_> = all
        .iter()
        .map(|&it| procedure.rewinder.member_command(it, false))
        .collect::<Result<_, _>>()?;
    procedure.park(all).await?;
    for &node in all {
        patiently(|| async move {
            procedure.operator.park(node).await?;
            procedure.run_on_files(ProcedureStep::Restore, node).await
        })
        .await?;
    }
    procedure.rewinder.end(&[]);
    for (node, command) in commands.into_iter().enumerate() {
        procedure.release(node, command).await;
    }
    Ok(())
}
