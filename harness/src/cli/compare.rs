//! `partita compare SIDE SIDE...`: compares releases, hunts, runs, matrix runs, targets or builds.

use partita_checker::Verdict;

use super::{Failure, print, print_json, run_options, say};
use crate::compare::gather_results::Sides;

/// Arguments of `compare`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    sides: Sides,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let progress: fn(&str) = if arguments.json { |_| () } else { say };
    let comparison = arguments.sides.measure(run_options::parse, progress, say)?;
    match arguments.json {
        true => print_json(&comparison.json()),
        false => print(&comparison.text()),
    }
    Ok(comparison.failure().map_or(Verdict::Valid, |it| it.0))
}
