//! The rules of the disks, as a store and its author meet them.

use std::fs;

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::support::{lacks_python, partita, printed, root, skip_optional, turn};

/// Runs one life of `one_page_map.py`, and checks its exit code and a part of what is printed.
fn live(way: &str, definition: &str, plan: &str, code: i32, said: &str) {
    let _turn = turn();
    if skip_optional("root and /dev/fuse", disks_can_fail()) || lacks_python() {
        return;
    }
    let home = Folder::new();
    let definition = format!(
        r#"{definition}
        node.command = "python3 -BS '{}' {{address}} {{data}} {way}"
        run.nodes = 1
        ordered-map.put = {{ post = "/put/{{key}}", body = "{{value}}" }}
        ordered-map.scan = {{ get = "/scan" }}"#,
        root().join("harness/tests/nodes/one_page_map.py").display()
    );
    let plan = format!(
        "format = 1\nseed = 1\ntarget = './map.toml'\nworkload = 'short-lives'\nmin_ok = 0\noperation_timeout_ms = 60000\n{plan}"
    );
    fs::write(home.path().join("map.toml"), definition).unwrap();
    fs::write(home.path().join("plan.toml"), plan).unwrap();
    let output = partita(&["run", "--plan", "plan.toml"])
        // The runs under the rules of ext4 take long.
        .args((!said.contains("ext4")).then_some("--job=once=true"))
        .current_dir(&home)
        .output()
        .unwrap();
    let text = Vec::from_iter(printed(&output).split_whitespace()).join(" ");
    assert!(
        output.status.code() == Some(code) && text.contains(said),
        "{text}"
    );
}

/// A life with a strict power cut in a write, for each seed.
fn cuts_in_writes(seeds: std::ops::Range<u32>) -> String {
    let step = |seed| {
        format!(
            r#"{{ fault = "strict-power-cut", seed = {seed}, settings.failpoint = "before fsync of map" }}, 'put("a", {seed})'"#
        )
    };
    format!("steps = [{}]", Vec::from_iter(seeds.map(step)).join(", "))
}

#[test]
fn syncfs_makes_even_mapped_pages_durable_on_both_clocks() {
    for is_virtual in [false, cfg!(target_arch = "x86_64")] {
        let plan =
            format!("virtual_time = {is_virtual}\nsteps = ['put(\"a\", 1)', {{ fault = 'power-cut' }}]");
        live("mapped", "", &plan, 0, "power-cut");
    }
}

#[test]
fn a_violation_on_a_strict_disk_says_whether_ext4_shows_it() {
    live(
        "grows",
        "",
        &cuts_in_writes(1..7),
        1,
        "ext4 show this kind of violation too",
    );
    let steps = r#"steps = ['put("a", 1)', { fault = "strict-power-cut", seed = 1 }]"#;
    live("renames", "", steps, 1, "ext4 did not show it");
}

#[test]
fn a_definition_can_ask_for_torn_sectors() {
    let steps = cuts_in_writes(1..7);
    live("overwrites", "", &steps, 0, "strict-power-cut");
    live("overwrites", "run.atomic_bytes = 1", &steps, 1, "damaged");
    live(
        "overwrites",
        "run.atomic_bytes = 3",
        &steps,
        254,
        "a power of two from 1 to 512",
    );
}
