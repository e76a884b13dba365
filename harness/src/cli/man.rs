//! `partita man`: the manual, as pages for `man`.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap_mangen::Man;
use partita_checker::Verdict;

use super::{Failure, print};
use crate::os::output::{Kind, Output};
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
        write_all(command, directory).map_err(Failure::Usage)?;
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
    print(&String::from_utf8_lossy(&page(&Man::new(command))?));
    Ok(Verdict::Valid)
}

fn page(man: &Man) -> anyhow::Result<Vec<u8>> {
    let mut page = Vec::new();
    man.render(&mut page).context("can't render the page")?;
    Ok(page)
}

/// Writes the pages of a command and of those below it, or none if one of their names is taken.
fn write_all(command: clap::Command, directory: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(directory)
        .with_context(|| format!("`{}` can't be written", directory.display()))?;
    let mut command = command.disable_help_subcommand(true);
    command.build();
    let (mut commands, mut pages) = (vec![command], Vec::new());
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().filter(|it| !it.is_hide_set()).cloned());
        let man = Man::new(command);
        let output = Output::claim(&directory.join(man.get_filename()), Kind::ManualPage, &[])?;
        pages.push((output, page(&man)?));
    }
    pages.iter().try_for_each(|(output, page)| output.write(page))
}
