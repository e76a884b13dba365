//! One call to the disk fails, or a write stores only a part. The node goes on, and is restarted later.
//!
//! The restart belongs to the fault, because a correct store may refuse all writes from the error until then.

use partita_generator::failpoints;
use partita_generator::possible_fault::FaultRole;
use partita_generator::random;
use rand::RngExt as _;

use super::builtin_definition::Builtin;
use super::disk_call_trigger::now;
use super::injection_context::{ExplicitVictims, Hit, Injection};
use super::kill::{self, Killed};
use super::power_cut::{POWER_CUT, STRICT_POWER_CUT, cut_power, loss};
use super::{Allowed, Category, Context, Setting, graceful_stop};
use crate::disk::{DiskSupport, Extent, Failure, FileCall, IoError};
use crate::fault_evidence::FaultEvidence;

pub(super) const FAILED_CALL: Builtin = Builtin {
    name: "failed-call",
    summary: "Fails the one call to the disk at its failpoint, or lets that write store only a part. A server may exit because \
              of it. Healing restarts it.",
    nodes_were: "given a failed call to the disk",
    needs_disk: Some(DiskSupport::Everything),
    is_harsh: true,
    category: Category::Disk,
    roles: &[FaultRole::FailedCall],
    settings: &[HOW, THEN],
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

const HOW: Setting = Setting {
    name: "how",
    summary: "what a write does: it fails, it stores a part and says so, or the next write then fails too",
    allowed: Allowed::Word(&[ERROR, SHORT, SHORT_THEN_ERROR]),
};
const ERROR: &str = "error";
const SHORT: &str = "short";
const SHORT_THEN_ERROR: &str = "short-then-error";

const THEN: Setting = Setting {
    name: failpoints::THEN,
    summary: "how the node is ended before its restart; by default it is killed",
    allowed: Allowed::Word(&[
        kill::KILL.name,
        POWER_CUT.name,
        graceful_stop::STOP.name,
        STRICT_POWER_CUT.name,
    ]),
};

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, id, rng) = (hit.cluster, hit.id, &mut random(hit.seed, "failure"));
    let drawn = [ERROR, SHORT, SHORT_THEN_ERROR][rng.random_range(0..3)];
    let how = hit.settings.text(HOW.name).unwrap_or(drawn);
    let share = rng.random();
    let failure = Failure {
        error: if how == SHORT_THEN_ERROR {
            IoError::NoSpace
        } else {
            IoError::Io
        },
        share: (how != ERROR).then_some(share),
        fails_rest: how == SHORT_THEN_ERROR,
    };
    let (mut nodes, mut evidence, mut what) = (Vec::new(), FaultEvidence::default(), "");
    for node in hit.running()? {
        let Some(call) = cluster.node(node).fail_held_call(id, failure) else {
            continue;
        };
        // The call is still held, so the node can't have exited yet.
        cluster
            .node(node)
            .expect_deliberate_exit(id, "a call to its disk had failed".into());
        what = match (call, how) {
            (FileCall::Write, SHORT) => "it stores only a part, or fails if it is too small for that",
            (FileCall::Write, SHORT_THEN_ERROR) => "it stores at most a part, and the rest gets ENOSPC",
            (_, SHORT_THEN_ERROR) => "it gets ENOSPC",
            _ => "it gets EIO",
        };
        evidence.check(true, format!("{} is held in that call", cluster.name(node)));
        nodes.push((node, cluster.status(node).pid()));
    }
    if nodes.is_empty() {
        return Err("no node was held in the call any more".into());
    }
    let then = hit.settings.text(THEN.name).unwrap_or(kill::KILL.name).to_owned();
    let extent = loss(&then, hit.seed, true);
    let injected = hit.injected(
        nodes.iter().map(|it| it.0).collect(),
        evidence,
        move |context, _| async move {
            let mut evidence = FaultEvidence::default();
            for (node, pid) in nodes {
                evidence = evidence.and(restart(&context, id, node, pid, &then, extent).await);
            }
            evidence
        },
    );
    Ok(injected.detailed(what))
}

/// Ends the node as `then` says, unless it has exited, and starts it again. `pid` is the process whose call failed.
async fn restart(
    context: &Context,
    id: u64,
    node: usize,
    pid: Option<i32>,
    then: &str,
    extent: Option<Extent>,
) -> FaultEvidence {
    let cluster = &*context.cluster;
    let planned = now(POWER_CUT.name, cluster.name(node), id, 0);
    let is_same =
        cluster.status(node).pid().is_none_or(|now| Some(now) == pid) && !kill::is_kept_down(cluster, node);
    let aimed = Hit::aim(&POWER_CUT, None, ExplicitVictims::Node, context, &planned).await;
    if let Some((hit, extent)) = aimed.ok().zip(extent).filter(|_| is_same) {
        let cut = cut_power(&hit, vec![node], move |_| extent).await;
        cluster.node(node).expect_exit(id, None);
        let evidence = FaultEvidence::new(true, format!("its power was cut: {}", cut.evidence));
        let healed = cut.heal(context).await.into_iter();
        return healed.fold(evidence, |all, it| {
            all.and(FaultEvidence::new(
                it.outcome == partita_history::FaultOutcome::Confirmed,
                it.evidence,
            ))
        });
    }
    let is_ours = !kill::is_kept_down(cluster, node);
    let mut evidence = FaultEvidence::default();
    if then == graceful_stop::STOP.name {
        // A store that has had an error need not manage a clean close.
        evidence.note(graceful_stop::stop(cluster, &[node]).await.to_string());
    }
    evidence.note(Killed::all(cluster, &[node]).wait(cluster).await.to_string());
    // After a failed fsync, a new process reads pages that the disk lacks, and no call tells it so. Hardly any store survives a later
    // power cut then, and none promises to. So the pages reach the disk after all.
    cluster.node(node).settle_disk();
    cluster.node(node).expect_exit(id, None);
    evidence.and(kill::restart(context.clone(), Vec::from_iter(is_ours.then_some(node))).await)
}
