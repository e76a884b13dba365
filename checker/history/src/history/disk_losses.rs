//! What the disks lost under each fault.

use super::History;
use crate::FaultEvent;
use crate::disk_loss::DiskLoss;

impl History {
    /// What the disks lost in this phase of a fault: an entry for each node that lost its power, even if it lost no data. The
    /// phase `healed` has those of crashes during the restart. Empty for other faults, and in runs of older versions.
    #[doc(hidden)]
    pub fn disk_losses(&self, fault: &FaultEvent) -> &[DiskLoss] {
        let losses = self.losses.get(&(fault.value.id, fault.value.phase));
        losses.map_or(&[], Vec::as_slice)
    }

    /// Sets what [`History::disk_losses`] returns for this event.
    #[doc(hidden)]
    pub fn set_disk_losses(&mut self, fault: &FaultEvent, losses: Vec<DiskLoss>) {
        if !losses.is_empty() {
            self.losses.insert((fault.value.id, fault.value.phase), losses);
        }
    }

    /// Replaces the faults with those of another history.
    #[doc(hidden)]
    pub fn take_faults_of(&mut self, other: History) {
        (self.faults, self.losses, self.spans) = (other.faults, other.losses, other.spans);
    }
}
