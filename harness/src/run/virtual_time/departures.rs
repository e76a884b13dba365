//! The calls that virtual time has refused or faked during a run, and what they mean for its verdict.

use std::collections::BTreeMap;

use anyhow::anyhow;
use partita_nemesis::Cluster;

use crate::verdict;

/// Each as a clause.
#[derive(Clone, Debug, Default)]
pub(crate) struct Departures {
    doubtful: Vec<String>,
    /// Runtimes make these calls for any program.
    routine: Vec<String>,
}

impl Departures {
    pub(crate) fn of(cluster: &Cluster) -> Departures {
        let mut callers = BTreeMap::<_, Vec<_>>::new();
        for (caller, departure) in cluster.departures() {
            let what = match departure.error {
                Some(error) => format!("refused {} with {error:?}", departure.call),
                None => format!("faked {}", departure.call),
            };
            callers
                .entry((departure.is_routine, what))
                .or_default()
                .push(caller);
        }
        let mut all = Departures::default();
        for ((is_routine, what), callers) in callers {
            let list = if is_routine {
                &mut all.routine
            } else {
                &mut all.doubtful
            };
            list.push(format!("{what} ({})", callers.join(", ")));
        }
        all
    }

    /// Whether a violation counts only if real time shows it too.
    pub(crate) fn cast_doubt(&self) -> bool {
        !self.doubtful.is_empty()
    }

    pub(crate) fn describe(&self) -> Option<String> {
        let parts = [
            (&self.doubtful, ""),
            (&self.routine, ", which programs usually do without"),
        ];
        let parts = parts.iter().filter(|(list, _)| !list.is_empty());
        let parts = Vec::from_iter(parts.map(|(list, end)| list.join(", ") + end));
        (!parts.is_empty()).then(|| format!("virtual time {}", parts.join(". It also ")))
    }

    /// Names them in the error that has ended the run.
    pub(crate) fn add_to(&self, error: anyhow::Error) -> anyhow::Error {
        match self.describe() {
            Some(text) => anyhow!(
                "{}\nUnlike Linux, {text}. A run without --virtual-time shows whether that is the cause",
                verdict::with_causes(&error).trim_end()
            ),
            None => error,
        }
    }

    pub(crate) fn doubt(&self) -> partita_stored_run::evidence::Doubt {
        partita_stored_run::evidence::Doubt::UnlikeLinux(self.doubtful.join(", "))
    }
}
