//! Writes a request as a command line, and a plan as the shortest one that repeats it.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use partita_protocols::Defect;
use partita_targets::TOPOLOGIES;

use super::option_values::{KEY_COUNTS, READ_PERCENTS, TXN_LENGTHS, WRITES_PER_KEY, program_path};
use super::target_defaults::Defaults;
use super::{Plan, RunRequest, SNAPSHOT_ENTRIES, attach, nemesis_syntax, node_names, nodes};
use crate::os::own_executable::{command, from_here};
use crate::registry::consistency::Consistency;

impl Plan {
    /// The command that repeats the run. `file` is the `plan.toml` that holds this plan.
    pub(crate) fn command(&self, file: &Path) -> String {
        let file = from_here(file);
        // A plan that was edited, or made on another machine, may have faults that its options don't give here.
        if !self.is_as_drawn() || self.guided.is_some() || !self.fits_command_line() {
            return command(&["run".into(), "--plan".into(), file.display().to_string()]);
        }
        let mut request = self.shortest_request();
        request.schedule_file = (!self.schedule.is_empty()).then(|| file.to_owned());
        command(&request.words())
    }

    /// The request that leaves out every option whose default gives this plan, and the faults that were drawn.
    pub(crate) fn shortest_request(&self) -> RunRequest {
        let (target, is_attached) = (self.target, self.placement.is_attached());
        let mut request = self.to_request();
        request.faults.clear();
        request.left_out.clear();
        request.spread_keys = false;
        if request.attach == attach::defined(target) {
            request.attach.clear();
        }
        request
            .nodes
            .take_if(|names| is_attached || *names == nodes::usual(target, &self.placement));
        let usual = super::resolve::usual_workload(target, is_attached);
        if request
            .workload
            .take_if(|name| usual.is_ok_and(|usual| usual == name))
            .is_some()
        {
            request
                .model
                .take_if(|name| target.facts().run_defaults.model == Some(name));
        }
        request
            .model
            .take_if(|name| target.facts().run_defaults.map_model == Some(name));
        let level = super::target_defaults::consistency(target, self.workload.object());
        omit(&mut request.consistency, level.and_then(|name| name.parse().ok()));
        request
            .isolation
            .take_if(|level| target.facts().isolations.first() == Some(&level.as_str()));
        if self.is_sql() {
            self.omit_sql_levels(&mut request);
        }
        if !self.schedule.is_empty() || is_attached && self.nemesis.is_empty() {
            request.nemesis = RunRequest::default().nemesis;
        }
        let defaults = Defaults::new(
            &request,
            super::target_defaults::for_workload(target, self.workload),
        );
        omit(&mut request.nemesis_interval_ms, defaults.nemesis_interval_ms);
        omit(
            &mut request.value_size,
            super::ValueSize::of_target(target).ok().flatten(),
        );
        omit(&mut request.concurrency, Some(defaults.concurrency));
        omit(
            &mut request.operation_timeout_ms,
            Some(defaults.operation_timeout_ms),
        );
        // These two hold strictly once they are given, so a value equal to our own default stays.
        request
            .time_limit_ms
            .take_if(|time| self.unset.time_limit || Some(*time) == defaults.time_limit_ms);
        request
            .rate
            .take_if(|rate| self.unset.rate || Some(*rate) == defaults.rate);
        if !self.takes_cold_keys() {
            request.cold_keys = super::request::COLD_KEYS;
        }
        omit(&mut request.snapshot_entries, Some(SNAPSHOT_ENTRIES));
        request.lease_reads &= !self.defect.is_some_and(Defect::needs_leases);
        request
    }
}

fn omit<T: PartialEq>(option: &mut Option<T>, default: Option<T>) {
    if *option == default {
        *option = None;
    }
}

impl RunRequest {
    /// Whether a command line can give all its values. An edited `plan.toml` may have others.
    pub(crate) fn fits_command_line(&self) -> bool {
        let counts = [
            (self.txn_length, TXN_LENGTHS),
            (self.read_percent, READ_PERCENTS),
            (self.key_count, KEY_COUNTS),
            (self.max_writes_per_key, WRITES_PER_KEY),
        ];
        let is_kept = |path: &PathBuf| program_path(path.clone()).is_ok_and(|parsed| parsed == *path);
        let has_interval = self.nemesis_flip_flop || self.nemesis_interval_ms.is_some();
        (counts.iter()).all(|(count, range)| count.is_none_or(|count| range.contains(&count.into())))
            && self.snapshot_entries != Some(0)
            && self.requests.is_none()
            && self.steps.is_none()
            && self.sql_test_case.is_none()
            && self.known.is_empty()
            && (self.forms.is_some() || self.forms_text.is_none())
            && self.drawn_by_test_cases.is_empty()
            && self.without_calls.is_empty()
            && self.crash_points.is_empty()
            && self
                .topology
                .as_deref()
                .is_none_or(|name| TOPOLOGIES.contains(&name))
            && self.binary.iter().chain(&self.binary_b).all(is_kept)
            && !self.hosts.iter().any(|host| host.contains(','))
            && (self.schedule.is_empty() || !has_interval)
    }

    /// The words of the command line that asks for the same, `run` first.
    pub(crate) fn words(&self) -> Vec<String> {
        // Without `..`, so that a new option does not compile until it is written.
        let RunRequest {
            format: _,
            checkout: _,
            target,
            attach,
            agent_image,
            context,
            hosts,
            nodes,
            node_names,
            node_args,
            latency_ms,
            latency_dist,
            virtual_time,
            workload,
            model,
            txn_length,
            read_percent,
            key_skew,
            key_count,
            max_writes_per_key,
            cold_keys,
            spread_keys: _,
            value_size,
            variables,
            topology,
            min_ok,
            consistency,
            reads,
            isolation,
            schedule_file,
            nemesis,
            nemesis_flip_flop,
            nemesis_interval_ms,
            time_limit_ms,
            concurrency,
            rate,
            operation_timeout_ms,
            network,
            tcp,
            defect,
            snapshot_entries,
            lease_reads,
            invariants,
            binary,
            binary_b,
            availability,
            max_outage_ms,
            max_msgs_per_op,
            max_median_latency_ms,
            max_stable_latency_ms,
            checker_time_ms,
            checker_memory_bytes,
            on_violation,
            seed,
            requests: _,
            steps: _,
            forms,
            forms_text: _,
            sql_test_case: _,
            known: _,
            drawn_by_test_cases: _,
            without_calls: _,
            failed_test_case: _,
            crash_points: _,
            despite: _,
            left_out: _,
            schedule: _,
            faults: _,
        } = self;
        let default = RunRequest::default();
        let mut words = Words(vec!["run".to_owned(), target.clone()]);
        words.list("attach", attach);
        words.value("agent-image", agent_image.as_ref());
        words.value("context", context.as_ref());
        words.list("hosts", hosts);
        match nodes {
            Some(names) if *names != self::node_names(names.len()) => words.list("node-names", names),
            numbered => words.value("nodes", numbered.as_ref().map(Vec::len)),
        }
        words.list("node-names", node_names);
        for argument in node_args {
            // This option takes the next word even if that begins with a dash.
            words.0.extend(["--node-arg".to_owned(), argument.clone()]);
        }
        words.time("latency", unless(*latency_ms, default.latency_ms));
        words.choice("latency-dist", latency_dist);
        words.flag("virtual-time", *virtual_time);
        words.value("workload", workload.as_ref());
        words.value("model", model.as_ref());
        words.value("txn-length", *txn_length);
        words.value("read-percent", *read_percent);
        words.value("key-skew", *key_skew);
        words.value("key-count", *key_count);
        words.value("max-writes-per-key", *max_writes_per_key);
        words.value("cold-keys", unless(*cold_keys, default.cold_keys));
        words.value("value-size", *value_size);
        for variable in variables {
            words.value("variable", Some(variable));
        }
        words.value("forms", forms.as_deref().map(Path::display));
        words.value("topology", topology.as_ref());
        words.value("min-ok", *min_ok);
        words.value("consistency", consistency.map(Consistency::name));
        words.choice("reads", reads);
        words.value("isolation", isolation.as_ref());
        words.value("schedule", schedule_file.as_deref().map(Path::display));
        if nemesis.is_empty() {
            words.list("nemesis", &[nemesis_syntax::NONE]);
        } else if *nemesis != default.nemesis {
            words.list("nemesis", nemesis);
        }
        words.flag("nemesis-flip-flop", *nemesis_flip_flop);
        words.time("nemesis-interval", *nemesis_interval_ms);
        words.time("time-limit", *time_limit_ms);
        words.value("concurrency", *concurrency);
        words.value("rate", *rate);
        words.time("operation-timeout", *operation_timeout_ms);
        words.value("network", unless(network, &default.network));
        words.choice("tcp", tcp);
        words.value("defect", defect.as_ref());
        words.value("snapshot-entries", *snapshot_entries);
        words.flag("lease-reads", *lease_reads);
        words.flag("invariants", *invariants);
        words.value("binary", binary.as_deref().map(Path::display));
        words.value("binary-b", binary_b.as_deref().map(Path::display));
        words.value("availability", *availability);
        words.time("max-outage", *max_outage_ms);
        words.value("max-msgs-per-op", *max_msgs_per_op);
        words.time("max-median-latency", *max_median_latency_ms);
        words.time("max-stable-latency", *max_stable_latency_ms);
        words.time("checker-time", unless(*checker_time_ms, default.checker_time_ms));
        words.value(
            "checker-memory",
            unless(*checker_memory_bytes, default.checker_memory_bytes),
        );
        words.choice("on-violation", on_violation);
        words.value("seed", *seed);
        words.0
    }
}

fn unless<T: PartialEq>(value: T, default: T) -> Option<T> {
    (value != default).then_some(value)
}

/// A command line. An option without a value adds nothing to it.
struct Words(Vec<String>);

impl Words {
    fn flag(&mut self, option: &str, is_set: bool) {
        self.0.extend(is_set.then(|| format!("--{option}")));
    }

    fn value(&mut self, option: &str, value: Option<impl Display>) {
        match value.map(|value| value.to_string()) {
            // As a word of its own, it would be taken for an option.
            Some(value) if value.starts_with('-') => self.0.push(format!("--{option}={value}")),
            Some(value) => self.0.extend([format!("--{option}"), value]),
            None => {}
        }
    }

    fn list(&mut self, option: &str, items: &[impl ToString]) {
        let items = Vec::from_iter(items.iter().map(ToString::to_string));
        self.value(option, (!items.is_empty()).then(|| items.join(",")));
    }

    fn time(&mut self, option: &str, milliseconds: Option<u64>) {
        let text = milliseconds.map(|time| match time % 1000 {
            0 => format!("{}s", time / 1000),
            _ => format!("{time}ms"),
        });
        self.value(option, text);
    }

    fn choice<T: ValueEnum + Default + PartialEq>(&mut self, option: &str, value: &T) {
        let value = unless(value, &T::default()).and_then(T::to_possible_value);
        self.value(option, value.as_ref().map(|value| value.get_name()));
    }
}
