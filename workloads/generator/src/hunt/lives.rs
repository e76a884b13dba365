//! The theme of short lives, each of which draws its own calls and faults while it runs.

use super::crash_schedule::crash_faults;
use super::search_space::{Focus, Schedule, SearchSpace};
use super::turns::{Turn, in_turn};
use crate::Random;
use crate::faults::{numbered, planned};
use crate::possible_fault::FaultRole;

/// An episode of lives has this share of the usual length, so that a hunt soon gets through the values of its variables.
const LIVES_PERCENT: u64 = 50;
/// The sizes of values in lives, in turn; `None` for small integers. A life has few writes, and they must fill a memtable.
const LIFE_VALUE_SIZES: [Option<&str>; 4] = [None, Some("32B..1KiB"), Some("100B..4KiB"), Some("32B..64KiB")];

/// The schedule of an episode of lives. Its faults only say which kinds the lives draw from. One kind at a
/// time keeps a violation simple, and lives without faults run fastest, on a plain disk.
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
    let errors = Vec::from_iter(
        space
            .failed_call
            .iter()
            .flat_map(|it| [it].into_iter().chain(crashes.last().copied())),
    );
    let mut menus = vec![crashes, errors, strict];
    menus.retain(|menu| !menu.is_empty());
    if menus.is_empty() || space.focus != Focus::Failpoints {
        menus.insert(0, Vec::new());
    }
    let menu = &menus[turn.number as usize % menus.len()];
    let faults = menu.iter().map(|fault| planned(rng, &fault.name, "one", 0..0));
    let size = in_turn(&LIFE_VALUE_SIZES, |_| 1.0, turn.seed, "sizes", turn.number)
        .copied()
        .flatten();
    Some(Schedule {
        nodes: *nodes,
        concurrency: 1,
        rate: *space.rates.first()?,
        snapshot_entries: None,
        workload: Some(space.lives.clone()?),
        time_limit_ms: Some((space.load_ms * LIVES_PERCENT).div_ceil(100)),
        value_size: size.filter(|_| space.value_size.is_some()).map(str::to_owned),
        faults: numbered(faults.collect()),
        ..turn.random.clone()
    })
}
