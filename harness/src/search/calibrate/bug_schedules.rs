//! Fault schedules that each expose one bug in real processes, where random faults rarely do. They are in
//! `harness/schedules/PROTOCOL/DEFECT.toml`. Each starts with a comment that explains its faults, and gives the command
//! of the run.

use crate::plan::{RunRequest, node_names};

/// A schedule for a deliberate bug.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BugSchedule {
    pub(crate) protocol: &'static str,
    pub(crate) defect: &'static str,
    /// What `--schedule` reads.
    pub(crate) text: &'static str,
    nodes: usize,
    workload: &'static str,
    /// Sets the other options that it needs.
    set_options: fn(&mut RunRequest),
}

macro_rules! schedule {
    ($($protocol:literal: [$(($defect:literal, $nodes:literal, $workload:literal $(, $option:ident = $value:literal)*),)*],)*) => {
        &[$($(BugSchedule {
            protocol: $protocol,
            defect: $defect,
            text: include_str!(concat!("../../../schedules/", $protocol, "/", $defect, ".toml")),
            nodes: $nodes,
            workload: $workload,
            set_options: |_request| { $(_request.$option = Some($value);)* },
        },)*)*]
    };
}

/// Each defect with its number of nodes, its workload and its other options. A test compares them with the comments.
pub(crate) const ALL: &[BugSchedule] = schedule! {
    "raft": [
        ("commit-beyond-match", 3, "counter"),
        ("eager-truncation", 3, "counter",
            concurrency = 60, rate = 3000.0, operation_timeout_ms = 4000, snapshot_entries = 100000, seed = 6),
        ("forgotten-votes", 3, "register", rate = 40.0),
        ("memberless-snapshots", 5, "register", rate = 200.0, snapshot_entries = 20, seed = 40),
        ("recycled-votes", 3, "register"),
        ("voting-learners", 4, "register",
            concurrency = 30, rate = 1000.0, snapshot_entries = 100000, seed = 289),
    ],
    "paxos": [
        ("adopt-any", 3, "agreement", concurrency = 100, rate = 1000.0),
        ("ballot-reuse", 3, "agreement", concurrency = 60, rate = 500.0, operation_timeout_ms = 6000),
        ("hasty-accepts", 3, "agreement", concurrency = 30),
        ("snapshot-forgets-accepted", 3, "agreement",
            concurrency = 60, rate = 60.0, operation_timeout_ms = 6000, snapshot_entries = 1),
        ("volatile-promises", 3, "agreement", concurrency = 60, rate = 150.0, operation_timeout_ms = 6000),
    ],
    "multi-paxos": [
        ("accepts-cut-off", 3, "register", snapshot_entries = 10),
        ("ballot-led-twice", 3, "register"),
        ("chosen-mark-trusted", 3, "register"),
        ("lease-not-honoured", 3, "register", concurrency = 60, rate = 600.0),
        ("phase-one-from-last", 3, "register"),
        ("promises-forgotten", 3, "register"),
        ("promises-ignored", 3, "register"),
    ],
    "viewstamped": [
        ("commit-on-prepare", 5, "list-append"),
        ("epoch-before-state", 5, "register"),
        ("forgotten-view", 3, "register"),
        ("longest-log-wins", 3, "register", concurrency = 30, operation_timeout_ms = 200),
        ("old-epoch-counts", 5, "register"),
        ("prepare-ok-with-gaps", 3, "register"),
        ("primary-resumes", 3, "register"),
        ("recovery-without-nonce", 3, "register"),
    ],
    "zab": [
        ("commit-before-sync", 3, "list-append"),
        ("early-broadcast", 3, "list-append", rate = 200.0),
        ("gaps-in-proposals", 3, "list-append"),
        ("snapshot-ahead-of-state", 3, "register", concurrency = 30, rate = 2000.0, snapshot_entries = 10),
        ("sync-without-truncation", 3, "list-append"),
        ("unsaved-accepted-epoch", 3, "register", snapshot_entries = 20),
    ],
};

impl BugSchedule {
    /// The schedule for this bug of this protocol, if there is one.
    pub(crate) fn at(protocol: &str, defect: &str) -> Option<BugSchedule> {
        let mut all = ALL.iter().copied();
        all.find(|schedule| schedule.protocol == protocol && schedule.defect == defect)
    }

    /// The seed that it needs to expose the bug, if it needs a certain one.
    pub(crate) fn seed(self) -> Option<u64> {
        self.request().seed
    }

    /// The cluster and the load that the schedule is written for.
    pub(crate) fn request(self) -> RunRequest {
        let mut request = RunRequest {
            target: self.protocol.to_owned(),
            defect: Some(self.defect.to_owned()),
            nodes: Some(node_names(self.nodes)),
            workload: Some(self.workload.to_owned()),
            network: "switch".to_owned(),
            ..RunRequest::default()
        };
        (self.set_options)(&mut request);
        request
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use partita_protocols::Defect;

    use super::*;
    use crate::plan::tests::{asked, request};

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
        }
    }

    #[test]
    fn the_command_in_each_file_has_the_options_of_its_trials_and_gives_faults() {
        for schedule in ALL {
            let line = schedule
                .text
                .lines()
                .find_map(|line| line.strip_prefix("# partita run "));
            let (line, protocol, defect) = (line.unwrap(), schedule.protocol, schedule.defect);
            assert!(
                line.starts_with(&format!("{protocol} --defect {defect} ")),
                "{line}"
            );
            // The command names the file as it is called in the repository.
            let here = line.replace(
                "harness/schedules",
                concat!(env!("CARGO_MANIFEST_DIR"), "/schedules"),
            );
            assert!(!asked(&here).unwrap().faults.is_empty(), "{line}");
            let documented = request(line).unwrap();
            let file = format!("harness/schedules/{protocol}/{defect}.toml");
            let expected = RunRequest {
                schedule_file: Some(file.into()),
                // A calibration has its own.
                time_limit_ms: documented.time_limit_ms,
                on_violation: documented.on_violation,
                ..schedule.request()
            };
            assert_eq!(documented, expected);
        }
    }
}
