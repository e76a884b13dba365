//! Earlier names of public items. Each is re-exported at the path where it was.

use std::time::Duration;

#[doc(hidden)]
pub use partita_target::{Capability as Need, Status as Standing};

pub use crate::disk::DiskSupport as Reach;
use crate::fault::{self, Fault};
pub use crate::sandbox as lab;
use crate::sandbox::{NetworkKind, Sandbox, SandboxOptions};
use crate::{Cluster, ProcessState, schedule};

/// Now [`Sandbox`].
#[deprecated(note = "renamed to `sandbox::Sandbox`")]
pub type Lab = Sandbox;

/// Now [`SandboxOptions`].
#[deprecated(note = "renamed to `sandbox::SandboxOptions`")]
pub type Wishes = SandboxOptions;

/// Now [`schedule::Nemesis`].
#[deprecated(note = "renamed to `Nemesis`")]
pub type Conductor = schedule::Nemesis;

/// Now [`schedule::verify_healed`].
#[deprecated(note = "renamed to `verify_healed`")]
pub async fn clean_bill(cluster: &Cluster) -> Result<(), Vec<String>> {
    schedule::verify_healed(cluster).await
}

/// Now [`fault::why_unsupported_shape`].
#[deprecated(note = "renamed to `why_unsupported_shape`")]
pub fn obstacle(fault: &dyn Fault, shape: &str, nodes: usize, has_leader: bool) -> Option<String> {
    fault::why_unsupported_shape(fault, shape, nodes, has_leader)
}

/// Now [`fault::why_no_shape`].
#[deprecated(note = "renamed to `why_no_shape`")]
pub fn obstacle_to_all(fault: &dyn Fault, nodes: usize, has_leader: bool) -> Option<String> {
    fault::why_no_shape(fault, nodes, has_leader)
}

/// Now [`fault::why_unsupported_network`].
#[deprecated(note = "renamed to `why_unsupported_network`")]
pub fn not_over(fault: &dyn Fault, kind: NetworkKind) -> String {
    fault::why_unsupported_network(fault, kind)
}

/// Now [`Sandbox::why_no_disk_faults`].
#[deprecated(note = "use `Sandbox::why_no_disk_faults`")]
pub fn why_no_disk_faults(lab: &Sandbox) -> Option<String> {
    lab.why_no_disk_faults()
}

impl Cluster {
    /// Now [`Cluster::heal_on_exit`].
    #[deprecated(note = "renamed to `heal_on_exit`")]
    pub fn let_go(&self) {
        self.heal_on_exit();
    }

    /// Now [`Cluster::wait_for_exit`].
    #[deprecated(note = "renamed to `wait_for_exit`")]
    pub async fn gone(&self, node: usize, pid: i32, patience: Duration) -> Option<ProcessState> {
        self.wait_for_exit(node, pid, patience).await
    }
}
