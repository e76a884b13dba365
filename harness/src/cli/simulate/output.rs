//! What `partita simulate` prints, as text and as JSON.

use std::collections::BTreeSet;
use std::path::Path;

use partita_checker::Verdict;
use partita_simulator::{Options, Scenario, Violation};
use serde_json::json;

use super::arguments::Arguments;
use super::arguments::replay_command;
use crate::search::seed_sweep::Sweep;
use crate::search::tally::Summary;
use crate::text::console::json_result;
use crate::text::units::counted;

/// The first seed that violated each property, with its `command`. One bug fails many seeds, which must not hide a rarer one.
pub(super) fn violations(found: &[(u64, Violation)], command: &dyn Fn(u64) -> Option<String>) -> String {
    let mut seen = BTreeSet::new();
    let mut text = String::new();
    for (seed, violation) in found.iter().filter(|(_, it)| seen.insert(it.property)) {
        let Violation { property, what, .. } = violation;
        let at = violation.node.map_or(String::new(), |node| format!(" at {node}"));
        let seconds = violation.time_us as f64 / 1e6;
        text += &format!("seed {seed}: {property} violated{at} after {seconds:.3} s: {what}\n");
        if let Some(command) = command(*seed) {
            text += &format!("  again: {command}\n");
        }
        let more = found.iter().filter(|(_, it)| it.property == *property).count() - 1;
        if more > 0 {
            text += &format!("  also violated in {}\n", counted(more as u64, "later seed"));
        }
    }
    text
}

/// The verdict and the counts.
pub(super) fn text(sweep: &Sweep, options: &Options, summary: &Summary) -> String {
    let (verdict, reason) = summary.judged();
    let violations = counted(sweep.found.len() as u64, "violation");
    let mut text = format!(
        "{verdict}: {}, {violations}",
        counted(sweep.tally.finished, "seed")
    );
    if let Some(defect) = options.defect {
        text += &format!(", with the deliberate bug {defect}");
    }
    text += &summary.breakdown();
    if let Some(fingerprint) = sweep.fingerprint {
        text += &format!("; fingerprint {fingerprint:016x}");
    }
    if matches!(verdict, Verdict::Unknown | Verdict::NotExercised) {
        text += &format!("; {reason}");
    }
    text.push('\n');
    for (name, count) in sweep.counts.each() {
        text += &format!("  {:20} {count:>14}\n", name.replace('_', " "));
    }
    if sweep.processor_seconds > 0.0 {
        let (simulated, wall) = (sweep.virtual_us as f64 / 1e6, sweep.tally.wall.as_secs_f64());
        let speed = simulated / sweep.processor_seconds;
        text += &format!(
            "{simulated:.0} s of simulated time in {wall:.1} s; {speed:.0} s per second on one core\n"
        );
    }
    text
}

/// The result of `--json`. `report` is the path of the report that `--report` wrote.
pub(super) fn json(
    arguments: &Arguments,
    sweep: &Sweep,
    options: &Options,
    summary: &Summary,
    report: Option<&Path>,
) -> serde_json::Value {
    let (verdict, reason) = summary.judged();
    let found = sweep.found.iter().map(|(seed, violation)| {
        json!({
            "seed": seed,
            "property": violation.property,
            "node": violation.node,
            "time_us": violation.time_us,
            "what": violation.what,
            "command": arguments.command(*seed, arguments.scenario.as_deref()),
        })
    });
    let counts = sweep
        .counts
        .each()
        .map(|(name, count)| (name.to_owned(), count.into()));
    let members = json!({
        "reason": reason,
        "protocol": arguments.protocol,
        "options": options,
        "guided": arguments.guided,
        "seeds": sweep.tally.finished,
        "violations": found.collect::<Vec<_>>(),
        "counts": counts.collect::<serde_json::Map<_, _>>(),
        "fingerprint": sweep.fingerprint.map(|it| format!("{it:016x}")),
        "cluster_seconds": sweep.virtual_us as f64 / 1e6,
        "wall_seconds": sweep.tally.wall.as_secs_f64(),
        "processor_seconds": sweep.processor_seconds,
        "run_dir": report.and_then(Path::parent).map(|directory| directory.display().to_string()),
        "report": report.map(|report| report.display().to_string()),
    });
    json_result(verdict, members)
}

/// How much smaller a minimized scenario is, and the command that repeats it.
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
        replay_command(&before.protocol, file)
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::cli::tests::pretty;
    use crate::simulate::{Simulation, scenario_file};
    use crate::text::documented_formats::assert_documented;

    fn violation() -> Violation {
        Violation {
            time_us: 1_250_000,
            property: "stale read",
            node: None,
            what: "x was 7, and had been overwritten".into(),
        }
    }

    fn arguments(line: &str) -> Arguments {
        Arguments::parse(&line.split_whitespace().map(str::to_owned).collect::<Vec<_>>()).unwrap()
    }

    #[test]
    fn a_violation_is_printed_with_the_command_that_repeats_it() {
        let arguments = arguments(
            "simulate raft --nodes 3 --spares 0 --concurrency 2 --faulty 2s --calm 1500ms --lease-reads true \
             --clock-drift 20 --jumps-under-leases --defect stale-reads --workload set",
        );
        let found = [(7, violation())];
        let with_command = violations(&found, &|seed| Some(arguments.command(seed, None)));
        insta::assert_snapshot!("violation-text", with_command + &violations(&found, &|_| None));
    }

    #[test]
    fn a_common_violation_does_not_hide_a_rare_one() {
        let found = (0..20).map(|seed| {
            let property = if seed == 17 { "progress" } else { "votes" };
            (
                seed,
                Violation {
                    property,
                    what: "why".into(),
                    ..violation()
                },
            )
        });
        assert_eq!(
            violations(&found.collect::<Vec<_>>(), &|_| None),
            "seed 0: votes violated after 1.250 s: why\n  also violated in 18 later seeds\n\
             seed 17: progress violated after 1.250 s: why\n"
        );
    }

    #[test]
    fn seeds_as_text_and_json() {
        let mut sweep = Sweep::default();
        (sweep.tally.finished, sweep.found, sweep.virtual_us) = (20, vec![(7, violation())], 60_000_000);
        (sweep.processor_seconds, sweep.tally.wall) = (2.0, Duration::from_millis(1_500));
        sweep.tally.violated = 1;
        let options = Options::default();
        let text = text(&sweep, &options, &sweep.summary(false));
        // Which counts and options there are is not for this test to say.
        let ends = [text.lines().next(), text.lines().last()].map(Option::unwrap);
        insta::assert_snapshot!("sweep-text", ends.join("\n...\n"));
        let report = Some(Path::new("/runs/seed 7/report.html"));
        let mut json = json(
            &arguments("simulate raft"),
            &sweep,
            &options,
            &sweep.summary(false),
            report,
        );
        assert_documented("partita simulate --json", &json);
        for member in ["options", "counts"] {
            json[member] = "...".into();
        }
        insta::assert_snapshot!("sweep-json", pretty(&json));
    }

    #[test]
    fn a_minimized_scenario_as_text() {
        let simulation = Simulation::new("raft", None).unwrap();
        let mut before = simulation.scenario(7, Options::default()).unwrap();
        before.schedule.0.truncate(20);
        let (after, file) = (scenario_file::tests::small(), Path::new("small scenario.json"));
        insta::assert_snapshot!("scenario-text", smaller(&before, &after, &violation(), file));
    }
}
