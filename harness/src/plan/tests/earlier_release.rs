//! Plans that the release 3c48aa2a wrote. They are never recorded again, and what is expected of them is what that release did.

use std::path::PathBuf;

use super::*;

fn stored(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("src/plan/tests/stored/3c48aa2a/{name}.toml"))
}

/// The plan in this file, unless this machine can't inject one of its faults.
fn read(file: &Path) -> Option<Plan> {
    let request = RunRequest::parse_file(&std::fs::read_to_string(file).unwrap()).unwrap();
    let listed = Plan::resolve(request).unwrap();
    let mut faults = listed.planned().map(|it| it.0).chain(listed.asked_by_name());
    let is_possible = faults.all(|it| it.impossible().is_none());
    (!partita_skip::skip_optional("the faults of a stored plan", is_possible))
        .then(|| Plan::read(file).unwrap())
}

/// Asserts that a run of the plan would store the options and the faults of this file.
fn assert_means(plan: &Plan, file: &Path) {
    let mut expected: toml::Table = std::fs::read_to_string(file).unwrap().parse().unwrap();
    expected.remove("checkout");
    assert_eq!(
        toml::Table::try_from(plan).unwrap(),
        expected,
        "{}",
        file.display()
    );
}

/// The faults that the plan asks for and does not have. They make its run not exercised.
fn lacking(plan: &Plan) -> String {
    let asked = plan.without_steps(plan.asked()).into_iter();
    let lacking = asked.filter(|&it| plan.faults_of(it).next().is_none());
    Vec::from_iter(lacking.map(|it| it.0)).join(" ")
}

#[test]
fn each_plan_has_the_options_the_faults_and_the_command_that_it_had() {
    const FROM_FILE: &str = "--plan /none/plan.toml";
    for (name, options, lacks) in [
        (
            "set",
            FROM_FILE,
            "clock-jump clock-skew clock-strobe corrupt delay duplicate freeze hold kill kill-in-snapshot membership \
             other-boot pause power-cut rate reject reorder reset restart-storm rolling-restart slow-consumer snapshot \
             stall stop stuck-fsync torn-writes transfer",
        ),
        (
            "schedule",
            "raft --nodes 3 --reads local --schedule /none/plan.toml --time-limit 4s --rate 40 --seed 2",
            "",
        ),
        ("shrunk", FROM_FILE, ""),
        ("test-case", FROM_FILE, ""),
        (
            "virtual-time",
            "raft --nodes 3 --virtual-time --nemesis standard,clock --time-limit 8s --rate 20 --seed 4",
            "clock-jump clock-strobe partition",
        ),
    ] {
        let Some(plan) = read(&stored(name)) else { continue };
        assert_means(&plan, &stored(name));
        assert_eq!(command(&plan), format!("partita run {options}"), "{name}");
        assert_eq!(lacking(&plan), lacks, "{name}");
    }
}

/// The release wrote this file when it ran a plan that lacked the lines about later faults, as those of the first release do.
#[test]
fn the_sets_of_a_plan_do_not_ask_for_faults_that_came_after_it() {
    let (file, older) = (
        stored("before-later-faults"),
        tempfile::NamedTempFile::new().unwrap(),
    );
    let text = std::fs::read_to_string(&file).unwrap();
    let lines = text.lines().filter(|it| !it.contains("the plan is older"));
    std::fs::write(&older, Vec::from_iter(lines).join("\n")).unwrap();
    for plan in [older.path(), &file].into_iter().filter_map(read) {
        assert_means(&plan, &file);
        assert_eq!(
            lacking(&plan),
            "bit-rot clock-jump clock-skew clock-strobe corrupt delay disk-full duplicate file-descriptors freeze hold \
             io-errors kill-in-snapshot loss lost-disk membership memory other-boot partition pause power-cut rate reject \
             reorder restart-storm rolling-restart slow-fsync snapshot stop stuck-fsync torn-writes transfer"
        );
    }
}
