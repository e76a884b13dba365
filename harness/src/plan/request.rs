//! What was asked of a run, before anything is looked up or checked.
//!
//! Each option of `partita run` is one field of [`RunRequest`]. Clap parses the field, serde stores it in `plan.toml` under the
//! field's name, and [`RunRequest::words`] writes it as a command line.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use partita_checker::sql::TestCase;
use partita_generator::faults::PlannedFault;
use partita_nemesis::crash_points::CrashPoints;
use partita_nemesis::sandbox::TcpChoice;
use partita_targets::{LatencyDistribution, Reads};
use partita_workloads::{Parameters, Settings};
use serde::{Deserialize, Serialize};

use super::option_values::{
    self, KEY_COUNTS, RANDOM, READ_PERCENTS, TXN_LENGTHS, USUAL, WRITES_PER_KEY, or_unset, program,
};
use super::{
    AttachedNode, DrawnByTestCases, FaultStep, ScheduleTable, TestCaseStep, ValueSize, nemesis_syntax,
};
use crate::registry::consistency::Consistency;
use crate::text::units;
use crate::triage::known::Suppression;

/// The version of `plan.toml`.
pub(super) const FORMAT: u32 = 1;
/// A run at the default rate gets to so many in about five minutes.
pub(super) const COLD_KEYS: u32 = 1_000;

/// What to do when the online checker sees a violation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OnViolation {
    /// Run to the end, so that recovery is checked too and the run can be compared with others
    #[default]
    Continue,
    /// End the run at once
    Stop,
}

/// An option that a word such as `usual` unsets, which overrides `partita.toml`. Under this name, clap leaves the whole
/// `Option` to the parser of the value.
type Unsettable<T> = Option<T>;

/// What was asked of a run. `None` leaves an option to the [plan](super::Plan). `plan.toml` is a request that has the values
/// and the faults of its plan.
///
/// A member that a file lacks has the default of its option, so files stay readable when an option is added.
#[derive(Clone, Debug, PartialEq, clap::Args, Serialize, Deserialize)]
#[group(id = "planned")]
#[serde(deny_unknown_fields, default)]
pub(crate) struct RunRequest {
    /// The version of the format.
    #[arg(skip = FORMAT)]
    pub(crate) format: u32,
    /// The system under test (see `partita list targets`), or the definition of your own, such as ./mykv.toml. A variant
    /// follows a colon, as in consul:stale
    #[arg(default_value = "raft")]
    pub(crate) target: String,
    /// In the plan of a finding: the working directory in which it was found.
    #[arg(skip)]
    pub(crate) checkout: Option<PathBuf>,
    /// Test a cluster that already runs, as in n1=127.0.0.1:2379,n2=db2:2379. Use a test cluster: the run leaves its keys
    /// there, under a prefix of its own. Addresses get no faults by default; for Partita's own faults, name containers:
    /// n1=docker:NAME, n1=pod:NAMESPACE/NAME, compose:PROJECT or pods:NAMESPACE/LABEL=VALUE. A restore or a compaction affects
    /// all users of the cluster, and needs --allow-data-loss
    #[arg(
        long,
        value_name = "NODE=ADDRESS",
        value_delimiter = ',',
        conflicts_with = "nodes"
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) attach: Vec<AttachedNode>,
    /// The image of Partita from which agents join those containers [default: partita; for pods, none]
    #[arg(long, value_name = "IMAGE")]
    pub(crate) agent_image: Option<String>,
    /// The context of docker or kubectl that they are in [default: the current one]
    #[arg(long, value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// Spread the nodes of the cluster over these machines, by ssh: one on each, unless --nodes is given. Partita copies
    /// itself there; the system under test must be installed
    #[arg(long, value_name = "HOST,...", value_delimiter = ',')]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) hosts: Vec<String>,
    /// Number of nodes [default: depends on the target, mostly 5]
    #[arg(long, default_value = USUAL, hide_default_value = true, value_parser = or_unset(USUAL, option_values::nodes))]
    pub(crate) nodes: Unsettable<Vec<String>>,
    /// For Maelstrom's nodes: their names, separated by commas [default: n1, n2, ...]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', conflicts_with_all = ["nodes", "attach"])]
    #[serde(skip)]
    pub(crate) node_names: Vec<String>,
    /// For Maelstrom's nodes: an argument for their program. May be repeated
    #[arg(long = "node-arg", value_name = "ARGUMENT", allow_hyphen_values = true)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) node_args: Vec<String>,
    /// For Maelstrom's nodes: the mean delay of their messages, except those from and to clients
    #[arg(long = "latency", value_name = "TIME", default_value = "0s", value_parser = units::milliseconds)]
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) latency_ms: u64,
    /// How that delay varies from message to message
    #[arg(long, value_name = "DISTRIBUTION", value_enum, default_value_t)]
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) latency_dist: LatencyDistribution,
    /// Run the nodes in virtual time, one thread at a time, so that a seed repeats exactly
    #[arg(long)]
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) virtual_time: bool,
    /// What clients do (see `partita list workloads`), or the path of a script [default: the first that fits the target]
    #[arg(long)]
    pub(crate) workload: Option<String>,
    /// The model to check against (see `partita list models`), or the path of a script [default: the workload's]
    #[arg(long)]
    pub(crate) model: Option<String>,
    /// The most reads and writes in a transaction [default: 4]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(TXN_LENGTHS))]
    pub(crate) txn_length: Option<u32>,
    /// The percentage of reads among reads and writes [default: depends on the workload]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(READ_PERCENTS))]
    pub(crate) read_percent: Option<u32>,
    /// How many times as often each key is used as the next one; 1 is equally often [default: 2]
    #[arg(long, value_name = "FACTOR")]
    pub(crate) key_skew: Option<f64>,
    /// How many keys are in use at a time [default: by the workload; three for each Raft group]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(KEY_COUNTS))]
    pub(crate) key_count: Option<u32>,
    /// After how many writes a key is replaced by a new one [default: 64]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(WRITES_PER_KEY))]
    pub(crate) max_writes_per_key: Option<u32>,
    /// For registers on a cluster: the most keys that are written once and then only read, which shows lost data
    #[arg(long, value_name = "COUNT", default_value_t = COLD_KEYS)]
    // A plan that is older than this option has none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) cold_keys: u32,
    /// Pad values to this size, such as 4KiB, or to sizes in a range, such as 100B..64KiB; from 32B to 1MiB. Reads verify the
    /// padding [default: small integers]
    #[arg(long, value_name = "SIZE")]
    pub(crate) value_size: Option<ValueSize>,
    /// A value for a variable of the definition [default: its first]. For one that changes, repeat it: the starts of a node take
    /// the values in turn
    #[arg(long = "variable", value_name = "NAME=VALUE")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) variables: Vec<String>,
    /// For sql: a file that adds templates of statements and tables, or leaves some out
    #[arg(long, value_name = "FILE")]
    pub(crate) forms: Option<PathBuf>,
    /// For broadcast: the topology that nodes are given [default: grid]
    #[arg(long, value_parser = partita_targets::TOPOLOGIES)]
    pub(crate) topology: Option<String>,
    /// How many operations of each function that was called must end ok for a pass [default: 20, of every function]
    #[arg(long, value_name = "COUNT")]
    pub(crate) min_ok: Option<u32>,
    /// The level that decides the verdict: linearizable, sequential, eventual, or an isolation level for transactions (see
    /// `partita list levels`) [default: the workload's, mostly linearizable or strict-serializable]
    #[arg(long, value_name = "LEVEL")]
    pub(crate) consistency: Option<Consistency>,
    /// Read consistency: linearizable, or local to the node asked
    #[arg(long, value_enum, default_value_t)]
    pub(crate) reads: Reads,
    /// The isolation level that clients ask a database for, such as repeatable-read; --consistency is what is checked
    /// [default: depends on the target]
    #[arg(long, value_name = "LEVEL")]
    pub(crate) isolation: Option<String>,
    /// A file with `[[schedule]]` tables, which say which faults are injected when. Replaces --nemesis
    #[arg(
        id = "schedule",
        long = "schedule",
        value_name = "FILE",
        conflicts_with = "nemesis"
    )]
    #[serde(skip)]
    pub(crate) schedule_file: Option<PathBuf>,
    /// Faults, as in partition,kill; a named set of faults, such as `standard` or `hard`; or none (see `partita list faults`
    /// and `partita list sets`)
    ///
    /// Network faults also accept links, as in 'partition:n1>n2+n3'. A role narrows a fault, as in kill@broker
    #[arg(long, default_value = nemesis_syntax::DEFAULT, value_delimiter = ',')]
    pub(crate) nemesis: Vec<String>,
    /// Time faults as Jepsen does: each is in force and healed in turn, for up to twice --nemesis-interval (default: 10s).
    /// Partitions split the nodes as Jepsen's do
    #[arg(long, conflicts_with = "schedule")]
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) nemesis_flip_flop: bool,
    /// Mean time from one fault to the next; their lengths are in proportion. 2s suits a system that elects within a second
    /// [default: adapts to the speed of the system, such as how long its elections take]
    #[arg(long = "nemesis-interval", value_name = "TIME", conflicts_with = "schedule", value_parser = units::milliseconds)]
    pub(crate) nemesis_interval_ms: Option<u64>,
    /// How long clients work [default: 30s, and up to 2m if the system needs that for the same faults]
    #[arg(long = "time-limit", value_name = "TIME", default_value = USUAL, hide_default_value = true, value_parser = or_unset(USUAL, units::milliseconds))]
    pub(crate) time_limit_ms: Unsettable<u64>,
    /// Number of concurrent clients [default: 10]
    #[arg(long, default_value = USUAL, hide_default_value = true, value_parser = or_unset(USUAL, str::parse::<u32>))]
    pub(crate) concurrency: Unsettable<u32>,
    /// Operations per second, over all clients [default: 500, or fewer if the system is much slower]
    #[arg(long, default_value = USUAL, hide_default_value = true, value_parser = or_unset(USUAL, str::parse::<f64>))]
    pub(crate) rate: Unsettable<f64>,
    /// How long a client waits for an operation; after that its outcome is unknown [default: 1s]
    #[arg(long = "operation-timeout", value_name = "TIME", default_value = USUAL, hide_default_value = true, value_parser = or_unset(USUAL, units::milliseconds))]
    pub(crate) operation_timeout_ms: Unsettable<u64>,
    /// How nodes are connected: network namespaces with iptables (netns) or with Partita's own switch (switch), or forwarders
    /// on loopback (proxy)
    #[arg(long, default_value = "auto", value_parser = ["auto", "netns", "switch", "proxy"])]
    pub(crate) network: String,
    /// How TCP behaves after a partition
    #[arg(long, value_enum, default_value_t)]
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) tcp: TcpChoice,
    /// A deliberate bug to switch on in the built-in servers (see `partita list defects`)
    #[arg(long)]
    pub(crate) defect: Option<String>,
    /// Log entries between snapshots, for the built-in servers [default: 500]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) snapshot_entries: Option<u64>,
    /// Leaders of the built-in servers answer reads while they hold a lease. This is safe only while clock speeds differ by
    /// 10 % at most
    #[arg(long)]
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) lease_reads: bool,
    /// Also check the protocol's invariants after every step of the built-in servers, as a simulation does
    #[arg(long)]
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) invariants: bool,
    /// The program to run as a node, instead of the one found
    #[arg(long, value_parser = program())]
    pub(crate) binary: Option<PathBuf>,
    /// The program that the fault `upgrade` changes nodes to: another release
    #[arg(long, value_name = "BINARY", value_parser = program())]
    pub(crate) binary_b: Option<PathBuf>,
    /// The share of operations that must succeed: `total`, or from 0 to 1
    #[arg(long, value_name = "SHARE", value_parser = option_values::share)]
    pub(crate) availability: Option<f64>,
    /// The longest time for which a healthy majority may serve no write, or one of its replicas stand still
    #[arg(long = "max-outage", value_name = "TIME", value_parser = units::milliseconds)]
    pub(crate) max_outage_ms: Option<u64>,
    /// For Maelstrom's nodes: the most messages between servers per operation
    #[arg(long, value_name = "NUMBER")]
    pub(crate) max_msgs_per_op: Option<f64>,
    /// For eventually consistent sets: the limit of the median time until an element is in every read
    #[arg(long = "max-median-latency", value_name = "TIME", value_parser = units::milliseconds)]
    pub(crate) max_median_latency_ms: Option<u64>,
    /// The limit of the greatest such time
    #[arg(long = "max-stable-latency", value_name = "TIME", value_parser = units::milliseconds)]
    pub(crate) max_stable_latency_ms: Option<u64>,
    /// How long the checker may take
    #[arg(long = "checker-time", value_name = "TIME", default_value = "60s", value_parser = units::milliseconds)]
    pub(crate) checker_time_ms: u64,
    /// How much memory the checker may use
    #[arg(long = "checker-memory", value_name = "SIZE", default_value = "4GiB", value_parser = units::bytes)]
    pub(crate) checker_memory_bytes: u64,
    /// What to do when a violation is seen
    #[arg(long, value_enum, default_value_t)]
    pub(crate) on_violation: OnViolation,
    /// The seed of everything random
    #[arg(long, default_value = RANDOM, value_parser = or_unset(RANDOM, option_values::seed))]
    pub(crate) seed: Unsettable<u64>,
    /// In virtual time: the only requests of the load, each by its client and its millisecond. `shrink` lists them.
    #[arg(skip)]
    pub(crate) requests: Option<Vec<(u32, u64)>>,
    /// With test cases: the steps of the only one. A run lists those of the test case that went wrong.
    #[arg(skip)]
    pub(crate) steps: Option<Vec<TestCaseStep>>,
    /// What the file `forms` held when the plan was made.
    #[arg(skip)]
    pub(crate) forms_text: Option<String>,
    /// With `sql`: the only test case. A run lists that of its first violation.
    #[arg(skip)]
    #[serde(rename = "sql_life")]
    pub(crate) sql_test_case: Option<TestCase>,
    /// The violations at which the run does not stop. A hunt lists them.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) known: Vec<Suppression>,
    /// The functions of an ordered map and the maintenance calls that the load does not draw. A hunt lists them.
    #[arg(skip)]
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) without_calls: BTreeSet<String>,
    /// The options that each test case draws, after the first. A hunt lists them.
    #[arg(skip)]
    #[serde(rename = "drawn_by_lives", skip_serializing_if = "DrawnByTestCases::is_empty")]
    pub(crate) drawn_by_test_cases: DrawnByTestCases,
    /// In virtual time, a run lists the steps here instead, since it repeats only with the test cases before. They have no effect on a run.
    #[arg(skip)]
    #[serde(rename = "failed_life")]
    pub(crate) failed_test_case: Option<Vec<TestCaseStep>>,
    /// In virtual time: what earlier runs of a hunt have counted. The search of crash points goes on from there.
    #[arg(skip)]
    #[serde(skip_serializing_if = "CrashPoints::is_empty")]
    pub(crate) crash_points: CrashPoints,
    /// Whether keys begin with any letter, unless the target says. A stored plan that lacks this keeps its keys.
    #[arg(skip)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) spread_keys: bool,
    /// The entries of `without_faults` with a shape that don't hold, because the user has asked for what they rule out.
    #[arg(skip)]
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) despite: BTreeSet<String>,
    /// The faults left out of a set that was asked for, and why.
    #[arg(skip)]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) left_out: BTreeMap<String, super::LeftOut>,
    /// The tables of `schedule_file`.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) schedule: Vec<ScheduleTable>,
    /// The schedule that was drawn.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) faults: Vec<PlannedFault>,
}

impl Default for RunRequest {
    /// What `partita run` alone asks for.
    fn default() -> RunRequest {
        RunRequest {
            format: FORMAT,
            target: "raft".to_owned(),
            checkout: None,
            attach: Vec::new(),
            agent_image: None,
            context: None,
            hosts: Vec::new(),
            nodes: None,
            node_names: Vec::new(),
            node_args: Vec::new(),
            latency_ms: 0,
            latency_dist: LatencyDistribution::default(),
            virtual_time: false,
            workload: None,
            model: None,
            txn_length: None,
            read_percent: None,
            key_skew: None,
            key_count: None,
            max_writes_per_key: None,
            cold_keys: COLD_KEYS,
            spread_keys: false,
            value_size: None,
            variables: Vec::new(),
            topology: None,
            min_ok: None,
            consistency: None,
            reads: Reads::default(),
            isolation: None,
            schedule_file: None,
            nemesis: vec![nemesis_syntax::DEFAULT.to_owned()],
            nemesis_flip_flop: false,
            nemesis_interval_ms: None,
            time_limit_ms: None,
            concurrency: None,
            rate: None,
            operation_timeout_ms: None,
            network: "auto".to_owned(),
            tcp: TcpChoice::default(),
            defect: None,
            snapshot_entries: None,
            lease_reads: false,
            invariants: false,
            binary: None,
            binary_b: None,
            availability: None,
            max_msgs_per_op: None,
            max_outage_ms: None,
            max_median_latency_ms: None,
            max_stable_latency_ms: None,
            checker_time_ms: 60_000,
            checker_memory_bytes: 4 << 30,
            on_violation: OnViolation::default(),
            seed: None,
            requests: None,
            steps: None,
            forms: None,
            forms_text: None,
            sql_test_case: None,
            known: Vec::new(),
            drawn_by_test_cases: DrawnByTestCases::default(),
            without_calls: BTreeSet::new(),
            failed_test_case: None,
            crash_points: CrashPoints::default(),
            despite: BTreeSet::new(),
            left_out: BTreeMap::new(),
            schedule: Vec::new(),
            faults: Vec::new(),
        }
    }
}

impl RunRequest {
    /// The steps of its only test case, or of the one that went wrong.
    pub(crate) fn test_case(&self) -> Option<&[TestCaseStep]> {
        self.steps.as_deref().or(self.failed_test_case.as_deref())
    }

    /// The faults among its steps.
    pub(crate) fn fault_steps(&self) -> impl DoubleEndedIterator<Item = &FaultStep> {
        self.steps.iter().flatten().filter_map(TestCaseStep::fault)
    }

    /// Asks only for the test case that went wrong, if it lists one among others.
    pub(crate) fn single_out_failed_test_case(&mut self) {
        if let Some(steps) = self.failed_test_case.take() {
            (self.steps, self.min_ok) = (Some(steps), Some(0));
            // The steps name their calls.
            self.crash_points = CrashPoints::default();
        }
    }

    /// The settings of the workload's operations.
    pub(crate) fn settings(&self) -> Parameters {
        let mut parameters = Parameters::from(Settings {
            txn_length: self.txn_length,
            read_percent: self.read_percent,
            key_skew: self.key_skew,
        });
        parameters.key_count = self.key_count;
        parameters.max_writes_per_key = self.max_writes_per_key;
        parameters
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
