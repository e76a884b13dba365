//! Checks that faults of disks had something to hit. A store that keeps its files elsewhere loses nothing in a power cut, whatever
//! it forgets to sync.

use std::fs;
use std::path::Path;

use partita_history::object;

use super::Evidence;
use crate::verdict::CheckOutcome;

pub(super) fn check(&Evidence { plan, observed, .. }: &Evidence<'_>) -> Option<CheckOutcome> {
    let needs_no_data = [object::ECHO.name, object::IDS.name].contains(&plan.workload.object());
    let faults = Vec::from_iter(plan.disk_faults().into_iter().map(|name| format!("`{name}`")));
    (observed.has_no_data && !needs_no_data && !faults.is_empty()).then(|| {
        CheckOutcome::Undecided(format!(
            "no node keeps a file in its data directory, so {} could harm none. Let the server keep its files in `{{data}}`; if it \
             has none, leave out the faults of disks",
            faults.join(" and ")
        ))
    })
}

/// Whether there is no file below this folder, apart from one with a process id. In doubt, there is one.
pub(crate) fn has_no_file(folder: &Path) -> bool {
    let holds_no_data = |entry: fs::DirEntry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_empty_folder =
            || entry.file_type().is_ok_and(|kind| kind.is_dir()) && has_no_file(&entry.path());
        name == "pid" || name.ends_with(".pid") || is_empty_folder()
    };
    fs::read_dir(folder).is_ok_and(|mut entries| entries.all(|entry| entry.is_ok_and(holds_no_data)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_and_a_process_id_are_no_data() {
        let data = tempfile::tempdir().unwrap();
        fs::create_dir(data.path().join("db")).unwrap();
        fs::write(data.path().join("server.pid"), "7").unwrap();
        assert!(has_no_file(data.path()));
        fs::write(data.path().join("db/log"), "7").unwrap();
        assert!(!has_no_file(data.path()) && !has_no_file(&data.path().join("missing")));
    }
}
