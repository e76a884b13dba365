//! Hunts and matrix runs remove and replace only what they have made, and no failure.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::folder::Folder;
use crate::stored_results::{output, project, result};
use crate::support::{lacks_python, printed, turn};

/// The files below a folder, with their contents.
fn files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let entries = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    let below = entries.flat_map(|path| match path.is_dir() {
        true => files(&path),
        false => BTreeMap::from([(path.clone(), fs::read(path).unwrap())]),
    });
    below.collect()
}

fn assert_refused(home: &Folder, line: &str, why: &str) {
    let (before, output) = (files(home.path()), output(home, line));
    let told = Vec::from_iter(printed(&output).split_whitespace()).join(" ");
    assert!(
        output.status.code() == Some(254) && told.contains(why),
        "{line}: {told}"
    );
    assert!(files(home.path()) == before, "{line} has changed files");
}

#[test]
fn a_resumed_hunt_keeps_what_is_not_its_own_and_each_run_that_fails() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let (home, matrix) = (project("hunt"), project("matrix"));
    let hunt = home.path().join("hunt");
    // The runs of somebody else: one has failed, and one has passed.
    for run in fs::read_dir(matrix.path().join("runs/night/runs"))
        .unwrap()
        .map(Result::unwrap)
    {
        fs::rename(run.path(), hunt.join("runs").join(run.file_name())).unwrap();
    }
    for name in [
        "runs/notes/a.txt",
        "runs/.gitignore",
        "plans/mine.toml",
        "control/a.txt",
        "shrinking/a.txt",
    ] {
        fs::create_dir_all(hunt.join(name).with_file_name("")).unwrap();
        fs::write(hunt.join(name), "mine").unwrap();
    }
    let mut before = files(&hunt);
    before.retain(|path, _| path.parent() != Some(&hunt));
    let runs = || {
        let entries = fs::read_dir(hunt.join("runs")).unwrap().map(Result::unwrap);
        entries.filter(|it| it.file_type().unwrap().is_dir()).count() as u64
    };
    let runs_before = runs();

    fs::write(home.path().join("forgets"), "").unwrap();
    let told = result(&home, "hunt --resume hunt", &[1]);
    let repeats = told["groups"][0]["cases"][0]["recent"].as_u64().unwrap();
    assert!(repeats > 0 && runs() >= runs_before + repeats, "{told}");
    let names = crate::lost_nights::runs(&hunt.join("runs"));
    let tagged = names.iter().filter(|it| it.contains("Z-hunt-kv-")).count() as u64;
    assert_eq!(
        tagged,
        runs() - runs_before,
        "a later night knows its runs by that"
    );

    // The suppression names this bug, and the hunt has an example of it.
    let runs_before = runs();
    fs::rename(home.path().join("forgets"), home.path().join("invents")).unwrap();
    let told = result(&home, "hunt --resume hunt", &[0, 3]);
    let known = told["groups"].as_array().unwrap().last().unwrap();
    assert!(known["cases"][0]["recent"].as_u64() > Some(0), "{told}");
    assert_eq!(runs(), runs_before);

    for (path, contents) in before {
        assert!(fs::read(&path).ok() == Some(contents), "{}", path.display());
    }
}

#[test]
fn a_result_replaces_no_file_of_another_kind() {
    let pages = ["index.html", "summary.md", "junit.xml"];
    for (archive, directory, line, more) in [
        ("hunt", "hunt", "hunt kv.toml --dir hunt", None),
        ("hunt", "hunt", "hunt --resume hunt", None),
        (
            "matrix",
            "runs/night",
            "matrix --resume runs/night",
            Some("result.json"),
        ),
    ] {
        let home = project(archive);
        for name in pages.into_iter().chain(more) {
            let path = home.path().join(directory).join(name);
            fs::write(&path, "mine").unwrap();
            assert_refused(&home, line, &format!("{name}` is not replaced"));
            fs::remove_file(path).unwrap();
        }
    }
}

#[test]
fn a_directory_that_holds_something_else_is_refused() {
    let home = project("matrix");
    for line in ["matrix", "matrix --shard 1/2", "merge shard-1 shard-2"] {
        assert_refused(&home, &format!("{line} --dir ."), "name a new directory");
    }
    for directory in [".", "shard-1"] {
        assert_refused(&home, &format!("hunt kv.toml --dir {directory}"), "holds no hunt");
    }
}

#[test]
fn a_lone_state_is_never_replaced() {
    let home = project("hunt");
    let state = fs::read_to_string(home.path().join("hunt/corpus.json")).unwrap();
    fs::create_dir(home.path().join("cache")).unwrap();
    for (text, target, why) in [
        (&*state, "raft", "with another target"),
        (&state[..state.len() / 2], "kv.toml", "move its corpus.json away"),
        (
            r#"["texts", "of", "a", "linguist"]"#,
            "kv.toml",
            "is not the state of a hunt",
        ),
    ] {
        fs::write(home.path().join("cache/corpus.json"), text).unwrap();
        assert_refused(&home, &format!("hunt {target} --dir cache"), why);
    }
}
