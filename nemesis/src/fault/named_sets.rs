//! Named sets of faults, such as `standard` and `disk`.

use super::{Category, Fault};

/// Some faults under one name.
pub struct Set {
    /// Its name, in kebab case; no fault has it.
    pub name: &'static str,
    /// What is in it, in a few words.
    pub summary: &'static str,
    pub(super) holds: fn(&dyn Fault) -> bool,
}

/// Every set there is, from the mildest to the harshest.
pub const SETS: &[Set] = &[
    Set {
        name: "calm",
        summary: "no fault at all",
        holds: |_| false,
    },
    Set {
        name: "standard",
        summary: "`partition`, `kill` and `pause`: the default; works on every machine",
        holds: |fault| fault.facts().is_standard,
    },
    Set {
        name: "disk",
        summary: "the disk faults, except those that must be asked for by name",
        holds: |fault| fault.facts().category == Category::Disk,
    },
    Set {
        name: "clock",
        summary: "jumps, skews and strobes of clocks",
        holds: |fault| fault.facts().category == Category::Clock,
    },
    Set {
        name: "failpoints",
        summary: "`kill`, `pause` and `power-cut` at crash points, and faults that rewrite files",
        holds: |fault| fault.facts().is_outage || fault.facts().rewrites_files,
    },
    Set {
        name: "hard",
        summary: "every fault that a correct server survives without losing data",
        holds: |fault| !fault.facts().is_harsh,
    },
    Set {
        name: "all",
        summary: "`hard`, and faults that may make a correct server exit",
        holds: |_| true,
    },
];

impl Set {
    /// The set of this name.
    pub fn find(name: &str) -> Option<&'static Set> {
        SETS.iter().find(|set| set.name == name)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::fault::ALL;

    fn names(set: &str) -> BTreeSet<&'static str> {
        Set::find(set)
            .unwrap()
            .faults()
            .map(|fault| fault.name())
            .collect()
    }

    #[test]
    fn sets_hold_what_they_say_and_no_fault_has_their_names() {
        assert!(SETS.iter().all(|set| crate::fault::find(set.name).is_none()));
        assert!(names("calm").is_empty() && names("all").len() == ALL.len() - 7);
        for fault in [
            "twins",
            "strict-power-cut",
            "file-damage",
            "failed-call",
            "firewall",
            "restore",
            "new-cluster",
        ] {
            assert!(SETS.iter().all(|set| !names(set.name).contains(fault)));
        }
        assert_eq!(names("standard"), BTreeSet::from(["partition", "kill", "pause"]));
        assert_eq!(
            names("clock"),
            BTreeSet::from(["clock-jump", "clock-skew", "clock-strobe"])
        );
        assert!(names("disk").is_superset(&BTreeSet::from(["power-cut", "bit-rot", "stuck-fsync"])));
        let harsh: BTreeSet<_> = names("all").difference(&names("hard")).copied().collect();
        let expected = ["io-errors", "disk-full", "bit-rot", "memory", "file-descriptors"];
        assert_eq!(harsh, BTreeSet::from(expected));
    }
}
