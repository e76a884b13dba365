//! `Target` and `Fault` grow by facts and not by methods, and their older methods keep working.

#![expect(clippy::disallowed_methods, reason = "users' programs call the older methods")]

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use partita::fault::{Category, Context, Fault, Injected, PlannedFault, Shape};
use partita::target::*;
use partita_generator::guided_faults::{ON_REQUEST, WITH_PARTITION};
use partita_generator::possible_fault::FaultRole;
use partita_nemesis::containers::Access;
use partita_nemesis::fault::{self, Setting};
use partita_nemesis::sandbox::NetworkKind;
use partita_reports::fault_names::{CRASHES_UNTIL_HEALED, OTHER_CRASHES, PAUSES};

use crate::support::root;

#[test]
fn the_traits_get_no_more_methods() {
    let read = |path| std::fs::read_to_string(root().join(path)).unwrap();
    let disallowed = read("clippy.toml");
    for (name, file, older_count, expected) in [
        (
            "Target",
            "target-adapters/interface/src/target.rs",
            27,
            "name summary facts for_cluster for_cluster_with relay functions has_keys run_defaults_for locate \
             compatibility prepare command surroundings attach fault_commands exchanges remarks advice helper \
             found after_start client observer administrator",
        ),
        (
            "Fault",
            "nemesis/src/fault/mod.rs",
            25,
            "name summary shapes facts least_nodes shape_facts impossible impossible_with means go_together \
             inject",
        ),
    ] {
        let source = read(file);
        let (_, body) = source.split_once(&format!("pub trait {name}:")).unwrap();
        let lines = body.lines().take_while(|line| *line != "}");
        let methods = lines.filter_map(|line| line.trim().strip_prefix("fn ")?.split(['(', '<']).next());
        let (older, others): (BTreeSet<_>, _) =
            methods.partition(|method| disallowed.contains(&format!("::{name}::{method}\"")));
        assert_eq!(
            (older.len(), others),
            (older_count, expected.split(' ').collect()),
            "add a field to {name}Facts instead"
        );
    }
}

/// Forwards the older methods, and knows nothing of `facts`.
struct Wrapper<T>(T);

macro_rules! forward {
    ($($name:ident($($argument:ident: $of:ty),*) -> $type:ty;)*) => {
        $(fn $name(&self, $($argument: $of),*) -> $type { self.0.$name($($argument),*) })*
    };
}

impl Target for Wrapper<&dyn Target> {
    forward! {
        functions(object: &str) -> &'static [&'static str];
        locate(options: &Options) -> Result<Program, String>;
        command(program: &Program, options: &Options, all: &[Node], node: &Node, data: &Path, start: Start) -> Vec<String>;
        client(all: &[Node], node: usize, name: &str, options: ClientOptions) -> Result<Box<dyn Client>, ClientError>;
        observer(all: &[Node], source: Option<IpAddr>, timeout: Duration) -> Result<Box<dyn Observer>, ClientError>;
        name() -> &'static str;
        summary() -> &'static str;
        is_ours() -> bool;
        package() -> Option<&'static str>;
        relays_messages() -> bool;
        has_leader() -> bool;
        has_one_leader_a_term() -> bool;
        logs_one_leader_a_term() -> bool;
        serves_all_objects() -> bool;
        reads_locally() -> bool;
        isolations() -> &'static [&'static str];
        usual_nodes() -> usize;
        roles() -> &'static [Role];
        works_alone() -> bool;
        run_defaults() -> RunDefaults;
        image() -> Option<&str>;
        is_durable() -> bool;
        needs_own_addresses() -> bool;
        start_limit() -> Duration;
        recovery_limit() -> Duration;
        convergence_limit() -> Duration;
        definition() -> Option<&str>;
        variants() -> &[(String, String)];
        attached() -> &[(String, SocketAddr)];
        can_be_attached() -> bool;
        faults() -> &'static [CommandFault];
        administers() -> &'static [Capability];
        is_maintained() -> bool;
        ends_when_removed() -> bool;
    }
}

impl Fault for Wrapper<&dyn Fault> {
    forward! {
        name() -> &'static str;
        summary() -> &'static str;
        shapes() -> &'static [Shape];
        shapes_on_request() -> &'static [Shape];
        category() -> Category;
        is_standard() -> bool;
        is_outage() -> bool;
        crash_rank() -> u8;
        rewrites_files() -> bool;
        takes_failpoints() -> bool;
        lengths_ms() -> &'static [RangeInclusive<u64>];
        needs_disks() -> bool;
        needs_strict_disks() -> bool;
        needs_connections() -> bool;
        bends_clocks() -> bool;
        networks() -> &'static [NetworkKind];
        on_containers() -> Option<Access>;
        takes_grudges() -> bool;
        overlaps_itself() -> bool;
        needs() -> Option<Capability>;
        needs_maintenance() -> bool;
        needs_other_program() -> bool;
        runs_twins() -> bool;
        is_harsh() -> bool;
        lasts() -> bool;
        slows() -> bool;
        isolates() -> bool;
        settings() -> &'static [Setting];
    }

    fn inject<'a>(&'a self, context: &'a Context, planned: &'a PlannedFault) -> BoxFuture<'a, Injected> {
        self.0.inject(context, planned)
    }
}

#[test]
fn a_wrapper_with_the_older_methods_has_the_targets_facts() {
    let kafka = root().join("target-adapters/definitions/kafka/kafka.toml");
    let defined = partita_targets::read(&kafka).unwrap();
    for target in partita_targets::ALL.iter().copied().chain([defined]) {
        let mut expected = target.facts();
        // Later facts have no method.
        (expected.takes_padded_values, expected.stages) = (false, None);
        (expected.url, expected.least_nodes) = (None, 1);
        (expected.has_client_program, expected.election_log) = (false, None);
        (expected.event_logs, expected.procedures, expected.named_faults) = Default::default();
        (
            expected.has_monotonic_status,
            expected.has_durable_term,
            expected.may_forget_term,
            expected.writes_trace,
        ) = Default::default();
        (
            expected.has_majorities,
            expected.has_stable_leader,
            expected.unstable_with,
        ) = (true, false, None);
        (
            expected.members,
            expected.snapshot_evidence,
            expected.has_atomic_checksums,
        ) = Default::default();
        (expected.variables, expected.maintenance, expected.has_setup_steps) = (&[], &[], false);
        expected.convergence_limit.get_or_insert(expected.recovery_limit);
        expected
            .logs_one_leader_a_term
            .get_or_insert(expected.has_one_leader_a_term);
        assert_eq!(format!("{:?}", Wrapper(target).facts()), format!("{expected:?}"));
    }
    assert_ne!(defined.run_defaults_for("log"), RunDefaults::default());
    let target = |name| partita_targets::find(name).unwrap();
    assert!(target("etcd").logs_one_leader_a_term() && !target("etcd").has_one_leader_a_term());
    assert_eq!(target("maelstrom").convergence_limit(), Duration::from_secs(10));
}

#[test]
fn a_wrapper_with_the_older_methods_has_the_faults_facts() {
    let by_commands: &dyn Fault = &CommandFault {
        name: "clock-reset",
        summary: "Resets a clock.",
    };
    for fault in fault::ALL.iter().copied().chain([by_commands]) {
        let mut expected = fault.facts();
        // These have no older method.
        (expected.since, expected.jepsen_shapes) = (0, &[]);
        (expected.roles, expected.units) = (None, &[]);
        (expected.breaks_promises, expected.crashes) = (false, false);
        (expected.in_virtual_time, expected.needs_real_time) = (false, true);
        assert_eq!(format!("{:?}", Wrapper(fault).facts()), format!("{expected:?}"));
    }
    assert!(by_commands.isolates() && by_commands.category() == Category::Clock);
}

#[test]
fn lists_of_names_agree_with_the_facts_of_faults() {
    let facts = |name| fault::find(name).unwrap_or_else(|| panic!("no `{name}`")).facts();
    for name in ON_REQUEST.into_iter().chain(WITH_PARTITION) {
        assert!(facts(name).in_virtual_time, "guided runs can't have `{name}`");
    }
    for name in CRASHES_UNTIL_HEALED {
        assert!(facts(name).lasts, "`{name}` is healed at once");
    }
    for name in OTHER_CRASHES {
        assert_eq!(facts(name).crash_rank, 0, "`{name}` leaves nodes down");
    }
    for name in PAUSES {
        assert!(
            facts(name).isolates && facts(name).crash_rank == 0,
            "`{name}` is no pause"
        );
    }
    for &it in fault::ALL {
        let (name, facts, roles) = (it.name(), it.facts(), fault::roles(it));
        let is_crash = CRASHES_UNTIL_HEALED.contains(&name) || OTHER_CRASHES.contains(&name);
        if facts.crash_rank > 0 || roles.contains(&FaultRole::FileDamage) {
            assert!(is_crash, "reports don't know that `{name}` is a crash");
        }
        // A fault that takes a node away does so in exactly one of these ways.
        let ways = [
            is_crash,
            PAUSES.contains(&name),
            roles.contains(&FaultRole::Cut),
            roles.contains(&FaultRole::CleanRestart),
        ];
        if facts.isolates {
            assert_eq!(ways.iter().filter(|&&is| is).count(), 1, "`{name}`: {ways:?}");
        }
    }
}
