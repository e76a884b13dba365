//! What reads and watches show of one revision. Whatever made the revision must agree with it.

use std::cmp::Reverse;

use rustc_hash::FxHashMap;

use crate::revisions::change_log::{ChangeId, ChangeLog};
use crate::revisions::index::{Entry, Index, Key, Revision, Source, Watch};

pub(super) struct Observations<'r, 'a> {
    pub(super) index: &'a Index<'a>,
    pub(super) log: &'r ChangeLog<'a>,
    pub(super) revision: Revision,
    /// The keys that are known to have changed at this revision.
    pub(super) changed: Vec<Key>,
    /// The watches that were owed this revision, each with the last one that it was owed.
    pub(super) watching: Vec<(Revision, &'a Watch<'a>)>,
    /// The previous value that an event of a change had.
    pub(super) previous: FxHashMap<ChangeId, &'a Entry<'a>>,
    /// What is still to come, the next last.
    later_changes: Vec<(Revision, Key)>,
    later_watches: Vec<(Revision, (Revision, &'a Watch<'a>))>,
}

impl<'r, 'a> Observations<'r, 'a> {
    /// Those at the start of the history.
    pub(super) fn new(index: &'a Index<'a>, log: &'r ChangeLog<'a>) -> Self {
        let mut later_changes: Vec<_> = log.changes.iter().map(|it| (it.revision, it.key)).collect();
        later_changes.sort_unstable_by_key(|&it| Reverse(it));
        let owed = |watch: &'a Watch<'a>| watch.owed().map(|it| (*it.start(), (*it.end(), watch)));
        let mut later_watches: Vec<_> = index.watches.iter().filter_map(owed).collect();
        later_watches.sort_by_key(|it| Reverse(it.0));
        let previous = (log.shown_by.iter().zip(index.entries.iter().skip(1)))
            .filter(|(_, next)| next.source == Source::Previous)
            .filter_map(|(event, next)| Some(((*event)?, next)));
        Observations {
            index,
            log,
            revision: log.base,
            changed: Vec::new(),
            watching: Vec::new(),
            previous: previous.collect(),
            later_changes,
            later_watches,
        }
    }

    pub(super) fn advance(&mut self, revision: Revision) {
        self.revision = revision;
        self.changed.clear();
        while let Some((at, key)) = self.later_changes.pop_if(|it| it.0 <= revision) {
            self.changed.extend((at == revision).then_some(key));
        }
        while let Some((_, watch)) = self.later_watches.pop_if(|it| it.0 <= revision) {
            // The first to end comes last.
            let place = self.watching.partition_point(|it| it.0 >= watch.0);
            self.watching.insert(place, watch);
        }
        while self.watching.pop_if(|it| it.0 < revision).is_some() {}
    }

    /// Whether the key can have changed so. A change that nobody saw is possible only if no watch would have delivered it.
    pub(super) fn allows(&self, key: Key, is_delete: bool) -> bool {
        match self.log.at(key, self.revision) {
            Some(id) => self.log.changes[id].is_delete == is_delete,
            None => !self.watching.iter().any(|it| it.1.wants(key, is_delete)),
        }
    }
}
