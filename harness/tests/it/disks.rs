//! Disk faults, on real servers.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use crate::defects::found;
use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{copy_for_all, json, lacks_python, partita, printed, root, skip_optional, turn};

pub(crate) fn disks_can_fail() -> bool {
    let device = std::fs::File::options().read(true).write(true).open("/dev/fuse");
    device.is_ok() && nix::unistd::geteuid().is_root()
}

#[test]
fn a_sound_server_keeps_its_promises_through_power_cuts() {
    let _turn = turn();
    if skip_optional("root and /dev/fuse", disks_can_fail()) {
        return;
    }
    let runs = Folder::new();
    let arguments = [
        "--nemesis",
        "power-cut,torn-writes",
        "--rate",
        "100",
        "--time-limit",
        "15s",
        "--seed",
        "1",
    ];
    let output = partita(&["run", "--json", "--runs-dir"])
        .arg(runs.path())
        .args(arguments)
        .output_with_faults("power-cut");
    // A slow machine may do too little; it must not lose anything.
    assert!(
        matches!(output.status.code(), Some(0 | 3)),
        "{}",
        printed(&output)
    );
    let took = json(&output)["faults"]["power-cut"]["took"].as_u64();
    assert!(took > Some(0), "{}", printed(&output));
}

#[test]
fn a_power_cut_finds_unsynced_acks() {
    if skip_optional("root and /dev/fuse", disks_can_fail()) {
        return;
    }
    found("unsynced-acks", "power-cut");
}

/// Cuts the power of a node that keeps its data in a mapped file, in a run that may have few descriptors. Returns the exit
/// code, and what was printed as one line.
fn mapped(expected: i32, quirk: &str) -> Option<(i32, String)> {
    let _turn = turn();
    if skip_optional("root and /dev/fuse", disks_can_fail()) || lacks_python() {
        return None;
    }
    let runs = Folder::new();
    let output = Command::new("sh")
        .args([
            "-c",
            "ulimit -n 320 && exec \"$@\"",
            "sh",
            env!("CARGO_BIN_EXE_partita"),
        ])
        .args(
            "run maelstrom --nodes 1 --nemesis power-cut:all --time-limit 12s --rate 100 --seed 1".split(' '),
        )
        .arg("--binary")
        .arg(root().join("harness/tests/nodes/on_disk.py"))
        .arg("--runs-dir")
        .arg(runs.path())
        .env("XDG_STATE_HOME", runs.path())
        .env("QUIRK", quirk)
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .output_for(expected);
    let text = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    Some((output.status.code().unwrap(), text))
}

#[test]
fn a_power_cut_takes_the_unsynced_pages_of_a_mapped_file_and_leaves_no_error() {
    let Some((code, text)) = mapped(0, "") else { return };
    assert!(code == 0 && !text.contains("were refused"), "{text}");
}

#[test]
fn a_node_may_have_more_files_than_we_have_descriptors() {
    let Some((code, text)) = mapped(0, "many-files") else {
        return;
    };
    assert_eq!(code, 0, "{text}");
}

#[test]
#[ignore = "second tier: the first has this rule on stored data"]
fn calls_that_the_disk_refuses_are_named_and_not_held_against_the_node() {
    let Some((code, text)) = mapped(0, "tries-xattr") else {
        return;
    };
    assert!(
        code == 0 && text.contains("setxattr, which Partita's file system"),
        "{text}"
    );
    let Some((code, text)) = mapped(255, "needs-xattr") else {
        return;
    };
    assert!(code == 255 && text.contains("ended at setxattr"), "{text}");
    for (quirk, expected, said) in [
        ("needs-fallocate", 255, "fallocate"),
        ("tries-xattr-and-crashes", 1, "ended by itself"),
    ] {
        let (code, text) = mapped(expected, quirk).unwrap();
        assert!(code == expected && text.contains(said), "{text}");
        let headline =
            "n1 crashed in `check_version`: AssertionError: this version of the file is not supported";
        assert_eq!(text.contains(headline), code == 1, "{text}");
    }
}

#[test]
fn an_unsupported_fault_is_refused_before_the_run() {
    let setpriv = Command::new("setpriv").arg("--version").output().is_ok();
    let only_root =
        std::fs::metadata("/dev/fuse").is_ok_and(|device| device.permissions().mode() & 0o006 == 0);
    let here = nix::unistd::geteuid().is_root() && setpriv && only_root;
    if skip_optional("root, setpriv, and a /dev/fuse that is root's alone", here) {
        return;
    }
    let home = Folder::new();
    std::fs::set_permissions(home.path(), std::fs::Permissions::from_mode(0o777)).unwrap();
    let program = copy_for_all(home.path());
    let output = Command::new("setpriv")
        .args(["--reuid=65534", "--regid=65534", "--clear-groups"])
        .arg(&program)
        .args(["run", "--nemesis", "kill,power-cut", "--runs-dir"])
        .arg(home.path().join("runs"))
        .output()
        .unwrap();
    let text = printed(&output);
    assert_eq!(output.status.code(), Some(254), "{text}");
    assert!(
        text.contains("fault `power-cut` is not possible here") && text.contains("chmod 666 /dev/fuse"),
        "{text}"
    );
    assert!(!home.path().join("runs").exists(), "something was written");
}
