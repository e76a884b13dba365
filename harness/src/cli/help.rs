//! Arranges the help pages by what people want to do, the common things first.

use clap::{Arg, Command};

/// The commands, by heading.
const COMMANDS: [(&str, &str); 5] = [
    ("Test", "run check maelstrom new check-target"),
    ("Study a result", "serve shrink replay report compare verify"),
    ("Test harder", "hunt simulate matrix merge calibrate"),
    ("Look up", "list doctor man"),
    ("Maintain", "clean completions"),
];

/// For each command with many options: those that come first, and that `-h` shows.
const COMMON: [(&str, &str); 5] = [
    (
        "run",
        "workload nemesis time-limit nodes rate consistency binary seed json",
    ),
    ("hunt", "time workload nemesis nodes binary jobs resume json"),
    ("check", "model consistency initial columns html json"),
    ("shrink", "time-budget out seed defect json"),
    ("simulate", "seeds seed defect guided until-found report json"),
];

/// Their other options, by heading. A name means the same in every command that has it.
const OPTIONS: [(&str, &str); 13] = [
    ("How files are read", "format columns functions independent"),
    (
        "Faults",
        "nemesis-interval schedule nemesis-flip-flop binary-b network tcp faulty calm clock-drift jumps-under-leases",
    ),
    (
        "What clients ask",
        "workload reads isolation rate concurrency clients operation-timeout",
    ),
    (
        "The mix of operations",
        "read-percent txn-length key-count key-skew max-writes-per-key",
    ),
    (
        "What is checked",
        "model consistency initial fail nil-reads availability max-median-latency max-stable-latency min-ok",
    ),
    ("Nodes elsewhere", "hosts attach agent-image context"),
    ("Whole runs elsewhere", "on kubernetes shards job-patch dry-run"),
    (
        "The built-in servers",
        "defect nodes spares invariants lease-reads snapshot-entries",
    ),
    (
        "Maelstrom's nodes",
        "node-names node-arg latency latency-dist topology max-msgs-per-op",
    ),
    ("Repeating", "seed first plan scenario tries final-runs"),
    ("Limits", "time-limit shrink-time on-violation jobs"),
    ("The checker", "checker-time time checker-memory memory engine"),
    ("Output", "runs-dir dir witness order minimize trace svg quiet"),
];

/// The command line of Partita, with its help arranged.
pub(super) fn arranged(mut partita: Command) -> Command {
    for (name, common) in COMMON {
        partita = partita.mut_subcommand(name, |command| with_headings(command, common));
    }
    // Clap has only one heading for commands.
    let (header, literal) = (
        partita.get_styles().get_header(),
        partita.get_styles().get_literal(),
    );
    let mut page = String::from("{about}\n\n{usage-heading} {usage}\n");
    for (heading, names) in COMMANDS {
        page += &format!("\n{header}{heading}:{header:#}\n");
        for command in names.split(' ').filter_map(|name| partita.find_subcommand(name)) {
            let about = command.get_about().cloned().unwrap_or_default();
            page += &format!("  {literal}{:14}{literal:#}{about}\n", command.get_name());
        }
    }
    page += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    partita.help_template(page)
}

fn with_headings(mut command: Command, common: &'static str) -> Command {
    let others = OPTIONS
        .iter()
        .flat_map(|&(heading, names)| names.split(' ').map(move |name| (name, Some(heading))));
    let others = others.filter(|(name, _)| common.split(' ').all(|it| it != *name));
    for (place, (name, heading)) in common
        .split(' ')
        .map(|name| (name, None))
        .chain(others)
        .enumerate()
    {
        let found = command.get_arguments().find(|arg| arg.get_long() == Some(name));
        if let Some(id) = found.map(Arg::get_id).cloned() {
            // This also moves the option to the end, which puts the headings in order.
            command = command.mut_arg(id, |arg| {
                arg.help_heading(heading)
                    .display_order(place)
                    .hide_short_help(heading.is_some())
            });
        }
    }
    command
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn every_command_and_option_has_its_heading_and_short_help_is_short() {
        let mut partita = crate::cli::command().term_width(100);
        let is_in = |names: &str, name: &str| names.split(' ').any(|it| it == name);
        for name in partita
            .get_subcommands()
            .filter(|it| !it.is_hide_set())
            .map(Command::get_name)
        {
            assert!(COMMANDS.iter().any(|(_, names)| is_in(names, name)), "{name}");
        }
        partita.build();
        for (name, common) in COMMON {
            let command = partita.find_subcommand_mut(name).unwrap();
            let first = command
                .get_arguments()
                .filter(|it| it.get_help_heading().is_none() && !it.is_hide_set());
            let first = Vec::from_iter(first.filter_map(Arg::get_long));
            assert_eq!(first.join(" "), format!("{common} help"));
            let help = command.render_help().to_string();
            assert!(help.lines().count() <= 40, "{help}");
        }
    }

    #[test]
    fn a_spelling_that_works_in_one_place_works_in_the_others() {
        for line in [
            "hunt --time-budget 1m",
            "simulate raft --time-budget 1m",
            "check h --checker-time 1s --checker-memory 1GiB",
        ] {
            crate::cli::command()
                .no_binary_name(true)
                .try_get_matches_from(line.split(' '))
                .unwrap();
        }
        let plan = |line| crate::plan::tests::asked(line).unwrap();
        assert_eq!(plan("etcd:leased").target.name(), "etcd-leased");
        assert_eq!(plan("raft --workload list").workload.name(), "list-append");
    }
}
