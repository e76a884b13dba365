//! Shared by the faults that make calls to a disk fail or wait.

use std::time::Duration;

use super::injection_context::{Hit, Injection};
use super::{Allowed, Setting, kill};
use crate::disk::{FilePattern, Hits, IoFault};
use crate::fault_evidence::FaultEvidence;

/// How long to wait until the fault hits a call.
const TIMEOUT: Duration = Duration::from_millis(1_500);

pub(super) const FILES: Setting = Setting {
    name: "files",
    summary: "which files are affected",
    allowed: Allowed::Paths,
};

/// How an I/O fault is reported.
pub(super) struct Description {
    /// What it does: "each fsync takes 20 ms longer".
    pub(super) what: String,
    /// The calls that it hit, after their number: "fsyncs held up".
    pub(super) calls: &'static str,
    /// Why a server may exit because of it: "its disk was full". `None` if it may not.
    pub(super) exit_reason: Option<&'static str>,
}

pub(super) async fn inject(hit: Hit<'_>, io_fault: IoFault, description: Description) -> Injection {
    let Description {
        what,
        calls,
        exit_reason,
    } = description;
    let (cluster, id, nodes) = (hit.cluster, hit.id, hit.running()?);
    let files = hit.settings.text(FILES.name).map(FilePattern::new);
    let exit_reason = exit_reason.map(str::to_owned);
    for node in nodes.iter().map(|&node| cluster.node(node)) {
        node.begin_io_fault(id, io_fault, files.clone(), exit_reason.clone());
    }
    let hits = cluster.on_each(&nodes, move |_, node| node.wait_for_io_fault(id, TIMEOUT));
    let check = |(&node, hits): (&usize, Hits)| {
        FaultEvidence::new(hits.calls > 0, count(cluster.name(node), hits, calls))
    };
    let evidence = nodes.iter().zip(hits.await).map(check).collect();
    let injected = hit.injected(nodes, evidence, move |context, nodes| async move {
        let mut evidence = FaultEvidence::default();
        for &node in &nodes {
            let hits = context.cluster.node(node).end_io_fault(id, exit_reason.clone());
            evidence.note(format!(
                "{} in all",
                count(context.cluster.name(node), hits, calls)
            ));
        }
        evidence.and(kill::restart_exited(context, nodes).await)
    });
    Ok(injected.detailed(&(what + &FilePattern::suffix(files.as_ref()))))
}

fn count(name: &str, hits: Hits, calls: &str) -> String {
    let mut text = format!("{name}: {} {calls}", hits.calls);
    if hits.over > 0 {
        text.push_str(&format!(", the longest for {} ms", hits.longest.as_millis()));
    }
    text
}
