//! A disk under a server in [virtual time](partita_virtual_time). Its threads serve the one thread that runs, so they add no race.

use std::path::Path;
use std::sync::Arc;

use partita_virtual_time::{Clock, SyncDelay};

use super::Disk;
use super::power_switch::Power;

impl Disk {
    /// Call it on the supervisor's thread, before the node's first start.
    pub(crate) fn enter_virtual_time(&self, clock: Clock) {
        self.gate().enter_virtual_time(clock);
    }
}

impl partita_virtual_time::Disk for Disk {
    fn is_holding_a_call(&self) -> bool {
        self.gate().is_holding()
    }

    fn has_power(&self) -> bool {
        self.gate().power() == Power::On
    }

    fn sync_delay(&self, file: &Path) -> Option<SyncDelay> {
        let mounted = self.mounted()?;
        let (path, volume) = (mounted.path_within(file)?, Arc::clone(mounted.volume()));
        let (fault, delay) = volume.io_faults.delay(&|| Some(path.clone()))?;
        Some(Box::new(move |waited| {
            let is_over =
                delay.is_some_and(|delay| waited >= delay) || volume.io_faults.hits(fault).is_none();
            if is_over {
                volume.io_faults.record_completion(fault, waited);
            }
            is_over
        }))
    }

    fn sync_everything(&self) {
        if let Some(mounted) = self.mounted() {
            mounted.sync_all().sync();
        }
    }
}
