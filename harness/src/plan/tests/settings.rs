//! The settings of faults in `[[schedule]]` tables.

use partita_generator::settings::Settings;

use super::*;

/// The plan with the tables of this text.
fn plan(text: &str) -> anyhow::Result<Plan> {
    scheduled("raft", text)
}

#[test]
fn settings_go_to_all_faults_of_a_table_and_change_nothing_else_of_the_plan() {
    let of = |table: &str| {
        plan(&format!(
            "[[schedule]]\nfaults = [\"loss\", \"corrupt\"]\n{table}"
        ))
        .unwrap()
    };
    let (plain, set) = (of(""), of("settings = { percent = 20 }"));
    let text = read_back(&set);
    assert_eq!(plan(&text).unwrap().schedule, set.schedule, "{text}");
    assert!(!toml::to_string(&plain).unwrap().contains("settings"));
    let percents = set.faults.iter().map(|fault| fault.settings.whole("percent"));
    assert_eq!(percents.collect::<Vec<_>>(), vec![Some(20); set.faults.len()]);
    let without: Vec<_> = set
        .faults
        .iter()
        .map(|fault| PlannedFault {
            settings: Settings::default(),
            ..fault.clone()
        })
        .collect();
    assert_eq!(without, plain.faults);
}

#[test]
fn what_comes_once_and_by_name_is_required() {
    let plan = plan(
        "[[schedule]]\nfaults = [\"kill\", \"kill:leader\"]\n\
         [[schedule]]\nfaults = [\"pause\"]\nevery_ms = 5000\n\
         [[schedule]]\nfaults = [\"standard\"]",
    )
    .unwrap();
    assert_file_is_documented(&plan);
    let required = plan.faults.iter().filter(|fault| fault.required);
    let required: Vec<_> = required.map(|fault| fault.fault.as_str()).collect();
    assert_eq!(required, ["kill", "kill"]);
}

#[test]
fn nobody_waits_for_a_leader_that_never_comes() {
    let paxos = |when: &str| {
        let table = format!("[[schedule]]\nfaults = [\"kill\"]\nwhen = \"{when}\"");
        scheduled("paxos", &table)
    };
    let error = format!("{:#}", paxos("leader").unwrap_err());
    assert!(
        error.contains("when = \"leader\": target `paxos` has no leader"),
        "{error}"
    );
    assert!(paxos("log:listens").is_ok());
}

#[test]
fn settings_that_cannot_be_are_refused_with_their_table_and_what_there_is() {
    for (faults, settings, expected) in [
        (
            "\"loss\"",
            "percent = 200",
            "[[schedule]] number 2: settings: percent = 200: it must be a whole number between 1 and 100",
        ),
        (
            "\"loss\"",
            "percent = 2.5",
            "percent = 2.5: it must be a whole number",
        ),
        ("\"loss\"", "percent = true", "expected a number or a text"),
        ("\"loss\"", "percent = nan", "NaN is not a finite number"),
        (
            "\"loss\"",
            "share = 2",
            "fault `loss` has no setting `share`; it has: percent",
        ),
        (
            "\"loss\", \"kill\"",
            "percent = 20",
            "fault `kill` has no setting `percent`; it has none",
        ),
        (
            "\"disk\"",
            "files = \"*.wal\"",
            "fault `power-cut` has no setting `files`; it has none",
        ),
        (
            "\"io-errors\"",
            "on = \"reads\"",
            "on = \"reads\": it must be one of \"read\", \"write\", \"fsync\", \"all\"",
        ),
        (
            "\"clock-jump\"",
            "by_ms = -5000",
            "by_ms = -5000: the monotonic clock can't go back",
        ),
        (
            "\"clock-jump\"",
            "by_ms = 0, clock = \"wall\"",
            "by_ms = 0: too small to measure",
        ),
        (
            "\"clock-skew\"",
            "rate = 1",
            "rate = 1: too close to 1 to measure",
        ),
        (
            "\"clock-skew\"",
            "rate = 3",
            "rate = 3: it must be a number between 0.2 and 2",
        ),
    ] {
        let error = plan(&format!(
            "[[schedule]]\nfaults = [\"kill\"]\n[[schedule]]\nfaults = [{faults}]\nsettings = {{ {settings} }}"
        ));
        let error = format!("{:#}", error.unwrap_err());
        assert!(error.contains(expected), "{faults} {settings}: {error}");
    }
    assert!(
        plan("[[schedule]]\nfaults = [\"clock-jump\"]\nsettings = { by_ms = -5000, clock = \"wall\" }")
            .is_ok()
    );
}
