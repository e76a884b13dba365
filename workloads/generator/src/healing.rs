//! The setting by which a schedule waits for the nodes of a fault to catch up. Its clock stands still meanwhile, so the same times suit a
//! quick system and a slow one.

use crate::settings::{Settings, Value};

/// When the healing of a fault is over, if not at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Healing {
    /// Its nodes have caught up with the leader, and the cluster has taken a further write.
    CaughtUp,
    /// The same, and the leader is first made to drop its log, if an operator can do that.
    BySnapshot,
}

impl Healing {
    /// Its name among the settings of a fault.
    pub const SETTING: &str = "healing";
    /// The names of all, in their order.
    pub const NAMES: [&str; 2] = ["caught-up", "by-snapshot"];

    /// That of a fault with these settings.
    pub fn of(settings: &Settings) -> Option<Healing> {
        let mut all = [Healing::CaughtUp, Healing::BySnapshot].into_iter();
        all.find(|&it| settings.text(Healing::SETTING) == Some(Healing::NAMES[it as usize]))
    }

    pub(crate) fn value(self) -> Value {
        Value::Text(Healing::NAMES[self as usize].into())
    }
}
