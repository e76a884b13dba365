//! What each [way of running](partita_targets::ways) does with each option of `run` and `hunt`.

use partita_targets::settings;
use partita_targets::ways::Setting;

use super::RunRequest;

/// The members that only a plan has.
const OF_PLANS: &str = "format target checkout schedule requests steps forms_text sql_test_case known without_calls drawn_by_test_cases \
                        failed_test_case crash_points spread_keys despite left_out faults";

fn options() -> Vec<Setting> {
    let name = |field: &str| {
        let option = match field {
            "variables" => "variable",
            "node_args" => "node-arg",
            "schedule_file" => "schedule",
            _ => field.trim_end_matches("_ms").trim_end_matches("_bytes"),
        };
        (OF_PLANS.split(' ').all(|it| it != field)).then(|| format!("--{}", option.replace('_', "-")))
    };
    settings!(RunRequest, name;
        [Obeyed, Obeyed, Obeyed]: format target checkout nodes variables consistency max_outage_ms seed on_violation;
        [Obeyed, Refused, Refused]: attach hosts;
        [Obeyed, Obeyed, Refused]: model nemesis nemesis_flip_flop nemesis_interval_ms schedule schedule_file binary binary_b;
        [Obeyed, Elsewhere, Elsewhere]: agent_image context network tcp;
        [Elsewhere, Obeyed, Elsewhere]: virtual_time;
        [Obeyed, Obeyed, Elsewhere]: min_ok availability max_msgs_per_op max_median_latency_ms max_stable_latency_ms
            node_names node_args latency_ms latency_dist workload txn_length read_percent key_skew key_count
            max_writes_per_key cold_keys value_size forms topology reads isolation time_limit_ms concurrency rate operation_timeout_ms
            defect snapshot_entries lease_reads invariants checker_time_ms checker_memory_bytes requests steps forms_text sql_test_case
            known without_calls drawn_by_test_cases failed_test_case crash_points spread_keys despite left_out faults;
    )
}

impl RunRequest {
    /// The options that its command line has.
    pub(crate) fn given(&self) -> Vec<Setting> {
        let words = self.words();
        let is_given = |it: &Setting| words.iter().any(|word| word.split('=').next() == Some(&it.name));
        options().into_iter().filter(is_given).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fmt::Write as _;
    use std::path::Path;

    use clap::Args as _;
    use partita_targets::ways::Treatment;

    use super::*;

    const HEAD: &str = "<!-- Generated from the code. CONTRIBUTING.md says how to rewrite it. -->

# Ways of running

The nodes of a definition run as processes, as processes in [virtual time](virtual-time.md), or within a [host](../cluster/simulate.md) in
the simulator. This page says what each way does with each key, and with each option of `run` and `hunt`.

- *Obeyed*: it has its documented meaning.
- *Refused*: the command ends with exit code 254, and names it. A hunt that also has processes leaves the host out instead, and says so.
- *Not needed*: it says how another way works, such as the port of a process. A definition that has only a host is refused for it.
- *Not tested*: likewise, but it is a promise, so the result of a simulation names it.

A host refuses the consistency `eventual`, and a `least_nodes` above 5. Beside processes, `[run] nodes` does not fix the size of a seed.
";

    fn table(title: &str, settings: &[Setting]) -> String {
        let mut rows = Vec::<(_, Vec<String>)>::new();
        for Setting { name, treatments } in settings {
            let at = rows.iter().position(|it| it.0 == treatments).unwrap_or_else(|| {
                rows.push((treatments, Vec::new()));
                rows.len() - 1
            });
            // The keys of one table follow each other, and name it once.
            let (names, table) = (&mut rows[at].1, name.split_once("] "));
            let is_named = |table| names.iter().any(|it| it.starts_with(&format!("`{table}] ")));
            names.push(match table {
                Some((table, key)) if is_named(table) => format!("`{key}`"),
                None if name.contains(' ') => name.clone(),
                _ => format!("`{name}`"),
            });
        }
        let mut text = format!(
            "\n## {title}\n\n| processes | virtual time | host | {} |\n|---|---|---|---|\n",
            title.to_lowercase()
        );
        for (treatments, names) in rows {
            let cells = treatments.map(|it| match it {
                Treatment::Obeyed => "obeyed",
                Treatment::Elsewhere => "not needed",
                Treatment::Untested => "not tested",
                Treatment::Refused => "refused",
            });
            writeln!(text, "| {} | {} |", cells.join(" | "), names.join(", ")).unwrap();
        }
        text
    }

    #[test]
    fn the_page_on_ways_is_among_the_generated_pages_that_are_current() {
        let text = HEAD.to_owned() + &table("Keys", &partita_targets::keys()) + &table("Options", &options());
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/ways.md");
        if std::env::var_os("PARTITA_REWRITE_PAGES").is_some() {
            std::fs::write(&path, &text).unwrap();
        }
        let command = "PARTITA_REWRITE_PAGES=1 cargo test generated_pages";
        assert!(
            std::fs::read_to_string(path).is_ok_and(|it| it == text),
            "ways.md is stale; run: {command}"
        );
    }

    #[test]
    fn the_options_have_the_names_of_the_command_line() {
        let command = RunRequest::augment_args(clap::Command::new("run"));
        let typed = command
            .get_arguments()
            .filter_map(|it| Some(format!("--{}", it.get_long()?)));
        assert_eq!(
            BTreeSet::from_iter(typed),
            options().into_iter().map(|it| it.name).collect()
        );
    }
}
