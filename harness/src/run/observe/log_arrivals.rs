//! Notes when the nodes' logs grow, so that lines in any format get a time.

use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use partita_nemesis::Cluster;
use partita_stored_run::log_times::{FILE, Length};

use crate::plan::Plan;

/// Each log, its last size, and the file of its times.
pub(super) struct LogArrivals(Vec<(PathBuf, u64, File)>);

impl LogArrivals {
    pub(super) fn new(plan: &Plan, cluster: &Cluster) -> LogArrivals {
        // Virtual time records them itself, and for Maelstrom's nodes the file is the sign of that.
        let nodes = (0..cluster.len()).filter(|_| !plan.virtual_time && !plan.target.facts().relays_messages);
        let logs = nodes
            .map(|it| cluster.folder(it).join(partita_stored_run::NODE_LOG))
            .filter(|it| it.exists());
        LogArrivals(
            logs.filter_map(|log| {
                File::create_new(log.with_file_name(FILE))
                    .ok()
                    .map(|times| (log, 0, times))
            })
            .collect(),
        )
    }

    pub(super) fn note(&mut self) {
        for (log, last, times) in &mut self.0 {
            let bytes = log.metadata().map_or(0, |it| it.len());
            let at_us = UNIX_EPOCH.elapsed().map_or(0, |it| it.as_micros() as i64);
            if bytes > std::mem::replace(last, bytes)
                && let Ok(line) = serde_json::to_string(&Length { at_us, bytes })
            {
                // Without it, these lines get a later time.
                let _ = times.write_all((line + "\n").as_bytes());
            }
        }
    }
}
