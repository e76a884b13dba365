//! Arranges the help pages by what people want to do, the common things first.

use clap::builder::{Resettable, Str};
use clap::{Arg, Command};

/// The commands, by heading.
const COMMANDS: [(&str, &str); 4] = [
    ("Test, hunt and debug", "run hunt report"),
    (
        "Set up further tests",
        "new check-target matrix merge maelstrom simulate calibrate",
    ),
    ("Study a result", "replay shrink serve compare check verify"),
    ("Look up and maintain", "list doctor man clean completions"),
];

/// For each command with many options: those that come first, and that `-h` shows.
const COMMON: [(&str, &str); 8] = [
    (
        "run",
        "workload nemesis schedule time-limit nodes rate max-outage binary seed plan virtual-time json",
    ),
    (
        "hunt",
        "time-budget keep-going dir workload nemesis nodes max-outage binary seed virtual-time jobs resume json",
    ),
    (
        "check",
        "model consistency initial columns checker-time html json",
    ),
    ("verify", "model consistency initial"),
    ("shrink", "time-budget out seed defect json"),
    (
        "simulate",
        "binary seeds seed defect guided until-found report json",
    ),
    ("matrix", "time-budget jobs on dry-run resume json"),
    (
        "maelstrom test",
        "bin workload node-count time-limit rate concurrency latency nemesis log-stderr",
    ),
];

/// The end of a command's help: whole command lines, and what people ask next.
const EXAMPLES: [(&str, &[&str], &str); 8] = [
    (
        "run",
        &[
            "run etcd --nodes 3 --nemesis partition,kill --time-limit 2m",
            "run postgres --workload txn-append --isolation repeatable-read",
            "run ./mykv.toml --nemesis power-cut:all   # are acknowledged writes on the disk?",
            "run etcd --hosts lab1,lab2,lab3           # a node on each machine",
            "run etcd --attach n1=127.0.0.1:2379       # a cluster that already runs",
        ],
        "Writes report.html, junit.xml and the history to a new folder in runs/. Exit codes: `partita -h`.",
    ),
    (
        "check",
        &[
            "check history.jsonl --html report.html",
            "check history.edn --model list-append --consistency snapshot-isolation",
        ],
        "",
    ),
    (
        "hunt",
        &[
            "hunt etcd --workload watch --time-budget 1h",
            "hunt ./mykv.toml --keep-going --dir hunt   # each night, going on from the last",
        ],
        "Without --keep-going, it stops at the first new violation, and shrinks it. --time-limit is the length of one run.",
    ),
    (
        "replay",
        &["replay --times 5   # the newest run, whether it passed or not"],
        "Outside virtual time the timing of processes does not repeat, so a violation may take several tries.",
    ),
    (
        "shrink",
        &[
            "shrink                       # the newest run, which must be invalid",
            "run --plan small-plan.toml   # the result",
        ],
        "",
    ),
    (
        "matrix",
        &[
            "matrix nightly.toml",
            "matrix --on lab1,lab2   # whole tests on each machine",
        ],
        "docs/reference/matrix.md has a sample file.",
    ),
    (
        "new",
        &["new mykv", "check-target mykv/mykv.toml", "run mykv/mykv.toml"],
        "The sample is an HTTP server and its definition. Edit mykv.toml to start and call your own server.",
    ),
    (
        "maelstrom test",
        &["maelstrom test -w broadcast --bin ./node --node-count 5 --nemesis partition"],
        "",
    ),
];

const EXIT_CODES: &str = "\
Exit codes: 0 valid (also a weak pass), 1 invalid (a violation), 2 unknown (a sign of a bug without
proof, or the checker gave up), 3 not exercised (a promise was not tested), 254 usage,
255 harness failure.";

/// The other options of the commands in [`COMMON`], by heading. A name means the same in every command that has it.
const OPTIONS: [(&str, &str); 14] = [
    ("How files are read", "format columns functions independent"),
    (
        "Faults",
        "nemesis-interval schedule nemesis-flip-flop binary-b network tcp faulty calm clock-drift jumps-under-leases",
    ),
    (
        "What clients ask",
        "workload reads isolation rate concurrency operation-timeout",
    ),
    (
        "The mix of operations",
        "read-percent txn-length max-txn-length key-count key-skew max-writes-per-key cold-keys value-size forms",
    ),
    (
        "What is checked",
        "model consistency consistency-models initial member lease overdraft returns-count fail nil-reads availability max-outage max-median-latency max-stable-latency min-ok",
    ),
    ("Nodes", "nodes node nodes-file variable"),
    ("Nodes elsewhere", "hosts attach agent-image context"),
    (
        "Whole runs elsewhere",
        "on kubernetes shards shard job-patch linger dry-run",
    ),
    (
        "The built-in servers",
        "defect spares invariants lease-reads snapshot-entries",
    ),
    (
        "Maelstrom's nodes",
        "node-names node-arg latency latency-dist topology max-msgs-per-op",
    ),
    (
        "Repeating",
        "seed virtual-time first plan scenario tries final-runs test-count",
    ),
    (
        "Limits",
        "time-budget keep-going time-limit shrink-time on-violation jobs debugger",
    ),
    ("The checker", "checker-time checker-memory engine"),
    (
        "Output",
        "runs-dir dir keep keep-failures keep-data witness order minimize trace svg print-command json log-net-send log-net-recv quiet",
    ),
];

/// The command line of Partita, with its help arranged.
pub(super) fn arranged(mut partita: Command) -> Command {
    let styles = partita.get_styles();
    let (header, literal) = (*styles.get_header(), *styles.get_literal());
    partita = partita.mut_args(|arg| arg.hide_short_help(true));
    for (path, common) in COMMON {
        partita = change(partita, path, |command| with_headings(command, common));
    }
    for (path, lines, note) in EXAMPLES {
        let lines = String::from_iter(lines.iter().map(|line| format!("  partita {line}\n")));
        let text = format!("{header}Examples:{header:#}\n{lines}\n{note}");
        partita = change(partita, path, |command| command.after_help(text));
    }
    // Clap has only one heading for commands.
    let mut page = String::from("{about}\n\n{usage-heading} {usage}\n");
    for (heading, names) in COMMANDS {
        page += &format!("\n{header}{heading}:{header:#}\n");
        for command in names.split(' ').filter_map(|name| partita.find_subcommand(name)) {
            let about = command.get_about().cloned().unwrap_or_default();
            page += &format!("  {literal}{:14}{literal:#}{about}\n", command.get_name());
        }
    }
    page += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    partita.help_template(page).after_help(EXIT_CODES)
}

/// Changes the command at `path`, such as `maelstrom test`, if this system has it.
fn change(command: Command, path: &str, how: impl FnOnce(Command) -> Command) -> Command {
    match path.split_once(' ').unwrap_or((path, "")) {
        ("", _) => how(command),
        (name, _) if command.find_subcommand(name).is_none() => command,
        (name, rest) => command.mut_subcommand(name, |inner| change(inner, rest, how)),
    }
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
                let own = arg.get_help_heading().map(str::to_owned);
                let heading = own.or(heading.map(str::to_owned));
                arg.help_heading(Resettable::from(heading.map(Str::from)))
                    .display_order(place)
            });
        }
    }
    command.mut_args(|arg| {
        let is_rare = arg.get_help_heading().is_some();
        arg.hide_short_help(is_rare)
    })
}

/// What other tools call our options. The spelling is too different for the usual suggestions.
const SYNONYMS: &[(&str, &[&str])] = &[
    ("fault faults chaos", &["nemesis"]),
    (
        "duration budget time timeout runtime",
        &["time-budget", "time-limit", "checker-time"],
    ),
    ("time-limit", &["time-budget"]),
    ("memory", &["checker-memory"]),
    ("bin", &["binary"]),
    ("clients workers threads", &["concurrency"]),
    ("parallel", &["jobs"]),
    ("replicas servers node-count", &["nodes"]),
    ("bug", &["defect"]),
];

/// Lets the error for an unknown option suggest ours, if this command has it.
pub(super) fn with_synonym(mut error: clap::Error, verb: Option<&clap::Command>) -> clap::Error {
    use clap::error::{ContextKind, ContextValue, ErrorKind};
    let given = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let given = given
        .filter(|_| error.kind() == ErrorKind::UnknownArgument)
        .unwrap_or_default();
    let meant = SYNONYMS
        .iter()
        .filter(|it| it.0.split(' ').any(|word| given.strip_prefix("--") == Some(word)));
    let has =
        |name: &&&str| verb.is_some_and(|verb| verb.get_arguments().any(|it| it.get_long() == Some(name)));
    if let Some(ours) = meant.flat_map(|it| it.1).find(has) {
        error.remove(ContextKind::Suggested);
        error.remove(ContextKind::Usage);
        error.insert(
            ContextKind::SuggestedArg,
            ContextValue::String(format!("--{ours}")),
        );
    }
    error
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
        for (path, common) in COMMON {
            let names = path.split(' ');
            let command = names.fold(&partita, |outer, name| outer.find_subcommand(name).unwrap());
            let first = command
                .get_arguments()
                .filter(|it| it.get_help_heading().is_none() && !it.is_hide_set());
            let first = Vec::from_iter(first.filter_map(Arg::get_long));
            assert_eq!(first.join(" "), format!("{common} help"));
        }
        let mut pages = vec![partita];
        while let Some(mut command) = pages.pop() {
            let help = command.render_help().to_string();
            assert!(help.lines().count() <= 40, "{help}");
            pages.extend(command.get_subcommands().filter(|it| !it.is_hide_set()).cloned());
        }
    }

    #[test]
    fn the_examples_parse() {
        for line in EXAMPLES.iter().flat_map(|(_, lines, _)| *lines) {
            let partita = crate::cli::command().no_binary_name(true);
            partita.try_get_matches_from(shlex::split(line).unwrap()).unwrap();
        }
    }

    #[test]
    fn another_word_for_an_option_gets_ours_suggested() {
        for (line, ours) in [
            ("hunt --time 1m", "--time-budget"),
            ("simulate raft --time-limit 1m", "--time-budget"),
            ("simulate raft --clients 2", "--concurrency"),
            ("simulate maelstrom --bin node", "--binary"),
            ("check h --time 1s", "--checker-time"),
            ("check h --memory 1GiB", "--checker-memory"),
        ] {
            let partita = crate::cli::command().no_binary_name(true);
            let verb = partita.find_subcommand(line.split(' ').next().unwrap()).cloned();
            let error = partita.try_get_matches_from(line.split(' ')).unwrap_err();
            let said = with_synonym(error, verb.as_ref()).to_string();
            assert!(said.contains(&format!("exists: '{ours}'")), "{said}");
        }
    }

    #[test]
    fn other_spellings_work_too() {
        let plan = |line| crate::plan::tests::asked(line).unwrap();
        assert_eq!(plan("etcd:leased").target.name(), "etcd-leased");
        assert_eq!(plan("raft --workload list").workload.name(), "list-append");
    }

    #[test]
    fn another_tool_s_word_for_an_option_gets_ours() {
        for (verb, theirs, ours) in [
            ("run", "--faults", "'--nemesis'"),
            ("run", "--duration", "'--time-limit'"),
            ("hunt", "--budget", "'--time-budget'"),
        ] {
            let words = ["partita", verb, theirs, "1m", "--no-config"].map(Into::into);
            let Ok(Err(error)) = crate::cli::parse(&words) else {
                panic!("{theirs} is no error of usage");
            };
            assert_eq!(error.to_string().matches("tip:").count(), 1, "{error}");
            assert!(error.to_string().contains(ours), "{error}");
        }
    }
}
