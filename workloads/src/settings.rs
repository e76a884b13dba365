//! The user's settings for a workload: transaction length, share of reads, how keys are used.

use std::ops::Deref;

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

/// All that the user can set for a workload: the [`Settings`], and more. Make one with `default`, then set its fields.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Parameters {
    /// The settings, which are also reached through `Deref`.
    pub settings: Settings,
    /// How many keys are in use at a time.
    pub key_count: Option<u32>,
    /// After how many writes a key is replaced by a new one. The values of each key then count from 1.
    pub max_writes_per_key: Option<u32>,
    /// The functions that the target offers, for a workload that calls as many as it can; `None` for all.
    pub offered: Option<&'static [&'static str]>,
    /// Whether there is one node, and the generator is told of its restarts.
    pub sees_restarts: bool,
    /// If keys may begin with any letter: a number that decides which.
    pub key_spread: Option<u64>,
}

/// The name of [`Parameters::key_count`].
pub const KEY_COUNT: &str = "key-count";
/// The name of [`Parameters::max_writes_per_key`].
pub const MAX_WRITES_PER_KEY: &str = "max-writes-per-key";
/// The name of the setting that says which nodes are neighbours. It is for the nodes, so no generator sees it.
pub const TOPOLOGY: &str = "topology";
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

impl Parameters {
    /// The names of those that are set.
    pub fn given(&self) -> impl Iterator<Item = &'static str> {
        let own = [
            self.key_count.map(|_| KEY_COUNT),
            self.max_writes_per_key.map(|_| MAX_WRITES_PER_KEY),
        ];
        self.settings.given().chain(own.into_iter().flatten())
    }
}

impl From<Settings> for Parameters {
    fn from(settings: Settings) -> Parameters {
        Parameters {
            settings,
            ..Parameters::default()
        }
    }
}

impl Deref for Parameters {
    type Target = Settings;

    fn deref(&self) -> &Settings {
        &self.settings
    }
}
