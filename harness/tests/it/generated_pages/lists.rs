//! The pages of all that `partita list` knows, without what depends on the machine.

use partita_nemesis::fault::{self, FaultFacts, SETS};
use partita_nemesis::sandbox::NetworkKind;
use partita_targets::SHIPPED;

use super::{assert_current, code, table};
use crate::folder::Folder;
use crate::support::partita;

#[test]
fn the_pages_of_lists_are_current() {
    for (page, text) in [
        ("faults", faults()),
        ("workloads", workloads()),
        ("models", models()),
        ("targets", targets()),
    ] {
        assert_current(&format!("lists/{page}"), "the registry", &text);
    }
}

/// The names as people spell them, and their summaries.
fn listed(list: &str) -> Vec<(String, String)> {
    // Definitions in the working directory would be listed too.
    let empty = Folder::new();
    let output = partita(&["list", list, "--color", "never"])
        .current_dir(&empty)
        .output()
        .unwrap();
    assert!(output.status.success(), "{list}");
    let text = String::from_utf8(output.stdout).unwrap();
    let rows = text
        .lines()
        .skip(1)
        .map(|line| line.trim().split_once("  ").expect(line));
    rows.map(|(name, summary)| (name.to_owned(), summary.trim().to_owned()))
        .collect()
}

fn plain_table(list: &str) -> String {
    table(
        ["name", "meaning"],
        listed(list)
            .into_iter()
            .map(|(name, summary)| [code([name]), summary]),
    )
}

/// What a fault needs beyond processes on loopback, with a link to what the manual says of it.
fn needs(facts: &FaultFacts) -> String {
    let all = [
        (
            !facts.networks.contains(&NetworkKind::Proxy),
            "[namespaces](../faults.md#networks)",
        ),
        (facts.needs_disks, "[disks](../faults.md#disks)"),
        (facts.changes_clocks, "[clocks](../faults.md#clocks)"),
        (
            facts.needs.is_some(),
            "[the target's support](../faults.md#members-leaders-and-snapshots)",
        ),
        (facts.needs_maintenance, "etcd"),
        (facts.needs_other_program, "[`--binary-b`](../faults.md#upgrades)"),
        (facts.runs_twins, "[Maelstrom's nodes](../faults.md#twins)"),
        (facts.needs_real_time, "real time"),
    ];
    Vec::from_iter(
        all.into_iter()
            .filter_map(|(is_needed, what)| is_needed.then_some(what)),
    )
    .join(", ")
}

/// One row for all faults that have the same shapes.
fn shapes_of_faults() -> String {
    let mut groups: Vec<(Vec<&str>, String)> = Vec::new();
    for fault in fault::all() {
        let on_request = fault.facts().shapes_on_request;
        let shapes = code(fault.shapes().iter().chain(on_request).map(|it| it.name));
        match groups.iter_mut().find(|group| group.1 == shapes) {
            Some((names, _)) => names.push(fault.name()),
            None => groups.push((vec![fault.name()], shapes)),
        }
    }
    table(
        ["faults", "their shapes"],
        groups.into_iter().map(|(names, shapes)| [code(names), shapes]),
    )
}

fn faults() -> String {
    let rows = fault::all().map(|fault| {
        let sets = SETS
            .iter()
            .filter(|set| set.faults().any(|it| it.name() == fault.name()));
        [
            code([fault.name()]),
            fault.summary().to_owned(),
            code(sets.map(|it| it.name)),
            needs(&fault.facts()),
        ]
    });
    let own_shapes = listed("faults")
        .into_iter()
        .filter(|(name, _)| name.contains(':'));
    format!(
        "# All faults\n\n`--nemesis` takes these names, and a schedule can give them [settings](../keys/schedules.md#settings). A few \
         faults have [further needs](../faults.md#what-faults-need), and `partita doctor -v` shows which work on your machine.\n\n{}\
         ## Shapes\n\nA shape says which nodes or links a fault hits, as in `kill:leader`.\n\n{}{}\
         These shapes have a meaning of their own for one fault:\n\n{}\
         ## Sets\n\n`--nemesis` also takes the name of a set. A fault that is in no set has to be named.\n\n{}",
        table(["name", "effect", "sets", "needs"], rows),
        shapes_of_faults(),
        plain_table("shapes"),
        table(
            ["name", "meaning"],
            own_shapes.map(|(name, summary)| [code([name]), summary])
        ),
        plain_table("sets"),
    )
}

fn workloads() -> String {
    let rows = listed("workloads").into_iter().map(|(name, summary)| {
        let it = partita_workloads::find(&name).expect(&name);
        [
            code([name]),
            summary,
            code([it.object()]),
            code(it.functions()),
            code([it.model()].iter().chain(it.extra_checks())),
        ]
    });
    format!(
        "# All workloads\n\n`--workload` takes these names. `partita list TARGET` shows which of them fit a target.\n\n{}",
        table(
            ["name", "what clients do", "object", "functions", "checked with"],
            rows
        )
    )
}

fn models() -> String {
    format!(
        "# All models\n\n`--model` takes these names.\n\n{}\
         ## Levels\n\n`--consistency` takes these levels of consistency and isolation.\n\n{}\
         ## Formats\n\n`partita check` reads histories in these formats.\n\n{}",
        plain_table("models"),
        plain_table("levels"),
        plain_table("formats"),
    )
}

fn targets() -> String {
    let rows = listed("targets").into_iter().map(|(name, summary)| {
        let target = partita_targets::ALL
            .iter()
            .find(|it| it.name() == name.replace(':', "-"));
        [
            code([&name]),
            summary,
            code(target.and_then(|it| it.facts().package)),
        ]
    });
    let mut variants = Vec::new();
    for shipped in SHIPPED {
        let definition: serde_json::Value = toml::from_str(shipped.files()[0].1).unwrap();
        for (name, variant) in definition["variant"].as_object().into_iter().flatten() {
            let summary = variant["summary"].as_str().unwrap_or_default();
            variants.push([format!("`{}:{name}`", shipped.name()), summary.to_owned()]);
        }
    }
    format!(
        "# All targets\n\n`partita run TARGET` tests one of these systems.\n\n{}\
         ## Variants\n\nThe targets that are shipped as definitions also have these variants.\n\n{}",
        table(["name", "system", "Debian package"], rows),
        table(["name", "system"], variants),
    )
}
