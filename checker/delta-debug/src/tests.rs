use std::cell::Cell;

use proptest::collection::btree_set;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{Shrinker, shrink};

/// A failure without any pattern: the whole list of `length` items fails, and so does about every third of its parts.
fn erratic(length: u64, seed: u64) -> impl Fn(&[u64]) -> bool {
    let mix = |hash: u64, item: &u64| (hash ^ item).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
    move |items| items.len() as u64 == length || items.iter().fold(seed, mix).is_multiple_of(3)
}

/// Drives a shrinker to its end with `batch` candidates at a time.
fn in_batches(items: Vec<u64>, batch: usize, fails: impl Fn(&[u64]) -> bool) -> Vec<u64> {
    let mut shrinker = Shrinker::new(items);
    while !shrinker.is_done() {
        let mut candidates = (0..batch).map_while(|position| shrinker.candidate(position));
        match candidates.position(|candidate| fails(&candidate)) {
            Some(position) => shrinker.accept(position),
            None => shrinker.reject(batch),
        }
    }
    shrinker.kept().to_vec()
}

#[test]
fn the_example_of_the_front_page_takes_these_tries() {
    let mut tried = Vec::new();
    let fails = |items: &[u64]| {
        tried.push(items.to_vec());
        items.contains(&3) && items.contains(&4)
    };
    assert_eq!(shrink((1..=8).collect(), || false, fails), [3, 4]);
    let expected: [&[u64]; 6] = [&[5, 6, 7, 8], &[1, 2, 3, 4], &[3, 4], &[], &[4], &[3]];
    assert_eq!(tried, expected);
}

#[test]
fn the_first_groups_have_the_size_that_was_asked_for() {
    let first = |size| Shrinker::with_group_size(vec![1, 2, 3], size).candidate(0);
    assert_eq!(first(1), Some(vec![2, 3]));
    assert_eq!(first(usize::MAX), Some(vec![]));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn exactly_the_needed_items_stay(needed in btree_set(0..40_u64, 0..6)) {
        let fails = |items: &[u64]| needed.iter().all(|item| items.contains(item));
        let expected = Vec::from_iter(needed.iter().copied());
        prop_assert_eq!(&shrink((0..40).collect(), || false, fails), &expected);
        prop_assert_eq!(&in_batches((0..40).collect(), 1, fails), &expected);
    }

    #[test]
    fn the_result_fails_and_no_single_item_can_be_left_out(length in 0..40_u64, seed: u64) {
        let fails = erratic(length, seed);
        let kept = shrink((0..length).collect(), || false, &fails);
        prop_assert!(fails(&kept) && kept.is_sorted());
        for at in 0..kept.len() {
            let mut fewer = kept.clone();
            fewer.remove(at);
            prop_assert!(!fails(&fewer));
        }
    }

    #[test]
    fn a_budget_ends_the_search_at_the_last_list_that_failed(length in 0..40_u64, seed: u64, budget in 0..8) {
        let (fails, tries) = (erratic(length, seed), Cell::new(0));
        let mut last_failing = Vec::from_iter(0..length);
        let kept = shrink(last_failing.clone(), || tries.get() >= budget, |items| {
            tries.set(tries.get() + 1);
            if fails(items) {
                last_failing = items.to_vec();
            }
            fails(items)
        });
        prop_assert!(tries.get() <= budget);
        prop_assert_eq!(kept, last_failing);
    }

    #[test]
    fn the_size_of_a_batch_does_not_change_the_result(length in 0..40_u64, seed: u64, batch in 2..10_usize) {
        let result = |batch| in_batches((0..length).collect(), batch, erratic(length, seed));
        prop_assert_eq!(result(batch), result(1));
    }
}
