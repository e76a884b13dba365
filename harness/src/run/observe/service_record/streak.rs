//! The failures since something last worked.

use partita_stored_run::evidence::recovery_failure::RecoveryFailure;

/// This many errors in a row are no coincidence.
const ERRORS_MIN: u64 = 10;
/// This many timeouts in a row are no coincidence.
const TIMEOUTS_MIN: u64 = 2;

/// Times are on the run's clock.
#[derive(Clone, Debug, Default)]
pub(super) struct Streak {
    /// When the last operation that worked began.
    pub(super) met: Option<u64>,
    /// When the first operation after that ended.
    pub(super) noticed: Option<u64>,
    /// The failures since then, or since the last fault if that is later.
    pub(super) failures: u64,
    pub(super) timeouts: u64,
    /// When the last of them began, and its error.
    pub(super) last: Option<(u64, String)>,
}

impl Streak {
    pub(super) fn add_failure(&mut self, began: u64, error: Option<&str>, is_timeout: bool) {
        self.failures += 1;
        self.timeouts += u64::from(is_timeout);
        self.last = Some((began, error.unwrap_or("refused").to_owned()));
    }

    pub(super) fn has_failed_after(&self, time: u64) -> bool {
        self.last.as_ref().is_some_and(|(began, _)| *began >= time)
    }

    pub(super) fn is_conclusive(&self) -> bool {
        self.failures >= ERRORS_MIN || self.timeouts >= TIMEOUTS_MIN
    }
}

/// The failure of nodes that serve none of these operations, each given by its description.
pub(super) fn failure(nodes: &[String], failed: &[(String, &Streak)]) -> RecoveryFailure {
    let operations = Vec::from_iter(failed.iter().map(|(operation, _)| operation.as_str()));
    let have = if nodes.len() == 1 { "has" } else { "have" };
    let streaks = failed.iter().map(|(_, streak)| streak);
    let failures: u64 = streaks.clone().map(|streak| streak.failures).sum();
    let since = streaks.clone().filter_map(|streak| streak.met).max();
    let last = streaks.clone().filter_map(|streak| streak.last.as_ref()).max();
    let noticed = streaks.map(|streak| streak.noticed);
    RecoveryFailure {
        nodes: nodes.to_vec(),
        since,
        noticed: noticed.filter(|&noticed| noticed > since).min().flatten(),
        error: last.map(|(_, error)| format!("the last of {failures} tries ended with: {error}")),
        ..RecoveryFailure::new(format!(
            "{} {have} served no {}",
            nodes.join(", "),
            operations.join(" or ")
        ))
    }
}
