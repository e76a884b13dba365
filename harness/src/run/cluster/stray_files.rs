//! Finds the files that the nodes of a definition write outside their data directories. Faults of disks miss them, and the next run
//! would read them.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use partita_kernel::procfs;
use partita_nemesis::Cluster;
use partita_stored_run::RunFile;
use partita_targets::Start;

use super::cluster_operator::Launcher;
use super::setup::RunContext;
use crate::registry::target_and_fault_lookup::folder_of_definition;

/// How many entries of a folder and its subfolders are looked at.
const ENTRIES_MAX: usize = 5_000;
const NAMED_MAX: usize = 3;

/// Names them in a sentence. The nodes must still run.
pub(crate) fn find(run: &RunContext<'_>, launcher: &Launcher, cluster: &Cluster) -> Option<String> {
    let facts = run.target.facts();
    if !run.plan.placement.is_local() || facts.image.is_some() || run.plan.virtual_time {
        return None;
    }
    let folder = Path::new(folder_of_definition(facts.definition?)?.get_ref())
        .canonicalize()
        .ok()?;
    let (own, since) = (run.directory.canonicalize().ok()?, launcher.started?);
    let nodes = Vec::from_iter((0..cluster.len()).filter(|&it| !facts.role(it).is_shipped));
    let pids = nodes
        .iter()
        .filter_map(|&it| cluster.status(it).pid())
        .flat_map(procfs::live_family);
    let shared = run.target_options().shared;
    // These are the caller's, such as the log of a CI job. Nodes inherit them, and Partita may print to them.
    let inherited = open_for_writing(std::process::id().cast_signed());
    let is_stray =
        |file: &PathBuf| !file.starts_with(&own) && !file.starts_with(&shared) && !inherited.contains(file);
    let mut files = BTreeSet::from_iter(pids.flat_map(open_for_writing).filter(is_stray));
    let mut what = "the nodes write";
    let works_in_folder = |&node: &usize| {
        let directory = launcher
            .command(node, Start::Member)
            .ok()
            .and_then(|it| it.directory);
        directory.is_some_and(|it| it.canonicalize().is_ok_and(|it| it == folder))
    };
    let has_no_data = |&node: &usize| fs::read_dir(cluster.data(node)).is_ok_and(|it| it.count() == 0);
    // A file that is closed again may be anybody's. That is worth telling only if the nodes have stored nothing where they should.
    if files.is_empty() && nodes.iter().all(has_no_data) && nodes.iter().any(works_in_folder) {
        files = &changed(&folder, since) - &inherited;
        what = "the nodes have stored nothing in {data}, but while they ran, something wrote";
    }
    let mut names = Vec::from_iter(
        files
            .iter()
            .take(NAMED_MAX)
            .map(|it| format!("`{}`", it.display())),
    );
    names.extend((files.len() > NAMED_MAX).then(|| format!("{} more", files.len() - NAMED_MAX)));
    let cure = match files.iter().any(|it| it.starts_with(&folder)) {
        true => ", or start them there with [node] directory = \"{data}\"",
        false => "",
    };
    (!files.is_empty()).then(|| {
        format!(
            "{what} {}. Faults of disks miss files outside {{data}}, and the next run would read them. If they hold state, delete them, and give the nodes {{data}}{cure}",
            names.join(", ")
        )
    })
}

fn open_for_writing(pid: i32) -> BTreeSet<PathBuf> {
    let links = fs::read_dir(format!("/proc/{pid}/fd"))
        .into_iter()
        .flatten()
        .flatten();
    // The mode of such a link is that with which its file was opened.
    let written = links.filter(|it| it.metadata().is_ok_and(|it| it.permissions().mode() & 0o200 != 0));
    let paths = written.filter_map(|it| fs::read_link(it.path()).ok());
    paths
        .filter(|it| {
            it.is_absolute()
                && it.is_file()
                && !["/dev", "/proc", "/sys"].iter().any(|top| it.starts_with(top))
        })
        .collect()
}

/// The files below this folder that were written since then, apart from programs, caches, and the runs of Partita.
fn changed(folder: &Path, since: SystemTime) -> BTreeSet<PathBuf> {
    let (mut found, mut unread, mut left) = (
        BTreeSet::new(),
        std::collections::VecDeque::from([folder.to_owned()]),
        ENTRIES_MAX,
    );
    while let Some(folder) = unread.pop_front() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten().take(left) {
            left -= 1;
            let (path, name) = (entry.path(), entry.file_name());
            let is_ours = || {
                ["latest", "runs", RunFile::Plan.name()]
                    .iter()
                    .any(|it| path.join(it).symlink_metadata().is_ok())
            };
            match entry.metadata() {
                Ok(it) if it.is_dir() && name != "__pycache__" && name != ".git" && !is_ours() => {
                    unread.push_back(path)
                }
                Ok(it)
                    if it.is_file()
                        && it.permissions().mode() & 0o100 == 0
                        && it.modified().is_ok_and(|it| it >= since) =>
                {
                    found.insert(path);
                }
                _ => {}
            }
        }
    }
    found
}
