//! The catalogue of deliberate bugs.
//!
//! A tester that has never found a bug proves nothing. Each defect has occurred in real systems, changes one decision
//! in the code (search for the name of its constant), and must be found by a run with faults. A protocol's own defects
//! are in its `defects.rs`; this file has those that any protocol can have.

use std::fmt;

use crate::codec::{Decode, DecodeError, Encode, Reader, put_bytes};
use crate::facts::Serves;
use crate::registry::ProtocolKind;
use crate::store;

/// A deliberate bug.
#[derive(Debug, PartialEq, Eq)]
pub struct Defect {
    /// Its name on the command line.
    pub name: &'static str,
    /// The protocol that has it, or `None` if any can.
    pub protocol: Option<&'static str>,
    /// What is wrong, in one sentence without its full stop.
    pub summary: &'static str,
    /// The property that it breaks, with its name and place in the paper.
    pub breaks: &'static str,
    /// Where it, or its like, was seen: a paper, an issue, a report.
    pub seen: &'static str,
    /// The workload that should expose it.
    pub workload: &'static str,
    /// The faults that should expose it. One is enough.
    pub faults: &'static [&'static str],
    /// The anomalies that a verdict may name for it. Empty if clients only see that they are not served.
    pub anomalies: &'static [&'static str],
    /// The invariant that it violates, if that is how it shows first.
    pub invariant: Option<&'static str>,
}

/// The anomalies of stale reads on a register. The name depends on whether another client saw the newer value.
pub(crate) const READS: &[&str] = &["stale read", "new/old inversion", "lost write"];

/// The anomalies of a lost write or of diverging replicas on a register.
pub(crate) const FORKS: &[&str] = &[
    "lost write",
    "stale read",
    "new/old inversion",
    "two compare-and-sets from one value",
    "replicas disagree",
    "two leaders in one term",
];

/// The anomalies of nodes that disagree on a write-once register.
pub(crate) const DECISIONS: &[&str] = &["two decisions", "stale read"];

/// Writes are reported as durable while they are only in memory. The fault is in the storage, so the drivers
/// (`replica`, `simulator`) implement this defect.
pub const UNSYNCED_ACKS: Defect = Defect {
    name: "unsynced-acks",
    protocol: None,
    summary: "a node acknowledges a write that is still only in its memory, so a crash loses it",
    breaks: "persistent state is updated on stable storage before responding (Raft, figure 2)",
    seen: "Redis, Elasticsearch and others with fsync off by default; Alagappan et al., OSDI 2016",
    workload: "register",
    faults: &["kill", "power-cut"],
    anomalies: FORKS,
    invariant: None,
};

/// Defines a constant for each deliberate bug of a protocol, and `DEFECTS`, which lists them in the same order.
macro_rules! defects {
    (protocol: $protocol:ty, workload: $workload:literal; $(
        $(#[$doc:meta])*
        $constant:ident {
            name: $name:literal, summary: $summary:literal, breaks: $breaks:literal, seen: $seen:literal,
            faults: $faults:expr, anomalies: $anomalies:expr, $(invariant: $invariant:literal,)?
        }
    )+) => {
        /// The protocol's deliberate bugs, in the order in which they are listed.
        pub const DEFECTS: &[&$crate::Defect] = &[$(&$constant),+];

        $($(#[$doc])*
        pub(super) const $constant: $crate::Defect = $crate::Defect {
            name: $name, summary: $summary, breaks: $breaks, seen: $seen, faults: $faults, anomalies: $anomalies,
            protocol: Some(<$protocol as $crate::Protocol>::NAME),
            workload: $workload,
            invariant: $crate::defect::defects!(@optional $($invariant)?),
        };)+
    };
    (@optional) => { None };
    (@optional $value:literal) => { Some($value) };
}
pub(crate) use defects;

impl Defect {
    /// Every defect, in the order they are listed.
    pub fn all() -> impl Iterator<Item = &'static Defect> {
        let of_any = [&UNSYNCED_ACKS].into_iter().chain(store::DEFECTS.iter().copied());
        let of_one = ProtocolKind::ALL.iter().flat_map(|kind| kind.defects());
        of_any.chain(of_one.copied())
    }

    /// The defect of this name.
    pub fn by_name(name: &str) -> Result<&'static Defect, UnknownDefect> {
        Self::all()
            .find(|defect| defect.name == name)
            .ok_or_else(|| UnknownDefect(name.to_owned()))
    }

    /// Whether it shows only if reads use leases (`Config::lease_reads`).
    pub fn needs_leases(&self) -> bool {
        let mut facts = ProtocolKind::ALL.iter().map(|kind| kind.facts());
        facts.any(|facts| facts.lease_defects.contains(&self))
    }

    /// Whether nodes of this protocol can have it.
    pub fn fits(&self, protocol: &str) -> bool {
        let Ok(kind) = protocol.parse::<ProtocolKind>() else {
            return false;
        };
        match self.protocol {
            Some(its) => its == protocol,
            // The store's defects are in its sessions.
            None => kind.facts().serves == Serves::Store || !store::DEFECTS.contains(&self),
        }
    }
}

impl fmt::Display for Defect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

impl Encode for &'static Defect {
    fn encode(&self, out: &mut Vec<u8>) {
        put_bytes(out, self.name.as_bytes());
    }
}

impl Decode for &'static Defect {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let name = input.string("a defect", usize::MAX)?;
        Defect::by_name(name).map_err(|_| DecodeError::Impossible("no defect has this name"))
    }
}

/// No defect has this name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownDefect(pub String);

impl fmt::Display for UnknownDefect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = Defect::all().map(|defect| defect.name).collect();
        write!(f, "unknown defect `{}`; there are: {}", self.0, names.join(", "))
    }
}

impl std::error::Error for UnknownDefect {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_defect_is_found_by_its_name_and_explained() {
        for defect in Defect::all() {
            assert_eq!(Defect::by_name(defect.name), Ok(defect));
            assert!(
                defect
                    .name
                    .bytes()
                    .all(|byte| byte.is_ascii_lowercase() || byte == b'-')
            );
            for text in [defect.summary, defect.breaks, defect.seen] {
                assert!(text.len() > 15 && !text.ends_with('.'), "{defect}: {text}");
            }
            assert!(
                !defect.faults.is_empty() && (!defect.anomalies.is_empty() || defect.invariant.is_some()),
                "{defect}"
            );
            assert!(
                ProtocolKind::ALL.iter().any(|kind| defect.fits(kind.name())),
                "{defect} is a bug of no protocol"
            );
        }
        let names: std::collections::BTreeSet<_> = Defect::all().map(|defect| defect.name).collect();
        assert_eq!(names.len(), Defect::all().count(), "no name stands for two");
        let complaint = UnknownDefect("no-such".into());
        assert_eq!(Defect::by_name("no-such"), Err(complaint.clone()));
        assert!(complaint.to_string().contains("unsynced-acks, "), "{complaint}");
    }
}
