//! What a fault waits for once it is due: the `when` of a schedule.

use anyhow::{Context, bail};
use partita_generator::faults::When;
use partita_generator::settings::{Settings, Value};
use partita_nemesis::fault::Failpoint;
use partita_nemesis::sandbox::NetworkChoice;
use serde::{Deserialize, Serialize};

use super::nemesis::Constraints;

/// The `when` of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, try_from = "String")]
pub(super) enum Condition {
    State(When),
    Failpoint(String),
}

impl TryFrom<String> for Condition {
    type Error = String;

    fn try_from(text: String) -> Result<Condition, String> {
        if text.starts_with("before") || text.starts_with("after") {
            return text.parse::<Failpoint>().map(|_| Condition::Failpoint(text));
        }
        let unknown = |error| format!("{error}, and failpoints, as in \"before write of *.wal\"");
        text.parse().map(Condition::State).map_err(unknown)
    }
}

/// The `when` and the settings of a planned fault. It has its failpoint among its settings.
pub(super) fn as_planned(condition: Option<&Condition>, settings: &Settings) -> (Option<When>, Settings) {
    match condition {
        None => (None, settings.clone()),
        Some(Condition::State(when)) => (Some(when.clone()), settings.clone()),
        Some(Condition::Failpoint(text)) => {
            let settings = settings.iter().map(|(name, value)| (name, value.clone()));
            let failpoint = (Failpoint::SETTING, Value::Text(text.clone()));
            (None, settings.chain([failpoint]).collect())
        }
    }
}

impl Constraints<'_> {
    /// Refuses a condition that can never hold.
    pub(super) fn check_condition(&self, when: Option<&When>, settings: &Settings) -> anyhow::Result<()> {
        if when == Some(&When::Leader) && !self.target.has_leader() {
            bail!("when = \"leader\": target `{}` has no leader", self.target.name());
        }
        let Some(failpoint) = Failpoint::of(settings) else {
            return Ok(());
        };
        if self.network == NetworkChoice::Attached {
            bail!("a failpoint needs nodes that Partita starts, on its own disks: leave it out");
        }
        if let Some(cause) = failpoint.cause() {
            let possible = self.kinds(&[cause.to_owned()]);
            possible.with_context(|| format!("`during {cause}`"))?;
        }
        Ok(())
    }
}
