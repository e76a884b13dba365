//! Finds the programs that a sandbox uses, such as iptables.

use std::path::PathBuf;

use crate::namespaces::Unsupported;
use crate::network::Iptables;

/// The folders in which programs are looked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchPath(Vec<PathBuf>);

/// Where `iptables` is installed. Ordinary users often lack these folders in `PATH`.
const ADMINISTRATORS: [&str; 3] = ["/usr/sbin", "/sbin", "/usr/local/sbin"];

impl SearchPath {
    /// `PATH`, and then the administrator's folders.
    pub fn from_environment() -> Self {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = std::env::split_paths(&path).filter(|folder| folder.is_absolute());
        SearchPath(folders.chain(ADMINISTRATORS.map(PathBuf::from)).collect())
    }

    /// Exactly these folders.
    pub fn of(folders: impl IntoIterator<Item = PathBuf>) -> Self {
        SearchPath(folders.into_iter().collect())
    }

    /// The first executable file of this name.
    pub fn find(&self, program: &str) -> Option<PathBuf> {
        // One by one, because a folder's name may contain the separator of `PATH`.
        let mut paths = self.0.iter().map(|folder| folder.join(program));
        paths.find_map(|path| which::which_in(path, None::<&str>, ".").ok())
    }
}

/// In order of preference. The legacy one takes 1 ms; the others take tens, because they wait for the kernel to free the old
/// rules.
const RESTORERS: [&str; 3] = [
    "iptables-legacy-restore",
    "iptables-restore",
    "iptables-nft-restore",
];

/// Every set of tools found here, best first. The preflight checks which of them works.
pub(crate) fn find(search: &SearchPath) -> Result<Vec<Iptables>, Unsupported> {
    let tools: Vec<Iptables> = RESTORERS
        .iter()
        .filter_map(|program| search.find(program))
        .map(|restore| Iptables { restore })
        .collect();
    if tools.is_empty() {
        return Err(Unsupported::new(
            "iptables is not installed",
            "apt-get install iptables",
        ));
    }
    Ok(tools)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn folder(programs: &[&str]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        for program in programs {
            let path = folder.path().join(program);
            std::fs::write(&path, "").unwrap();
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
        }
        folder
    }

    fn find_in(folder: &tempfile::TempDir) -> Result<Vec<Iptables>, Unsupported> {
        find(&SearchPath::of([folder.path().to_owned()]))
    }

    #[test]
    fn says_which_tool_is_missing_and_which_package_has_it() {
        let unsupported = find_in(&folder(&["ip"])).unwrap_err();
        assert_eq!(unsupported.why, "iptables is not installed");
        assert_eq!(unsupported.remedy, "apt-get install iptables");
    }

    #[test]
    fn the_legacy_kind_comes_first_and_files_that_cannot_run_do_not_count() {
        let folder = folder(&["iptables-restore", "iptables-legacy-restore"]);
        std::fs::write(folder.path().join("iptables-nft-restore"), "").unwrap();
        let found = find_in(&folder).unwrap();
        let names: Vec<&str> = found.iter().map(Iptables::restore_name).collect();
        assert_eq!(names, ["iptables-legacy-restore", "iptables-restore"]);
    }
}
