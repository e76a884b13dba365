//! `partita verify HISTORY WITNESS`: checks a linearization that `check --witness` wrote. The verifier shares no code with
//! the engines that found it.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::Context;
use partita_checker::{Verdict, Witness};
use partita_history::printable;
use serde::Deserialize;

use super::{Failure, print, units};
use crate::check::input::InputOptions;

/// Arguments of `verify`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The history
    history: PathBuf,
    /// The linearization, as `partita check --witness` wrote it
    witness: PathBuf,
    #[command(flatten)]
    input: InputOptions,
}

/// The members needed from the file that `check --witness` writes.
#[derive(Deserialize)]
struct Witnesses {
    witnesses: Vec<Witness>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let input = arguments.input.load(&arguments.history, super::say)?;
    let name = arguments.witness.display();
    let text = std::fs::read_to_string(&arguments.witness)
        .with_context(|| format!("`{name}` can't be read"))
        .map_err(Failure::Usage)?;
    let Witnesses { witnesses } = serde_json::from_str(&text)
        .with_context(|| format!("`{name}` is not a witness"))
        .map_err(Failure::Usage)?;
    match partita_checker::verify(&input.history, input.model, &input.options, &witnesses) {
        Ok(()) => {
            let operations = BTreeSet::from_iter(witnesses.iter().flat_map(|it| &it.order)).len();
            print(&format!(
                "valid: the witness orders {} on {}\n",
                units::counted(operations as u64, "operation"),
                units::counted(witnesses.len() as u64, "key")
            ));
            Ok(Verdict::Valid)
        }
        Err(error) => {
            let error = error.to_string();
            print(&format!("invalid: the witness is wrong: {}\n", printable(&error)));
            Ok(Verdict::Invalid)
        }
    }
}
