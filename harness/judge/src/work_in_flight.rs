//! What an application's work in flight means for the final reads.

use std::time::Duration;

use partita_stored_run::evidence::{Recovery, Settling};

use crate::late_work::{FinalReads, Work};

/// A stored plan does not see a change to the user's own file.
pub(crate) const RAISE_LIMIT: &str = "raise [cluster] recovery_limit in your definition, and to repeat this run also in the definition.toml beside its plan.toml";

/// In whole seconds, but at least one.
pub(crate) fn seconds(time: Duration) -> String {
    format!("{:.0} s", time.as_secs_f64().max(1.0))
}

/// What is known of the work in flight at the final reads.
pub(crate) fn at_final_reads(recovery: &Recovery) -> Option<FinalReads> {
    Some(FinalReads {
        began_ns: recovery.final_reads_began,
        work: work(recovery.settling.as_ref()?),
    })
}

pub(crate) fn work(settling: &Settling) -> Work {
    let more_time = format!("If the work only needs more time, {RAISE_LIMIT}");
    match settling {
        Settling::InDoubt(why) => Work::InDoubt(why.clone()),
        Settling::InTime(_) | Settling::Late(_) => Work::Done("`settle` showed no work in flight".into()),
        Settling::StillMissing(waited) => Work::Done(format!(
            "it was still missing {} later. With [cluster] settle, a run need not wait so long",
            seconds(*waited)
        )),
        Settling::Restarted { restart, took, .. } => Work::InDoubt(format!(
            "the work stood still for {} ({}). Partita then restarted {}, and the backlog was gone within {}. {more_time}",
            seconds(restart.standstill),
            restart.last,
            restart.nodes.join(", "),
            seconds(*took),
        )),
        Settling::Pending {
            waited,
            last,
            restart,
        } => {
            let restart = restart.as_ref();
            let restart = restart.map(|it| format!(" and a restart of {}", it.nodes.join(", ")));
            let (waited, restart) = (seconds(*waited), restart.unwrap_or_default());
            Work::InDoubt(format!(
                "the work had not settled after {waited}{restart} ({last}). {more_time}"
            ))
        }
        Settling::NotAwaited => {
            Work::InDoubt("the work was not waited for, since the nodes had not recovered".into())
        }
        Settling::ReadTooEarly(after) => Work::InDoubt(format!(
            "the reads came too early, since more work was done {} later. Say in [cluster] settle how to wait for it",
            seconds(*after)
        )),
    }
}
