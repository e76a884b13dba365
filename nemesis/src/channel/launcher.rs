//! The command that starts Partita elsewhere: the user's `ssh`, or that of a container engine.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::Command;

/// Our script first prints this marker to standard error. What is before it comes from the login.
const LOGGED_IN: &str = "partita has logged in";

/// How to start Partita on another machine or in a container.
#[derive(Debug)]
pub struct Launcher {
    pub(super) command: Command,
    /// The program, if the command first reads it from standard input.
    pub(super) upload: Option<File>,
    /// Picks from the command's standard error what can explain a failure.
    pub(super) cause: fn(&str) -> &str,
}

impl Launcher {
    /// A command that runs a Partita which is already there.
    pub fn installed(command: Command) -> Launcher {
        Launcher {
            command,
            upload: None,
            cause: str::trim,
        }
    }

    /// Copies `program` into a temporary directory, runs it there, and removes the directory. The arguments may have no single
    /// quote, as the login shell may be any.
    ///
    /// # Errors
    /// When the program can't be read.
    pub fn over_ssh(destination: &str, program: &Path, arguments: &'static str) -> io::Result<Launcher> {
        let unreadable = |error| io::Error::other(format!("can't read {}: {error}", program.display()));
        let program = File::open(program).map_err(unreadable)?;
        let bytes = program.metadata().map_err(unreadable)?.len();
        // /tmp is often in memory, where fsync means nothing. Some `head`s read ahead, but nothing follows before the greeting.
        let script = format!(
            "'echo {LOGGED_IN} >&2; set -e; d=$(mktemp -d \"${{TMPDIR:-/var/tmp}}/partita-XXXXXX\"); \
             clean() {{ cd /; chmod -R u+rwX \"$d\" || :; rm -rf \"$d\"; }}; trap clean EXIT; trap exit HUP PIPE TERM; \
             cd \"$d\"; timeout 300 head -c {bytes} >partita; chmod 700 partita; ./partita {arguments}'"
        );
        let mut command = Command::new("ssh");
        // Nobody could answer a question: several run at once, and not in the terminal's foreground.
        for option in ["BatchMode=yes", "ConnectTimeout=20", "ServerAliveInterval=10"] {
            command.args(["-o", option]);
        }
        command.args(["-T", "--", destination, "sh", "-c", &script]);
        Ok(Launcher {
            command,
            upload: Some(program),
            cause: without_banner,
        })
    }
}

/// A server's banner comes first; if the login fails, ssh's reason is last.
fn without_banner(errors: &str) -> &str {
    match errors.split_once(LOGGED_IN) {
        Some((_, after)) => after.trim(),
        None => errors.trim().lines().last().unwrap_or_default(),
    }
}
