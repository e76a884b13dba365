//! `partita completions SHELL`: a shell script that completes commands, options and names.

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Arg, Command, CommandFactory as _};
use clap_complete::Shell;
use partita_checker::Verdict;
use partita_protocols::ProtocolKind;

use super::list::registered;
use super::{Failure, print};

/// Arguments of `completions`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The shell
    shell: Shell,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    print(&script(arguments.shell));
    Ok(Verdict::Valid)
}

fn script(shell: Shell) -> String {
    let mut script = Vec::new();
    let mut command = with_names(super::Arguments::command());
    clap_complete::generate(shell, &mut command, "partita", &mut script);
    let mut script = String::from_utf8_lossy(&script).into_owned();
    if shell == Shell::Fish {
        script.push_str(&positional_names(&command));
    }
    script
}

/// For fish, clap_complete leaves out the values of arguments that are no options.
fn positional_names(command: &Command) -> String {
    let line = |verb: &Command, arg: &Arg| {
        let names = arg.get_possible_values();
        let names: Vec<&str> = names.iter().map(PossibleValue::get_name).collect();
        let (verb, names) = (verb.get_name(), names.join(" "));
        let is_verb = format!("__fish_partita_using_subcommand {verb}");
        let is_taken = !names.is_empty();
        is_taken.then(|| format!("complete -c partita -n \"{is_verb}\" -f -a \"{names}\"\n"))
    };
    let verbs = command.get_subcommands();
    verbs
        .flat_map(|verb| verb.get_positionals().filter_map(move |arg| line(verb, arg)))
        .collect()
}

/// Adds the possible values of each argument to the command.
fn with_names(command: Command) -> Command {
    command.mut_subcommands(|its| {
        its.mut_args(|arg| match names(&arg) {
            names if names.is_empty() => arg,
            names => arg.value_parser(PossibleValuesParser::new(names)),
        })
    })
}

fn names(arg: &Arg) -> Vec<PossibleValue> {
    let lists: &[&str] = match arg.get_id().as_str() {
        "target" => &["targets"],
        "workload" => &["workloads"],
        "nemesis" => &["sets", "faults"],
        "defect" => &["defects"],
        "model" => &["models"],
        "format" => &["formats"],
        "protocol" => {
            let names = ProtocolKind::ALL.iter().map(|kind| kind.name());
            return names.map(PossibleValue::new).collect();
        }
        _ => &[],
    };
    let rows = lists.iter().flat_map(|list| registered(Some(list)));
    let rows = rows.flat_map(|(list, rows)| rows.into_iter().map(move |row| (list, row)));
    rows.map(|(list, (name, summary))| {
        PossibleValue::new(crate::registry::name_lookup::spelling(list, &name).to_owned()).help(summary)
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum as _;

    use super::*;

    #[test]
    fn every_shell_knows_the_names() {
        for &shell in Shell::value_variants() {
            let script = script(shell);
            assert!(script.contains("replay"), "{shell}");
            // Neither PowerShell nor Elvish completes values.
            if [Shell::Bash, Shell::Fish, Shell::Zsh].contains(&shell) {
                for name in [
                    "redis-sentinel",
                    "stale-reads",
                    "power-cut",
                    "list-append",
                    "jsonl",
                ] {
                    assert!(script.contains(name), "{shell}: {name}");
                }
            }
        }
    }
}
