//! Small random histories, judged by the checker and by an exhaustive oracle.

mod by_themselves;
mod compare;
mod deletes;
mod facts;
mod histories;
mod long_deletes;
mod oracle;
mod reasons;
mod rewritten;
mod statements;

use compare::{Tally, compare, verify_anomalies};
use histories::random;
use partita_history::Value;
use partita_transactions::{Initial, Level, LevelResult, Objects, Options, check};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

/// How many histories are judged.
fn count() -> u64 {
    partita_skip::histories(10_000)
}

fn agree(objects: Objects) {
    let mut tally = Tally::default();
    let differences = (0..count()).filter_map(|seed| compare(seed, objects, &mut tally).err());
    let differences: Vec<String> = differences.take(5).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
    assert_eq!(tally.open, 0, "answers were left open");
    assert!(tally.proofs * 10 > tally.histories, "few passes were proved");
    // The histories tell the levels apart.
    for level in Level::ALL {
        let held = tally.held[level as usize];
        assert!(held * 100 > tally.histories, "{level} never holds");
        assert!(
            held * 100 < 99 * tally.histories || objects == Objects::Registers,
            "{level} always holds"
        );
    }
}

#[test]
fn lists_are_judged_as_the_oracle_judges_them() {
    agree(Objects::Lists);
}

#[test]
fn registers_are_judged_as_the_oracle_judges_them() {
    agree(Objects::Registers);
}

/// Judges the history that a seed gives, after these values, which are told to the checker.
fn judged_after(seed: u64, objects: Objects, before: &[i64]) -> Vec<LevelResult> {
    let all = match (objects, before) {
        (Objects::Lists, _) => Value::List(before.iter().map(|&value| value.into()).collect()),
        (Objects::Registers, [.., last]) => (*last).into(),
        (Objects::Registers, []) => Value::Null,
    };
    let options = Options {
        objects,
        initial: Initial {
            all: Some(all),
            ..Initial::default()
        },
        ..Options::default()
    };
    let history = random(&mut ChaCha8Rng::seed_from_u64(seed), objects, before);
    let report = check(&history, &options, &|| false).unwrap();
    let rungs = report.ladder.into_iter();
    rungs
        .map(|rung| LevelResult {
            broken_by: None,
            ..rung
        })
        .collect()
}

#[test]
fn known_initial_values_change_no_verdict() {
    for seed in 0..count() / 5 {
        for objects in [Objects::Lists, Objects::Registers] {
            assert_eq!(
                judged_after(seed, objects, &[]),
                judged_after(seed, objects, &[-1, -2]),
                "seed {seed}, {objects:?}"
            );
        }
    }
}

#[test]
fn anomalies_say_only_what_the_history_proves_and_name_all_that_it_takes() {
    let mut tally = Tally::default();
    let mut wrong = Vec::from_iter((0..count()).filter_map(|seed| verify_anomalies(seed, &mut tally).err()));
    wrong.sort_by_key(String::len);
    let shortest = wrong[..wrong.len().min(30)].join("\n\n");
    assert!(wrong.is_empty(), "{} are wrong:\n{shortest}", wrong.len());
    assert!(tally.refutations * 50 > count(), "few needed a search: {tally:?}");
}
