//! What the [helper processes](crate::Target::helper) of nodes share: their arguments, their log, and starting the server.

use std::io::{self, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};

/// How long a database may take to start. It first makes its system tables, which on our file system and a busy machine takes many
/// times as long as any later start.
pub(crate) const FIRST_START_LIMIT: std::time::Duration = std::time::Duration::from_secs(120);

/// The arguments of a helper process: options as `--name VALUE` or `--name=VALUE`, then `--` and a command.
pub(crate) struct Arguments<'a> {
    options: Vec<(&'a str, &'a str)>,
    pub(crate) command: Vec<String>,
}

impl<'a> Arguments<'a> {
    /// Parses them. Options that `usage` does not name, and an empty command, are errors.
    pub(crate) fn parse(arguments: &'a [String], usage: &str) -> io::Result<Arguments<'a>> {
        let mut words = arguments.iter().map(String::as_str).peekable();
        let mut options = Vec::new();
        while let Some(word) = words
            .next_if(|word| word.starts_with("--"))
            .filter(|word| *word != "--")
        {
            let option = word.split_once('=').or_else(|| Some((word, words.next()?)));
            let (name, value) = option.ok_or_else(|| invalid(format!("{word} needs a value")))?;
            if !usage.split(' ').any(|known| known == name) {
                return Err(invalid(format!("unknown option {name}")));
            }
            options.push((name, value));
        }
        let command: Vec<String> = words.map(str::to_owned).collect();
        if command.is_empty() {
            return Err(invalid(format!("expected {usage}")));
        }
        Ok(Arguments { options, command })
    }

    fn all(&self, name: &str) -> Vec<&'a str> {
        let given = self.options.iter().filter(|option| option.0 == name);
        given.map(|option| option.1).collect()
    }

    /// The value of an option that must be given once.
    pub(crate) fn one(&self, name: &str) -> io::Result<&'a str> {
        match self.all(name)[..] {
            [value] => Ok(value),
            _ => Err(invalid(format!("expected {name}=VALUE once"))),
        }
    }

    /// The nodes, each given as `--node NAME=WHERE`. `what` is the word for WHERE in errors.
    pub(crate) fn nodes<T: std::str::FromStr>(&self, what: &str) -> io::Result<Vec<(String, T)>> {
        let parse = |node: &str| {
            let parsed = node
                .split_once('=')
                .and_then(|(name, at)| Some((name.to_owned(), at.parse().ok()?)));
            parsed.ok_or_else(|| invalid(format!("--node {node}: expected NAME={what}")))
        };
        self.all("--node").into_iter().map(parse).collect()
    }
}

/// The error for arguments that make no sense.
pub(crate) fn invalid(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, why.into())
}

/// A process for a command line.
pub(crate) fn process(command: &[String]) -> Command {
    let mut process = Command::new(command.first().map_or("", String::as_str));
    process.args(command.iter().skip(1));
    process
}

pub(crate) fn not_started(command: &[String], error: &io::Error) -> io::Error {
    let program = command.first().map_or("", String::as_str);
    io::Error::other(format!("`{program}` can't be started: {error}"))
}

/// The exit code, in a shell's notation if a signal ended the process.
pub(crate) fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or_else(|| Some(128 + status.signal()?));
    code.and_then(|code| code.try_into().ok()).unwrap_or(u8::MAX)
}

/// Writes a line to the node's log, in one piece because the node writes there too. Errors are ignored.
pub(crate) fn log(prefix: &str, text: &str) {
    let _ = io::stderr().write_all(format!("{prefix}: {text}\n").as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_come_in_both_forms_and_the_command_is_left_alone() {
        let parsed = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let given = Arguments::parse(&words, "--id NAME --node NAME=PORT... -- <NODE>...")?;
            io::Result::Ok((
                given.one("--id")?.to_owned(),
                given.nodes::<u16>("PORT")?,
                given.command,
            ))
        };
        let (id, nodes, command) = parsed("--id a --node=a=1 --node b=2 -- run --id=b").unwrap();
        assert_eq!(
            (id.as_str(), nodes),
            ("a", vec![("a".into(), 1), ("b".into(), 2)])
        );
        assert_eq!(command, ["run", "--id=b"]);
        for wrong in [
            "--id a",
            "-- run",
            "--id a --id b -- run",
            "--id a --x 1 -- run",
            "--id a --node a=x -- run",
        ] {
            assert_eq!(
                parsed(wrong).unwrap_err().kind(),
                io::ErrorKind::InvalidInput,
                "{wrong}"
            );
        }
    }
}
