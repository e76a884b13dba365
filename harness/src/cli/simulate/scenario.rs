//! Scenarios: runs as files, to be repeated and made smaller.

use std::path::Path;

use anyhow::Context;
use partita_simulator::{Scenario, Violation};

use super::arguments::{Arguments, simulator, workload};
use super::runs::Runs;
use crate::cli::{Failure, print, say};
use crate::plan::quoted;

/// How many smaller runs `--minimize` tries.
pub(in crate::cli) const MINIMIZING_RUNS: u64 = 12_000;

/// Reads a scenario from its file.
pub(in crate::cli) fn read(file: &Path) -> Result<Scenario, Failure> {
    let text = std::fs::read_to_string(file)
        .with_context(|| format!("{} can't be read", file.display()))
        .map_err(Failure::Usage)?;
    serde_json::from_str(&text)
        .with_context(|| format!("{} is not a scenario", file.display()))
        .map_err(Failure::Usage)
}

/// The protocol and the clients of a scenario.
pub(in crate::cli) fn runs_of(scenario: &Scenario) -> Result<Runs, Failure> {
    Ok(Runs {
        simulator: simulator(&scenario.protocol)?,
        workload: scenario
            .workload
            .as_deref()
            .map(|name| workload(name, &scenario.protocol))
            .transpose()?,
    })
}

/// Writes a scenario to a file.
pub(in crate::cli) fn save(scenario: &Scenario, file: &Path) -> Result<(), Failure> {
    write(file, &format!("{:#}\n", json(scenario)?))
}

/// A scenario in its file (docs/FORMATS.md).
pub(super) fn json(scenario: &Scenario) -> anyhow::Result<serde_json::Value> {
    let mut json = serde_json::to_value(scenario).context("a scenario as JSON")?;
    json["format"] = partita_reports::run::FORMAT.into();
    // `fault` is a string or an object. Beside it stand its name and nodes, always of one type, for programs.
    for (place, entry) in scenario.schedule.0.iter().enumerate() {
        let nodes: Vec<String> = entry.fault.nodes().iter().map(ToString::to_string).collect();
        let told = &mut json["schedule"][place];
        told["name"] = entry.fault.name().into();
        told["nodes"] = nodes.into();
    }
    Ok(json)
}

/// What became of a scenario that was made smaller, and the command that repeats it.
pub(in crate::cli) fn smaller(
    before: &Scenario,
    after: &Scenario,
    violation: &Violation,
    file: &Path,
) -> String {
    let operations = match &after.turns {
        Some(turns) => format!("{} operations", turns.len()),
        None => "as many operations as before".to_owned(),
    };
    format!(
        "smaller: {} of {} faults, {} nodes, {} clients, {operations}: {}\n  again: {}\n",
        after.schedule.0.len(),
        before.schedule.0.len(),
        after.options.nodes,
        after.options.clients,
        violation.what,
        again(&before.protocol, file)
    )
}

/// The command that repeats a scenario.
pub(super) fn again(protocol: &str, file: &Path) -> String {
    format!(
        "partita simulate {protocol} --scenario {}",
        quoted(&file.display().to_string())
    )
}

/// Looks for a smaller run with the same violation, and writes it.
pub(super) fn minimize(
    runs: Runs,
    scenario: Scenario,
    file: &Path,
    arguments: &Arguments,
) -> Result<Scenario, Failure> {
    let Some((small, violation)) = runs.minimize(&scenario, MINIMIZING_RUNS)? else {
        say("no violation was found, so there is nothing to minimize");
        return Ok(scenario);
    };
    save(&small, file)?;
    if !arguments.json {
        print(&smaller(&scenario, &small, &violation, file));
    }
    Ok(small)
}

pub(super) fn write(file: &Path, text: &str) -> Result<(), Failure> {
    std::fs::write(file, text).with_context(|| format!("{} can't be written", file.display()))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use partita_simulator::{Options, Simulator};

    use super::super::sweep::tests::violation;
    use super::*;
    use crate::cli::tests::pretty;
    use crate::formats::assert_documented;

    #[test]
    fn scenarios_as_text_and_json() {
        let simulator = Simulator::by_name("raft").unwrap();
        let mut drawn = Runs {
            simulator,
            workload: None,
        }
        .drawn(7, Options::default())
        .unwrap();
        assert_documented("scenario", &json(&drawn).unwrap());
        let guided = Scenario {
            options: drawn.options.guided(7),
            ..drawn.clone()
        };
        assert_documented("scenario", &json(&guided).unwrap());
        let text = r#"{"protocol": "raft", "seed": 7, "options": {"nodes": 3, "spares": 0, "clients": 2, "faulty_ms": 2000,
            "calm_ms": 1000, "calm_operations_min": 1, "snapshot_entries": 50, "lease_reads": null,
            "clock_drift_percent": 10, "defect": "stale-reads"}, "schedule": [
            {"at_us": 1, "fault": {"crash": ["n1"]}, "for_us": 2}, {"at_us": 1, "fault": {"crash-at-sync": "n1"}, "for_us": 2},
            {"at_us": 1, "fault": {"torn-write": "n1"}, "for_us": 2}, {"at_us": 1, "fault": {"pause": "n1"}, "for_us": 2},
            {"at_us": 1, "fault": {"partition": {"one": ["n1"], "other": ["n2", "n3"], "one_way": true}}, "for_us": 2},
            {"at_us": 1, "fault": "storm", "for_us": 2}, {"at_us": 1, "fault": {"clock": {"node": "n1", "percent": 90}}, "for_us": 2},
            {"at_us": 1, "fault": {"clock-jump": {"node": "n1", "by_ms": -5}}, "for_us": 0},
            {"at_us": 1, "fault": {"slow-disk": "n1"}, "for_us": 2}, {"at_us": 1, "fault": {"rot": "n1"}, "for_us": 2},
            {"at_us": 1, "fault": {"add-member": "n4"}, "for_us": 0}, {"at_us": 1, "fault": {"remove-member": "n1"}, "for_us": 0},
            {"at_us": 1, "fault": {"transfer": null}, "for_us": 0}, {"at_us": 1, "fault": {"snapshot": "n1"}, "for_us": 0}],
            "turns": [{"at_us": 5, "client": 1}], "independent_turns": true}"#;
        let small: Scenario = serde_json::from_str(text).unwrap();
        let told = json(&small).unwrap();
        assert_documented("scenario", &told);
        assert_eq!(serde_json::from_value::<Scenario>(told.clone()).unwrap(), small);
        insta::assert_snapshot!("scenario-json", pretty(&told));
        let file = Path::new("small scenario.json");
        drawn.schedule.0.truncate(20);
        insta::assert_snapshot!("scenario-text", smaller(&drawn, &small, &violation(), file));
    }
}
