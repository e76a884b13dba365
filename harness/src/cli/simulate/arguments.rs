//! The arguments of `partita simulate`.

use std::io::IsTerminal;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail, ensure};
use clap::Parser;
use partita_simulator::{Options, Scenario};

use crate::cli::say;
use crate::os::jobs;
use crate::os::own_executable::{first_line, quoted_path};
use crate::search::driver::Driver;
use crate::search::tally::Tally;
use crate::simulate::Simulation;
use crate::text::units;

const SEEDS: u64 = 1_000;

/// Arguments of `simulate`.
#[derive(clap::Args, Default)]
pub(in crate::cli) struct Arguments {
    /// A built-in protocol, the path of a definition with a `[host]`, or `maelstrom` for a node of your own
    pub(super) protocol: String,
    /// For `maelstrom`: the program of your node
    #[arg(long, value_name = "FILE", conflicts_with_all = [
        "scenario", "spares", "calm", "lease_reads", "clock_drift", "jumps_under_leases", "defect", "minimize", "trace", "svg",
    ])]
    pub(super) binary: Option<PathBuf>,
    /// For `maelstrom`: options of `partita run`, such as --nemesis standard,kill
    #[arg(last = true, value_name = "RUN_OPTIONS", requires = "binary")]
    pub(super) run_options: Vec<String>,
    /// For a definition: a value for one of its variables [default: each seed draws them]
    #[arg(long = "variable", value_name = "NAME=VALUE")]
    pub(super) variables: Vec<String>,
    /// For a definition: how long to shrink each new finding; all together get three times that [default: 20s]
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    pub(super) shrink_time: Option<Duration>,
    /// For a definition: wait for the host however long it takes, so that a debugger can hold it
    #[arg(long)]
    pub(super) debugger: bool,
    /// Number of seeds [default: 1000; for a definition, as many as a --time-budget allows]
    #[arg(long, conflicts_with_all = ["seed", "scenario"])]
    seeds: Option<u64>,
    /// First seed
    #[arg(long, default_value_t = 0)]
    pub(super) first: u64,
    /// Start no further seed once one has violated a property
    #[arg(long, conflicts_with_all = ["seed", "scenario"])]
    pub(super) until_found: bool,
    /// Find bugs sooner: short runs with short timeouts, and faults right after the steps of nodes. Each seed draws
    /// --nodes, --concurrency and --faulty, unless they are given
    #[arg(long, conflicts_with = "scenario")]
    pub(super) guided: bool,
    /// Run this seed only
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// Repeat the run that `partita shrink` wrote to this file
    #[arg(long, conflicts_with_all = ["seed", "nodes", "spares", "clients", "faulty", "calm", "defect"])]
    pub(super) scenario: Option<PathBuf>,
    /// Number of nodes at the start
    #[arg(long)]
    pub(super) nodes: Option<usize>,
    /// Number of further nodes that may become members
    #[arg(long)]
    pub(super) spares: Option<usize>,
    /// Number of clients that work at the same time
    #[arg(long = "concurrency")]
    pub(super) clients: Option<usize>,
    /// How long faults occur, on the clock of the run; in a short run they follow each other faster
    #[arg(long, value_parser = units::duration)]
    pub(super) faulty: Option<Duration>,
    /// How long the cluster then has to make progress again, on the clock of the run
    #[arg(long, value_parser = units::duration)]
    pub(super) calm: Option<Duration>,
    /// Workload of the clients, as in `partita run` [default: the protocol's built-in load]
    #[arg(long, conflicts_with = "scenario")]
    pub(super) workload: Option<String>,
    /// Whether reads use leases [default: each seed decides]
    #[arg(long)]
    pub(super) lease_reads: Option<bool>,
    /// By how many percent the fastest clock may be faster than the slowest; leases assume at most 10
    #[arg(long)]
    pub(super) clock_drift: Option<u32>,
    /// Let clocks jump even if reads use leases, which assume that no clock jumps
    #[arg(long)]
    pub(super) jumps_under_leases: bool,
    /// Deliberate bug to switch on in all nodes (see `partita list defects`)
    #[arg(long)]
    pub(super) defect: Option<String>,
    /// Minimize the first failing run, and write it to this file; without a name, to scenario.json, with a number if another file
    /// has that name
    #[arg(long, value_name = "FILE", num_args = 0..=1)]
    pub(super) minimize: Option<Option<PathBuf>>,
    /// Write the trace of one run to this file: that of --seed, else the first that failed, else the first
    #[arg(long, value_name = "FILE")]
    pub(super) trace: Option<PathBuf>,
    /// Draw the end of that run to this file, as a message sequence diagram
    #[arg(long, value_name = "FILE")]
    pub(super) svg: Option<PathBuf>,
    /// Write that run, with its HTML report, to this directory, which must be new or empty; without a name, to a new one
    /// below --runs-dir
    #[arg(long, value_name = "DIR", num_args = 0..=1)]
    pub(super) report: Option<Option<PathBuf>>,
    /// Where to create the run directory, unless --report names it
    #[arg(long, default_value = "runs")]
    pub(super) runs_dir: PathBuf,
    /// Number of seeds that run at the same time [default: one per core]
    #[arg(long)]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Start no further seed after this time
    #[arg(long = "time-budget", value_name = "TIME", value_parser = units::duration)]
    pub(super) time_limit: Option<Duration>,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    pub(super) json: bool,
    /// Print no progress
    #[arg(long, short)]
    pub(super) quiet: bool,
}

/// What `simulate` runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    Protocol,
    Host,
    Maelstrom,
}

impl Subject {
    fn words(self) -> &'static str {
        match self {
            Subject::Protocol => "a built-in protocol",
            Subject::Host => "a definition with a [host]",
            Subject::Maelstrom => "`partita simulate maelstrom`, on Linux",
        }
    }
}

/// What `replay` and `shrink` ask of the run of a stored scenario.
pub(in crate::cli) struct Repeat {
    pub(in crate::cli) runs_dir: PathBuf,
    pub(in crate::cli) json: bool,
    /// Only for a host.
    pub(in crate::cli) shrink_time: Option<Duration>,
}

impl Arguments {
    /// Asks for a run of the scenario in this file, with its report.
    pub(super) fn repeating(file: &Path, scenario: &Scenario, how: Repeat) -> Arguments {
        let host = scenario.host.as_ref();
        Arguments {
            protocol: host.map_or(&scenario.protocol, |it| &it.definition).clone(),
            scenario: Some(file.to_owned()),
            report: Some(None),
            runs_dir: how.runs_dir,
            json: how.json,
            shrink_time: how.shrink_time,
            ..Arguments::default()
        }
    }

    /// Parses a command line that begins with `simulate`.
    pub(super) fn parse(words: &[String]) -> anyhow::Result<Arguments> {
        #[derive(Parser)]
        struct Command {
            #[command(flatten)]
            arguments: Arguments,
        }
        let command = Command::try_parse_from(words).map_err(|error| anyhow!("{}", first_line(&error)))?;
        Ok(command.arguments)
    }

    /// The simulation, and the options that all its seeds have in common.
    pub(super) fn simulation(&self) -> anyhow::Result<(Simulation, Options)> {
        self.refuse_others(Subject::Protocol)?;
        let simulation = Simulation::new(&self.protocol, self.workload.as_deref())?;
        let default = simulation.options(self.defect.as_deref())?;
        let milliseconds = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX / 2_000);
        let options = Options {
            nodes: self.nodes.unwrap_or(default.nodes),
            spares: self.spares.unwrap_or(default.spares),
            clients: self.clients.unwrap_or(default.clients),
            faulty_ms: self.faulty.map_or(default.faulty_ms, milliseconds),
            calm_ms: self.calm.map_or(default.calm_ms, milliseconds),
            lease_reads: self.lease_reads,
            jumps_under_leases: self.jumps_under_leases,
            clock_drift_percent: self.clock_drift.unwrap_or(default.clock_drift_percent),
            ..default
        };
        ensure!(
            options.nodes > 0 && options.clients > 0,
            "--nodes and --concurrency must be at least 1"
        );
        Ok((simulation, options))
    }

    /// Refuses each option that is not for this subject.
    pub(super) fn refuse_others(&self, subject: Subject) -> anyhow::Result<()> {
        use Subject::{Host, Maelstrom, Protocol};
        // Without `..`, so that a new option does not compile until it says which subjects obey it. All obey those without a name here.
        let Arguments {
            protocol: _,
            seeds: _,
            first: _,
            until_found: _,
            guided: _,
            seed: _,
            nodes: _,
            report: _,
            runs_dir: _,
            jobs: _,
            time_limit: _,
            json: _,
            quiet: _,
            binary,
            run_options,
            variables,
            shrink_time,
            debugger,
            scenario,
            spares,
            clients,
            faulty,
            calm,
            workload,
            lease_reads,
            clock_drift,
            jumps_under_leases,
            defect,
            minimize,
            trace,
            svg,
        } = self;
        let options: [(&str, bool, &[Subject]); _] = [
            (
                "--binary",
                binary.is_some() || !run_options.is_empty(),
                &[Maelstrom],
            ),
            ("--variable", !variables.is_empty(), &[Host]),
            ("--shrink-time", shrink_time.is_some(), &[Host]),
            ("--debugger", *debugger, &[Host]),
            ("--scenario", scenario.is_some(), &[Protocol, Host]),
            ("--concurrency", clients.is_some(), &[Protocol, Maelstrom]),
            ("--faulty", faulty.is_some(), &[Protocol, Maelstrom]),
            ("--workload", workload.is_some(), &[Protocol, Maelstrom]),
            ("--spares", spares.is_some(), &[Protocol]),
            ("--calm", calm.is_some(), &[Protocol]),
            ("--lease-reads", lease_reads.is_some(), &[Protocol]),
            ("--clock-drift", clock_drift.is_some(), &[Protocol]),
            ("--jumps-under-leases", *jumps_under_leases, &[Protocol]),
            ("--defect", defect.is_some(), &[Protocol]),
            ("--minimize", minimize.is_some(), &[Protocol]),
            ("--trace", trace.is_some(), &[Protocol]),
            ("--svg", svg.is_some(), &[Protocol]),
        ];
        match options.iter().find(|it| it.1 && !it.2.contains(&subject)) {
            Some((option, _, subjects)) => {
                let subjects = Vec::from_iter(subjects.iter().map(|it| it.words())).join(" or ");
                bail!("{option} is not for {}, but for {subjects}", subject.words())
            }
            None => Ok(()),
        }
    }

    /// How many seeds to run; `None` if only the time ends the search.
    fn count(&self) -> Option<u64> {
        let is_timed = self.time_limit.is_some() && partita_targets::is_definition(&self.protocol);
        (self.seed.is_some() || self.scenario.is_some())
            .then_some(1)
            .or(self.seeds)
            .or((!is_timed).then_some(SEEDS))
    }

    /// The seeds, and when to stop.
    pub(super) fn all_seeds(&self) -> std::ops::Range<u64> {
        let first = self.seed.unwrap_or(self.first);
        first..first.saturating_add(self.count().unwrap_or(u64::MAX))
    }

    pub(super) fn driver<'a>(&self, is_interrupted: &'a (dyn Fn() -> bool + Sync)) -> Driver<'a> {
        Driver {
            jobs: self.jobs.map_or_else(jobs::cores, usize::from),
            time: self.time_limit,
            keeps_going: !self.until_found,
            is_interrupted,
        }
    }

    /// Says now and then how many seeds have run, and how many have failed.
    pub(super) fn progress(&self) -> impl FnMut(&Tally) {
        let every = Duration::from_secs(if std::io::stderr().is_terminal() { 1 } else { 10 });
        let (mut printed, count) = (
            Instant::now(),
            String::from_iter(self.count().map(|it| format!(" of {it}"))),
        );
        move |tally| {
            if !self.quiet && printed.elapsed() >= every {
                printed = Instant::now();
                say(&format!(
                    "{}{count} seeds, {}",
                    tally.finished,
                    units::counted(tally.violated, "violation")
                ));
            }
        }
    }

    /// A line with the options that continue a search, if that has ended early and without a violation.
    pub(super) fn way_to_go_on(&self, tally: &Tally) -> String {
        let (seeds, failed) = (tally.finished, tally.violated);
        if self.scenario.is_some()
            || failed > 0
            || self.count().is_some_and(|it| seeds >= it)
            || self.seed.is_some()
        {
            return String::new();
        }
        // Seeds begin in order, and each that began has ended.
        let rest = self.count().map(|it| format!(" --seeds {}", it - seeds));
        format!(
            "to go on: --first {}{}\n",
            self.first + seeds,
            rest.unwrap_or_default()
        )
    }

    /// Whether an output needs the trace of a run.
    pub(super) fn wants_trace(&self) -> bool {
        self.trace.is_some() || self.svg.is_some() || self.report.is_some()
    }

    /// The options of one seed, from those that all have in common.
    pub(super) fn options_of(&self, seed: u64, common: &Options) -> Options {
        if !self.guided {
            return common.clone();
        }
        let drawn = common.guided(seed);
        Options {
            nodes: self.nodes.unwrap_or(drawn.nodes),
            clients: self.clients.unwrap_or(drawn.clients),
            faulty_ms: self.faulty.map_or(drawn.faulty_ms, |_| common.faulty_ms),
            ..drawn
        }
    }

    /// The command that repeats a run: from its scenario file if it has one, or else from its seed.
    pub(super) fn command(&self, seed: u64, scenario: Option<&Path>) -> String {
        if let Some(file) = scenario {
            return replay_command(&self.protocol, file);
        }
        let mut command = format!("partita simulate {} --seed {seed}", self.protocol);
        let mut add = |option: &str, value: Option<String>| {
            if let Some(value) = value {
                command += &format!(" --{option} {value}");
            }
        };
        let milliseconds = |time: Duration| format!("{}ms", time.as_millis());
        add("binary", self.binary.as_deref().map(quoted_path));
        add("nodes", self.nodes.map(|it| it.to_string()));
        add("spares", self.spares.map(|it| it.to_string()));
        add("concurrency", self.clients.map(|it| it.to_string()));
        add("faulty", self.faulty.map(milliseconds));
        add("calm", self.calm.map(milliseconds));
        add("lease-reads", self.lease_reads.map(|it| it.to_string()));
        add("clock-drift", self.clock_drift.map(|it| it.to_string()));
        add("defect", self.defect.clone());
        add("workload", self.workload.clone());
        if self.guided {
            command += " --guided";
        }
        if self.jumps_under_leases {
            command += " --jumps-under-leases";
        }
        command
    }
}

/// Checks a command line that begins with `simulate`, without running it.
pub(crate) fn check(words: &[String]) -> anyhow::Result<()> {
    Arguments::parse(words)?.simulation().map(drop)
}

/// The command that repeats a scenario.
pub(in crate::cli) fn replay_command(protocol: &str, file: &Path) -> String {
    format!("partita simulate {protocol} --scenario {}", quoted_path(file))
}
