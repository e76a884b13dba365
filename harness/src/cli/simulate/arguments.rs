//! What `partita simulate` is asked for.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use clap::Parser;
use partita_simulator::{Options, Simulator};
use partita_workloads::Workload;

use super::workload::fits;
use crate::cli::run::first_line;
use crate::cli::{Failure, units};
use crate::registry;

/// Arguments of `simulate`.
#[derive(clap::Args)]
pub(in crate::cli) struct Arguments {
    /// Protocol to simulate
    pub(super) protocol: String,
    /// Number of seeds
    #[arg(long, default_value_t = 1_000, conflicts_with_all = ["seed", "scenario"])]
    pub(super) seeds: u64,
    /// First seed
    #[arg(long, default_value_t = 0)]
    pub(super) first: u64,
    /// Start no further seed once one has violated a property
    #[arg(long, conflicts_with_all = ["seed", "scenario"])]
    pub(super) until_found: bool,
    /// Find bugs sooner: short runs with short timeouts, and faults right after the steps of nodes. Each seed draws
    /// --nodes, --clients and --faulty, unless they are given
    #[arg(long, conflicts_with = "scenario")]
    pub(super) guided: bool,
    /// Run this seed only
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// Repeat the run that `--minimize` wrote to this file
    #[arg(long, conflicts_with_all = ["seed", "nodes", "spares", "clients", "faulty", "calm", "defect"])]
    pub(super) scenario: Option<PathBuf>,
    /// Number of nodes at the start
    #[arg(long)]
    pub(super) nodes: Option<usize>,
    /// Number of further nodes that may become members
    #[arg(long)]
    pub(super) spares: Option<usize>,
    /// Number of clients that work at the same time
    #[arg(long)]
    pub(super) clients: Option<usize>,
    /// How long faults occur, in virtual time; in a short run they follow each other faster
    #[arg(long, value_parser = units::duration)]
    pub(super) faulty: Option<Duration>,
    /// How long the cluster then has to make progress again, in virtual time
    #[arg(long, value_parser = units::duration)]
    pub(super) calm: Option<Duration>,
    /// Workload of the clients, instead of the protocol's own; its checker judges what they saw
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
    /// Look for a smaller run that fails like the first that failed, and write it to this file
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "scenario.json")]
    pub(super) minimize: Option<PathBuf>,
    /// Write everything that happens in one run to this file: the run of --seed, else the first that failed, else the first
    #[arg(long, value_name = "FILE")]
    pub(super) trace: Option<PathBuf>,
    /// Draw the end of that run to this file, as a message sequence diagram
    #[arg(long, value_name = "FILE")]
    pub(super) svg: Option<PathBuf>,
    /// Write that run, with its HTML report, to this directory, which must be new or empty; without a name, to a new one
    /// below `runs`
    #[arg(long, value_name = "DIR", num_args = 0..=1)]
    pub(super) report: Option<Option<PathBuf>>,
    /// Number of seeds that run at the same time [default: one per core]
    #[arg(long)]
    pub(super) jobs: Option<NonZeroUsize>,
    /// Start no further seed after this time
    #[arg(long, value_parser = units::duration)]
    pub(super) time_limit: Option<Duration>,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    pub(super) json: bool,
    /// Print no progress
    #[arg(long, short)]
    pub(super) quiet: bool,
}

impl Arguments {
    /// Is a trace of the run needed?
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

    /// The command that repeats a seed.
    pub(super) fn repeat(&self, seed: u64) -> String {
        let mut command = format!("partita simulate {} --seed {seed}", self.protocol);
        let mut add = |option: &str, value: Option<String>| {
            if let Some(value) = value {
                command += &format!(" --{option} {value}");
            }
        };
        let milliseconds = |time: Duration| format!("{}ms", time.as_millis());
        add("nodes", self.nodes.map(|it| it.to_string()));
        add("spares", self.spares.map(|it| it.to_string()));
        add("clients", self.clients.map(|it| it.to_string()));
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

/// So that words are read as a command line.
#[derive(Parser)]
pub(super) struct Alone {
    #[command(flatten)]
    pub(super) arguments: Arguments,
}

/// Could these words of a command line, `simulate` first, be carried out?
pub(crate) fn check(words: &[String]) -> anyhow::Result<()> {
    let alone = Alone::try_parse_from(words).map_err(|error| anyhow!("{}", first_line(&error)))?;
    let arguments = &alone.arguments;
    let checked = || -> Result<(), Failure> {
        options(arguments, simulator(&arguments.protocol)?)?;
        let named = arguments.workload.as_deref();
        named
            .map(|name| workload(name, &arguments.protocol))
            .transpose()?;
        Ok(())
    };
    checked().map_err(|failure| match failure {
        Failure::Usage(error) | Failure::Harness(error) => error,
    })
}

/// What to run.
///
/// # Errors
/// When the protocol can't be run like that.
pub(super) fn options(arguments: &Arguments, simulator: &Simulator) -> Result<Options, Failure> {
    let mut options = Options::default();
    let milliseconds = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX / 2_000);
    options.nodes = arguments.nodes.unwrap_or(options.nodes);
    options.spares = arguments.spares.unwrap_or(options.spares);
    options.clients = arguments.clients.unwrap_or(options.clients);
    options.faulty_ms = arguments.faulty.map_or(options.faulty_ms, milliseconds);
    options.calm_ms = arguments.calm.map_or(options.calm_ms, milliseconds);
    options.lease_reads = arguments.lease_reads;
    options.jumps_under_leases = arguments.jumps_under_leases;
    options.clock_drift_percent = arguments.clock_drift.unwrap_or(options.clock_drift_percent);
    let defect = arguments.defect.as_deref().map(registry::defect).transpose();
    options.defect = defect.map_err(Failure::Usage)?;
    if options.nodes == 0 || options.clients == 0 {
        return Err(Failure::usage(anyhow!(
            "--nodes and --clients must be at least 1"
        )));
    }
    match options.defect.filter(|defect| !defect.fits(simulator.name)) {
        Some(defect) => Err(Failure::usage(anyhow!(
            "the defect `{defect}` is not one of {}",
            simulator.name
        ))),
        None => Ok(options),
    }
}

/// The usual options, with a defect.
pub(in crate::cli) fn options_with(simulator: &Simulator, defect: Option<&str>) -> Result<Options, Failure> {
    let words = ["simulate", simulator.name].into_iter();
    let words = words.chain(defect.into_iter().flat_map(|name| ["--defect", name]));
    let alone = Alone::try_parse_from(words).map_err(Failure::usage)?;
    options(&alone.arguments, simulator)
}

/// The simulator of this protocol.
pub(in crate::cli) fn simulator(name: &str) -> Result<&'static Simulator, Failure> {
    Simulator::by_name(name).ok_or_else(|| {
        let names = Simulator::ALL.iter().map(|simulator| simulator.name);
        Failure::usage(anyhow!(registry::unknown("protocol", name, names)))
    })
}

/// The workload of this name, if clients of this protocol can do it in virtual time.
pub(in crate::cli) fn workload(name: &str, protocol: &str) -> Result<&'static dyn Workload, Failure> {
    let fits = |workload: &&'static dyn Workload| fits(*workload, protocol);
    partita_workloads::find(name).filter(fits).ok_or_else(|| {
        let all = partita_workloads::ALL.iter().copied().filter(fits);
        let kind = format!("workload for a simulation of {protocol}");
        Failure::usage(anyhow!(registry::unknown(&kind, name, all.map(Workload::name))))
    })
}
