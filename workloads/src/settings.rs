//! The user's settings for a workload: transaction length, share of reads, key skew.

/// Settings of a workload's operations. `None` leaves the workload's default, which is tuned to find bugs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Settings {
    /// The most reads and writes that a transaction has.
    pub txn_length: Option<u32>,
    /// The percentage of reads.
    pub read_percent: Option<u32>,
    /// How many times as often a key is used as the next one; 1 is equally often.
    pub key_skew: Option<f64>,
}

/// The name of [`Settings::txn_length`].
pub const TXN_LENGTH: &str = "txn-length";
/// The name of [`Settings::read_percent`].
pub const READ_PERCENT: &str = "read-percent";
/// The name of [`Settings::key_skew`].
pub const KEY_SKEW: &str = "key-skew";

impl Settings {
    /// The names of those that are set.
    pub fn given(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            (TXN_LENGTH, self.txn_length.is_some()),
            (READ_PERCENT, self.read_percent.is_some()),
            (KEY_SKEW, self.key_skew.is_some()),
        ];
        all.into_iter()
            .filter(|(_, is_given)| *is_given)
            .map(|(name, _)| name)
    }
}
