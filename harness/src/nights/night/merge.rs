//! Makes one night of shards.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use anyhow::{Context, anyhow, bail};
use partita_checker::Verdict;
use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

use super::cell::CellResult;
use super::directory::{Night, NightDir, RESULT, ShardVersion};
use super::shard::{Placement, SHARDS_MAX, Shard};
use crate::os::files;

/// The directories of one shard: each time that it was started. The last is the latest that is complete, if any is.
type Starts = Vec<NightDir>;

/// Creates the night of these shards in a new directory. The shards stay as they are. One that was started again may be
/// there more than once.
///
/// # Errors
/// When they are not of one night, or the directory can't be written.
pub(crate) fn merge(
    shards: Vec<NightDir>,
    placements: Vec<Placement>,
    directory: &Path,
) -> anyhow::Result<NightDir> {
    let (by_number, of) = numbered(shards)?;
    let is_over = |number: &u64| {
        by_number
            .get(number)
            .and_then(|starts| starts.last())
            .is_some_and(is_complete)
    };
    let missing_shards = (1..=of).filter(|number| !is_over(number)).collect();
    let lasts = || {
        by_number
            .iter()
            .filter_map(|(&number, starts)| Some((number, &starts.last()?.night)))
    };
    // The cells were dealt to the shards in turn, after their canaries.
    let mut sources = Vec::new();
    for (number, night) in lasts() {
        let canaries = night.cells.iter().filter(|cell| cell.canary.is_some()).count();
        sources.extend((0..night.cells.len()).map(|at| ((at + 1).saturating_sub(canaries), number, at)));
    }
    sources.sort_unstable();
    let nights: BTreeMap<u64, &Night> = lasts().collect();
    let (mut cells, mut names) = (Vec::new(), BTreeSet::new());
    for &(_, number, at) in &sources {
        let mut cell = nights[&number].cells[at].clone();
        // Each shard has its own canaries.
        if cell.canary.is_some() {
            cell.name = format!("{}, shard {number}", cell.name);
        }
        if !names.insert(cell.name.clone()) {
            bail!(
                "the test `{}` is in two shards, so they are not of one plan",
                cell.name
            );
        }
        cells.push(cell);
    }
    let first = nights
        .values()
        .min_by_key(|night| &night.started)
        .context("there is no shard")?;
    let night = Night {
        shard: None,
        missing_shards,
        placements,
        mixed_versions: mixed_versions(&by_number),
        cells,
        ..(*first).clone()
    };
    let mut merged = NightDir::create(directory, night)?;
    for (place, (_, number, at)) in sources.into_iter().enumerate() {
        if let Some((from, done)) = result(&by_number[&number], at) {
            let name = merged.night.cells[place].name.clone();
            let done = with_runs(
                CellResult { name, ..done.clone() },
                &from.directory,
                &merged.runs(),
            )?;
            merged.keep(place, done)?;
        }
    }
    Ok(merged)
}

/// The versions of each program that was not the same in all runs.
fn mixed_versions(shards: &BTreeMap<u64, Starts>) -> Vec<ShardVersion> {
    let mut programs: BTreeMap<_, BTreeMap<String, BTreeSet<u64>>> = BTreeMap::new();
    for (&number, starts) in shards {
        for start in starts {
            for (cell, done) in start.results() {
                // A matrix may ask for several releases.
                let words = cell.tries.iter().flatten().flat_map(|word| word.splitn(2, '='));
                let binary = words.skip_while(|&word| word != "--binary").nth(1);
                if let Some(version) = version(start, done) {
                    programs
                        .entry((&cell.target, binary))
                        .or_default()
                        .entry(version)
                        .or_default()
                        .insert(number);
                }
            }
        }
    }
    // Versions that the same shards ran differ by their cells, not by their machines.
    programs.retain(|_, versions| BTreeSet::from_iter(versions.values()).len() > 1);
    let each = programs.into_iter().flat_map(|((target, _), versions)| {
        versions.into_iter().map(|(version, shards)| ShardVersion {
            target: target.clone(),
            version,
            shards,
        })
    });
    each.collect()
}

fn version(shard: &NightDir, done: &CellResult) -> Option<String> {
    let run = shard
        .runs()
        .join(done.attempts.first()?.run.as_ref()?.file_name()?);
    target_version(&run)
}

/// The version of the target in this run directory, if it can be compared between machines.
pub(crate) fn target_version(run: &Path) -> Option<String> {
    let verdict: serde_json::Value = files::read_json(&run.join("verdict.json")).ok()?;
    // A definition that can't ask for the version has the path of its program there.
    verdict["facts"][files::TARGET_VERSION]
        .as_str()
        .filter(|version| !Path::new(version).is_absolute())
        .map(str::to_owned)
}

/// Whether a shard has ended, and all cells that it ran are here.
fn is_complete(shard: &NightDir) -> bool {
    let result = fs::read(shard.directory.join(RESULT)).unwrap_or_default();
    let result: serde_json::Value = serde_json::from_slice(&result).unwrap_or_default();
    result["tally"]["left_out"] == shard.night.cells.len() - shard.done.len()
}

/// The shards by their numbers, and how many the night has.
fn numbered(shards: Vec<NightDir>) -> anyhow::Result<(BTreeMap<u64, Starts>, u64)> {
    let shard_of = |dir: &NightDir| -> anyhow::Result<Shard> {
        let shard = dir.night.shard.as_ref().and_then(|shard| shard.parse().ok());
        let shard = shard.filter(|shard: &Shard| shard.of <= SHARDS_MAX);
        shard.ok_or_else(|| {
            anyhow!(
                "`{}` is a whole matrix run, not a shard of `matrix --shard`",
                dir.directory.display()
            )
        })
    };
    let first = shards.first().context("there is no shard")?;
    let of = shard_of(first)?.of;
    let facts = |dir: &NightDir, of: u64| {
        let night = &dir.night;
        let sum = |sum: &Option<String>| sum.clone().unwrap_or_else(|| "no checksum".to_owned());
        [
            ("numbers of shards", of.to_string(), "the same --shard N/COUNT"),
            ("seeds", night.seed.to_string(), "the same --seed"),
            (
                "plans",
                sum(&night.plan),
                "the same file; or without one, the same systems installed",
            ),
            (
                "time budgets",
                night
                    .time_budget_ms
                    .map_or("none".into(), |ms| format!("{ms} ms")),
                "the same --time-budget",
            ),
            (
                "builds of Partita",
                format!("{} {}", night.version, sum(&night.build)),
                "copies of one binary",
            ),
        ]
    };
    for dir in &shards {
        let mut pairs = facts(first, of).into_iter().zip(facts(dir, shard_of(dir)?.of));
        if let Some(((what, one, remedy), (_, other, _))) = pairs.find(|(one, other)| one != other) {
            let [first, dir] = [first, dir].map(|dir| dir.directory.display());
            bail!(
                "`{first}` and `{dir}` have different {what} ({one} and {other}): run all shards with {remedy}"
            );
        }
    }
    let mut by_number: BTreeMap<u64, Starts> = BTreeMap::new();
    for dir in shards {
        by_number.entry(shard_of(&dir)?.number).or_default().push(dir);
    }
    for starts in by_number.values_mut() {
        starts.sort_by_cached_key(|dir| (is_complete(dir), dir.night.started.clone()));
    }
    Ok((by_number, of))
}

/// The last result of a cell. But a violation stands, even if the shard was started again and did not find it.
fn result(starts: &[NightDir], cell: usize) -> Option<(&NightDir, &CellResult)> {
    let results = starts.iter().filter_map(|dir| Some((dir, dir.done.get(&cell)?)));
    results.max_by_key(|(_, done)| done.verdict == Verdict::Invalid)
}

/// Copies the runs of a cell from its shard.
fn with_runs(mut done: CellResult, shard: &Path, runs: &Path) -> anyhow::Result<CellResult> {
    for attempt in &mut done.attempts {
        // The path comes from a file, so only its name is trusted.
        let name = attempt
            .run
            .take()
            .and_then(|run| Some(run.file_name()?.to_str()?.to_owned()));
        let from = name.as_ref().map(|name| shard.join("runs").join(name));
        if let (Some(name), Some(from)) = (
            name,
            from.filter(|from| from.symlink_metadata().is_ok_and(|it| it.is_dir())),
        ) {
            let copied = files::create_unique(runs, &name).and_then(|to| copy(&from, &to).map(|()| to));
            let to = copied.with_context(|| format!("`{}` can't be copied", from.display()))?;
            attempt.run = to.file_name().map(|name| Path::new("runs").join(name));
        }
    }
    Ok(done)
}

/// Copies the files below a directory, without links.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, from, to) = (entry.file_type()?, entry.path(), to.join(entry.file_name()));
        if kind.is_dir() {
            fs::create_dir(&to)?;
            copy(&from, &to)?;
        } else if kind.is_file() {
            copy_sparse(&from, &to)?;
        }
    }
    Ok(())
}

/// Copies a file with its holes: logs are preallocated. Zeros become holes too, since a CI system's artifacts have lost theirs.
fn copy_sparse(from: &Path, to: &Path) -> io::Result<()> {
    const PIECE: usize = 16 << 10;
    let (from, to) = (File::open(from)?, File::create_new(to)?);
    let (zeros, mut piece, mut at) = ([0; PIECE], [0; PIECE], 0);
    loop {
        at = match seek(&from, SeekFrom::Data(at)) {
            Err(Errno::NXIO) => break,
            // Not every file system can tell.
            data => data.unwrap_or(at),
        };
        match from.read_at(&mut piece, at)? {
            0 => break,
            length => {
                if piece[..length] != zeros[..length] {
                    to.write_all_at(&piece[..length], at)?;
                }
                at += length as u64;
            }
        }
    }
    let metadata = from.metadata()?;
    to.set_len(metadata.len())?;
    to.set_permissions(metadata.permissions())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nights::night::cell::tests::{attempt, cell};
    use crate::nights::night::directory::tests::night;
    use crate::nights::night::summary::NightSummary;

    /// A finished shard of two, with a canary and one cell.
    fn shard(home: &Path, name: &str, number: u64, verdict: Verdict) -> NightDir {
        let cells = vec![
            cell("canary", Some("stale-reads")),
            cell(&format!("raft seed {number}"), None),
        ];
        let shard = Some(format!("{number}/2"));
        let mut dir = NightDir::create(
            &home.join(name),
            Night {
                shard,
                ..night(cells.clone())
            },
        )
        .unwrap();
        dir.keep(
            0,
            cells[0].judge(vec![attempt(Verdict::Invalid, "stale read")], 1.0),
        )
        .unwrap();
        dir.keep(1, cells[1].judge(vec![attempt(verdict, "lost write")], 1.0))
            .unwrap();
        fs::create_dir(dir.runs().join("a")).unwrap();
        fs::write(dir.runs().join("a/report.html"), name).unwrap();
        crate::nights::night::write_reports(&dir, &NightSummary::of(&dir)).unwrap();
        dir
    }

    #[test]
    fn a_violation_outlives_a_second_start_of_its_shard_and_keeps_its_run() {
        let home = tempfile::tempdir().unwrap();
        let of = |name, number, verdict| shard(home.path(), name, number, verdict);
        let (evicted, again) = (of("evicted", 2, Verdict::Invalid), of("again", 2, Verdict::Valid));
        let shards = vec![evicted, again, of("one", 1, Verdict::Valid)];
        let merged = merge(shards, Vec::new(), &home.path().join("all")).unwrap();
        let merged = NightDir::read(&merged.directory).unwrap();
        let names: Vec<&str> = merged.night.cells.iter().map(|cell| cell.name.as_str()).collect();
        assert_eq!(
            names,
            ["canary, shard 1", "canary, shard 2", "raft seed 1", "raft seed 2"]
        );
        let summary = NightSummary::of(&merged);
        assert_eq!((summary.verdict, summary.canaries), (Verdict::Invalid, (2, 2)));
        let run = merged.done[&3].attempts[0].run.as_ref().unwrap();
        let report = fs::read_to_string(merged.directory.join(run).join("report.html"));
        assert_eq!(report.unwrap(), "evicted");
    }

    #[test]
    fn a_shard_that_is_absent_unfinished_or_copied_in_part_is_not_exercised() {
        let home = tempfile::tempdir().unwrap();
        let of = |name, number| shard(home.path(), name, number, Verdict::Valid);
        let (killed, mut damaged) = (of("killed", 2), of("damaged", 2));
        fs::remove_file(killed.directory.join(RESULT)).unwrap();
        damaged.done.remove(&1);
        for (name, other) in [("a", None), ("b", Some(killed)), ("c", Some(damaged))] {
            let first = shard(home.path(), &format!("{name}1"), 1, Verdict::Valid);
            let shards = [first].into_iter().chain(other).collect();
            let summary = NightSummary::of(&merge(shards, Vec::new(), &home.path().join(name)).unwrap());
            assert_eq!(
                (summary.verdict, summary.reason.as_str()),
                (Verdict::NotExercised, "missing or unfinished: shard 2")
            );
        }
    }

    #[test]
    fn shards_of_different_nights_are_refused() {
        type Change = fn(&mut Night);
        let changes: [(Change, &str); 6] = [
            (|night| night.seed += 1, "different seeds (7 and 8)"),
            (|night| night.plan = Some("1234".into()), "different plans"),
            (|night| night.build = Some("1234".into()), "different builds"),
            (
                |night| night.shard = Some("2/3".into()),
                "different numbers of shards",
            ),
            (|night| night.time_budget_ms = None, "different time budgets"),
            (|night| night.shard = None, "is a whole matrix run"),
        ];
        for (change, expected) in changes {
            let home = tempfile::tempdir().unwrap();
            let [one, mut other] =
                [1, 2].map(|number| shard(home.path(), &number.to_string(), number, Verdict::Valid));
            change(&mut other.night);
            let error = merge(vec![one, other], Vec::new(), &home.path().join("all"))
                .err()
                .unwrap();
            assert!(error.to_string().contains(expected), "{error}");
            assert!(!home.path().join("all").exists());
        }
    }

    #[test]
    fn copies_keep_and_restore_the_holes_of_sparse_files() {
        let home = tempfile::tempdir().unwrap();
        let one = shard(home.path(), "one", 1, Verdict::Invalid);
        let log = File::create(one.runs().join("a/sparse")).unwrap();
        log.set_len(8_000_001).unwrap();
        for at in [0, 16_383, 5_000_000] {
            log.write_all_at(b"entry", at).unwrap();
        }
        let bytes = fs::read(one.runs().join("a/sparse")).unwrap();
        fs::write(one.runs().join("a/filled"), &bytes).unwrap();
        let run = merge(vec![one], Vec::new(), &home.path().join("all"))
            .unwrap()
            .runs()
            .join("a");
        assert!(files::size(&run).unwrap() < 1 << 20);
        let mut download = Vec::new();
        crate::os::tar_archive::write(&File::open(&run).unwrap(), "a", &mut download).unwrap();
        assert!(download.len() < 1 << 20);
        for name in ["sparse", "filled"] {
            assert!(fs::read(run.join(name)).unwrap() == bytes, "{name}");
        }
    }
}
