//! The simulators of the built-in protocols.

use partita_protocols::{Protocol, ProtocolKind, ProtocolVisitor};

use crate::options::Options;
use crate::run_result::Report;
use crate::simulation::{FaultRecord, Overrides, Recorded, simulate, simulate_with, simulate_with_faults};
use crate::trace::MessageKinds;

/// The simulation functions of one protocol.
#[derive(Clone, Copy, Debug)]
pub struct Simulator {
    /// The protocol's name.
    pub name: &'static str,
    /// [`simulate`].
    pub simulate: fn(u64, &Options) -> Report,
    /// [`simulate_with`].
    pub simulate_with: fn(u64, &Options, Overrides) -> Recorded,
}

macro_rules! simulators {
    ($($(#[$doc:meta])* $kind:ident => $module:ident::$protocol:ident,)*) => {
        &[$(Simulator::of::<partita_protocols::$module::$protocol>()),*]
    };
}

impl Simulator {
    const fn of<P: Protocol>() -> Simulator {
        Simulator {
            name: P::NAME,
            simulate: simulate::<P>,
            simulate_with: simulate_with::<P>,
        }
    }

    /// The simulators of all built-in protocols.
    pub const ALL: &[Simulator] = partita_protocols::for_each_protocol!(simulators);

    /// The simulator of the protocol with this name.
    pub fn by_name(name: &str) -> Option<&'static Simulator> {
        Self::ALL.iter().find(|simulator| simulator.name == name)
    }
}

/// Runs a built-in protocol like [`simulate_with`]. If the run is traced, also returns the phases of its faults in order, and the
/// kinds of its messages by their numbers.
pub fn simulate_for_report(
    protocol: ProtocolKind,
    seed: u64,
    options: &Options,
    overrides: Overrides,
) -> (Recorded, Vec<FaultRecord>, MessageKinds) {
    struct Simulate<'a>(u64, &'a Options, Overrides);

    impl ProtocolVisitor for Simulate<'_> {
        type Output = (Recorded, Vec<FaultRecord>, MessageKinds);

        fn visit<P: Protocol>(self) -> Self::Output {
            simulate_with_faults::<P>(self.0, self.1, self.2)
        }
    }

    protocol.visit(Simulate(seed, options, overrides))
}
