//! `partita compare SIDE SIDE...`: compares runs, matrix runs, targets or builds.

use partita_checker::Verdict;

use super::{Failure, print, print_json, run_options, say};
use crate::compare::gather_results::Sides;
use crate::compare::table;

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
    let sides = arguments.sides.measure(run_options::parse, progress, say)?;
    let (base, others) = (&sides[0], &sides[1..]);
    if arguments.json {
        print_json(&table::json(base, others));
    } else {
        let text = |(place, side)| table::text(base, side, &table::letter(place));
        print(&(1..).zip(others).map(text).collect::<Vec<_>>().join("\n"));
    }
    Ok(Verdict::Valid)
}
