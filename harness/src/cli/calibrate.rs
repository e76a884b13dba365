//! `partita calibrate`: measures how reliably deliberate bugs are found.

use anyhow::Context;
use partita_checker::Verdict;

use super::{Failure, print, print_json, say};
use crate::search::calibrate::render::markdown;
use crate::search::calibrate::{Settings, calibrate};
use crate::text::console::json_result;

/// Arguments of `calibrate`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    settings: Settings,
    /// Print the results as one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let progress: fn(&str) = if arguments.json { |_| () } else { say };
    let (calibration, directory) = calibrate(&arguments.settings, progress, say)?;
    if arguments.json {
        let members = serde_json::to_value(&calibration).context("can't write the results as JSON")?;
        print_json(&json_result(calibration.verdict(), members));
    } else {
        let (alarms, never) = (calibration.false_alarms(), calibration.never_found().join(", "));
        let never = if never.is_empty() { "none" } else { &never };
        print(&markdown(&calibration));
        print(&format!(
            "\n{alarms} false alarms; never found: {never}\nin {}\n",
            directory.display()
        ));
    }
    Ok(calibration.verdict())
}
