//! Stands in for every command that needs Linux, on other systems.

use std::ffi::OsString;

use partita_checker::Verdict;

use super::Failure;

#[derive(clap::Args)]
#[command(after_help = NEEDS_LINUX)]
pub(super) struct Arguments {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    ignored: Vec<OsString>,
}

pub(super) type Rest = Arguments;

const NEEDS_LINUX: &str = "this command needs Linux, so run it in the container: `docker build -t partita .` in \
                           Partita's repository, then `docker run --rm -v \"$PWD:/runs\" -w /runs partita COMMAND ...`";

pub(super) fn main<T>(_: T) -> Result<Verdict, Failure> {
    Err(Failure::usage(anyhow::anyhow!(NEEDS_LINUX)))
}

pub(super) fn run(_: &str, rest: &Rest) -> Result<Verdict, Failure> {
    main(rest)
}
