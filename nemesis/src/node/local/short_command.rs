//! Runs a command beside a node, such as the one that prints its version.

use std::process::{Command, Stdio};

use super::LocalNode;
use crate::node::CommandSpec;

/// How long it may take, in seconds.
const TIMEOUT: &str = "60";

impl LocalNode {
    pub(in crate::node) fn output_of(&self, spec: CommandSpec) -> Result<String, String> {
        let mut command = Command::new("timeout");
        command
            .args(["-s", "KILL", TIMEOUT])
            .arg(spec.program)
            .args(spec.args)
            .envs(spec.env);
        command.current_dir(spec.directory.as_ref().unwrap_or(&self.folder));
        let output = command
            .stdin(Stdio::null())
            .output()
            .map_err(|error| error.to_string())?;
        match output.status.success() {
            true => Ok(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()),
            false => Err(output.status.to_string()),
        }
    }
}
