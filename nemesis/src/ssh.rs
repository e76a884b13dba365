//! The user's `ssh`, as both nodes and shards on other machines use it.

use std::process::Command;

/// Our script first prints this to standard error. What is before it comes from the login.
const LOGGED_IN: &str = "partita has logged in";

/// Runs a script in a temporary directory, which is removed afterwards. The script may have no single quote, as the login shell may
/// be any.
pub fn command(destination: &str, script: &str) -> Command {
    // /tmp is often in memory, where fsync means nothing.
    let script = format!(
        "'echo {LOGGED_IN} >&2; set -e; d=$(mktemp -d \"${{TMPDIR:-/var/tmp}}/partita-XXXXXX\"); \
         clean() {{ cd /; chmod -R u+rwX \"$d\" || :; rm -rf \"$d\"; }}; trap clean EXIT; trap exit HUP PIPE TERM; \
         cd \"$d\"; {script}'"
    );
    let mut ssh = Command::new("ssh");
    // Nobody could answer a question: several run at once, and not always in the terminal's foreground.
    for option in ["BatchMode=yes", "ConnectTimeout=20", "ServerAliveInterval=10"] {
        ssh.args(["-o", option]);
    }
    ssh.args(["-T", "--", destination, "sh", "-c", &script]);
    ssh
}

/// The part of that command's standard error that can say why it ended. A server's banner comes first; if the login fails, ssh's
/// reason is last.
pub fn complaint(errors: &str) -> &str {
    match errors.split_once(LOGGED_IN) {
        Some((_, after)) => after.trim(),
        None => errors.trim().lines().last().unwrap_or_default(),
    }
}
