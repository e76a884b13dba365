//! The values that single options take, for every command that has such an option.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::builder::{PathBufValueParser, TypedValueParser};

/// The word that leaves an option to the target.
pub(super) const USUAL: &str = "usual";
/// The word that leaves the seed to chance.
pub(super) const RANDOM: &str = "random";
/// TOML has no larger integers.
pub(super) const SEED_MAX: u64 = i64::MAX as u64;

pub(crate) const TXN_LENGTHS: RangeInclusive<i64> = 1..=100;
pub(super) const READ_PERCENTS: RangeInclusive<i64> = 1..=99;
pub(crate) const KEY_COUNTS: RangeInclusive<i64> = 1..=100_000;
pub(crate) const WRITES_PER_KEY: RangeInclusive<i64> = 1..=u32::MAX as i64;

/// A parser that gives `None` for this word.
pub(super) fn or_unset<T, E>(
    word: &'static str,
    parse: fn(&str) -> Result<T, E>,
) -> impl Fn(&str) -> Result<Option<T>, E> + Clone {
    move |text| (text != word).then(|| parse(text)).transpose()
}

/// The names of the nodes of a cluster of this size.
pub(crate) fn node_names(count: usize) -> Vec<String> {
    (1..=count).map(|node| format!("n{node}")).collect()
}

/// A number of nodes.
pub(crate) fn node_count(text: &str) -> Result<usize, String> {
    match text.parse::<u16>() {
        Ok(0) => Err("0 is out of range: at least 1".into()),
        Ok(count) => Ok(count.into()),
        Err(error) => Err(error.to_string()),
    }
}

/// The names of a number of nodes.
pub(super) fn nodes(text: &str) -> Result<Vec<String>, String> {
    node_count(text).map(node_names)
}

/// A seed, or `random`, which draws one.
pub(crate) fn seed(text: &str) -> Result<u64, String> {
    match text.parse() {
        Ok(seed) if seed <= SEED_MAX => Ok(seed),
        Err(_) if text == RANDOM => Ok(random_seed()),
        _ => Err(format!("expected `random` or a whole number up to {SEED_MAX}")),
    }
}

/// A seed that is short enough to type.
pub(super) fn random_seed() -> u64 {
    RandomState::new().build_hasher().finish() >> 32
}

/// `--availability`: `total`, or a share.
pub(crate) fn share(text: &str) -> Result<f64, String> {
    match text.parse() {
        Ok(share) if (0.0..=1.0).contains(&share) => Ok(share),
        _ if text == "total" => Ok(1.0),
        _ => Err("expected `total`, or a share from 0 to 1".into()),
    }
}

/// Parses a [`program_path`].
pub(crate) fn program() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(program_path)
}

/// The path of a program. Nodes start in their own directories, so it becomes absolute, but for a bare name, which is looked up
/// on the search path.
pub(crate) fn program_path(path: PathBuf) -> io::Result<PathBuf> {
    if path.components().count() > 1 {
        std::path::absolute(path)
    } else {
        Ok(path)
    }
}
