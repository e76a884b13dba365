//! Counts anomalies by kind, and explains the first few of each. The checks of sets, logs and revisions share it.

use partita_history::{History, OpId};

use crate::findings::AnomalyCount;
use crate::prose::sentence;
use crate::verdict::{Anomaly, AnomalyKind};

/// How many anomalies of a kind are explained, where a check has many kinds.
pub(crate) const EXAMPLES_MAX: usize = 3;

/// A kind of anomaly that some check knows.
pub(crate) trait CheckedKind: Copy + PartialEq {
    /// Its kind among those of all checks, and what that means if the name does not say it.
    fn kind_and_gloss(self) -> (AnomalyKind, &'static str);

    /// Whether acknowledged data is gone.
    fn is_loss(self) -> bool;

    fn name(self) -> &'static str {
        self.kind_and_gloss().0.name()
    }
}

/// All anomalies of one kind.
pub(crate) struct Group<K> {
    pub(crate) kind: K,
    pub(crate) count: usize,
    /// Places in [`Collector::examples`].
    examples: Vec<usize>,
}

pub(crate) struct Collector<'h, K> {
    history: &'h History,
    examples_max: usize,
    /// In the order in which they were found, until they are sorted.
    groups: Vec<Group<K>>,
    examples: Vec<(K, Anomaly)>,
}

impl<'h, K: CheckedKind> Collector<'h, K> {
    pub(crate) fn new(history: &'h History, examples_max: usize) -> Self {
        Collector {
            history,
            examples_max,
            groups: Vec::new(),
            examples: Vec::new(),
        }
    }

    /// Counts so many anomalies. `explain` gives the operations and the story of one, and is called only for the first few, so
    /// it may take linear time. Returns the example, if one was made.
    pub(crate) fn add(
        &mut self,
        kind: K,
        count: usize,
        explain: impl FnOnce() -> (Vec<OpId>, String),
    ) -> Option<&mut Anomaly> {
        let known = self.groups.iter().position(|group| group.kind == kind);
        let place = known.unwrap_or_else(|| {
            self.groups.push(Group {
                kind,
                count: 0,
                examples: Vec::new(),
            });
            self.groups.len() - 1
        });
        let group = &mut self.groups[place];
        group.count += count;
        if group.examples.len() >= self.examples_max {
            return None;
        }
        let ((_, gloss), (mut operations, story)) = (kind.kind_and_gloss(), explain());
        operations.sort_unstable();
        operations.dedup();
        let mut anomaly = Anomaly::new(self.history, kind.name(), operations, sentence(&story));
        anomaly.gloss = gloss.to_owned();
        group.examples.push(self.examples.len());
        self.examples.push((kind, anomaly));
        self.examples.last_mut().map(|(_, anomaly)| anomaly)
    }

    pub(crate) fn groups(&self) -> &[Group<K>] {
        &self.groups
    }

    /// Puts the groups into the order of their kinds.
    pub(crate) fn sorted(mut self) -> Self
    where
        K: Ord,
    {
        self.groups.sort_by_key(|group| group.kind);
        self
    }

    /// The examples of some kinds, in the order in which they were found.
    pub(crate) fn examples(&self, is_wanted: impl Fn(K) -> bool) -> impl Iterator<Item = &Anomaly> {
        self.examples
            .iter()
            .filter(move |(kind, _)| is_wanted(*kind))
            .map(|(_, anomaly)| anomaly)
    }

    /// One example of each kind that is a violation, and then further ones up to this number.
    pub(crate) fn one_of_each_first(&self, wanted: usize, is_allowed: impl Fn(K) -> bool) -> Vec<Anomaly> {
        let groups = || self.groups.iter().filter(|group| !is_allowed(group.kind));
        let mut places: Vec<_> = groups()
            .flat_map(|group| group.examples.iter().enumerate())
            .collect();
        places.sort_by_key(|&(number, _)| number);
        places.truncate(wanted.max(groups().count()));
        places
            .into_iter()
            .map(|(_, &place)| self.examples[place].1.clone())
            .collect()
    }

    pub(crate) fn counts(&self, is_allowed: impl Fn(K) -> bool) -> Vec<AnomalyCount> {
        let count = |group: &Group<K>| AnomalyCount {
            name: group.kind.name().to_owned(),
            count: group.count,
            is_loss: group.kind.is_loss(),
            is_allowed: is_allowed(group.kind),
            examples: self
                .examples(|kind| kind == group.kind)
                .map(|it| it.story.clone())
                .collect(),
        };
        self.groups.iter().map(count).collect()
    }
}
