//! The pages of all that `partita list` knows, without what depends on the machine.

use partita_nemesis::fault::{self, SETS};
use partita_nemesis::sandbox::NetworkKind;
use partita_protocols::Defect;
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
        ("defects", defects()),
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

fn faults() -> String {
    let rows = fault::all().map(|fault| {
        let facts = fault.facts();
        let sets = SETS
            .iter()
            .filter(|set| set.faults().any(|it| it.name() == fault.name()));
        [
            code([fault.name()]),
            fault.summary().to_owned(),
            code(
                fault
                    .shapes()
                    .iter()
                    .chain(facts.shapes_on_request)
                    .map(|it| it.name),
            ),
            code(sets.map(|it| it.name)),
            code(
                facts
                    .networks
                    .iter()
                    .filter(|_| facts.networks != NetworkKind::ALL),
            ),
        ]
    });
    let own_shapes = listed("faults")
        .into_iter()
        .filter(|(name, _)| name.contains(':'));
    format!(
        "# All faults\n\n`--nemesis` takes these names. `partita doctor -v` shows which faults work on your machine.\n\n{}\
         ## Shapes\n\nA shape says which nodes or links a fault hits, as in `kill:leader`.\n\n{}\
         These shapes have a meaning of their own for one fault:\n\n{}\
         ## Sets\n\n`--nemesis` also takes the name of a set. A fault that is in no set has to be named.\n\n{}\
         ## Settings\n\nA schedule can give these in `settings`.\n\n{}",
        table(
            ["name", "effect", "shapes", "sets", "only with `--network`"],
            rows
        ),
        plain_table("shapes"),
        table(
            ["name", "meaning"],
            own_shapes.map(|(name, summary)| [code([name]), summary])
        ),
        plain_table("sets"),
        plain_table("settings"),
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

fn defects() -> String {
    let mut text = String::from(
        "# All deliberate bugs\n\n`--defect` switches one of these bugs on in a built-in server. `partita list defects` also says \
         which rule each breaks, where it was seen, and which workload exposes it.\n\n",
    );
    for protocol in std::collections::BTreeSet::from_iter(Defect::all().map(|it| it.protocol)) {
        let rows = Defect::all().filter(|it| it.protocol == protocol).map(|it| {
            [
                code([it.name]),
                it.summary.to_owned(),
                code(it.anomalies.iter().copied().chain(it.invariant)),
                code(it.faults),
            ]
        });
        let heading = protocol.map_or("Several protocols".to_owned(), |it| code([it]));
        text += &format!(
            "## {heading}\n\n{}",
            table(["name", "bug", "shows as", "under"], rows)
        );
    }
    text
}
