//! Crosses the flaws of `flawed.py` with the ways of running. Each cell gives the verdict and the signature of its row, or Partita names
//! what it can't do. Every `match` on a [`Way`] here lists them all, so a new way does not compile until its column is filled.

use std::fs;
use std::process::{Output, Stdio};

use partita_targets::ways::Way;
use serde_json::Value;

use super::{command_in, in_parallel, project};
use crate::folder::Folder;
use crate::longer_runs::{TooLittle, reason, shortfall, until_enough};
use crate::secrets::files_with;
use crate::support::{
    has_netns, json, lacks_python, printed, processes_with, skip_without, small_turn, until,
};

/// The variable `password` of `flawed.toml`.
const PASSWORD: &str = "PlantedPassword";
/// The seeds of a host that has a flaw to show.
const UNTIL_FOUND: &str = "--seeds 30 --until-found";

#[derive(Clone, Copy)]
pub(super) struct Row {
    pub(super) flaw: &'static str,
    /// The check that it fails in a run without options, and the result of that promise.
    pub(super) promise: (&'static str, &'static str),
    verdict: &'static str,
    /// That of its only finding, if the verdict has one.
    signature: Option<&'static str>,
    variant: &'static str,
    /// Its file of suppressions.
    known: &'static str,
    workload: &'static str,
    /// The faults that processes need for it, and the seconds of their load.
    nemesis: &'static str,
    seconds: u32,
    in_host: Cell,
    /// Whether the host holds several runs at a time.
    has_lanes: bool,
    /// The ways in which the first tier runs it.
    cheap: &'static [Way],
}

#[derive(Clone, Copy)]
enum Cell {
    AsItsRow,
    /// The command is refused with these words.
    Refused(&'static str),
    /// The pass says with these words that it has not tested this.
    NotTested(&'static str),
}

const fn broken(flaw: &'static str, check: &'static str, signature: &'static str) -> Row {
    Row {
        flaw,
        promise: (check, "broken"),
        verdict: "invalid",
        signature: Some(signature),
        variant: "impatient",
        known: "",
        workload: "list-append",
        nemesis: "none",
        seconds: 4,
        in_host: Cell::AsItsRow,
        has_lanes: false,
        cheap: &[Way::Host],
    }
}

pub(super) const FLAWS: [Row; 13] = [
    broken("two-leaders", "leaders", "leaders"),
    Row {
        nemesis: "kill:leader",
        seconds: 8,
        ..broken("forgets-term", "consensus", "consensus, rising-terms")
    },
    broken("shard-drops", "linearizability", "history, lost, list"),
    Row {
        workload: "register",
        in_host: Cell::Refused("--workload"),
        ..broken("refuses-swaps", "linearizability", "history, stale, register")
    },
    // A run that stops at the first read without an item can't tell that from a loss. Any suppression of an answer lets it go on.
    Row {
        known: "[[known]]\ncheck = 'history'\nfamily = 'duplicated'",
        ..broken("stale-reads", "linearizability", "history, stale, list")
    },
    Row {
        cheap: &[Way::VirtualTime, Way::Host],
        ..broken("invents", "linearizability", "history, invented, list")
    },
    Row {
        in_host: Cell::NotTested("[checksum]"),
        ..broken("diverges", "replicas", "replicas")
    },
    Row {
        promise: ("replicas", "in-doubt"),
        verdict: "unknown",
        signature: None,
        seconds: 12,
        in_host: Cell::NotTested("[checksum]"),
        cheap: &[],
        ..broken("diverges-a-while", "", "")
    },
    broken("stuck-replica", "recovery", "recovery, lagging-replica"),
    broken(
        "stops",
        "recovery",
        "recovery, unavailable, a leader does not serve, out of service",
    ),
    // The faults of a run without options end before the default limit of an outage, so the table promises a shorter one.
    Row {
        promise: ("max-outage", "not-tested"),
        variant: "prompt",
        nemesis: "kill:leader",
        seconds: 8,
        ..broken("no-failover", "", "max-outage")
    },
    broken("exits", "processes", "processes, fatal: out of luck"),
    Row {
        in_host: Cell::NotTested("assertions"),
        ..broken("assertions", "assertions", "assertions, slot 0 is free")
    },
];

const CORRECT: Row = Row {
    verdict: "valid",
    signature: None,
    nemesis: "kill:leader",
    seconds: 8,
    ..broken("none", "", "")
};

/// The nodes put the password into their logs, their refusals and their last words.
const SECRET: Row = Row {
    seconds: 5,
    ..broken("tells-password", "", "processes, fatal: *** has expired")
};

/// Its hunt is killed as soon as a run has its verdict.
const KILLED: Row = broken("invents", "", "history, invented, list");

impl Row {
    fn project(&self) -> Folder {
        let home = project(self.known);
        let host = home.path().join("flawed_host.py");
        if self.has_lanes {
            let text = fs::read_to_string(&host).unwrap();
            assert!(text.contains("main(Node)"));
            fs::write(host, text.replace("main(Node)", "main(Node, ['run'])")).unwrap();
        }
        home
    }

    fn cell(&self, way: Way) -> Cell {
        match way {
            Way::Processes | Way::VirtualTime => Cell::AsItsRow,
            Way::Host => self.in_host,
        }
    }

    fn arguments(&self, way: Way) -> String {
        // In real time, a busy machine may explain a failed recovery until one repeat has confirmed it.
        let needs_repeat = way == Way::Processes && self.promise.0 == "recovery";
        let shrink_time = if needs_repeat { "1s" } else { "0s" };
        let (variant, flaw) = (self.variant, self.flaw);
        format!("flawed.toml:{variant} --variable flaws={flaw} --json --jobs 1 --shrink-time {shrink_time}")
    }

    /// A hunt in the folder `hunt`, without its budget. The `factor` lengthens each run.
    fn hunt(&self, way: Way, factor: u32) -> String {
        let (workload, nemesis, seconds) = (self.workload, self.nemesis, self.seconds * factor);
        let processes = format!(
            "--workload {workload} --nemesis {nemesis} --time-limit {seconds}s --nodes 3 --rate 40 --concurrency 3"
        );
        let options = match way {
            Way::Processes => processes,
            Way::VirtualTime => processes + " --virtual-time",
            // Such a hunt begins with the host.
            Way::Host => String::new(),
        };
        format!("hunt {} --dir hunt {options}", self.arguments(way))
    }

    /// The shortest search that names its findings by their signatures.
    fn search(&self, way: Way, factor: u32) -> String {
        match way {
            Way::Processes | Way::VirtualTime => self.hunt(way, factor) + " --time-budget 1s",
            Way::Host => {
                // That is the only workload of a host.
                let workload = match self.workload {
                    "list-append" => String::new(),
                    other => format!("--workload {other}"),
                };
                let seeds = match (self.in_host, self.signature) {
                    (Cell::AsItsRow, Some(_)) => UNTIL_FOUND,
                    _ => "--seeds 3",
                };
                format!("simulate {} {seeds} {workload}", self.arguments(way))
            }
        }
    }

    /// Runs the command that `line` makes of a factor, and again if processes did too little or missed the flaw.
    fn run(&self, way: Way, line: impl Fn(u32) -> String) -> (Folder, Output) {
        until_enough(|factor| {
            let home = self.project();
            let mut command = command_in(&home, &line(factor));
            let output = command.env("GITHUB_STEP_SUMMARY", "job.md").output().unwrap();
            let has_missed = output.status.success() && self.verdict != "valid";
            let too_little = match way {
                Way::Processes | Way::VirtualTime if has_missed => {
                    Some(TooLittle::UnreachedBug(reason(&output)))
                }
                Way::Processes | Way::VirtualTime => shortfall(&output),
                Way::Host => None,
            };
            too_little.map_or(Ok((home, output)), Err)
        })
    }

    #[track_caller]
    fn assert_is_result(&self, way: Way, output: &Output) {
        let told = json(output);
        let findings = told["groups"].as_array().into_iter().flatten();
        let signatures = Vec::from_iter(findings.filter_map(|it| it["cases"][0]["symptom"].as_str()));
        assert_eq!(
            (told["verdict"].as_str(), signatures),
            (Some(self.verdict), Vec::from_iter(self.signature)),
            "`{}` in {way:?}: {}",
            self.flaw,
            told["reason"]
        );
    }
}

/// Tests one cell.
type Test = fn(&Row, Way);

fn test_flaw(row: &Row, way: Way) {
    // The seeds that have begun beside the first failing one would go on. So both kinds of hosts get the seeds up to that one.
    let seeds = (row.has_lanes && row.search(way, 1).contains(UNTIL_FOUND)).then(|| {
        let alone = Row {
            has_lanes: false,
            ..*row
        };
        let (_home, output) = alone.run(way, |factor| alone.search(way, factor));
        format!("--seeds {}", json(&output)["seeds"])
    });
    let search =
        |factor| (row.search(way, factor)).replace(UNTIL_FOUND, seeds.as_deref().unwrap_or(UNTIL_FOUND));
    let (_home, output) = row.run(way, search);
    let (code, member, words) = match row.cell(way) {
        Cell::AsItsRow => return row.assert_is_result(way, &output),
        Cell::Refused(words) => (254, "reason", words),
        Cell::NotTested(words) => (0, "not_tested", words),
    };
    assert!(
        output.status.code() == Some(code) && json(&output)[member].to_string().contains(words),
        "`{}` in {way:?}: {}",
        row.flaw,
        printed(&output)
    );
}

fn test_secret(row: &Row, way: Way) {
    // The hunt ends at its first finding.
    let (home, output) = row.run(way, |factor| row.hunt(way, factor) + " --time-budget 2m");
    row.assert_is_result(way, &output);
    let exported = command_in(&home, "report hunt --export public").output().unwrap();
    assert!(exported.status.success(), "{}", printed(&exported));
    let public = home.path().join("public");
    fs::write(public.join("console"), printed(&output) + &printed(&exported)).unwrap();
    for page in ["job.md", "hunt/index.html", "hunt/summary.md", "hunt/junit.xml"] {
        fs::copy(home.path().join(page), public.join(page.replace('/', "-"))).unwrap();
    }
    assert_eq!(files_with(&public, PASSWORD), [""; 0], "in {way:?}");
    assert_ne!(files_with(&public, "accepted"), [""; 0], "in {way:?}");
}

fn test_killed_hunt(row: &Row, way: Way) {
    let home = row.project();
    let line = row.hunt(way, 1) + " --keep-going --time-budget 1h";
    let mut command = command_in(&home, &line);
    let mut hunt = command
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    until("a run is invalid", || {
        assert_eq!(hunt.try_wait().unwrap(), None, "{line}");
        let runs = fs::read_dir(home.path().join("hunt/runs")).into_iter().flatten();
        let verdicts = runs.filter_map(|it| fs::read(it.ok()?.path().join("verdict.json")).ok());
        let mut verdicts = verdicts.filter_map(|it| serde_json::from_slice::<Value>(&it).ok());
        verdicts.any(|it| it["verdict"] == "invalid")
    });
    hunt.kill().unwrap();
    hunt.wait().unwrap();
    until("its runs have ended", || {
        processes_with(home.path().to_str().unwrap()).is_empty()
    });

    // Without the flaw, only the killed hunt can fail the next one.
    let library = home.path().join("flawed.py");
    let flawed = fs::read_to_string(&library).unwrap();
    let switch = format!("self.has(\"{}\")", row.flaw);
    assert!(flawed.contains(&switch));
    fs::write(library, flawed.replace(&switch, "False")).unwrap();
    let mut next = command_in(&home, "hunt --resume hunt --time-budget 0s --json");
    row.assert_is_result(way, &next.output().unwrap());
}

/// Tests the cells of a column that are cheap, or the others.
fn test_column(way: Way, cheap: bool) {
    let is_possible = || match way {
        Way::Processes | Way::Host => true,
        Way::VirtualTime => cfg!(target_arch = "x86_64") && !skip_without("namespaces", has_netns()),
    };
    if lacks_python() || !is_possible() {
        return;
    }
    test_cells(way, cells().filter(|(row, _)| row.cheap.contains(&way) == cheap));
}

fn cells() -> impl Iterator<Item = (Row, Test)> {
    let flaws = FLAWS.into_iter().chain([CORRECT]);
    let others: [(_, Test); 2] = [(SECRET, test_secret), (KILLED, test_killed_hunt)];
    flaws.map(|row| (row, test_flaw as Test)).chain(others)
}

fn test_cells(way: Way, cells: impl Iterator<Item = (Row, Test)>) {
    in_parallel(&Vec::from_iter(cells), |(row, test)| {
        let _turn = small_turn();
        test(row, way);
    });
}

#[test]
fn each_cheap_cell_has_the_result_of_its_row() {
    in_parallel(&Way::ALL, |&way| test_column(way, true));
}

#[test]
#[ignore = "second tier: a hunt on processes for each row, in real and in virtual time"]
fn each_other_cell_has_the_result_of_its_row() {
    for way in Way::ALL {
        test_column(way, false);
    }
}

#[test]
#[ignore = "second tier: it runs most cells twice"]
fn a_host_that_holds_several_runs_has_the_column_of_any_host() {
    if !lacks_python() {
        test_cells(
            Way::Host,
            cells().map(|(row, test)| {
                (
                    Row {
                        has_lanes: true,
                        ..row
                    },
                    test,
                )
            }),
        );
    }
}
