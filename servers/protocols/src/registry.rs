//! The list of protocols. A new protocol needs its folder and one line here.

use std::str::FromStr;

use crate::defect::Defect;
use crate::facts::Facts;
use crate::protocol::Protocol;

/// Passes the list of protocols to another macro, to generate code for each. Code that can decide at run time uses
/// [`ProtocolKind`].
#[macro_export]
macro_rules! for_each_protocol {
    ($macro:ident) => {
        $macro! {
            /// Raft (Ongaro and Ousterhout 2014).
            Raft => raft::Raft,
            /// Single-decree Paxos (Lamport 2001).
            Paxos => paxos::Paxos,
            /// Multi-Paxos (Lamport 2001, section 3; van Renesse and Altinbuken 2015).
            MultiPaxos => multi_paxos::MultiPaxos,
            /// Viewstamped Replication (Liskov and Cowling 2012).
            Viewstamped => viewstamped::Viewstamped,
            /// Zab (Junqueira, Reed and Serafini 2011).
            Zab => zab::Zab,
        }
    };
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident => $module:ident::$protocol:ident,)*) => {
        /// A protocol, by its name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ProtocolKind {
            $($(#[$doc])* $kind,)*
        }

        impl ProtocolKind {
            /// Every protocol, in the order they are listed.
            pub const ALL: &[ProtocolKind] = &[$(ProtocolKind::$kind),*];

            /// Its name on the command line.
            pub fn name(self) -> &'static str {
                match self {
                    $(ProtocolKind::$kind => <crate::$module::$protocol as Protocol>::NAME,)*
                }
            }

            /// What it supports.
            pub fn facts(self) -> &'static Facts {
                match self {
                    $(ProtocolKind::$kind => &<crate::$module::$protocol as Protocol>::FACTS,)*
                }
            }

            /// Calls the visitor with the type that implements the protocol.
            pub fn visit<V: ProtocolVisitor>(self, visitor: V) -> V::Output {
                match self {
                    $(ProtocolKind::$kind => visitor.visit::<crate::$module::$protocol>(),)*
                }
            }
        }
    };
}

for_each_protocol!(kinds);

impl ProtocolKind {
    /// The protocol's own deliberate bugs.
    pub fn defects(self) -> &'static [&'static Defect] {
        self.facts().defects
    }
}

/// Code that is generic over the protocol. It turns a name on the command line into a type.
pub trait ProtocolVisitor {
    /// The result.
    type Output;

    /// Runs the code for protocol `P`.
    fn visit<P>(self) -> Self::Output
    where
        P: Protocol<Message: Send> + Send + 'static;
}

/// No protocol has this name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownProtocol(pub String);

impl std::fmt::Display for UnknownProtocol {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> = ProtocolKind::ALL.iter().map(|kind| kind.name()).collect();
        write!(
            f,
            "unknown protocol `{}`; there are: {}",
            self.0,
            names.join(", ")
        )
    }
}

impl std::error::Error for UnknownProtocol {}

impl FromStr for ProtocolKind {
    type Err = UnknownProtocol;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.iter().find(|kind| kind.name() == name);
        found.copied().ok_or_else(|| UnknownProtocol(name.to_owned()))
    }
}
