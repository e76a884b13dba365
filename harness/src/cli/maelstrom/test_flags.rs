//! The flags of `maelstrom test`, and their translation into the request of a run.

use std::ffi::OsString;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use clap::ValueEnum;
use partita_nemesis::fault;
use partita_nemesis::sandbox::NetworkKind;
use partita_targets::{TOPOLOGIES, maelstrom_workloads};

use super::consistency_models;
use crate::maelstrom::store::Logs;
use crate::os::files;
use crate::plan::option_values::{self, KEY_COUNTS, TXN_LENGTHS, WRITES_PER_KEY};
use crate::plan::{self, RunRequest};
use crate::registry::consistency::Consistency;
use crate::registry::name_lookup;
use crate::text::units;

const OURS: &str = "Options that Maelstrom lacks";

/// Flags of `maelstrom test`, with Maelstrom's defaults.
#[derive(clap::Args)]
#[command(args_override_self = true)]
pub(super) struct TestFlags {
    /// The program of a node
    #[arg(long, value_name = "FILE")]
    bin: PathBuf,
    /// Arguments for that program; put `--` before them if one begins with a dash
    arguments: Vec<String>,
    /// What clients do
    #[arg(long, short, value_name = "NAME", default_value = maelstrom_workloads::DEFAULT, value_parser = maelstrom_workloads::names())]
    pub(super) workload: String,
    /// The number of nodes, which are named n0, n1, ... Overrides the names
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    node_count: Option<u16>,
    /// The names of the nodes, separated by commas; for a number, use --node-count [default: n1,n2,n3,n4,n5]
    #[arg(long, value_name = "NAMES")]
    nodes: Option<String>,
    /// The name of one node; can be repeated
    #[arg(long, short, value_name = "NAME")]
    node: Vec<String>,
    /// A file with the name of a node on each line
    #[arg(long, value_name = "FILE")]
    nodes_file: Option<PathBuf>,
    /// The number of clients; 3n is three for each node
    #[arg(long, value_name = "COUNT", default_value = "1n")]
    concurrency: String,
    /// How long clients work
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = seconds)]
    time_limit: u64,
    /// Requests per second, over all clients; 0 sends none
    #[arg(long, default_value_t = 5.0)]
    rate: f64,
    /// The mean delay of messages between servers
    #[arg(long, value_name = "MS", default_value = "0", value_parser = milliseconds)]
    latency: u64,
    /// The distribution of that delay
    #[arg(long, value_name = "NAME", default_value = "constant", value_parser = ["constant", "uniform", "exponential"])]
    latency_dist: String,
    /// Faults, separated by commas: partition, kill, pause, or any other of `partita list faults` [default: none]
    #[arg(long, value_name = "FAULTS")]
    nemesis: Option<String>,
    /// The mean time for which a fault is in force, and between faults
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    nemesis_interval: u64,
    /// For broadcast: the topology that nodes are given
    #[arg(long, default_value = TOPOLOGIES[0], value_parser = TOPOLOGIES)]
    topology: String,
    /// The share of operations that must succeed: `total`, or from 0 to 1
    #[arg(long, value_name = "SHARE", value_parser = option_values::share)]
    availability: Option<f64>,
    /// For transactions: the isolation levels that must hold, separated by commas [default: strict-serializable]
    #[arg(long, value_name = "MODELS")]
    consistency_models: Option<String>,
    /// For transactions and kafka: the number of keys in use at a time
    #[arg(long, value_name = "COUNT", default_value_t = 10)]
    key_count: u32,
    /// The most reads and writes in a transaction
    #[arg(long, value_name = "COUNT", default_value_t = 4)]
    max_txn_length: u32,
    /// For transactions and kafka: the number of writes after which a key is replaced
    #[arg(long, value_name = "COUNT", default_value_t = 16)]
    max_writes_per_key: u32,
    /// How often to run the test; the first run that is not valid is the last
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) test_count: u32,
    #[command(flatten)]
    pub(super) logs: Logs,
    /// The most messages between servers per operation
    #[arg(long, help_heading = OURS, value_name = "NUMBER")]
    max_msgs_per_op: Option<f64>,
    /// For broadcast and g-set: the limit of the median stable latency
    #[arg(long, help_heading = OURS, value_name = "MS", value_parser = milliseconds)]
    max_median_latency: Option<u64>,
    /// For broadcast and g-set: the limit of the greatest stable latency
    #[arg(long, help_heading = OURS, value_name = "MS", value_parser = milliseconds)]
    max_stable_latency: Option<u64>,
    /// The seed of everything random; each further test takes the next
    #[arg(long, help_heading = OURS, default_value = "random", value_parser = plan::seed)]
    seed: u64,
    /// Run the nodes in virtual time, one thread at a time, so that a seed repeats exactly
    #[arg(long, help_heading = OURS)]
    virtual_time: bool,
    /// Print the equal `partita run` command, and run nothing
    #[arg(long, help_heading = OURS)]
    pub(super) print_command: bool,
    /// Print one JSON object for each test on standard output, and nothing else
    #[arg(long, help_heading = OURS)]
    pub(super) json: bool,
    /// Show no progress
    #[arg(long, short, help_heading = OURS)]
    pub(super) quiet: bool,
    /// (internal) Run only this one of the tests, counted from 0
    #[arg(long, hide = true)]
    pub(super) repetition: Option<u32>,
    #[command(flatten)]
    _ignored: Ignored,
}

/// Jepsen's flags for remote machines and for its own log.
#[derive(clap::Args)]
#[group(id = "jepsen")]
struct Ignored {
    #[arg(long, hide = true)]
    username: Option<String>,
    #[arg(long, hide = true)]
    password: Option<String>,
    #[arg(long, hide = true)]
    ssh_private_key: Option<OsString>,
    #[arg(long, hide = true)]
    strict_host_key_checking: bool,
    #[arg(long, hide = true)]
    no_ssh: bool,
    #[arg(long, hide = true)]
    leave_db_running: bool,
    #[arg(long, hide = true)]
    logging_json: bool,
}

impl TestFlags {
    /// The request that means the same, and notes on what has no effect.
    ///
    /// # Errors
    /// When there is none.
    pub(super) fn translate(&self) -> anyhow::Result<(RunRequest, Vec<String>)> {
        let mut notes = Vec::new();
        let workload = name_lookup::workload(&self.workload)?;
        let nodes = self.node_names()?;

        // For Maelstrom a bare name is a file here, and for `run` a program on the search path.
        let here = Path::new(".").join(&self.bin);
        let is_installed = which::which(&self.bin).is_ok();
        let program = if is_installed && !here.exists() {
            &self.bin
        } else {
            &here
        };
        let mut request = RunRequest {
            target: "maelstrom".to_owned(),
            workload: Some(self.workload.clone()),
            binary: Some(option_values::program_path(program.clone())?),
            node_args: self.arguments.clone(),
            node_names: nodes.clone(),
            concurrency: Some(self.clients(nodes.len())?),
            rate: Some(self.rate),
            time_limit_ms: Some(self.time_limit),
            latency_ms: self.latency,
            virtual_time: self.virtual_time,
            max_msgs_per_op: self.max_msgs_per_op,
            max_median_latency_ms: self.max_median_latency,
            max_stable_latency_ms: self.max_stable_latency,
            seed: Some(self.seed + u64::from(self.repetition.unwrap_or(0))),
            ..RunRequest::default()
        };
        if self.latency > 0 {
            request.latency_dist =
                ValueEnum::from_str(&self.latency_dist, false).map_err(anyhow::Error::msg)?;
        }

        let listed = self.nemesis.iter().flat_map(|list| list.split(','));
        let mut faults: Vec<_> = listed.map(str::trim).filter(|name| !name.is_empty()).collect();
        if nodes.len() == 1 && faults.contains(&"partition") {
            faults.retain(|&name| name != "partition");
            notes.push("left out: partition: a single node has no links to cut".to_owned());
        }
        request.nemesis = faults.iter().map(|&name| name.to_owned()).collect();
        if !faults.is_empty() {
            request.nemesis_flip_flop = true;
            let (least, most) = plan::INTERVALS_MS.into_inner();
            request.nemesis_interval_ms = Some(self.nemesis_interval.clamp(least, most));
        }

        // Maelstrom's nodes are on the machine's network, where they may reach a debugger or a collector of traces. A set of
        // faults may have some that need namespaces.
        let needs_no_namespace = |name: &&str| {
            let fault = name.split(':').next().and_then(fault::find);
            *name == "none" || fault.is_some_and(|fault| fault.facts().networks.contains(&NetworkKind::Proxy))
        };
        if faults.iter().all(needs_no_namespace) && !self.virtual_time {
            request.network = NetworkKind::Proxy.to_string();
        }

        // `run` refuses the settings that a workload would ignore.
        let has = |setting| workload.settings().contains(&setting);
        request.topology = has("topology").then(|| self.topology.clone());
        // Maelstrom has it only for the workloads of transactions and logs.
        if has("key-count") && has("max-writes-per-key") {
            request.key_count = Some(within("key-count", self.key_count, KEY_COUNTS)?);
        }
        if has("txn-length") {
            request.txn_length = Some(within("max-txn-length", self.max_txn_length, TXN_LENGTHS)?);
        }
        if has("max-writes-per-key") {
            let writes = within("max-writes-per-key", self.max_writes_per_key, WRITES_PER_KEY)?;
            request.max_writes_per_key = Some(writes);
        }
        let row = maelstrom_workloads::find(&self.workload).context("Maelstrom has no such workload")?;
        match &self.consistency_models {
            Some(list) if row.has_transactions => {
                request.consistency = Some(Consistency::Isolation(consistency_models::level(list)?));
            }
            Some(_) => notes.push(format!(
                "--consistency-models has no effect: `{}` has no transactions",
                self.workload
            )),
            None => {}
        }

        // Maelstrom's default rate is too low for more, and one success is all that it asks for.
        request.min_ok = Some(1);
        // Its echo check fails every request that was not echoed, and ours only wrong answers. But with faults that
        // Maelstrom lacks, a correct node can't answer all.
        let is_reachable = faults.iter().all(|name| ["partition", "none"].contains(name));
        let must_answer_all = row.needs_total_availability && self.rate > 0.0 && is_reachable;
        request.availability = must_answer_all.then_some(1.0).or(self.availability);
        Ok((request, notes))
    }

    /// A warning for each of the node's arguments that was probably meant as a flag.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.arguments.iter().filter_map(|argument| {
            let odd = u32::from(spoils_flag(argument)?);
            Some(format!(
                "warning: `{}` is no flag, because it begins with U+{odd:04X} and not with `-`. It went to the node as an \
                 argument, and has no effect on the test; type its dashes again",
                partita_history::printable(argument)
            ))
        })
    }

    fn node_names(&self) -> anyhow::Result<Vec<String>> {
        if let Some(count) = self.node_count {
            return Ok((0..count).map(|node| format!("n{node}")).collect());
        }
        if self.nodes_file.is_none() && self.nodes.is_none() && self.node.is_empty() {
            return Ok(plan::node_names(5));
        }
        let file = self.nodes_file.as_deref().map(files::read).transpose()?;
        let names = file.iter().flat_map(|text| text.lines());
        let names = names.chain(self.nodes.iter().chain(&self.node).map(String::as_str));
        let names = names.flat_map(|list| list.split(',')).map(str::trim);
        let names: Vec<_> = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();
        ensure!(!names.is_empty(), "no node is named: give --node-count, or names");
        Ok(names)
    }

    fn clients(&self, nodes: usize) -> anyhow::Result<u32> {
        let text = &self.concurrency;
        let (number, factor) = text.strip_suffix('n').map_or((&**text, 1), |each| (each, nodes));
        let clients = number
            .parse::<usize>()
            .ok()
            .and_then(|number| number.checked_mul(factor)?.try_into().ok());
        clients.with_context(|| {
            format!("--concurrency {text}: expected a number, such as 10, or 2n for two a node")
        })
    }
}

/// The value of a flag, if it is in range. Clap can't check that, since a workload that ignores the flag takes any value.
fn within(flag: &str, count: u32, range: RangeInclusive<i64>) -> anyhow::Result<u32> {
    let (least, most) = (range.start(), range.end());
    ensure!(
        range.contains(&count.into()),
        "invalid value '{count}' for '--{flag} <COUNT>': {count} is not in {least}..={most}"
    );
    Ok(count)
}

/// The first character of a word, if that keeps it from being a flag: a typographic dash, or a blank before the dashes. Both
/// come from copying a command.
fn spoils_flag(word: &str) -> Option<char> {
    let is_blank = |it: char| it.is_whitespace() || matches!(it, '\u{200b}' | '\u{feff}');
    let is_dash = |it| {
        matches!(
            it,
            '-' | '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{fe63}' | '\u{ff0d}'
        )
    };
    let first = word.chars().next().filter(|&first| first != '-');
    first.filter(|_| word.trim_start_matches(is_blank).starts_with(is_dash))
}

/// A time in milliseconds, from a number of seconds or a time with a unit.
fn seconds(text: &str) -> Result<u64, String> {
    with_unit(text, "s")
}

/// A time in milliseconds, from a number of milliseconds or a time with a unit.
fn milliseconds(text: &str) -> Result<u64, String> {
    with_unit(text, "ms")
}

fn with_unit(text: &str, unit: &str) -> Result<u64, String> {
    match text.parse::<f64>() {
        Ok(_) => units::milliseconds(&format!("{text}{unit}")),
        Err(_) => units::milliseconds(text),
    }
}
