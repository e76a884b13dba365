//! Parses options of `partita run` that come from elsewhere than this process's command line: a matrix, a stored hunt or matrix run,
//! a test, or the end of `partita compare`.

use anyhow::{anyhow, bail};
use clap::parser::ValueSource;
use clap::{Arg, Args as _, Command, FromArgMatches as _};

use super::config_file::name_of;
use crate::os::own_executable::first_line;
use crate::plan::RunRequest;

/// A command with the options of a request, and no others.
pub(crate) fn command() -> Command {
    RunRequest::augment_args(Command::new("run").no_binary_name(true))
}

/// Parses a stored command line, `run` first.
pub(crate) fn parse_command(words: &[String]) -> anyhow::Result<RunRequest> {
    parse(words.get(1..).unwrap_or_default(), &[])
}

/// See [`ParseOptions`](crate::plan::ParseOptions).
pub(crate) fn parse(words: &[String], reserved: &[&str]) -> anyhow::Result<RunRequest> {
    let refusal = |error| anyhow!("{}", first_line(&error));
    let mut command = command();
    let matches = command.try_get_matches_from_mut(words).map_err(refusal)?;
    let mut request = RunRequest::from_arg_matches(&matches).map_err(refusal)?;
    let is_given = |arg: &Arg| matches.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine);
    let excludes = |a: &Arg, b: &Arg| command.get_arg_conflicts_with(a).contains(&b);
    for arg in command
        .get_arguments()
        .filter(|arg| reserved.contains(&name_of(arg)))
    {
        match (name_of(arg), is_given(arg)) {
            ("nemesis", false) => request.nemesis.clear(),
            ("nemesis", true) | (_, false) => {}
            ("target", true) => bail!("unexpected argument '{}' found", request.target),
            (_, true) => bail!("the argument '{arg}' cannot be used multiple times"),
        }
        let mut given = command.get_arguments().filter(|other| is_given(other));
        if let Some(other) = given.find(|other| excludes(arg, other) || excludes(other, arg)) {
            bail!("the argument '{arg}' cannot be used with '{other}'");
        }
    }
    Ok(request)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str, reserved: &[&str]) -> Result<RunRequest, String> {
        let words = Vec::from_iter(line.split_whitespace().map(str::to_owned));
        parse(&words, reserved).map_err(|error| error.to_string())
    }

    #[test]
    fn the_defaults_of_the_command_line_are_those_of_a_request() {
        let unset = "--nodes usual --rate usual --concurrency usual --time-limit usual --seed random";
        for line in ["", unset] {
            assert_eq!(parsed(line, &[]), Ok(RunRequest::default()));
        }
    }

    #[test]
    fn reserved_options_are_refused_as_if_both_were_on_one_line() {
        let reserved = ["target", "nemesis", "seed"];
        for line in ["zab", "raft", "--seed 3", "--seed=random", "--schedule a.toml"] {
            let together = parsed(&format!("raft --nemesis kill --seed 1 {line}"), &[]);
            assert_eq!(parsed(line, &reserved).unwrap_err(), together.unwrap_err());
        }
        assert_eq!(parsed("--nodes 3", &reserved).unwrap().nemesis, [""; 0]);
        assert_eq!(parsed("--nemesis pause", &reserved).unwrap().nemesis, ["pause"]);
    }
}
