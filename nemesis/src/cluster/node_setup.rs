//! What the nodes' programs run on: their disks, clocks, image and files.

use std::collections::BTreeSet;
use std::io;
use std::ops::DerefMut;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{Cluster, ClusterError, system};
use crate::image::Image;
use crate::{crash_points, disk};

impl Cluster {
    /// Puts each node's data (the folder `data` in its [folder](Cluster::folder)) on a disk that can be made to fail. Call it
    /// before the first node is started. Returns which faults the disks support here.
    pub fn mount_disks(&self, options: disk::Options) -> Result<disk::DiskSupport, ClusterError> {
        let support = self
            .nodes
            .iter()
            .map(|node| node.possible_disk(self.has_own_mounts))
            .min()
            .flatten();
        // If no backend works, the better one reports why.
        let support = support.unwrap_or(disk::DiskSupport::Everything);
        for (node, name) in self.nodes.iter().zip(&self.names) {
            node.mount_disk(support, options)
                .map_err(|source| ClusterError::Disk {
                    node: name.clone(),
                    source: source.into(),
                })?;
        }
        Ok(support)
    }

    /// Makes the mounted disks [strict](crate::fault::FaultFacts::needs_strict_disks). Call it before the first node is started.
    /// They write `atomic_bytes` whole or not at all, by default a sector.
    pub fn make_disks_strict(&self, atomic_bytes: Option<u64>) {
        let atomic_bytes = atomic_bytes.unwrap_or(disk::SECTOR);
        self.nodes
            .iter()
            .for_each(|node| node.make_disk_strict(atomic_bytes));
    }

    /// The search of the crash points on these disks, locked.
    #[doc(hidden)]
    pub fn crash_points(&self) -> impl DerefMut<Target = crash_points::Search> {
        self.crash_points.lock()
    }

    /// Makes everything that the nodes have written durable, as in a cluster that has run for a long time.
    pub fn settle_disks(&self) {
        self.nodes.iter().for_each(|node| node.settle_disk());
    }

    /// Makes the files of one node durable, after the controller has written them.
    pub fn settle_disk(&self, node: usize) {
        self.nodes[node].settle_disk();
    }

    /// The system calls that a node has made and that the file system under its data lacks, such as `setxattr`.
    pub fn refused_calls(&self, node: usize) -> Vec<&'static str> {
        let refused = self.nodes[node].refused_calls();
        let was_made = |call: &&str| refused.iter().any(|made| made == call);
        disk::UNSUPPORTED_CALLS.into_iter().filter(was_made).collect()
    }

    /// The processes of a node that ended at a call which its disk or virtual time had refused: the pid, and the call.
    #[doc(hidden)]
    pub fn exits_at_refused_calls(&self, node: usize) -> Vec<(i32, String)> {
        self.nodes[node].exits().at_refused_calls
    }

    /// Prepares the nodes for [clock faults](crate::fault::FaultFacts::changes_clocks), on machines where the clocks of a running
    /// program can't be changed. Call it before the first node is started. Returns how clocks are changed; `None` if they
    /// can't be.
    pub fn prepare_clocks(&self) -> Result<Option<String>, ClusterError> {
        let mut mechanisms = BTreeSet::new();
        for (node, name) in self.nodes.iter().zip(&self.names) {
            let prepared = node.prepare_clock(self.has_own_mounts);
            mechanisms.extend(prepared.map_err(|source| ClusterError::Clock {
                node: name.clone(),
                source: source.into(),
            })?);
        }
        Ok(mechanisms
            .into_iter()
            .reduce(|all, next| format!("{all}; or {next}")))
    }

    /// Makes the nodes' programs start in the file system of an image, where their folders and the folder `shared` are at the same
    /// paths. Call it after the disks are mounted, and before the first node is started.
    /// The nodes that are not `is_inside` run programs of this machine.
    pub fn use_image(
        &self,
        image: &Image,
        run_dir: &Path,
        shared: &Path,
        is_inside: &dyn Fn(usize) -> bool,
    ) -> Result<(), ClusterError> {
        let mount = || {
            if !self.has_own_mounts {
                return Err(io::Error::other(
                    "that needs namespaces, and there are none here (see `partita doctor`)",
                ));
            }
            let (run_dir, shared) = (std::path::absolute(run_dir)?, std::path::absolute(shared)?);
            let visible = Vec::from_iter(
                self.folders
                    .iter()
                    .map(|folder| vec![folder.clone(), shared.clone()]),
            );
            visible.iter().flatten().try_for_each(std::fs::create_dir_all)?;
            image.mount(&run_dir.join("image"), &visible)
        };
        let (mounted, roots) = mount().map_err(system("mount the image"))?;
        *self.image.lock() = Some(mounted);
        for (node, root) in roots.into_iter().enumerate().filter(|(node, _)| is_inside(*node)) {
            self.nodes[node].use_root(root);
        }
        Ok(())
    }

    /// Hands a node the files that the controller has written into `data` in its [folder](Cluster::folder), and into the run's
    /// `shared`. A node on this machine has them already.
    pub fn send_files(&self, node: usize) -> io::Result<()> {
        Ok(self.nodes[node].fetch_files()?)
    }

    /// The free space on the real disk that holds a node's folder, in bytes.
    pub fn free_bytes(&self, node: usize) -> Option<u64> {
        self.nodes[node].free_bytes()
    }

    /// Empties a node's data directory durably: a power cut does not bring its content back. Returns how many files it had.
    pub async fn wipe(&self, node: usize, timeout: Duration) -> io::Result<usize> {
        let files = self.nodes[node].delete_data()?;
        self.note_wipe(node)?;
        let synced = self
            .on_each(&[node], move |_, node| node.sync_data(timeout))
            .await;
        Ok(synced
            .into_iter()
            .try_fold(files, |files, synced| synced.map(|()| files))?)
    }

    /// The path at which the controller reaches a node's data, bypassing faults of its disk.
    pub fn data(&self, node: usize) -> PathBuf {
        let plain = || self.folders[node].join(disk::DATA);
        self.nodes[node].data_path().unwrap_or_else(plain)
    }
}
