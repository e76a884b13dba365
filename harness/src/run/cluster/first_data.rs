//! The data with which each test case of a node begins.
//!
//! It is a copy, because the definition's `setup` may take seconds: it often builds the program.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;
use partita_nemesis::Cluster;

use crate::run::directory::DATA_AT_START;

fn copy_of(cluster: &Cluster) -> PathBuf {
    cluster.folder(0).join(DATA_AT_START)
}

/// Keeps the data that the node has now, while it does not run.
pub(super) fn keep(cluster: &Cluster) -> anyhow::Result<()> {
    copy(&cluster.data(0), &copy_of(cluster)).context("can't copy the node's first data")
}

/// Copies it into this folder.
pub(super) fn restore(cluster: &Cluster, data: &Path) -> anyhow::Result<()> {
    copy(&copy_of(cluster), data).context("can't restore the node's first data")
}

/// Copies a folder with its modes, owners and links. Sockets and pipes belong to the process that made them.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt as _, lchown, symlink};
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (about, target) = (entry.metadata()?, to.join(entry.file_name()));
        if about.is_dir() {
            copy(&entry.path(), &target)?;
            fs::set_permissions(&target, about.permissions())?;
        } else if about.is_symlink() {
            symlink(fs::read_link(entry.path())?, &target)?;
        } else if about.is_file() {
            fs::copy(entry.path(), &target)?;
        } else {
            continue;
        }
        lchown(&target, Some(about.uid()), Some(about.gid()))?;
    }
    Ok(())
}
