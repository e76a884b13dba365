//! Equal items, in histories too long for the oracle: the monitors, and the search for queues, against the plain search.

use partita_history::Value;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{BAG, Kind, PRIORITY_QUEUE, QUEUE, STACK};
use crate::monitor::MonitorResult;
use crate::search::{Budget, SearchResult, Strategy};
use crate::specification::Options;
use crate::subhistory::Entry;
use crate::tests::model_generator::{self, Shape};
use crate::tests::monitors::{in_order, object};

const BUDGET: Budget<'static> = Budget {
    configurations: 20_000,
    bytes: u64::MAX,
    stop: &|| false,
};

/// What the monitor, and a search with foresight, say of random histories; how many were judged by either.
fn compare(kind: Kind, seeds: u64) -> [u64; 4] {
    let (mut valid, mut invalid, mut monitored, mut foreseen) = (0, 0, 0, 0);
    for seed in 0..crate::tests::histories(seeds) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let shape = Shape {
            operations: rng.random_range(12..36),
            clients: rng.random_range(2..6),
            crashed: [0, 0, 5, 15][rng.random_range(0..4)],
            wrong: [0, 2, 6][rng.random_range(0..3)],
        };
        let initial = [&[][..], &[], &[1, 1, 2]][rng.random_range(0..3)];
        let options = Options {
            initial: Value::List(initial.iter().map(|&item| Value::Int(item)).collect()),
            ..Options::default()
        };
        let specification = (kind.model().specification)(&options);
        let history = model_generator::history(&mut rng, kind.model, &*specification, shape);
        let object = object(&history, &*specification);
        let judge = |foresight, entries: &[Entry]| {
            let order = Strategy::DepthFirst { foresight };
            match object.search(order, entries, BUDGET).0 {
                SearchResult::Linearizable(order) => Some(Ok(order.unwrap_or_default())),
                SearchResult::Violation { .. } => Some(Err(())),
                SearchResult::Spent { .. } => None,
            }
        };
        let pick =
            |some: &[u32]| -> Vec<Entry> { some.iter().map(|&i| object.entries[i as usize]).collect() };
        let Some(plain) = judge(false, &object.entries) else {
            continue;
        };
        *if plain.is_ok() { &mut valid } else { &mut invalid } += 1;
        let agrees = |found: Result<&[u32], &()>| match found {
            Ok(order) => plain.is_ok() && in_order(&object, &object.entries, &pick(order)).is_ok(),
            Err(()) => plain.is_err(),
        };
        if let Some(found) = judge(true, &object.entries) {
            foreseen += 1;
            let found = found.as_deref();
            assert!(
                agrees(found),
                "{}, seed {seed}: foreseen {found:?}, not {plain:?}",
                kind.model
            );
        }
        let found = object.monitor.as_ref().expect("a monitor").judge(&object.entries);
        let is_right = match &found {
            MonitorResult::Pass(order) => agrees(Ok(order)),
            MonitorResult::Fail(core) => {
                agrees(Err(&())) && !matches!(judge(false, &pick(core)), Some(Ok(_)))
            }
            MonitorResult::NotApplicable(_) => continue,
        };
        monitored += 1;
        assert!(is_right, "{}, seed {seed}: {found:?}, not {plain:?}", kind.model);
    }
    [valid, invalid, monitored, foreseen]
}

#[test]
fn equal_items_are_judged_as_by_the_plain_search() {
    for kind in [QUEUE, STACK, PRIORITY_QUEUE, BAG] {
        let [valid, invalid, monitored, foreseen] = compare(kind, 1_000);
        let all = valid + invalid;
        let tally = format!(
            "{}: {valid} valid, {invalid} invalid, {monitored} by the monitor, {foreseen} with foresight",
            kind.model
        );
        assert!(valid.min(invalid) > all / 10, "{tally}");
        assert!(monitored > all / 10, "{tally}");
        assert!(foreseen > all * 9 / 10, "{tally}");
    }
}
