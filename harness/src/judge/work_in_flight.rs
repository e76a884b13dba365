//! What became of an application's work in flight, and what that means for the final reads.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::judge::late_work::Work;

/// The fact of a run that has [`Work::InDoubt`].
pub(crate) const NOT_SETTLED: &str = "not settled";
/// The fact of a run that says why what its last reads lack may only be late.
pub(crate) const NOT_CONVERGED: &str = "not converged";

/// A stored plan does not see a change to the user's own file.
pub(crate) const RAISE_LIMIT: &str = "raise [cluster] recovery_limit in your definition, and to repeat this run also in the definition.toml beside its plan.toml";

/// What became of the work that was in flight after the recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Settling {
    /// It was done within the recovery limit.
    InTime(Duration),
    /// It was done without help, but took longer.
    Late(Duration),
    /// It was gone after a restart: promptly, or so much later that a timer may have done it.
    Restarted {
        restart: Restart,
        took: Duration,
        is_prompt: bool,
    },
    /// It was still there when the waiting ended.
    Pending {
        waited: Duration,
        /// What `settle` said last.
        last: String,
        restart: Option<Restart>,
    },
    /// The nodes had not recovered.
    NotAwaited,
    /// When the final reads were repeated so much later, they showed work that they had missed.
    ReadTooEarly(Duration),
    /// There is no `settle`. The final reads were repeated for so long, and missed no less.
    StillMissing(Duration),
}

/// A restart of the application's own programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restart {
    pub(crate) nodes: Vec<String>,
    /// For how long nothing had moved, and what `settle` said meanwhile.
    pub(crate) standstill: Duration,
    pub(crate) last: String,
}

/// In whole seconds, but at least one.
pub(crate) fn seconds(time: Duration) -> String {
    format!("{:.0} s", time.as_secs_f64().max(1.0))
}

impl Settling {
    /// What it means for the final reads.
    pub(crate) fn work(&self) -> Work {
        let more_time = format!("If the work only needs more time, {RAISE_LIMIT}");
        match self {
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
}
