//! `partita man`: the manual, as pages for `man`.

use std::path::PathBuf;

use anyhow::Context;
use clap_mangen::Man;
use partita_checker::Verdict;

use super::{Failure, print};
use crate::registry::name_lookup::unknown;
use crate::verdict::failure::usage;

/// Arguments of `man`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Print the page of this command, not of `partita` itself: `partita man run | man -l -`
    command: Option<String>,
    /// Write the pages of all commands to this directory
    #[arg(long, value_name = "DIR", conflicts_with = "command")]
    out: Option<PathBuf>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let mut command = super::command();
    if let Some(directory) = &arguments.out {
        std::fs::create_dir_all(directory)
            .and_then(|()| clap_mangen::generate_to(command, directory))
            .with_context(|| format!("`{}` can't be written", directory.display()))?;
        return Ok(Verdict::Valid);
    }
    // Only a built command knows its full name.
    command.build();
    if let Some(name) = &arguments.command {
        let known = command.get_subcommands().filter(|it| !it.is_hide_set());
        let found = command.find_subcommand(name).cloned();
        command =
            found.ok_or_else(|| usage!(unknown("command", name, known.map(clap::Command::get_name))))?;
    }
    let mut page = Vec::new();
    Man::new(command)
        .render(&mut page)
        .context("can't render the page")?;
    print(&String::from_utf8_lossy(&page));
    Ok(Verdict::Valid)
}
