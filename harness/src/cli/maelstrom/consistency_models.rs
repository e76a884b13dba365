//! `--consistency-models`: from Elle's names to the isolation level that decides the verdict.

use anyhow::bail;
use partita_checker::transactions::Level;

use crate::registry::name_lookup::nearest;

/// Elle's other names for our levels.
const ALIASES: [(&str, Level); 12] = [
    ("causal-cerone", Level::Causal),
    ("conflict-serializable", Level::Serializable),
    ("consistent-view", Level::ParallelSnapshotIsolation),
    ("strong-serializable", Level::StrictSerializable),
    ("PL-1", Level::ReadUncommitted),
    ("PL-2", Level::ReadCommitted),
    ("PL-2+", Level::ParallelSnapshotIsolation),
    ("PL-2.99", Level::RepeatableRead),
    ("PL-3", Level::Serializable),
    ("PL-CS", Level::CursorStability),
    ("PL-SI", Level::SnapshotIsolation),
    ("PL-SS", Level::StrictSerializable),
];

/// The level that holds exactly if all the models of this list do.
///
/// # Errors
/// When there is none: a weaker one would hide bugs, and a stronger one would fail correct nodes.
pub(super) fn level(list: &str) -> anyhow::Result<Level> {
    let levels = list.split(',').map(|name| by_name(name.trim()));
    let levels = levels.collect::<anyhow::Result<Vec<_>>>()?;
    let covers = |level: &Level| levels.iter().all(|&other| level.implies(other));
    match levels.iter().copied().find(covers) {
        Some(level) => Ok(level),
        None => bail!(
            "--consistency-models {list}: one level decides the verdict, and none of these includes the others; test each \
             in a run of its own"
        ),
    }
}

fn by_name(name: &str) -> anyhow::Result<Level> {
    let alias = ALIASES.iter().find(|(alias, _)| *alias == name);
    if let Some(level) = Level::by_name(name).or(alias.map(|(_, level)| *level)) {
        return Ok(level);
    }
    let names = Level::ALL.map(Level::name);
    // Only for a slip of the pen: Elle has other models with similar names.
    let meant = nearest(name, &names).filter(|meant| meant.len().abs_diff(name.len()) < 3);
    let meant = meant.map_or(String::new(), |meant| format!(" (did you mean `{meant}`?)"));
    bail!(
        "--consistency-models: Partita can't judge `{name}`{meant}; it judges {}",
        names.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_its_strongest_level_and_never_another() {
        assert_eq!(level("read-committed").unwrap(), Level::ReadCommitted);
        assert_eq!(
            level("PL-1 , serializable,causal-cerone").unwrap(),
            Level::Serializable
        );
        for (list, why) in [
            ("repeatable-read,snapshot-isolation", "none of these includes"),
            (
                "serializable,strong-read-committed",
                "can't judge `strong-read-committed`;",
            ),
            ("serialisable", "did you mean `serializable`?"),
            ("", "can't judge ``"),
        ] {
            let error = level(list).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
