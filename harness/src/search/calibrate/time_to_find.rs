//! How long it takes to find a bug in virtual time, trying one seed after another.

use std::time::Duration;

use nix::time::{ClockId, clock_gettime};
use partita_protocols::Defect;
use partita_simulator::{Options, Simulator};

use super::trial_result::Trial;
use crate::simulate::expected_findings::is_expected_in_simulation;

/// The distance between the first seeds of two trials. No trial needs that many.
const SEEDS_APART: u64 = 1 << 32;
const DEFECTS_APART: u64 = 1 << 24;

/// Tries one seed after another until the defect is found (without a defect: anything), or `limit` is over. It measures
/// the CPU time of this thread, so other load on the machine hardly counts.
///
/// # Errors
/// When the system has no clock for the CPU time of a thread.
pub(crate) fn until_found(
    simulator: &Simulator,
    options: &Options,
    guided: bool,
    number: u64,
    limit: Duration,
) -> anyhow::Result<Trial> {
    let spent = || clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map(Duration::from);
    let began = spent()?;
    let mut found = Vec::new();
    for seed in first_seed(options, number).. {
        let report = match guided {
            true => (simulator.simulate)(seed, &options.guided(seed)),
            false => (simulator.simulate)(seed, options),
        };
        // With a defect, skip findings that it should not cause, such as a stalled cluster.
        let counts =
            |property: &&str| options.defect.is_none() || is_expected_in_simulation(options.defect, property);
        found.extend(
            report
                .violation
                .map(|violation| violation.property)
                .filter(counts)
                .map(str::to_owned),
        );
        if !found.is_empty() || spent()? - began >= limit {
            break;
        }
    }
    Ok(Trial {
        found,
        seconds: (spent()? - began).as_secs_f64(),
    })
}

/// Each defect has its own seeds. With the same ones, luck would be the same for many, and would not even out in a mean.
fn first_seed(options: &Options, number: u64) -> u64 {
    let place = Defect::all().position(|defect| Some(defect) == options.defect);
    let of_defect = place.map_or(0, |place| place as u64 + 1) * DEFECTS_APART;
    number.wrapping_mul(SEEDS_APART).wrapping_add(of_defect)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bug_is_found_and_a_correct_protocol_passes_its_time() {
        let simulator = Simulator::by_name("raft").unwrap();
        let options = |defect| Options {
            defect,
            ..Options::default()
        };
        let early = Defect::by_name("early-acks").unwrap();
        let trial = until_found(
            simulator,
            &options(Some(early)),
            false,
            1,
            partita_skip::wait_limit(),
        )
        .unwrap();
        assert_eq!(trial.found.len(), 1);
        for guided in [false, true] {
            let trial = until_found(simulator, &options(None), guided, 1, Duration::from_millis(50)).unwrap();
            assert!(trial.found.is_empty() && trial.seconds >= 0.05, "{trial:?}");
        }
    }
}
