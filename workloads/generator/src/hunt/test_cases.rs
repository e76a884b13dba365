//! The strategy of short test cases, each of which draws its own calls and faults while it runs.

use super::crash_schedule::crash_faults;
use super::search_space::{Focus, Schedule, SearchSpace};
use super::turns::{Turn, in_turn};
use crate::Random;
use crate::faults::{numbered, planned};
use crate::possible_fault::FaultRole;

/// In virtual time, all test cases of a run have the same options. It then has this share of the usual length, and one of these sizes
/// of values; `None` stands for small integers.
const VIRTUAL_PERCENT: u64 = 50;
const VIRTUAL_SIZES: &[Option<&str>] = &[None, Some("32B..1KiB"), Some("100B..4KiB"), Some("32B..64KiB")];
/// Otherwise each test case draws a size, up to one of these.
const LARGEST_SIZES: &[Option<&str>] = &[Some("100B..4KiB"), Some("32B..64KiB"), Some("32B..64KiB")];

/// The schedule of a run of test cases. Its faults only say which kinds the test cases draw from. Few kinds at a
/// time keep a violation simple, and test cases without faults run fastest, on a plain disk.
pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let (nodes, kinds) = space.clusters.first()?;
    let aimed = crash_faults(space, kinds);
    let (strict, mut crashes): (Vec<_>, Vec<_>) = aimed.iter().partition(|it| it.is(FaultRole::StrictCrash));
    if crashes.is_empty() {
        crashes.extend(
            kinds
                .iter()
                .filter(|it| it.crash_rank > 0 && it.is(FaultRole::AtCrashPoints)),
        );
    }
    let with_errors = |cut: Option<_>| {
        Vec::from_iter(
            space
                .failed_call
                .iter()
                .flat_map(|it| [it].into_iter().chain(cut)),
        )
    };
    let (errors, strict_errors) = (
        with_errors(crashes.last().copied()),
        with_errors(strict.last().or(crashes.last()).copied()),
    );
    // What a kill has left unsynced is lost in a later cut.
    let kill = crashes
        .first()
        .filter(|it| !strict.is_empty() && crashes.iter().any(|other| other.crash_rank > it.crash_rank));
    let strict = Vec::from_iter(strict.iter().chain(kill).copied());
    let flips = Vec::from_iter(&space.flipped_bit);
    let mut menus = vec![crashes, errors, strict.clone(), strict_errors, flips, strict];
    menus.retain(|menu| !menu.is_empty());
    if menus.is_empty() || space.focus != Focus::Failpoints {
        menus.insert(menus.len().min(3), Vec::new());
    }
    let (percent, sizes) = match space.is_waiting_cheap {
        true => (VIRTUAL_PERCENT, VIRTUAL_SIZES),
        false => (100, LARGEST_SIZES),
    };
    let menu = &menus[turn.number as usize % menus.len()];
    let faults = menu.iter().map(|fault| planned(rng, &fault.name, "one", 0..0));
    let size = in_turn(sizes, |_| 1.0, turn.seed, "sizes", turn.number)
        .copied()
        .flatten();
    Some(Schedule {
        nodes: *nodes,
        concurrency: 1,
        rate: *space.rates.first()?,
        snapshot_entries: None,
        workload: Some(space.test_cases.clone()?),
        time_limit_ms: Some((space.load_ms * percent).div_ceil(100)),
        value_size: size.filter(|_| space.value_size.is_some()).map(str::to_owned),
        faults: numbered(faults.collect()),
        ..turn.random.clone()
    })
}
