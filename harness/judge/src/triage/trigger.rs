//! The parts of a plan that a violation may need.

use std::collections::BTreeSet;
use std::fmt;

use partita_history::FaultValue;
use partita_target::Variable;
use serde::{Deserialize, Serialize};

/// The fault that only restarts a node. In a test case, `reopen()` does that.
pub const STOP: &str = "stop";

/// Each of these faults does what the second does, and more. A store that forgets a write at every restart fails under a dozen
/// faults, and needs only the mildest.
pub const MILDER: [(&str, &str); 15] = [
    ("strict-power-cut", "power-cut"),
    ("torn-writes", "power-cut"),
    ("power-cut", "kill"),
    ("failed-call", "kill"),
    ("restart-storm", "kill"),
    ("kill-in-snapshot", "kill"),
    ("bit-rot", "kill"),
    ("file-damage", "kill"),
    ("other-boot", "kill"),
    ("kill", STOP),
    ("rolling-restart", STOP),
    ("upgrade", STOP),
    ("freeze", "pause"),
    ("reject", "partition"),
    ("hold", "partition"),
];

/// Only so few voters are special: one is its own majority, and two can lose none.
pub const FEW_VOTERS: usize = 2;

const VOTERS: &str = "voters<=";
const TWICE: &str = ">=2";
const FORM: &str = "form.";
const RESTART: &str = "restart";
const LARGE_VALUES: &str = "large values";

pub type Trigger = BTreeSet<Need>;

/// Something that a plan can do without.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Need {
    /// A function or a maintenance call, written `clear()`.
    Call(String),
    /// A form of the workload `sql`, written `form.delete`.
    Form(String),
    /// `NAME=VALUE`.
    Variable(String),
    LargeValues,
    /// A leader with at most so many voters, written `voters<=1`.
    Voters(usize),
    Fault(String),
    /// A fault that hits a node in a role, written `kill:leader`.
    Victim {
        fault: String,
        role: String,
    },
    /// A fault that strikes more than once, written `transfer>=2`.
    Twice(String),
    /// Where on the disk a fault strikes, written `at #.log`, or for a call that fails `at fsync of #.log`.
    Failpoint(String),
}

impl Need {
    /// This, and all that it includes, the mildest last.
    pub fn and_milder(&self) -> impl Iterator<Item = Need> + use<> {
        let unaimed = Some(self.unaimed()).filter(|it| it != self);
        let chains = [self.clone()].into_iter().chain(unaimed);
        chains.flat_map(|first| std::iter::successors(Some(first), Need::next_milder))
    }

    fn next_milder(&self) -> Option<Need> {
        let milder = |name| with_milder_faults(name).nth(1).map(str::to_owned);
        match self {
            Need::Fault(name) => milder(name).map(Need::Fault),
            Need::Twice(name) => milder(name).map(Need::Twice),
            Need::Victim { fault, role } => Some(Need::Victim {
                fault: milder(fault)?,
                role: role.clone(),
            }),
            Need::Voters(count) => (*count < FEW_VOTERS).then(|| Need::Voters(count + 1)),
            Need::Call(name) if name == "multi-batch" => Some(Need::Call("batch".into())),
            Need::Failpoint(place) => place
                .split_once(" of ")
                .map(|(_, file)| Need::Failpoint(file.into())),
            _ => None,
        }
    }

    /// The same without a role or a count.
    #[must_use]
    pub fn unaimed(&self) -> Need {
        match self {
            Need::Victim { fault, .. } | Need::Twice(fault) => Need::Fault(fault.clone()),
            other => other.clone(),
        }
    }

    /// What a leader with so many voters brings.
    pub fn of_voters(count: usize) -> Option<Need> {
        (1..=FEW_VOTERS).contains(&count).then_some(Need::Voters(count))
    }

    pub fn is_failpoint(&self) -> bool {
        matches!(self, Need::Failpoint(_))
    }

    /// Whether clients or the system's options bring it, and not the nemesis.
    pub fn is_of_load(&self) -> bool {
        !matches!(self.unaimed(), Need::Fault(_) | Need::Failpoint(_))
    }
}

/// This fault, and all that it includes, the mildest last.
pub fn with_milder_faults(name: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(name), |name| Some(MILDER.iter().find(|it| it.0 == *name)?.1))
}

/// What a fault that has hit brings besides its name. `earlier` has the names of those before it, and gets its own.
///
/// A cut lies between nodes, and a transfer has a leader and a follower, so neither has victims.
pub fn of_hit(fault: &str, event: &FaultValue, earlier: &mut BTreeSet<String>) -> Trigger {
    let has_victims = event.links.is_empty() && fault != "transfer";
    let victim = |role: &String| Need::Victim {
        fault: fault.into(),
        role: role.clone(),
    };
    let twice = (!earlier.insert(fault.into())).then(|| Need::Twice(fault.into()));
    let victims = event.roles.values().filter(|_| has_victims).map(victim);
    victims.chain(twice).collect()
}

/// The first value of each variable that has several, unless the run's `unusual` needs give it another.
pub fn defaults(variables: &[Variable], unusual: &Trigger) -> Trigger {
    let is_changed = |name: &str| {
        let mut values = unusual.iter().map(Need::to_string);
        values.any(|it| it.split_once('=').is_some_and(|it| it.0 == name))
    };
    let unchanged = variables
        .iter()
        .filter(|it| it.values.len() > 1 && !is_changed(&it.name));
    unchanged
        .map(|it| Need::Variable(format!("{}={}", it.name, it.values[0])))
        .collect()
}

pub fn has_fault(trigger: &Trigger) -> bool {
    !trigger.iter().all(Need::is_of_load)
}

/// These needs, and all that they include.
pub fn with_milder(trigger: &Trigger) -> Trigger {
    trigger.iter().flat_map(Need::and_milder).collect()
}

/// The needs that no other includes.
pub fn without_milder(trigger: &Trigger) -> Trigger {
    trigger - &trigger.iter().flat_map(|it| it.and_milder().skip(1)).collect()
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Need::Call(name) => write!(f, "{name}()"),
            Need::Fault(name) if name == STOP => f.write_str(RESTART),
            // A definition's own fault, which must not read as ours.
            Need::Fault(name) if name == RESTART => write!(f, "fault.{name}"),
            Need::Fault(text) | Need::Variable(text) => f.write_str(text),
            Need::Victim { role, .. } => write!(f, "{}:{role}", self.unaimed()),
            Need::Twice(_) => write!(f, "{}{TWICE}", self.unaimed()),
            Need::Voters(count) => write!(f, "{VOTERS}{count}"),
            Need::Form(name) => write!(f, "{FORM}{name}"),
            Need::LargeValues => f.write_str(LARGE_VALUES),
            Need::Failpoint(place) => write!(f, "at {place}"),
        }
    }
}

impl From<Need> for String {
    fn from(need: Need) -> String {
        need.to_string()
    }
}

impl From<String> for Need {
    fn from(text: String) -> Need {
        match (text.strip_prefix("at "), text.strip_suffix("()")) {
            (Some(place), _) => Need::Failpoint(place.into()),
            _ if let Some(Ok(count)) = text.strip_prefix(VOTERS).map(str::parse) => Need::Voters(count),
            _ if let Some(name) = text.strip_suffix(TWICE).filter(|it| !it.contains('=')) => {
                Need::Twice(fault_spelt(name))
            }
            _ if text.contains('=') => Need::Variable(text),
            (_, Some(name)) => Need::Call(name.into()),
            _ if let Some(name) = text.strip_prefix(FORM) => Need::Form(name.into()),
            _ if text == LARGE_VALUES => Need::LargeValues,
            _ if let Some((name, role)) = text.split_once(':') => Need::Victim {
                fault: fault_spelt(name),
                role: role.into(),
            },
            _ => Need::Fault(fault_spelt(&text)),
        }
    }
}

fn fault_spelt(name: &str) -> String {
    match name {
        RESTART => STOP.into(),
        _ => name.trim_start_matches("fault.").into(),
    }
}
