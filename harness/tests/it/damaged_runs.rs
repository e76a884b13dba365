//! A run that has lost a part of its directory, or was killed, never passes for that.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use flate2::read::GzDecoder;
use partita_stored_run::evidence::{Evidence, Extent, Results};
use partita_stored_run::{RunFile, compression};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::folder::{Folder, stored_verdict};
use crate::stored_runs::{earlier_runs, main_finding, stored, unpacked};
use crate::support::{lacks_python, mock, partita, printed, small_turn, until};

#[derive(Clone, Copy, Debug)]
enum Damage {
    Deleted,
    Emptied,
    /// To this share of its bytes.
    Cut(f64),
    /// Unpacked, and cut to this share of its lines.
    CutAtLine(f64),
}

impl Damage {
    /// Returns whether the file has lost anything.
    fn apply(self, file: &Path) -> bool {
        let (mut bytes, is_packed) = (
            fs::read(file).unwrap(),
            file.extension().is_some_and(|it| it == "gz"),
        );
        let mut content = Vec::new();
        match is_packed {
            true => drop(GzDecoder::new(&bytes[..]).read_to_end(&mut content).unwrap()),
            false => content.clone_from(&bytes),
        }
        fs::remove_file(file).unwrap();
        let mut file = file.to_owned();
        match self {
            Damage::Deleted => return true,
            Damage::Emptied => bytes.clear(),
            Damage::Cut(share) => bytes.truncate((bytes.len() as f64 * share) as usize),
            Damage::CutAtLine(share) => {
                let lines = Vec::from_iter(content.split_inclusive(|&it| it == b'\n'));
                bytes = lines[..(lines.len() as f64 * share) as usize].concat();
                file = if is_packed { file.with_extension("") } else { file };
            }
        }
        fs::write(file, bytes).unwrap();
        !content.is_empty()
    }
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    let mut files =
        Vec::from_iter(entries.flat_map(|it| if it.is_dir() { files_below(&it) } else { vec![it] }));
    files.sort();
    files
}

/// Leaves a run as today's Partita would have: with a manifest, and with no result to fall back on.
fn in_todays_form(run: &Path) {
    let verdict = partita_stored_run::verdict(run).unwrap();
    let without_results = |it| Evidence {
        results: Results::default(),
        ..it
    };
    Evidence::amend(run, without_results).unwrap();
    partita_stored_run::write_verdict(run, &verdict).unwrap();
    let _ = fs::remove_file(run.join("circumstances.json"));
    compression::pack(run).unwrap();
}

fn output(command: &str, run: &Path) -> Output {
    partita(&[command]).arg(run).output().unwrap()
}

/// Each record keeps only a first part, and the manifest agrees with that, as after a kill at any moment.
#[test]
fn less_evidence_never_turns_a_failure_into_a_pass() {
    let _turn = small_turn();
    let archives = files_below(&stored("runs"));
    for seed in 0..partita_skip::sample_size(1_000) {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let archive = archives.choose(&mut random).unwrap();
        let home = unpacked(archive);
        let run = home.path().join("run");
        if RunFile::Evidence.is_in(&run) && stored_verdict(&run)["verdict"] != "valid" {
            in_todays_form(&run);
            let evidence = partita_stored_run::open(&run).unwrap().evidence;
            let (is_killed, cut) = match random.random() {
                true => (true, vec![RunFile::History, RunFile::Nodes, RunFile::Trace]),
                // The nodes of a run that went to its end have told nothing.
                false => (false, vec![RunFile::Trace]),
            };
            for file in cut.into_iter().filter_map(|it| it.find(&run)) {
                Damage::CutAtLine(if is_killed { random.random() } else { 0.0 }).apply(&file);
            }
            fs::remove_file(RunFile::Verdict.of(&run)).unwrap();
            let extent = if is_killed {
                Extent::Unfinished
            } else {
                evidence.extent
            };
            Evidence { extent, ..evidence }.write(&run).unwrap();
            let checked = output("check", &run);
            let case = format!("seed {seed}: {}: {}", archive.display(), printed(&checked));
            assert!(matches!(checked.status.code(), Some(1..=3 | 254 | 255)), "{case}");
        }
        fs::remove_dir_all(run).unwrap();
    }
}

#[test]
fn no_damage_to_one_file_makes_a_pass_of_a_failure_or_a_panic() {
    let _turn = small_turn();
    let mut archives = files_below(&stored("runs"));
    // Nothing in a killed run of version 1 says what it once held.
    archives.extend(
        earlier_runs()
            .into_iter()
            .filter(|it| !it.ends_with("killed.tar.gz")),
    );
    let records =
        ["history", "faults", "nodes", "trace", "metrics", "resources"].map(|it| format!("{it}.jsonl"));
    for seed in 0..partita_skip::sample_size(2_000) {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let archive = archives.choose(&mut random).unwrap();
        let home = unpacked(archive);
        let run = home.path().join("run");
        let has_manifest = RunFile::Evidence.is_in(&run) && random.random();
        if has_manifest {
            in_todays_form(&run);
        }
        let has_passed = output("check", &run).status.success();
        let was_valid = stored_verdict(&run)["verdict"] == "valid";

        // The nodes' folders have most of the files, and no verdict rests on them.
        let is_of_nodes = random.random_ratio(1, 8);
        let mut files = files_below(&run);
        files.retain(|it| is_of_nodes || it.parent() == Some(&run));
        let (file, share) = (files.choose(&mut random).unwrap(), random.random());
        let damages = [
            Damage::Deleted,
            Damage::Emptied,
            Damage::Cut(share),
            Damage::CutAtLine(share),
        ];
        let damage = *damages.choose(&mut random).unwrap();
        let has_lost = damage.apply(file);

        let (checked, reported) = (output("check", &run), output("report", &run));
        let said = printed(&checked) + &printed(&reported);
        let case = format!(
            "seed {seed}: {}: {}, {damage:?}: {said}",
            archive.display(),
            file.display()
        );
        for code in [&checked, &reported].map(|it| it.status.code()) {
            assert!(matches!(code, Some(0..=3 | 254 | 255)), "{case}");
        }
        assert!(has_passed || !checked.status.success(), "{case}");
        let verdict = partita_stored_run::verdict(&run).map(|it| it.exit_code);
        assert!(was_valid || !matches!(verdict, Ok(0)), "{case}");
        let name = file
            .file_name()
            .unwrap()
            .to_str()
            .unwrap()
            .trim_end_matches(".gz");
        if has_manifest && has_lost && records.iter().any(|it| it == name) {
            assert!(
                checked.status.code() == Some(254) && printed(&checked).contains(name),
                "{case}"
            );
        }
        // The folder would compare the damaged run with its verdict.
        fs::remove_dir_all(run).unwrap();
    }
}

#[test]
fn a_run_of_the_last_release_is_refused_without_its_trace_or_its_record_of_the_nodes() {
    for name in ["trace.jsonl", "nodes.jsonl", "history.jsonl"] {
        let home = unpacked(&stored("earlier/3c48aa2a/stale-reads.tar.gz"));
        let run = home.path().join("run");
        fs::remove_file(run.join(format!("{name}.gz"))).unwrap();
        let checked = output("check", &run);
        let is_named = printed(&checked).contains(&format!("{name}: is missing"));
        assert!(
            checked.status.code() == Some(254) && is_named,
            "{}",
            printed(&checked)
        );
        fs::remove_dir_all(run).unwrap();
    }
}

#[test]
fn evidence_without_its_members_is_refused() {
    let home = unpacked(&stored("runs/no-write-succeeds.tar.gz"));
    let run = home.path().join("run");
    fs::write(RunFile::Evidence.of(&run), r#"{"format":1}"#).unwrap();
    let checked = output("check", &run);
    assert!(checked.status.code() == Some(254) && printed(&checked).contains("evidence.json"));
    fs::remove_dir_all(run).unwrap();
}

#[test]
fn a_crash_that_was_printed_outlives_a_kill_and_keeps_its_data() {
    if lacks_python() {
        return;
    }
    let (_turn, home) = (small_turn(), Folder::new());
    let (log, runs) = (home.path().join("log"), home.path().join("runs"));
    let mut child = partita(&[
        "run",
        &mock("watched.toml"),
        "--variable",
        "mode=ends",
        "--nemesis",
        "none",
    ])
    .args(["--time-limit", "10m", "--rate", "50", "--runs-dir"])
    .arg(&runs)
    .stdout(Stdio::null())
    .stderr(File::create(&log).unwrap())
    .spawn()
    .unwrap();
    until("a crash", || {
        fs::read_to_string(&log)
            .unwrap()
            .contains("a node ended by itself")
    });
    child.kill().unwrap();
    child.wait().unwrap();
    let run = runs.join("latest").canonicalize().unwrap();
    until("the end of the run", || {
        partita_stored_run::killed(&runs).len() == 1
    });

    let checked = output("check", &run);
    let is_told = printed(&checked).contains("ended by itself: n1");
    assert!(
        checked.status.code() == Some(1) && is_told,
        "{}",
        printed(&checked)
    );
    assert!(output("report", &run).status.success());
    assert_eq!(main_finding(&run)["check"], "processes");
    let cleaned = partita(&["clean", "--runs-dir"]).arg(&runs).output().unwrap();
    assert!(run.join("nodes/n1/data").is_dir(), "{}", printed(&cleaned));
}
