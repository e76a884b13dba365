//! Scenario files: simulated runs as JSON.

use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_simulator::Scenario;
use partita_stored_run::RunFile;

use crate::os::checkout;

/// The file of a simulated run's scenario; or else this path itself, which may be such a file.
pub(crate) fn find(path: &Path) -> PathBuf {
    let in_run = Some(RunFile::Scenario.of(path)).filter(|it| it.is_file());
    in_run.unwrap_or_else(|| path.to_owned())
}

/// Reads a scenario from its file. If it comes from another [checkout], its host is that of the working directory.
pub(crate) fn read(file: &Path) -> anyhow::Result<Scenario> {
    let text = std::fs::read_to_string(file).with_context(|| format!("can't read {}", file.display()))?;
    let parsed = serde_json::from_str(&text);
    let mut scenario: Scenario = parsed.with_context(|| format!("{} is not a scenario", file.display()))?;
    if let Some(host) = &mut scenario.host {
        let stored: serde_json::Value = serde_json::from_str(&text)?;
        let checkout = stored["host"]["checkout"].as_str().map(Path::new);
        if let Some(found) = checkout::definition(&host.definition, checkout) {
            host.definition = found;
        }
    }
    Ok(scenario)
}

/// The contents of a scenario's file.
pub(crate) fn text(scenario: &Scenario) -> anyhow::Result<String> {
    Ok(format!("{:#}\n", json(scenario)?))
}

fn json(scenario: &Scenario) -> anyhow::Result<serde_json::Value> {
    let mut json = serde_json::to_value(scenario)?;
    if let Some(checkout) = scenario.host.as_ref().and_then(|_| checkout::current()) {
        json["host"]["checkout"] = serde_json::to_value(checkout)?;
    }
    // `fault` is a string or an object. These members always have one type, which is easier for other programs.
    for (index, entry) in scenario.schedule.0.iter().enumerate() {
        json["schedule"][index]["name"] = entry.fault.name().into();
        json["schedule"][index]["nodes"] = serde_json::to_value(entry.fault.nodes())?;
    }
    Ok(json)
}

#[cfg(test)]
pub(crate) mod tests {
    use partita_simulator::Options;

    use super::super::Simulation;
    use super::*;
    use crate::text::documented_formats::assert_documented;

    /// A scenario with every fault, under the name that it had first.
    pub(crate) fn small() -> Scenario {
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
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn scenarios_as_json() {
        let drawn = Simulation::new("raft", None)
            .unwrap()
            .scenario(7, Options::default())
            .unwrap();
        assert_documented("scenario.json", &json(&drawn).unwrap());
        let guided = Scenario {
            options: drawn.options.guided(7),
            ..drawn.clone()
        };
        assert_documented("scenario.json", &json(&guided).unwrap());
        let small = small();
        let told = json(&small).unwrap();
        assert_documented("scenario.json", &told);
        assert_eq!(serde_json::from_value::<Scenario>(told.clone()).unwrap(), small);
        insta::assert_snapshot!("scenario-json", format!("{told:#}"));
    }
}
