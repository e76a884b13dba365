//! Fault schedules that each expose one bug in real processes, where random faults rarely do. They are in
//! `harness/schedules/PROTOCOL/DEFECT.toml`. Each starts with a comment that explains its faults, and gives the command
//! of the run.

use crate::plan::Options;

/// A schedule for a deliberate bug.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BugSchedule {
    pub(crate) protocol: &'static str,
    pub(crate) defect: &'static str,
    /// What `--schedule` reads.
    pub(crate) text: &'static str,
}

macro_rules! schedule {
    ($($protocol:literal: [$($defect:literal),* $(,)?],)*) => {
        &[$($(BugSchedule {
            protocol: $protocol,
            defect: $defect,
            text: include_str!(concat!("../../schedules/", $protocol, "/", $defect, ".toml")),
        },)*)*]
    };
}

pub(crate) const ALL: &[BugSchedule] = schedule! {
    "raft": [
        "commit-beyond-match",
        "eager-truncation",
        "forgotten-votes",
        "memberless-snapshots",
        "recycled-votes",
        "voting-learners",
    ],
    "paxos": [
        "adopt-any",
        "ballot-reuse",
        "hasty-accepts",
        "snapshot-forgets-accepted",
        "volatile-promises",
    ],
    "multi-paxos": [
        "accepts-cut-off",
        "ballot-led-twice",
        "chosen-mark-trusted",
        "lease-not-honoured",
        "phase-one-from-last",
        "promises-forgotten",
        "promises-ignored",
    ],
    "viewstamped": [
        "commit-on-prepare",
        "epoch-before-state",
        "forgotten-view",
        "longest-log-wins",
        "old-epoch-counts",
        "prepare-ok-with-gaps",
        "primary-resumes",
        "recovery-without-nonce",
    ],
    "zab": [
        "commit-before-sync",
        "early-broadcast",
        "gaps-in-proposals",
        "snapshot-ahead-of-state",
        "sync-without-truncation",
        "unsaved-accepted-epoch",
    ],
};

/// The start of the line with the command.
const COMMAND: &str = "# partita run ";

impl BugSchedule {
    /// The schedule for this bug of this protocol, if there is one.
    pub(crate) fn at(protocol: &str, defect: &str) -> Option<BugSchedule> {
        let mut all = ALL.iter().copied();
        all.find(|schedule| schedule.protocol == protocol && schedule.defect == defect)
    }

    /// The words of the command after `partita run`.
    fn words(self) -> Vec<&'static str> {
        let command = self.text.lines().find_map(|line| line.strip_prefix(COMMAND));
        command.unwrap_or_default().split_whitespace().collect()
    }

    /// The seed of the command, if it has one: some schedules need a certain seed to expose the bug.
    pub(crate) fn seed(self) -> Option<u64> {
        let mut words = self.words().into_iter().skip_while(|word| *word != "--seed");
        words.nth(1)?.parse().ok()
    }

    /// The options of the command: how many nodes, which workload, ...
    pub(crate) fn options(self) -> anyhow::Result<Options> {
        Options::parse(["run"].into_iter().chain(self.words()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use partita_protocols::Defect;

    use super::*;

    #[test]
    fn every_file_is_registered_and_names_a_bug_of_its_protocol() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("schedules");
        let mut there = BTreeSet::new();
        for protocol in std::fs::read_dir(folder).unwrap() {
            let protocol = protocol.unwrap();
            for file in std::fs::read_dir(protocol.path()).unwrap() {
                let name = file.unwrap().file_name().into_string().unwrap();
                there.insert((
                    protocol.file_name().into_string().unwrap(),
                    name.replace(".toml", ""),
                ));
            }
        }
        let registered = ALL
            .iter()
            .map(|schedule| (schedule.protocol.to_owned(), schedule.defect.to_owned()));
        assert_eq!(registered.collect::<BTreeSet<_>>(), there);
        for schedule in ALL {
            let defect = Defect::by_name(schedule.defect).unwrap();
            assert!(defect.fits(schedule.protocol), "{schedule:?}");
            let words = schedule.words();
            let file = format!("harness/schedules/{}/{}.toml", schedule.protocol, schedule.defect);
            assert_eq!(
                words[..3],
                [schedule.protocol, "--defect", schedule.defect],
                "{file}"
            );
            assert!(words.ends_with(&["--schedule", &file]), "{file}: {words:?}");
        }
    }

    #[test]
    fn options_are_those_that_the_command_adds() {
        let schedule = BugSchedule {
            protocol: "raft",
            defect: "stale-reads",
            text: "# Why.\n#\n# partita run raft --defect stale-reads --nodes 3 --seed 40 --time-limit 40s --schedule x.toml\n",
        };
        let options = schedule.options().unwrap();
        assert_eq!((options.nodes.len(), options.time_limit_ms), (3, 40_000));
        assert_eq!(schedule.seed(), Some(40));
    }
}
