//! Finds the files that a stored plan or scenario names. It may come from another checkout, such as that of a CI job, and its files are
//! then those at the same places in the working directory.

use std::path::{Path, PathBuf};

/// The working directory, which is stored beside the paths.
pub(crate) fn current() -> Option<PathBuf> {
    std::env::current_dir().ok().filter(|it| it.to_str().is_some())
}

/// The file in the working directory that stands for this one. Without the `checkout` in which its path was stored, that is known only of
/// a file that is missing.
pub(crate) fn file(path: &Path, checkout: Option<&Path>) -> Option<PathBuf> {
    let missing = Vec::from_iter(path.ancestors().filter(|_| path.is_absolute() && !path.exists()));
    let roots = checkout.into_iter().chain(missing.into_iter().rev());
    let found = roots
        .filter_map(|it| path.strip_prefix(it).ok())
        .find(|it| it.is_file())?;
    std::path::absolute(found).ok()
}

/// Like [`file()`], for the path of a definition, which a variant may follow.
pub(crate) fn definition(named: &str, checkout: Option<&Path>) -> Option<String> {
    let (stem, variant) = named.rsplit_once(".toml")?;
    let found = file(Path::new(&format!("{stem}.toml")), checkout)?;
    Some(format!("{}{variant}", found.display()))
}
