//! Each method of searching by itself. In a whole check of a short history, the first one leaves nothing to the others.

#[path = "../../tests/differential/by_themselves.rs"]
mod by_themselves;
#[path = "../../tests/differential/histories.rs"]
mod histories;
#[path = "../../tests/differential/oracle.rs"]
mod oracle;

use partita_history::History;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use self::by_themselves::LeftOut;
use self::histories::lagging;
use super::LevelChecker;
use crate::Level::{self, *};
use crate::budget::Budget;
use crate::version_order::{Guide, Method};
use crate::{AnomalyKind, Holds, Objects, Options, explain_cycle, verify};

const METHODS: [Method; 4] = [
    Method::Mending(Guide::Nothing),
    Method::Mending(Guide::RealTime),
    Method::Mending(Guide::Sessions),
    Method::Inferring,
];

/// What a method says of a level and of those that its refutation settles; nothing if the level needs no search.
fn answers(
    history: &History,
    objects: Objects,
    level: Level,
    method: Method,
    start: Guide,
) -> Vec<(Level, bool)> {
    let options = Options {
        objects,
        consistency: level,
        order: true,
        ..Options::default()
    };
    let mut index = crate::scan(history, &options, &|| false).ok().unwrap();
    let findings = std::mem::take(&mut index.findings);
    let mut checker = LevelChecker::new(&index, findings, &options, &|| false);
    let is_parallel = level == ParallelSnapshotIsolation;
    if checker.is_known(level)
        || is_parallel && matches!(method, Method::Mending(Guide::RealTime | Guide::Sessions))
    {
        return Vec::new();
    }
    let budget = &mut Budget::new(u64::MAX, &|| false);
    checker
        .approximate(if is_parallel { SnapshotIsolation } else { level }, start, budget)
        .unwrap();
    match checker.search_by(method, level, budget).unwrap() {
        Some(refutation) => {
            let levels = [&refutation.levels[..], &[level]].concat();
            let named =
                explain_cycle::explain_without_order(&index, refutation, AnomalyKind::LostUpdate).operations;
            for left_out in [LeftOut::Gone, LeftOut::Unknown] {
                let kept = by_themselves::kept_level(history, objects, &named, left_out, &levels);
                assert_eq!(kept, None, "{method:?}: {named:?} by themselves");
            }
            levels.into_iter().map(|level| (level, false)).collect()
        }
        None => {
            checker.note(level, Holds::Yes);
            if let Some(order) = checker.serial_order() {
                verify(history, &options, &order).unwrap();
            }
            vec![(level, true)]
        }
    }
}

fn all_answers(
    history: &History,
    objects: Objects,
    seed: u64,
) -> impl Iterator<Item = (Method, Level, bool)> {
    let start = [Guide::Nothing, Guide::RealTime, Guide::Sessions][seed as usize % 3];
    let levels = [
        ParallelSnapshotIsolation,
        SnapshotIsolation,
        Serializable,
        StrongSessionSnapshotIsolation,
        StrongSessionSerializable,
    ];
    let pairs = levels
        .into_iter()
        .flat_map(|level| METHODS.map(|method| (level, method)));
    pairs.flat_map(move |(level, method)| {
        let answers = answers(history, objects, level, method, start).into_iter();
        answers.map(move |(level, holds)| (method, level, holds))
    })
}

/// How many histories are judged.
fn count() -> u64 {
    partita_skip::histories(10_000)
}

#[test]
fn each_method_agrees_with_the_oracle() {
    let mut refuted = 0;
    for seed in 0..count() / 2 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let objects = if seed % 4 == 0 {
            Objects::Lists
        } else {
            Objects::Registers
        };
        let history = match seed % 4 {
            0 | 1 => histories::random(rng, objects, &[]),
            _ => lagging(rng, 5, 2, 2),
        };
        let truth = oracle::Oracle::new(&history, objects).levels();
        for (method, level, holds) in all_answers(&history, objects, seed) {
            assert_eq!(holds, truth[level as usize], "seed {seed}, {level}, {method:?}");
            refuted += u64::from(!holds && method == Method::Inferring);
        }
    }
    assert!(
        refuted * 100 > count(),
        "few histories need a search to be refuted"
    );
}

#[test]
fn the_methods_agree_on_histories_too_long_for_the_oracle() {
    let mut verdicts = [0; 2];
    for seed in 0..count() / 40 {
        let history = lagging(
            &mut ChaCha8Rng::seed_from_u64(seed),
            10 + seed % 50,
            2 + seed % 7,
            12,
        );
        let answers: Vec<_> = all_answers(&history, Objects::Registers, seed).collect();
        for &(method, level, holds) in &answers {
            let opposite = answers
                .iter()
                .find(|&&(_, other, also)| holds && !also && level.implies(other));
            assert_eq!(opposite, None, "seed {seed}: {level} holds by {method:?}");
            verdicts[usize::from(holds)] += 1;
        }
    }
    assert!(
        verdicts.iter().all(|&verdicts| verdicts * 40 > count()),
        "{verdicts:?}"
    );
}
