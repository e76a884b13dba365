//! Checks the names of nodes.

use std::collections::BTreeSet;

use super::ClusterError;
use crate::shape::{CLIENTS, common_shapes};

/// Names become those of folders and files.
const LENGTH_MAX: usize = 63;

/// Checks that these are valid names for the nodes of a cluster.
///
/// # Errors
/// When a name is invalid or repeated, or there is none.
pub fn check_names(nodes: &[String]) -> Result<(), ClusterError> {
    let fits = |name: &String| {
        let mut letters = name.chars();
        letters.next().is_some_and(|first| first.is_ascii_lowercase())
            && letters.all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-')
            && name.len() <= LENGTH_MAX
            && name != CLIENTS
            && !common_shapes().iter().any(|shape| shape.name == name)
    };
    if let Some(name) = nodes.iter().find(|name| !fits(name)) {
        let message = format!(
            "`{name}` is not a valid node name: use a letter a-z and then letters, digits and -, {LENGTH_MAX} at most, and not `{CLIENTS}` or the name of a shape"
        );
        return Err(ClusterError::Names(message));
    }
    let mut seen = BTreeSet::new();
    if let Some(name) = nodes.iter().find(|name| !seen.insert(*name)) {
        return Err(ClusterError::Names(format!(
            "nodes need different names, and `{name}` is there twice"
        )));
    }
    if nodes.is_empty() {
        return Err(ClusterError::Names("a cluster needs a node".into()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_would_confuse_paths_or_reports_are_refused() {
        let check =
            |names: &[&str]| check_names(&names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>());
        assert!(check(&["n1", "n2", "node-3"]).is_ok());
        for names in [
            &[""][..],
            &["../x"],
            &["clients"],
            &["leader"],
            &["N1"],
            &["1n"],
            &["n1", "n1"],
            &[],
        ] {
            assert!(check(names).is_err(), "{names:?}");
        }
    }
}
