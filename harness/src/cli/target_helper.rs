//! `partita helper TARGET ...`: a process that a target needs beside, or in place of, the program of its nodes.

use std::io::ErrorKind;

use anyhow::Context;
use partita_checker::Verdict;

use super::Failure;
use crate::registry::target_and_fault_lookup;

/// Arguments of `helper`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    target: String,
    /// What the target itself parses.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let Arguments { target, arguments } = arguments;
    if target == partita_targets::AS_USER {
        return Err(Failure::usage(partita_targets::run_as_user(arguments)));
    }
    let target = target_and_fault_lookup::target(target).map_err(Failure::Usage)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("can't start the helper's runtime")?;
    match runtime.block_on(target.helper(arguments)) {
        // Not a verdict: the node ends with this code.
        Ok(code) => std::process::exit(code.into()),
        Err(error) if error.kind() == ErrorKind::InvalidInput => Err(Failure::usage(error)),
        Err(error) => Err(Failure::Harness(error.into())),
    }
}
