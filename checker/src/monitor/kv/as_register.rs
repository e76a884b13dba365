//! Judges operations on a string as those of a register whose values are the string's versions.

use std::mem::replace;

use super::Action;
use super::ids::{EntryId, VersionId};
use super::versions::Versions;
use crate::monitor::MonitorResult;
use crate::monitor::register::{self, NEVER, Operation, RegisterStep};

/// Each entry becomes one operation of the register, so an index in the result means the same to both monitors.
pub(super) fn judge(versions: &Versions<'_>) -> MonitorResult {
    let value = |version: VersionId| version.index() as u32;
    let mut value_count = versions.count() as u32;
    let operations = versions.entries.iter().enumerate().map(|(index, entry)| {
        let version = versions.of_entry(EntryId::new(index));
        let (step, deadline) = match (versions.strings.action(entry), version) {
            (Action::ImpossibleRead, _) => (RegisterStep::Never, entry.deadline),
            // A read that is left out keeps its index, as an operation that can't take effect and need not.
            (Action::Read { .. }, None) => (RegisterStep::Never, None),
            (Action::Read { .. }, Some(version)) => (RegisterStep::Read(value(version)), entry.deadline),
            // A change that no read shows writes a value of its own.
            (Action::Write(_) | Action::Append(_), None) => {
                value_count += 1;
                (RegisterStep::Write(value_count - 1), entry.deadline)
            }
            (Action::Write(_) | Action::Append(_), Some(version)) => {
                let to = value(version);
                let step = match versions.get(version).parent.map(value) {
                    Some(from) => RegisterStep::Swap { from, to },
                    None => RegisterStep::Write(to),
                };
                (step, entry.deadline)
            }
        };
        // The register's times are positions plus one, as its initial value is written at 0.
        Operation {
            step,
            began: entry.invoked + 1,
            ended: deadline.map_or(NEVER, |deadline| deadline + 1),
        }
    });
    let operations = Vec::from_iter(operations);
    match register::judge(&operations, value_count) {
        MonitorResult::Fail(core) => MonitorResult::Fail(with_evidence(versions, &core)),
        result => result,
    }
}

/// Completes the register's counterexample, so that it is also a violation when it is read as operations on a string.
///
/// - For an append, the read that shows what it followed is added. Only that read makes the append a compare-and-set.
/// - For a read, the makers of all its pieces are added.
/// - For a piece that has no maker because its append was used for another version, a read of that other version is added.
fn with_evidence(versions: &Versions<'_>, core: &[u32]) -> Vec<u32> {
    let entries = versions.entries;
    let (mut is_included, mut is_visited) = (vec![false; entries.len()], vec![false; versions.count()]);
    let mut to_include = Vec::from_iter(core.iter().map(|&index| EntryId::new(index as usize)));
    while let Some(entry) = to_include.pop() {
        if replace(&mut is_included[entry.index()], true) {
            continue;
        }
        let mut next = versions.of_entry(entry);
        if let Action::Read { .. } = versions.strings.action(&entries[entry.index()]) {
            while let Some(id) = next
                && !replace(&mut is_visited[id.index()], true)
            {
                let version = versions.get(id);
                // This read shows the maker's place, so the maker needs no other read.
                if let Some(maker) = version.maker {
                    is_included[maker.index()] = true;
                }
                to_include.extend(version.rival.and_then(|rival| versions.get(rival).first_reader));
                next = version.parent;
            }
        } else if let Some(made) = next.map(|id| versions.get(id))
            && made.parent.is_some()
        {
            to_include.extend(made.first_reader);
        }
    }
    (0..entries.len() as u32)
        .filter(|&index| is_included[index as usize])
        .collect()
}
