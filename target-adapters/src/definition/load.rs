//! Reads each definition once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use super::{DefinedTarget, Host, parse};
use crate::lock;

/// The target that the file defines, in this variant. The file is read once, so that edits don't affect a running test.
///
/// # Errors
/// When it can't be read: why, or what is wrong with it and in which line.
pub(crate) fn target(path: &Path, variant: Option<&str>) -> Result<&'static DefinedTarget, String> {
    type Read = BTreeMap<(PathBuf, Option<String>), &'static DefinedTarget>;
    static READ: Mutex<Read> = Mutex::new(BTreeMap::new());
    let cannot = |error| format!("the definition `{}` can't be read: {error}", path.display());
    let key = (path.canonicalize().map_err(cannot)?, variant.map(str::to_owned));
    // It is not locked while the file is parsed, since a role may be a shipped definition.
    if let Some(defined) = lock(&READ).get(&key) {
        return Ok(*defined);
    }
    let text = std::fs::read_to_string(&key.0).map_err(cannot)?;
    let definition = parse::read(&key.0, &text, variant)?;
    // A value that makes it invalid must not wait for the run that draws it.
    for variable in &definition.variables {
        for value in &variable.values[1..] {
            let chosen = BTreeMap::from([(variable.name.clone(), value.clone())]);
            parse::read_with(&key.0, &text, variant, &chosen)?;
        }
    }
    let defined: &DefinedTarget = Box::leak(Box::new(DefinedTarget::new(definition)));
    Ok(lock(&READ).entry(key).or_insert(defined))
}

/// The host that the file defines in this variant, if it has one.
pub(crate) fn host(path: &Path, variant: Option<&str>) -> Result<Option<Host>, String> {
    let cannot = |error| format!("the definition `{}` can't be read: {error}", path.display());
    let path = path.canonicalize().map_err(cannot)?;
    parse::host::read(&path, &std::fs::read_to_string(&path).map_err(cannot)?, variant)
}

/// The target of the definition with this name and text, with these values for its variables.
pub(crate) fn with_variables(
    name: &str,
    copy: &str,
    values: BTreeMap<String, String>,
) -> Result<&'static DefinedTarget, String> {
    type Read = BTreeMap<(String, BTreeMap<String, String>), &'static DefinedTarget>;
    static READ: Mutex<Read> = Mutex::new(BTreeMap::new());
    Ok(match lock(&READ).entry((copy.to_owned(), values)) {
        Entry::Occupied(known) => known.get(),
        Entry::Vacant(new) => {
            let definition = parse::read_with(Path::new(name), copy, None, &new.key().1)?;
            new.insert(Box::leak(Box::new(DefinedTarget::new(definition))))
        }
    })
}

/// Whether the definition with this text has `[run] nodes`.
pub(crate) fn states_nodes(copy: &str) -> bool {
    parse::read(Path::new(""), copy, None).is_ok_and(|definition| definition.states_nodes)
}
