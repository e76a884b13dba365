//! What a run says beside its verdict. Code reads a field. Only people and `verdict.json` get the facts as sentences by name.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The name of the note with the wall-clock time at the start of the run. [`crate::Summary::time_zero_us`] has the same as a number.
pub const TIME_ZERO: &str = "time zero";
/// The name of the note with the time on the run's clock at which clients were told to stop, as `12345 ms`.
pub const LOAD_ENDED: &str = "load ended";
/// The name of the note with the time on the run's clock at which the final reads began, as `12345 ms`.
pub const FINAL_READS_BEGAN: &str = "final reads began";
/// The name of the note of a run whose work may still have been in flight at its final reads.
pub const NOT_SETTLED: &str = "not settled";
/// The name of the note that says why what the last reads lack may only be late.
pub const NOT_CONVERGED: &str = "not converged";
/// The name of the note that tells a failed recovery.
pub const NOT_RECOVERED: &str = "not recovered";

/// How the name of a gap begins. The rest is its check, as in `not checked: replicas`.
const GAP: &str = "not checked: ";

/// Declares the fields of [`Facts`], each with the name under which it is stored and shown. The fields of a group are shown together,
/// and a method lists those that a run has.
macro_rules! facts {
    ($(
        $(#[$of_group:meta])* $visibility:vis fn $group:ident { $($(#[$of_field:meta])* $field:ident: $name:literal,)+ }
    )+) => {
        /// The member `facts` of `verdict.json`. The names are a stored format.
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
        #[serde(from = "BTreeMap<String, String>", into = "BTreeMap<String, String>")]
        pub struct Facts {
            $($($(#[$of_field])* pub $field: Option<String>,)+)+
            /// What a pass does not cover, by the name of its check.
            pub gaps: BTreeMap<String, String>,
            pub notes: Notes,
        }

        impl Facts {
            $(
                $(#[$of_group])*
                $visibility fn $group(&self) -> impl Iterator<Item = (&'static str, &String)> {
                    let all = [$(($name, &self.$field)),+].into_iter();
                    all.filter_map(|(name, text)| Some((name, text.as_ref()?)))
                }
            )+

            /// These and the `later` facts, which count where both have one.
            #[must_use]
            pub fn and(mut self, later: Facts) -> Facts {
                $($(self.$field = later.$field.or(self.$field);)+)+
                self.gaps.extend(later.gaps);
                self.notes.0.extend(later.notes.0);
                self
            }

            fn fields(&self) -> impl Iterator<Item = (&'static str, &String)> {
                std::iter::empty()$(.chain(self.$group()))+
            }

            fn field(&mut self, name: &str) -> Option<&mut Option<String>> {
                match name {
                    $($($name => Some(&mut self.$field),)+)+
                    _ => None,
                }
            }
        }
    };
}

facts! {
    /// What reports show beside the verdict.
    pub fn figures {
        availability: "availability",
        messages: "messages",
        stable_latency: "stable after",
        /// The longest outage of a healthy majority.
        outage: "outage",
    }
    /// What is no violation, and what the user should know all the same.
    pub fn warnings {
        lagging_node: "lagging node",
        stray_files: "files outside the data directory",
        /// What a run with one client and no fault has shown.
        control: "control",
        machine_stood_still: "machine stood still",
        excused_exits: "excused exits",
        long_outage: "long outage",
        stuck_replica: "replica stands still",
        unstable_leader: "unstable leader",
        leak: "possible leak",
        long_logs: "long logs",
    }
    /// What the target and the linter have noticed.
    pub fn remarks {
        /// How nodes broke their protocol with Partita.
        breach: "against the protocol",
        hint: "hint",
        remark: "note",
        /// How the clients may have made a correct system look broken.
        doubt_of_clients: "look at the clients first",
    }
    /// Why clients got nowhere.
    pub fn of_clients {
        unclear_answers: "answers not understood",
        /// Of the functions and clients that hardly ever succeeded, with its count.
        most_frequent_error: "most frequent error",
        client_stderr: "end of the clients' standard error",
    }
    /// What further runs have shown of a violation.
    pub fn of_repeats {
        second_run: "second run",
        in_real_time: "in real time",
        on_ext4: "on ext4",
    }
    pub fn of_virtual_time {
        /// The calls that were refused or faked.
        unlike_linux: "unlike Linux",
    }
    /// Where files with more evidence are.
    pub fn evidence {
        diagnostics: "diagnostics",
        /// Where the nodes' data is as a crash left it, and which crash that was.
        disk_at_crash: "disk at crash",
    }
    pub fn of_earlier_release {
        /// The checks whose stored results count.
        stored_results: "these results are the run's own, since it did not store all that they rest on",
    }
    fn others {
        target_version: "target version",
        /// The program that nodes were upgraded to.
        other_program: "other program",
        /// The function and the message of the first crash.
        crash: "crash",
        /// The stack trace of the first crash.
        stack: "stack",
        /// Only of a pass in which faults took the leader away, and no other node ever led.
        missing_failover: "failover",
        /// Which Raft group's roles a report shows.
        shown_group: "group shown",
        /// Only of a run whose plan is the result of shrinking.
        shrunk_plan: "shrunk plan",
        /// Only of a test case that shrinking has kept: its steps, one on each line.
        shrunk_steps: "shrunk steps",
    }
}

/// The facts that are only for people. None can be looked up, so no code can depend on one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Notes(BTreeMap<String, String>);

impl Notes {
    /// For the [upgrade](crate::upgrade), since earlier releases stored some evidence only in words.
    pub(crate) fn of_earlier_release(&self, name: &str) -> Option<&String> {
        self.0.get(name)
    }
}

impl Facts {
    /// Adds a fact by its name, or replaces it.
    pub fn note(&mut self, name: &str, text: impl Into<String>) {
        let text = text.into();
        if let Some(check) = name.strip_prefix(GAP) {
            self.gaps.insert(check.to_owned(), text);
        } else if let Some(field) = self.field(name) {
            *field = Some(text);
        } else {
            self.notes.0.insert(name.to_owned(), text);
        }
    }

    /// All facts by their names.
    pub fn sentences(&self) -> BTreeMap<String, String> {
        let gaps = self
            .gaps
            .iter()
            .map(|(check, what)| (format!("{GAP}{check}"), what.clone()));
        let fields = self.fields().map(|(name, text)| (name.to_owned(), text.clone()));
        self.notes
            .0
            .clone()
            .into_iter()
            .chain(gaps)
            .chain(fields)
            .collect()
    }
}

impl<Name: AsRef<str>, Text: Into<String>> Extend<(Name, Text)> for Facts {
    fn extend<All: IntoIterator<Item = (Name, Text)>>(&mut self, all: All) {
        for (name, text) in all {
            self.note(name.as_ref(), text);
        }
    }
}

impl<Name: AsRef<str>, Text: Into<String>> FromIterator<(Name, Text)> for Facts {
    fn from_iter<All: IntoIterator<Item = (Name, Text)>>(all: All) -> Facts {
        let mut facts = Facts::default();
        facts.extend(all);
        facts
    }
}

impl From<BTreeMap<String, String>> for Facts {
    fn from(sentences: BTreeMap<String, String>) -> Facts {
        sentences.into_iter().collect()
    }
}

impl From<Facts> for BTreeMap<String, String> {
    fn from(facts: Facts) -> Self {
        facts.sentences()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn stored_facts_become_fields_and_are_written_back_unchanged() {
        let stored = json!({
            "failover": "none was tested",
            "kernel": "6.12.8",
            "not checked: replicas": "n2 gave no checksum",
            "possible leak": "n1 grows",
        });
        let facts: Facts = serde_json::from_value(stored.clone()).unwrap();
        let expected = Facts {
            missing_failover: Some("none was tested".into()),
            leak: Some("n1 grows".into()),
            gaps: [("replicas".into(), "n2 gave no checksum".into())].into(),
            notes: Notes([("kernel".into(), "6.12.8".into())].into()),
            ..Facts::default()
        };
        assert_eq!(facts, expected);
        assert_eq!(serde_json::to_value(facts).unwrap(), stored);
    }

    #[test]
    fn a_later_fact_replaces_only_its_own_kind() {
        let earlier = Facts::from_iter([("hint", "first"), ("crash", "n1"), ("time taken", "1 s")]);
        let later = Facts::from_iter([("hint", "second"), ("time taken", "2 s")]);
        let expected = [("hint", "second"), ("crash", "n1"), ("time taken", "2 s")];
        assert_eq!(earlier.and(later), Facts::from_iter(expected));
    }
}
