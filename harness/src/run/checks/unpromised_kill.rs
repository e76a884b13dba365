//! Notes an [`UnpromisedKill`], and takes back what the checks of the nodes may have found because of it.

use std::path::Path;

use partita_nemesis::Cluster;

use crate::check::circumstances::UnpromisedKill;
use crate::plan::Plan;
use crate::run::observe::controller_observations::Observations;
use crate::verdict::{CheckKind, Doubt};

/// Call it when no node will be stopped any more.
pub(crate) fn note(
    plan: &Plan,
    directory: &Path,
    cluster: &Cluster,
    observed: &mut Observations,
) -> anyhow::Result<()> {
    let mut killed = cluster.killed_overdue().into_iter();
    let Some(((node, at), began)) = killed.find(|it| plan.must_not_kill(it.0)).zip(observed.began) else {
        return Ok(());
    };
    observed.fact("killed at a slow stop", cluster.name(node));
    observed.circumstances.unpromised_kill = Some(UnpromisedKill {
        node: cluster.name(node).to_owned(),
        time: at.saturating_duration_since(began).as_nanos().try_into()?,
    });
    observed.circumstances.write(directory)
}

/// It concerns each violation that is not known to have come first.
pub(super) fn doubt(observed: &Observations) -> Option<Doubt> {
    let known = &observed.circumstances;
    let kill = known.unpromised_kill.as_ref()?;
    let times = [
        (CheckKind::Processes, observed.first_exit),
        (CheckKind::Assertions, observed.assertion_failed_ns),
        (
            CheckKind::Logs,
            known.logged_errors.first().and_then(|it| it.time),
        ),
    ];
    let earlier = times
        .into_iter()
        .filter(|it| it.1.is_some_and(|time| time < kill.time));
    Some(Doubt::UnpromisedKill {
        preface: kill.may_explain(""),
        earlier: earlier.map(|it| it.0).collect(),
    })
}
