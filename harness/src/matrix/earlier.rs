//! A matrix run takes over the findings of the one before it, and begins with the tests that showed them.

use std::path::Path;

use crate::results::matrix::{Earlier, MatrixDir, MatrixRun};
use crate::triage::{carry_over, end_night, known};

/// That matrix run is the latest of the same matrix beside `directory`. Shards must agree on their tests, so they take nothing over.
pub(crate) fn take_over(mut matrix: MatrixRun, directory: &Path) -> MatrixRun {
    let parent = directory.parent().map(|it| Path::new(".").join(it));
    let beside = parent.into_iter().flat_map(std::fs::read_dir).flatten().flatten();
    let matrix_runs = beside.filter_map(|it| MatrixDir::read(&it.path()).ok());
    let alike = matrix_runs.filter(|it| it.matrix.file == matrix.file && matrix.shard.is_none());
    let Some(last) = alike.max_by(|one, other| one.matrix.started.cmp(&other.matrix.started)) else {
        return matrix;
    };
    for mut listing in last.groups().into_values() {
        let suppressions = known::read(&listing.suppressions).unwrap_or_default();
        end_night(&mut listing.cases);
        for case in carry_over(listing.cases, &suppressions) {
            let Some(old) = last.matrix.tests.get(case.last.saturating_sub(1) as usize) else {
                continue;
            };
            // The words are today's but for the seed, so nothing runs that the matrix does not ask for.
            let Some(mut test) = matrix
                .tests
                .iter()
                .find(|it| it.group == old.group && it.canary.is_none())
                .cloned()
            else {
                continue;
            };
            let seed = old.tries.iter().flatten().skip_while(|it| *it != "--seed").nth(1);
            let Some((own, seed)) = test
                .tries
                .iter_mut()
                .flatten()
                .skip_while(|it| *it != "--seed")
                .nth(1)
                .zip(seed)
            else {
                continue;
            };
            own.clone_from(seed);
            test.name = format!("{} seed {seed}", test.group);
            if matrix.tests.iter().all(|it| it.tries != test.tries) {
                matrix.tests.insert(0, test.clone());
            }
            matrix.earlier.push(Earlier { test, case });
        }
    }
    for Earlier { test, case } in &mut matrix.earlier {
        case.last = matrix
            .tests
            .iter()
            .take_while(|it| it.tries != test.tries)
            .count() as u64
            + 1;
    }
    matrix
}
