//! All nodes but one are lost for good. The survivor is forced to be a cluster of its own, which then grows again.

use std::time::Duration;

use partita_target::ProcedureStep;
use tokio::time::Instant;

use super::admin_interface::acknowledged_leader;
use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::member_changes::{Absence, HEALING, MemberChanges, POLL_INTERVAL, TIMEOUT};
use super::procedure::{Procedure, REWINDING, patiently};
use super::{Capability, Context, graceful_stop, kill};
use crate::CommandSpec;
use crate::fault_evidence::FaultEvidence;
use crate::shape::nodes::{LEADER, ONE};
use crate::shape::shapes;

pub(super) const NEW_CLUSTER: Builtin = Builtin {
    name: "new-cluster",
    summary: "Deletes all nodes but one, and forces that to be a cluster of its own, which may undo the latest writes. Healing adds \
              the others again.",
    nodes_were: "forced to be a cluster of its own",
    shapes: shapes![
        ONE.summary("any node survives"),
        LEADER.summary("the leader survives")
    ],
    least_nodes: 2,
    needs: Some(Capability::Members),
    inject: |hit| Box::pin(inject(hit)),
    ..REWINDING
};

/// A status may lag behind an answer to a client, and a node stores that an entry is committed only along with a later one.
const OVERTAKINGS: u32 = 3;

async fn inject(hit: Hit<'_>) -> Injection {
    let procedure = Procedure::of(hit.context)?;
    let survivor = procedure.source(&hit)?;
    let others = Vec::from_iter((0..hit.cluster.len()).filter(|&it| it != survivor));
    let kept_until = up_to_date_at(hit.context, survivor).await?;
    hit.cluster.may_undo_data()?;
    procedure.rewinder.begin(kept_until);
    if let Err(why) = force(&procedure, survivor, &others).await {
        procedure.rewinder.fail(&why);
        return Err(why);
    }
    let mut evidence = FaultEvidence::new(true, format!("{} were stopped and wiped", hit.names(&others)));
    evidence.add(kill::restart(hit.context.clone(), vec![survivor]).await);
    evidence.add(
        stands_alone(&procedure, survivor, TIMEOUT)
            .await
            .unwrap_or_else(FaultEvidence::uncertain),
    );
    Ok(
        hit.injected(vec![survivor], evidence, move |context, _| async move {
            grow(&context, survivor, others)
                .await
                .unwrap_or_else(FaultEvidence::uncertain)
        }),
    )
}

/// Waits until the survivor has all that was acknowledged before some moment, and returns that. Under one leader, it must repeatedly
/// pass the furthest position of any node.
async fn up_to_date_at(context: &Context, survivor: usize) -> Result<Instant, String> {
    let deadline = Instant::now() + TIMEOUT;
    let (mut since, mut reign, mut goal, mut passed) = (Instant::now(), None, 0, 0);
    while Instant::now() < deadline {
        let (asked, statuses) = (Instant::now(), context.observer.look().await);
        let answers = |name: &str| {
            context
                .cluster
                .find(name)
                .is_some_and(|it| statuses[it].is_some())
        };
        let leader = acknowledged_leader(&statuses).filter(|it| answers(&it.0));
        let furthest = statuses
            .iter()
            .flatten()
            .map(|it| it.commit.max(it.applied))
            .max()
            .unwrap_or(0);
        if leader.is_none() || leader != reign {
            (since, reign, goal, passed) = (asked, leader, furthest, 0);
        } else if statuses[survivor].as_ref().is_some_and(|it| it.applied > goal) {
            (goal, passed) = (furthest, passed + 1);
        }
        if passed == OVERTAKINGS {
            return Ok(since);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Err(format!(
        "the statuses do not show that {} keeps up with a working leader",
        context.cluster.name(survivor)
    ))
}

async fn force(procedure: &Procedure<'_>, survivor: usize, others: &[usize]) -> Result<(), String> {
    let (cluster, forcing) = (
        &procedure.context.cluster,
        procedure.rewinder.member_command(survivor, true)?,
    );
    procedure.park(others).await?;
    cluster.set_command(survivor, CommandSpec::stand_in());
    graceful_stop::stop(cluster, &[survivor]).await;
    patiently(|| async move {
        cluster
            .restart_in_turn(survivor)
            .await
            .map_err(|it| it.to_string())?;
        procedure.run_on_files(ProcedureStep::Force, survivor).await
    })
    .await?;
    procedure.rewinder.end(others);
    procedure.release(survivor, forcing).await;
    Ok(())
}

/// Waits until the survivor leads itself alone. Up to then, each of its restarts forces it anew.
async fn stands_alone(
    procedure: &Procedure<'_>,
    survivor: usize,
    limit: Duration,
) -> Result<FaultEvidence, String> {
    let (cluster, deadline) = (&procedure.context.cluster, Instant::now() + limit);
    let name = cluster.name(survivor);
    while Instant::now() < deadline && cluster.unexpected_exits().is_empty() {
        let status = procedure.context.observer.look().await.swap_remove(survivor);
        if status
            .is_some_and(|it| it.leader.as_deref() == Some(name) && it.members.is_some_and(|it| it == [name]))
        {
            cluster.set_command(survivor, procedure.rewinder.member_command(survivor, false)?);
            return Ok(FaultEvidence::new(
                true,
                format!("{name} leads, and lists only itself"),
            ));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Err(format!("{name} does not say that it leads a cluster of its own"))
}

async fn grow(context: &Context, survivor: usize, others: Vec<usize>) -> Result<FaultEvidence, String> {
    let procedure = Procedure::of(context)?;
    stands_alone(&procedure, survivor, HEALING).await?;
    let mut changes = MemberChanges::new(context, procedure.operator);
    changes.rejoin.in_turn = true;
    changes.absent = others.iter().map(|&it| (it, Absence::Parked)).collect();
    changes
        .add_all(Instant::now() + HEALING * others.len() as u32)
        .await;
    Ok(changes.evidence)
}
