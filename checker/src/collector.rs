//! Counts anomalies by kind, and keeps the first few of each. The checks of sets, logs and revisions share it.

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

/// The anomaly of a story that these operations prove.
pub(crate) fn anomaly(
    history: &History,
    kind: impl CheckedKind,
    mut operations: Vec<OpId>,
    story: &str,
) -> Anomaly {
    operations.sort_unstable();
    operations.dedup();
    Anomaly {
        gloss: kind.kind_and_gloss().1.to_owned(),
        ..Anomaly::new(history, kind.name(), operations, sentence(story))
    }
}

/// All anomalies of one kind.
#[derive(Clone)]
pub(crate) struct Group<K> {
    pub(crate) kind: K,
    pub(crate) count: usize,
    /// Places in [`Collector::examples`].
    examples: Vec<usize>,
}

/// An example `E` is first a check's claim, and then the [`Anomaly`] that has it in words.
pub(crate) struct Collector<K, E> {
    examples_max: usize,
    /// In the order in which they were found, until they are sorted.
    groups: Vec<Group<K>>,
    examples: Vec<(K, E)>,
}

impl<K: CheckedKind, E> Collector<K, E> {
    pub(crate) fn new(examples_max: usize) -> Self {
        Collector {
            examples_max,
            groups: Vec::new(),
            examples: Vec::new(),
        }
    }

    /// Counts so many anomalies. `example` is called only for the first few, so it may take linear time.
    pub(crate) fn add(&mut self, kind: K, count: usize, example: impl FnOnce() -> E) {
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
        if group.examples.len() < self.examples_max {
            group.examples.push(self.examples.len());
            self.examples.push((kind, example()));
        }
    }

    /// A copy of this collector in which each example is put into words.
    pub(crate) fn told(&self, tell: impl Fn(K, &E) -> Anomaly) -> Collector<K, Anomaly> {
        Collector {
            examples_max: self.examples_max,
            groups: self.groups.clone(),
            examples: self
                .examples
                .iter()
                .map(|(kind, it)| (*kind, tell(*kind, it)))
                .collect(),
        }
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
    pub(crate) fn examples(&self, is_wanted: impl Fn(K) -> bool) -> impl Iterator<Item = &E> {
        self.examples
            .iter()
            .filter(move |(kind, _)| is_wanted(*kind))
            .map(|(_, example)| example)
    }
}

impl<K: CheckedKind> Collector<K, Anomaly> {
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
