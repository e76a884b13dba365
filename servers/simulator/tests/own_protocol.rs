//! A protocol from outside this repository can be simulated like ours.

#[expect(dead_code, reason = "the example has a `main`")]
#[path = "../examples/fixed_leader.rs"]
mod fixed_leader;
#[expect(dead_code, reason = "the example has a `main`")]
#[path = "../examples/own_raft.rs"]
mod own_raft;

use std::sync::atomic::Ordering;

use fixed_leader::{FixedLeader, HASTY, options};
use own_raft::{FORGETFUL, OwnRaft};
use partita_protocols::Protocol;
use partita_simulator::{Options, find_failure, find_failure_guided, simulate};

fn nothing_is_wrong_with<P: Protocol>(options: &Options) {
    let (mut working, seeds) = (0, partita_skip::sample_size(40));
    for seed in 0..seeds {
        let report = simulate::<P>(seed, options);
        assert_eq!(report.violation, None, "seed {seed}");
        let guided = simulate::<P>(seed, &options.guided(seed));
        assert_eq!(guided.violation, None, "guided seed {seed}");
        working += u64::from(report.counts.calm_writes > 0);
    }
    assert!(working > seeds / 2, "{working} of {seeds}");
}

#[test]
fn the_raft_is_right_until_it_forgets_its_votes() {
    let options = Options::default();
    nothing_is_wrong_with::<OwnRaft>(&options);
    FORGETFUL.store(true, Ordering::Relaxed);
    let failure = find_failure_guided::<OwnRaft>(0..1_000, &options).unwrap();
    assert_eq!(failure.violation.property, "election safety", "{failure}");
    assert!(failure.scenario.options.stress.is_some());
}

#[test]
#[ignore = "second tier: it shrinks a long run"]
fn the_bug_of_the_smallest_example_is_found_and_minimized() {
    nothing_is_wrong_with::<FixedLeader>(&options());
    HASTY.store(true, Ordering::Relaxed);
    let failure = find_failure::<FixedLeader>(0..200, &options()).unwrap();
    let told = failure.to_string();
    assert!(failure.scenario.schedule.0.len() < 5, "{told}");
    assert!(told.ends_with(&failure.violation.what), "{told}");
}
