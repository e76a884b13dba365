//! What a fault waits for once it is due: the `when` of a schedule.

use anyhow::{Context, bail};
use partita_generator::faults::When;
use partita_generator::healing::Healing;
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
        if Healing::of(settings).is_some()
            && !(self.clock == super::Clock::Real && self.target.facts().has_leader)
        {
            bail!(
                "a schedule can wait for a catch-up only in real time, and if the target has a leader: leave out `healing`"
            );
        }
        if let Some(event) = Milestone::awaited(settings).filter(|it| it.is_event()) {
            self.check_event(event)?;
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

    /// Refuses an event that nothing would tell of.
    fn check_event(&self, event: Milestone) -> anyhow::Result<()> {
        let (facts, name) = (self.target.facts(), event.name());
        if self.clock != super::Clock::Real {
            bail!(
                "when = \"{name}\": the nodes' events are followed only in real time: leave out --virtual-time"
            );
        }
        let in_files = |line: Option<&str>| self.placement.is_local() && (self.has_trace || line.is_some());
        let (is_told, source) = match event {
            Milestone::Candidate => (in_files(facts.event_logs.candidate), "a trace or `candidate_log`"),
            Milestone::Voted => (in_files(facts.event_logs.vote), "a trace or `vote_log`"),
            Milestone::Truncated => (
                in_files(facts.event_logs.truncation),
                "a trace or `truncation_log`",
            ),
            _ => (facts.has_leader, "a status that names the leader"),
        };
        if !is_told {
            bail!(
                "when = \"{name}\": target `{}` does not tell of that here: it takes {source}, and files are followed only on this \
                 machine (docs/reference/schedules.md)",
                self.target.name()
            );
        }
        Ok(())
    }
}
