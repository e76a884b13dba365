//! Checks the names of nodes.

use std::collections::BTreeSet;

use super::ClusterError;
use crate::network::NODES_MAX;
use crate::shape::{CLIENTS, common_shapes};

/// Checks that these are valid names for the nodes of a cluster.
///
/// # Errors
/// When a name is invalid or repeated, or the number of nodes is out of range.
pub fn check_names(nodes: &[String]) -> Result<(), ClusterError> {
    let fits = |name: &String| {
        let mut letters = name.chars();
        letters.next().is_some_and(|first| first.is_ascii_lowercase())
            && letters.all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-')
            && name != CLIENTS
            && !common_shapes().iter().any(|shape| shape.name == name)
    };
    if let Some(name) = nodes.iter().find(|name| !fits(name)) {
        let message = format!(
            "`{name}` is not a valid node name: use letters a-z, digits and -, and not `{CLIENTS}` or the name of a shape"
        );
        return Err(ClusterError::Names(message));
    }
    let distinct: BTreeSet<&String> = nodes.iter().collect();
    if distinct.len() != nodes.len() || nodes.is_empty() || nodes.len() > NODES_MAX {
        return Err(ClusterError::Names(format!(
            "1 to {NODES_MAX} nodes with different names are needed"
        )));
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
