//! What a fault waits for once it is due: the `when` of a schedule.

use anyhow::{Context, bail};
use partita_generator::faults::When;
use partita_generator::milestone::Milestone;
use partita_generator::settings::Settings;
use partita_nemesis::event::Event;
use partita_nemesis::fault::Failpoint;

use super::nemesis::Constraints;
use super::schedule_syntax::Condition;

/// The `when` and the settings of a planned fault. It has its failpoint among its settings.
pub(super) fn as_planned(condition: Option<&Condition>, settings: &Settings) -> (Option<When>, Settings) {
    match condition {
        None => (None, settings.clone()),
        Some(Condition::State(when)) => (Some(when.clone()), settings.clone()),
        Some(Condition::Milestone(name)) => (
            None,
            super::failpoints::with_word(settings, Milestone::SETTING, name.clone()),
        ),
        Some(Condition::Failpoint(text)) => (None, super::failpoints::with(settings, text.clone())),
    }
}

impl Constraints<'_> {
    /// Refuses a condition that can never hold.
    pub(super) fn check_condition(&self, when: Option<&When>, settings: &Settings) -> anyhow::Result<()> {
        if when == Some(&When::Leader) && !self.target.facts().has_leader {
            bail!("when = \"leader\": target `{}` has no leader", self.target.name());
        }
        if Event::of(settings).is_some_and(|it| it.is_message()) && self.clock != super::Clock::Supervised {
            bail!(
                "a fault can wait for a request or a reply only of servers in virtual time: add --virtual-time, or leave out `event`"
            );
        }
        let Some(failpoint) = Failpoint::of(settings) else {
            return Ok(());
        };
        if self.placement.is_attached() {
            bail!("a failpoint needs nodes that Partita starts, on its own disks: leave it out");
        }
        if let Some(cause) = failpoint.cause() {
            let possible = self.kinds(&[cause.to_owned()]);
            possible.with_context(|| format!("`during {cause}`"))?;
        }
        Ok(())
    }
}
