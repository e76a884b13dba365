//! Which runs have [cold keys](partita_workloads::cold_keys), and how many.

use partita_checker::ObjectLevel;

use super::Plan;
use crate::registry::consistency::Consistency;

/// With padded values, all cold keys together hold about so many bytes at most. A system that was set up for five large values must
/// not run out of room.
const BYTES_MAX: usize = 512 << 10;

impl Plan {
    /// Whether it tests the replicas of linearizable registers, or sequentially consistent ones. Other checks may not expect such keys, and Maelstrom's nodes
    /// get Maelstrom's load.
    pub(super) fn takes_cold_keys(&self) -> bool {
        let facts = self.target.facts();
        // A cluster that was shrunk to one node keeps its load.
        let is_cluster = self.nodes.len() > 1 || facts.works_alone && facts.usual_nodes > 1;
        // That level lets reads lag, so only a key that is not written again shows a loss.
        let is_sequential = self.consistency == Some(Consistency::Object(ObjectLevel::Sequential));
        (is_cluster && facts.has_replicas || is_sequential)
            && !facts.relays_messages
            && partita_workloads::cold_keys::fit(self.workload)
            && self.target.has_keys(self.workload.object())
            && self.model.is_none()
            && matches!(
                self.consistency,
                None | Some(Consistency::Object(
                    ObjectLevel::Linearizable | ObjectLevel::Sequential
                ))
            )
    }

    /// The most cold keys at a time, if it has any.
    pub(crate) fn most_cold_keys(&self) -> Option<u32> {
        let room = self
            .padding()
            .map_or(u32::MAX, |it| (BYTES_MAX / it.mean()) as u32);
        let allowed = self.target.facts().run_defaults.cold_keys.unwrap_or(u32::MAX);
        Some(self.cold_keys.min(room).min(allowed)).filter(|&most| most > 0 && self.takes_cold_keys())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::RunRequest;
    use crate::plan::tests::asked;

    #[test]
    fn a_stored_plan_keeps_its_load() {
        let new = toml::to_string(&asked("raft").unwrap()).unwrap();
        let read = |text: &str| Plan::of(RunRequest::parse_file(text).unwrap()).unwrap();
        assert_eq!(read(&new).most_cold_keys(), Some(1_000));
        let old = read(&new.replace("cold_keys = 1000\n", ""));
        assert_eq!(old.varied(|_| ()).unwrap().most_cold_keys(), None);
        assert!(old.command("plan.toml".as_ref()).contains("--cold-keys 0"));
    }
}
