//! What a hunt has learned: `corpus.json` (docs/FORMATS.md).

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use partita_generator::faults::PlannedFault;
use serde::{Deserialize, Serialize};

use super::observations::{Kind, Observation};

/// The version of `corpus.json`.
pub(crate) const FORMAT: u32 = 1;
/// Schedules that are kept. Each brought something new, so few systems have more.
const KEPT_MAX: usize = 300;
/// Of these, so many still have their run directory.
const RUNS_MAX: usize = 30;
/// A system that shows more has random words in its logs, and nothing is learned from more of them.
const OBSERVATIONS_MAX: usize = 20_000;

/// `corpus.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Corpus {
    /// The version of the format.
    pub(crate) format: u32,
    /// The command line of `partita run` that all episodes have in common, the seed of the hunt included.
    pub(crate) command: Vec<String>,
    /// The options that the hunt varies, because nobody gave them.
    pub(crate) varied: BTreeSet<String>,
    /// How many episodes came to an end.
    pub(crate) episodes: u64,
    /// How many broke.
    pub(crate) broken: u64,
    /// In how many too few operations succeeded to test anything.
    #[serde(default)]
    pub(crate) starved: u64,
    /// How many operations succeeded in episodes without a violation.
    #[serde(default)]
    pub(crate) operations: u64,
    /// How long the hunt took so far.
    pub(crate) seconds: f64,
    /// All that was ever seen.
    pub(crate) observations: Vec<Known>,
    /// What came of each fault in each shape, such as `kill:leader`.
    pub(crate) faults: BTreeMap<String, Tally>,
    /// The roles that nodes had, and how many nodes were hit by a fault while they had them.
    pub(crate) roles: BTreeMap<String, u64>,
    /// The schedules that brought something new.
    pub(crate) kept: Vec<Kept>,
    /// The violations that were found, and the clusters that did not recover in time.
    pub(crate) found: Vec<Found>,
}

/// A violation that was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Found {
    /// The name of its run directory.
    pub(crate) run: String,
    /// What was found, by name.
    pub(crate) findings: Vec<String>,
}

/// An observation, and how rare it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Known {
    pub(crate) kind: Kind,
    pub(crate) name: String,
    /// The number of the first episode that showed it.
    pub(crate) first: u64,
    /// How many episodes did.
    pub(crate) episodes: u64,
}

/// In how many episodes a fault was planned, took effect, and took effect while something new was seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Tally {
    pub(crate) planned: u64,
    pub(crate) took: u64,
    pub(crate) paid: u64,
}

/// What an episode is, apart from what all have in common.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Schedule {
    /// How many nodes.
    pub(crate) nodes: usize,
    /// How many clients.
    pub(crate) concurrency: u32,
    /// Operations a second.
    pub(crate) rate: f64,
    /// Entries from one snapshot to the next, in our own servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) snapshot_entries: Option<u64>,
    /// The workload, if it is not the one that all have in common.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) workload: Option<String>,
    pub(crate) faults: Vec<PlannedFault>,
}

/// A schedule that brought something new.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Kept {
    /// The number of its episode.
    pub(crate) episode: u64,
    /// The name of its run directory, while that is there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) run: Option<String>,
    /// What it was the first to show: places in `observations`.
    pub(crate) new: Vec<usize>,
    /// How many schedules were made from it, by hunts of older versions.
    pub(crate) changed: u64,
    /// For which share of the time clients had answers, from 0 to 1.
    pub(crate) answered: f64,
    pub(crate) schedule: Schedule,
}

/// What came of an episode.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lesson {
    pub(crate) observations: BTreeSet<Observation>,
    /// How many operations succeeded, and whether that is too few for the workload.
    pub(crate) operations: u64,
    pub(crate) is_starved: bool,
    /// The ids of the faults that took effect.
    pub(crate) took: BTreeSet<u64>,
    /// For which share of the time clients had answers, from 0 to 1.
    pub(crate) answered: f64,
    /// The roles that nodes had, and how many nodes were hit while they had them.
    pub(crate) roles: BTreeMap<String, u64>,
}

/// What a fault in a shape is called.
pub(crate) fn named(fault: &str, shape: &str) -> String {
    format!("{fault}:{shape}")
}

impl Corpus {
    pub(crate) fn new(command: Vec<String>, varied: BTreeSet<String>) -> Corpus {
        Corpus {
            format: FORMAT,
            command,
            varied,
            episodes: 0,
            broken: 0,
            starved: 0,
            operations: 0,
            seconds: 0.0,
            observations: Vec::new(),
            faults: BTreeMap::new(),
            roles: BTreeMap::new(),
            kept: Vec::new(),
            found: Vec::new(),
        }
    }

    /// Reads a `corpus.json`.
    ///
    /// # Errors
    /// When it is none (with the line), or one of another format.
    pub(crate) fn parse(text: &str) -> anyhow::Result<Corpus> {
        #[derive(Deserialize)]
        struct Head {
            format: u32,
        }
        let head: Head = serde_json::from_str(text)?;
        if head.format != FORMAT {
            bail!("is of format {}, and this program reads {FORMAT}", head.format);
        }
        let corpus: Corpus = serde_json::from_str(text)?;
        let places = corpus.kept.iter().flat_map(|kept| &kept.new);
        if let Some(place) = places.max().filter(|place| **place >= corpus.observations.len()) {
            bail!(
                "names observation {place}, and has only {}",
                corpus.observations.len()
            );
        }
        Ok(corpus)
    }

    /// The names of the run directories that are to stay.
    pub(crate) fn runs(&self) -> impl Iterator<Item = &str> {
        let found = self.found.iter().map(|found| found.run.as_str());
        self.kept
            .iter()
            .filter_map(|kept| kept.run.as_deref())
            .chain(found)
    }

    /// Learns from an episode, and keeps its schedule if it brought something new. Returns how much was new.
    pub(crate) fn learn(&mut self, schedule: Schedule, run: &str, lesson: Lesson) -> usize {
        let episode = self.episodes;
        self.episodes += 1;
        self.starved += u64::from(lesson.is_starved);
        self.operations += lesson.operations;
        let mut unseen = lesson.observations;
        for known in &mut self.observations {
            let it = Observation {
                kind: known.kind,
                name: known.name.clone(),
            };
            known.episodes += u64::from(unseen.remove(&it));
        }
        if self.observations.len() >= OBSERVATIONS_MAX {
            unseen.clear();
        }
        let new: Vec<usize> = (self.observations.len()..).take(unseen.len()).collect();
        let unseen = unseen.into_iter().map(|Observation { kind, name }| Known {
            kind,
            name,
            first: episode,
            episodes: 1,
        });
        self.observations.extend(unseen);
        for (role, hit) in lesson.roles {
            *self.roles.entry(role).or_default() += hit;
        }
        // Each once, however often it is in the schedule.
        let planned: BTreeSet<_> = schedule.faults.iter().map(|it| (&it.fault, &it.shape)).collect();
        for (fault, shape) in planned {
            let of_it = |it: &&PlannedFault| (&it.fault, &it.shape) == (fault, shape);
            let took = schedule
                .faults
                .iter()
                .filter(of_it)
                .any(|it| lesson.took.contains(&it.id));
            let tally = self.faults.entry(named(fault, shape)).or_default();
            tally.planned += 1;
            tally.took += u64::from(took);
            tally.paid += u64::from(took && !new.is_empty());
        }
        let count = new.len();
        if count > 0 {
            self.kept.push(Kept {
                episode,
                run: Some(run.to_owned()),
                new,
                changed: 0,
                answered: lesson.answered,
                schedule,
            });
            self.shed();
        }
        count
    }

    /// How much an episode is worth a look: the rarer what it was the first to show, and the more answers clients had, the more.
    fn interest(&self, kept: &Kept) -> f64 {
        let rarity = |&place: &usize| 1.0 / self.observations[place].episodes as f64;
        kept.answered * kept.new.iter().map(rarity).sum::<f64>()
    }

    /// Gives up the schedules of least interest, and the run directories of some more.
    fn shed(&mut self) {
        let interests: Vec<f64> = self.kept.iter().map(|kept| self.interest(kept)).collect();
        let mut order: Vec<usize> = (0..self.kept.len()).collect();
        order.sort_by(|&a, &b| interests[b].total_cmp(&interests[a]));
        for &at in order.iter().skip(RUNS_MAX) {
            self.kept[at].run = None;
        }
        let mut gone: Vec<usize> = order.into_iter().skip(KEPT_MAX).collect();
        gone.sort_unstable();
        for at in gone.into_iter().rev() {
            self.kept.remove(at);
        }
    }

    /// How many episodes were begun, and not broken off.
    pub(crate) fn begun(&self) -> u64 {
        self.episodes + self.broken
    }

    /// How many observations of this kind there are.
    pub(crate) fn count(&self, kind: Kind) -> usize {
        self.observations
            .iter()
            .filter(|known| known.kind == kind)
            .count()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::formats::assert_documented;

    pub(crate) fn schedule(faults: &[(&str, &str)]) -> Schedule {
        let faults = (0..).zip(faults).map(|(id, (fault, shape))| PlannedFault {
            id,
            at_ms: 1_000 * (id + 1),
            for_ms: 500,
            fault: (*fault).into(),
            shape: (*shape).into(),
            required: false,
            when: None,
            seed: id,
            settings: Default::default(),
        });
        Schedule {
            nodes: 3,
            concurrency: 10,
            rate: 500.0,
            snapshot_entries: None,
            workload: None,
            faults: faults.collect(),
        }
    }

    /// What an episode teaches in which all of these faults took effect.
    pub(crate) fn lesson(seen: &[&str], took: std::ops::Range<u64>) -> Lesson {
        let observations = seen.iter().map(|name| Observation {
            kind: Kind::LogLine,
            name: (*name).into(),
        });
        Lesson {
            observations: observations.collect(),
            took: took.collect(),
            answered: 1.0,
            operations: 100,
            is_starved: false,
            roles: BTreeMap::from([("leader".into(), 1), ("follower".into(), 0)]),
        }
    }

    pub(crate) fn corpus() -> Corpus {
        Corpus::new(vec!["run".into(), "raft".into()], BTreeSet::from(["rate".into()]))
    }

    #[test]
    fn only_what_is_new_is_kept_and_rare_things_count_most() {
        let mut corpus = corpus();
        let kill = schedule(&[("kill", "leader"), ("kill", "leader"), ("pause", "one")]);
        assert_eq!(
            corpus.learn(kill.clone(), "a", lesson(&["starts", "votes"], 1..2)),
            2
        );
        assert_eq!(corpus.learn(kill.clone(), "b", lesson(&["starts"], 0..3)), 0);
        assert_eq!(corpus.learn(kill, "c", lesson(&["starts", "splits"], 0..3)), 1);
        assert_eq!(corpus.runs().collect::<Vec<_>>(), ["a", "c"]);
        let tally = |planned, took, paid| Tally { planned, took, paid };
        assert_eq!(corpus.faults["kill:leader"], tally(3, 3, 2));
        assert_eq!(corpus.faults["pause:one"], tally(3, 2, 1));
        assert_eq!((corpus.roles["leader"], corpus.roles["follower"]), (3, 0));
        // One of two that three episodes and one showed; one that one did.
        let interests = [0, 1].map(|at| corpus.interest(&corpus.kept[at]));
        assert_eq!(interests, [1.0 / 3.0 + 1.0, 1.0]);
    }

    #[test]
    fn a_long_hunt_keeps_only_so_much() {
        let mut corpus = corpus();
        for episode in 0..KEPT_MAX + 5 {
            let seen = format!("line {episode}");
            corpus.learn(schedule(&[]), &episode.to_string(), lesson(&[&seen], 0..0));
        }
        assert_eq!(corpus.kept.len(), KEPT_MAX);
        assert!((1..=RUNS_MAX).contains(&corpus.runs().count()));
        assert_eq!(corpus.observations.len(), KEPT_MAX + 5);
    }

    #[test]
    fn what_is_stored_is_documented_and_read_back() {
        let mut corpus = corpus();
        corpus.learn(schedule(&[("kill", "leader")]), "a", lesson(&["starts"], 0..1));
        corpus.found.push(Found {
            run: "b".into(),
            findings: vec!["stale read".into()],
        });
        let text = serde_json::to_string(&corpus).unwrap();
        assert_documented("corpus.json", &serde_json::from_str(&text).unwrap());
        assert_eq!(Corpus::parse(&text).unwrap(), corpus);
        let refused = |text: &str| Corpus::parse(text).unwrap_err().to_string();
        assert!(refused(&text.replace("\"format\":1", "\"format\":7")).contains("is of format 7"));
        assert!(refused(&text.replace("\"new\":[0]", "\"new\":[5]")).contains("names observation 5"));
        assert!(refused(&text[..text.len() / 2]).contains("line 1"));
    }

    /// A file that version 0.1.0 wrote.
    #[test]
    fn stored_hunts_can_be_taken_up() {
        let stored = Corpus::parse(include_str!("stored/corpus.json")).unwrap();
        assert!(stored.episodes > 0 && !stored.kept.is_empty());
    }
}
