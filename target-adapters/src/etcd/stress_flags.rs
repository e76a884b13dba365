//! Flags that make etcd's rare moments frequent, without changing what it promises.

use super::upgrades::Minor;
use super::variables::Setup;

/// How many revisions one transaction of a compaction looks at, by node. etcd sleeps 10 ms between two, so a small batch leaves
/// time for a crash in between, but handles fewer than a hundred batches a second. The nodes differ so that at any rate of
/// writes, one keeps up with a small batch.
const COMPACTION_BATCHES: [u32; 5] = [4, 1, 16, 2, 100];
/// The log entries that are kept behind a snapshot, and what they are before a release has the flag for that.
const CATCH_UP_ENTRIES: u32 = 100;
const FIXED_CATCH_UP_ENTRIES: u32 = 5_000;
const CATCH_UP_FLAG_SINCE: Release = (3, 5, 14);
/// The shortest that etcd allows.
const PROGRESS_INTERVAL: &str = "100ms";

type Release = (u32, u32, u32);

fn release(version: &str) -> Option<Release> {
    let Minor(major, minor) = Minor::of(version)?;
    // A pre-release counts as the first of its minor release.
    let patch = version.split('.').nth(2).and_then(|patch| patch.parse().ok());
    Some((major, minor, patch.unwrap_or(0)))
}

/// The most entries that the log of a node with our flags has for one that lags.
pub(super) fn entries_kept(version: &str, setup: Setup) -> Option<u32> {
    Some(match release(version)? {
        // It truncates its log after every 100 entries (`memorySnapshotCount`), however seldom it writes a snapshot.
        release if release >= (3, 6, 0) => 100 + CATCH_UP_ENTRIES,
        release if release >= CATCH_UP_FLAG_SINCE => setup.snapshot_count.saturating_add(CATCH_UP_ENTRIES),
        _ => setup.snapshot_count.saturating_add(FIXED_CATCH_UP_ENTRIES),
    })
}

/// The flags that this release knows, for the node with this index. None if the release is unknown.
pub(super) fn flags(version: &str, node: usize, setup: Setup) -> Vec<String> {
    let Some(release) = release(version) else {
        return Vec::new();
    };
    let batch = COMPACTION_BATCHES[node % COMPACTION_BATCHES.len()];
    // 3.6 knows both forms of the names.
    let prefix = if release < (3, 7, 0) { "experimental-" } else { "" };
    let since = [
        ((3, 4, 0), format!("--snapshot-count={}", setup.snapshot_count)),
        ((3, 4, 0), format!("--{prefix}compaction-batch-limit={batch}")),
        (
            (3, 4, 11),
            format!("--{prefix}watch-progress-notify-interval={PROGRESS_INTERVAL}"),
        ),
        (
            CATCH_UP_FLAG_SINCE,
            format!("--{prefix}snapshot-catchup-entries={CATCH_UP_ENTRIES}"),
        ),
    ];
    since
        .into_iter()
        .filter(|(first, _)| release >= *first)
        .map(|(_, flag)| flag)
        .chain(setup.pre_vote.map(|it| format!("--pre-vote={it}")))
        .chain((!setup.strict_reconfig_check).then(|| "--strict-reconfig-check=false".into()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_gets_only_the_flags_that_it_knows() {
        for (version, all, experimental) in [
            ("my own", 0, 0),
            ("etcd 3.4.10", 2, 1),
            ("etcd 3.4.23", 3, 2),
            ("etcd 3.5.13", 3, 2),
            ("etcd 3.5.14", 4, 3),
            ("etcd 3.6.0-rc.1", 4, 3),
            ("etcd 3.7.5", 4, 0),
        ] {
            let flags = flags(version, 7, Setup::USUAL);
            let old_names = flags.iter().filter(|flag| flag.starts_with("--experimental-"));
            assert_eq!((flags.len(), old_names.count()), (all, experimental), "{version}");
        }
    }
}
