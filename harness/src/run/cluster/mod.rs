//! Brings the cluster up, and keeps in touch with it.
//!
//! - [`setup`] settles all that comes before the first node, with the [`program_fingerprints`].
//! - [`startup`] starts the nodes or attaches to them, as their [`deployment`] says, in [`waves`]. It asks for the [`host_versions`], makes
//!   the [`padding_trial`], and explains a [`failed_start`].
//! - [`cluster_operator`] starts and reconfigures nodes when a fault needs it. The [`nemesis`] records each fault.
//! - [`supervision`] restarts the nodes of an application that exit. [`stray_files`] finds what nodes write outside their data.
//! - [`fresh_start`] gives a single node its [`first_data`] again, between two short test cases.
//! - [`node_status`] polls the nodes, [`readiness`] tells whether their groups are healthy, and [`replica_progress`] finds the replicas
//!   that stay behind. A [`line_counter`] finds the snapshots that nodes only log.

pub(crate) mod cluster_operator;
pub(crate) mod deployment;
mod failed_start;
mod first_data;
pub(crate) mod fresh_start;
mod host_versions;
mod line_counter;
pub(crate) mod nemesis;
pub(crate) mod node_status;
pub(crate) mod padding_trial;
pub(crate) mod program_fingerprints;
mod readiness;
pub(crate) mod recording;
pub(crate) mod replica_progress;
mod rewinds;
pub(crate) mod setup;
pub(crate) mod startup;
pub(crate) mod stray_files;
pub(crate) mod supervision;
mod waves;
