//! A store whose keys expire by design loses cold keys and no others. From outside, that is just like lost data.

use std::collections::BTreeMap;

use partita_checker::{Analysis, Verdict};
use partita_history::{History, Outcome};
use partita_stored_run::evidence::expected::Expected;
use partita_target::Remark;

const HINT: &str = "Only keys that were written once are wrong. If your store lets such keys expire, write `cold_keys = 0` under [run].";

pub(super) fn hint(expected: &Expected, history: &History, check: &Analysis) -> Option<Remark> {
    if !(expected.has_cold_keys && expected.is_definition) {
        return None;
    }
    let wrong = check.keys.iter().filter(|it| it.verdict == Verdict::Invalid);
    let mut writes = BTreeMap::from_iter(wrong.map(|it| (it.key.as_ref(), 0)));
    for write in history
        .operations()
        .filter(|it| it.f != "read" && it.outcome == Outcome::Ok)
    {
        writes.entry(write.key).and_modify(|count| *count += 1);
    }
    (writes.values().max() == Some(&1)).then(|| Remark::Hint(HINT.into()))
}
