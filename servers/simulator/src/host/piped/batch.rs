//! Closes a batch of commands, and takes its effects.

use super::Piped;
use crate::cluster::Cluster;
use crate::event_queue::TICK;
use crate::host::effect::Effect;
use crate::run_result::Violation;
use crate::trace::shortened;

impl Piped<'_> {
    /// The batch that was closed last, until its effects are taken.
    pub(crate) fn batch(&self) -> &str {
        &self.transcript.0[self.exchanged..]
    }
}

impl Cluster<Piped<'_>> {
    /// # Errors
    /// What has gone wrong in a [flush](Cluster::flush) since the last batch.
    pub(crate) fn close_batch(&mut self) -> Result<(), Violation> {
        let (host, now) = (&mut self.host, self.now);
        if let Some(failure) = host.failure.take() {
            return Err(failure);
        }
        host.flushed_at = [host.flushed_at[1], now];
        let mut digits = itoa::Buffer::new();
        (host.transcript.0).extend(["time ", digits.format(now), "\n", &host.commands, "flush\n"]);
        host.commands.clear();
        host.due = (now + 1).next_multiple_of(TICK);
        Ok(())
    }

    /// Takes the lines with which the host has answered the batch. Unless it `is_done`, it has ended or hangs.
    pub(crate) fn take_effects(&mut self, effects: &str, is_done: bool) -> Result<(), Violation> {
        self.host.transcript.0.push_str(effects);
        self.host.exchanged = self.host.transcript.0.len();
        let before = self.fingerprint.clone();
        let taken = effects.lines().try_for_each(|line| {
            self.take_line(line).map_err(|form| {
                let what = format!("`{}`, where Partita expects {form}", shortened(line.to_owned()));
                Violation::new(Violation::NONSENSE, None, what)
            })
        });
        let has_ended = !is_done || self.host.caught_panic.is_some();
        if has_ended {
            // How much a host still writes before it ends depends on its buffers.
            self.fingerprint = before;
        }
        taken?;
        // Guided faults count steps, also those that change no status.
        for at in 0..self.host.active.len() {
            let id = self.host.active[at];
            let Some(node) = self.nodes.get_mut(&id) else {
                continue;
            };
            node.has_shown_life = true;
            if let Some(status) = node.status {
                self.observe(id, status);
            }
        }
        self.host.active.clear();
        let running = self.nodes.iter().filter(|it| it.1.runs());
        let has_written = running.map(|(&id, node)| (id, node.hosted.writes.is_empty()));
        self.host.node_log.poll(self.now, has_written);
        match has_ended {
            false => Ok(()),
            true => Err(Violation::new(Violation::PIPE, None, "the host has ended".into())),
        }
    }

    /// The error is the form that the line should have had.
    fn take_line(&mut self, line: &str) -> Result<(), &'static str> {
        let effect = Effect::parse(line)?;
        if effect.must_repeat() {
            self.fingerprint.text(line);
        }
        if let Some(node) = self
            .apply(effect, line)?
            .filter(|it| !self.host.active.contains(it))
        {
            self.host.active.push(node);
        }
        Ok(())
    }

    /// Has the commands so far carried out at once.
    pub(super) fn flush(&mut self) -> Result<(), Violation> {
        self.close_batch()?;
        let (host, mut effects) = (&mut self.host, String::new());
        let is_done = host
            .pipe
            .exchange(&host.transcript.0[host.exchanged..], &mut effects);
        self.take_effects(&effects, is_done)
    }
}
