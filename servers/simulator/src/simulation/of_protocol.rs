//! Simulates a [`Protocol`], whose cores are hosted in this process.

use std::any::Any;
use std::panic::AssertUnwindSafe;

use partita_protocols::Protocol;
use rand::RngExt;

use super::{FaultRecord, Overrides, Recorded, Simulation, founders};
use crate::baseline_conditions::Conditions;
use crate::host::cores::{Cores, Settings};
use crate::load;
use crate::options::Options;
use crate::random_faults::{GuidedFaults, TimedFaults, stream};
use crate::run_result::{Report, Violation};
use crate::trace::MessageKinds;

/// Runs a cluster under faults, all drawn from the seed. Ends at the first violation.
///
/// With an impossible configuration, such as no nodes, nothing runs and all counts are zero.
pub fn simulate<P: Protocol>(seed: u64, options: &Options) -> Report {
    simulate_with::<P>(seed, options, Overrides::default()).report
}

/// Like [`simulate`], with overrides.
pub fn simulate_with<P: Protocol>(seed: u64, options: &Options, overrides: Overrides) -> Recorded {
    simulate_with_faults::<P>(seed, options, overrides).0
}

/// Like [`simulate_with`], and also returns the phases of the faults and the kinds of the messages if the run is traced.
pub(crate) fn simulate_with_faults<P: Protocol>(
    seed: u64,
    options: &Options,
    overrides: Overrides,
) -> (Recorded, Vec<FaultRecord>, MessageKinds) {
    let mut drawn = stream(seed, 6);
    let drawn_leases = drawn.random_bool(0.5);
    let lease_reads = options.lease_reads.unwrap_or(drawn_leases);
    let conditions = Conditions {
        keeps_time: lease_reads,
        ..(options.stress).map_or(Conditions::USUAL, |it| Conditions::under(it, options.clients))
    };
    let settings = Settings {
        founders: founders(options),
        conditions,
        snapshot_entries: drawn.random_range(options.snapshot_entries.min(5)..=options.snapshot_entries),
        lease_reads,
        defect: options.defect,
    };
    let (host, draws_faults) = (
        Cores::<P>::new(settings, stream(seed, 3)),
        overrides.schedule.is_none(),
    );
    let load = || load::of::<P>(options, stream(seed, 9));
    let mut simulation = Simulation::new(host, seed, options, conditions, overrides, load);
    simulation.clocks_may_jump = !lease_reads || options.jumps_under_leases;
    let (random, drift) = (stream(seed, 5), options.clock_drift_percent);
    match options.stress {
        _ if !draws_faults => {}
        Some(stress) => {
            simulation.cluster.guided_faults = Some(GuidedFaults::new(random, stress.election(), drift));
        }
        None => simulation.faults = Some(TimedFaults::new(random, drift, options.faulty_ms)),
    }
    // A core may have assertions of its own. After a panic its state is not used again.
    let ended = std::panic::catch_unwind(AssertUnwindSafe(|| simulation.start(options).map(drop)));
    let (recorded, faults, message_kinds, _) =
        simulation.finish(ended.unwrap_or_else(|panic| Err(assertion(&*panic))));
    (recorded, faults, message_kinds)
}

/// The violation for a panic in a core.
fn assertion(panic: &dyn Any) -> Violation {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
    let what = text.unwrap_or_else(|| "panic without a message".to_owned());
    Violation::new("assertion", None, what)
}
