//! Chooses the keys of the probes. Each is asked at all nodes until one has served it, and the next then takes its place. So the probes
//! wander through the shards, and stay with one that does not serve.

use partita_history::Value;

/// The keys have the form of a workload's, which stay far below this number. It fits into 32 bits.
const FIRST: usize = 2_100_000_000;
/// One key is under way for so many Raft groups. A group is then reached about twice within the promised time.
const GROUPS_PER_KEY: usize = 4;
const AT_ONCE_MAX: usize = 32;
/// With so many keys for each group, hardly any group gets none.
const KEYS_PER_GROUP: usize = 8;
const LETTERS: usize = 26;

pub(super) struct ProbeKeys {
    count: usize,
    is_spread: bool,
    /// How many keys were taken so far.
    taken: usize,
    to_write: Vec<Value>,
    /// The keys that were just written, and how many of them may wait for a read.
    to_read: Vec<Value>,
    reads_max: usize,
}

impl ProbeKeys {
    /// The workload's own reads reach a cluster of one group often enough, so only several groups are read.
    pub(super) fn new(groups: usize, is_spread: bool, can_read: bool) -> ProbeKeys {
        let at_once = groups.div_ceil(GROUPS_PER_KEY).clamp(1, AT_ONCE_MAX);
        let mut keys = ProbeKeys {
            count: LETTERS.max(KEYS_PER_GROUP * groups),
            is_spread,
            taken: 0,
            to_write: Vec::new(),
            to_read: Vec::new(),
            reads_max: if can_read && groups > 1 { 2 * at_once } else { 0 },
        };
        keys.to_write = Vec::from_iter((0..at_once).map(|_| keys.take()));
        keys
    }

    fn take(&mut self) -> Value {
        // With this stride, any few keys in a row are far apart in the alphabet.
        const STRIDE: usize = 11;
        let number = self.taken % self.count;
        self.taken += 1;
        let letter = char::from(b'a' + (number * STRIDE % LETTERS) as u8);
        Value::Str(format!(
            "{}{}",
            if self.is_spread { letter } else { 'r' },
            FIRST + number
        ))
    }

    /// Each key that is to be asked now, and whether for a read.
    pub(super) fn due(&self) -> Vec<(Value, bool)> {
        let writes = self.to_write.iter().map(|it| (it.clone(), false));
        writes
            .chain(self.to_read.iter().map(|it| (it.clone(), true)))
            .collect()
    }

    /// The most keys that are due at once.
    pub(super) fn most(&self) -> usize {
        self.to_write.len() + self.reads_max
    }

    pub(super) fn served(&mut self, key: &Value, is_read: bool) {
        if is_read {
            self.to_read.retain(|it| it != key);
        } else if let Some(at) = self.to_write.iter().position(|it| it == key) {
            self.to_write[at] = self.take();
            self.to_read
                .extend((self.to_read.len() < self.reads_max).then(|| key.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_probes_find_a_shard_that_refuses_and_stay_with_it() {
        for is_refused in [
            |key: &str, is_read: bool| key.starts_with('f') && !is_read,
            |key: &str, is_read: bool| key.starts_with('f') && is_read,
        ] {
            let mut keys = ProbeKeys::new(4, true, true);
            let mut refused = Vec::new();
            for _ in 0..2 * LETTERS {
                for (key, is_read) in keys.due() {
                    match &key {
                        Value::Str(name) if is_refused(name, is_read) => refused.push(key),
                        _ => keys.served(&key, is_read),
                    }
                }
            }
            assert!(
                refused.len() >= LETTERS && refused.iter().all(|it| *it == refused[0]),
                "{refused:?}"
            );
        }
    }
}
