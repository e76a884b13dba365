//! `partita merge DIR...`: makes one matrix run of its shards.

use std::path::PathBuf;

use partita_checker::Verdict;

use super::Failure;
use super::matrix::{conclude, in_new_directory};
use crate::results::matrix::MatrixDir;
use crate::results::matrix::merge::merge;

/// Arguments of `merge`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The directories of the shards, from `matrix --shard`
    #[arg(required = true, value_name = "DIR")]
    shards: Vec<PathBuf>,
    /// The directory to create for the matrix run [default: runs/night-TIME]
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Where to create the directory of the results, unless --dir names it
    #[arg(long, default_value = "runs")]
    runs_dir: PathBuf,
    /// Print one JSON object on standard output, and nothing else
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let merged = in_new_directory(arguments.dir.as_deref(), &arguments.runs_dir, |directory| {
        let shards = arguments.shards.iter().map(|shard| MatrixDir::read(shard));
        shards
            .collect::<anyhow::Result<_>>()
            .and_then(|shards| merge(shards, Vec::new(), directory))
            .map_err(Failure::Usage)
    })?;
    conclude(&merged, arguments.json)
}
