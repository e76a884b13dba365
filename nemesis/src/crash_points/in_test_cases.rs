//! Decides at which crash points a fault may strike in a test case.
//!
//! A test case is over in some milliseconds, and each makes other calls, so no point can be waited for. Instead the fault draws a known
//! point, and counts only those that have had no more visits than that one. A point without visits thus always counts, and the
//! most visited one only one time in as many as there are.

use std::collections::BTreeMap;
use std::time::Duration;

use partita_generator::Random;
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::candidates::{NUMBERS, Unsynced, Wait};
use super::{Counts, CrashPoints, TEST_CASE};
use crate::disk::{Candidate, Candidates, CrashPoint};

pub(crate) fn choose<'a>(points: &'a CrashPoints, wait: Wait<'_>, rng: &mut Random) -> Candidates {
    let own = |counts: &Counts| counts.visits(wait.fault).0 + counts.visits(wait.fault).1;
    let mut by_place = BTreeMap::<_, u64>::new();
    for (point, counts) in &points.0 {
        *by_place.entry(point.place()).or_default() += own(counts);
    }
    // The same code handles an error, whatever came before the call.
    let visits = |(point, counts): (&'a CrashPoint, &'a Counts)| match wait.unsynced {
        Unsynced::Failed => by_place[&point.place()],
        _ => own(counts),
    };
    let come = points.0.iter().filter(|it| it.1.seen.contains_key(TEST_CASE));
    // A point that has stopped coming keeps its low count, so the greater of two draws keeps such points from wasting most test cases.
    let most = [(); 2]
        .map(|()| come.clone().choose(rng).map_or(0, visits))
        .into_iter()
        .max();
    let mut candidate = |(before, after): (u64, u64)| Candidate {
        is_after: wait.unsynced != Unsynced::Failed
            && if before == after {
                rng.random()
            } else {
                after < before
            },
        number: NUMBERS
            .choose(rng)
            .copied()
            .filter(|_| before + after > 0)
            .unwrap_or(1),
        delay: Duration::ZERO,
    };
    let known = points.0.iter().map(|(point, counts)| {
        let counts_now = Some(visits((point, counts))) <= most;
        (
            point.clone(),
            counts_now.then(|| candidate(counts.visits(wait.fault))),
        )
    });
    Candidates {
        known: known.collect(),
        unknown: (!points.is_full()).then(|| candidate((0, 0))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_without_visits_always_counts_and_the_most_visited_one_seldom() {
        let mut points = CrashPoints::default();
        for visits in 0..10 {
            points.update(
                &format!("write of log{visits} following start")
                    .try_into()
                    .unwrap(),
                |it| {
                    it.seen = [(TEST_CASE.into(), 1)].into();
                    it.before = [("failed-call".into(), visits)].into();
                },
            );
        }
        let wait = Wait {
            fault: "failed-call",
            unsynced: Unsynced::Failed,
            activity: TEST_CASE,
            may_repeat: true,
            follows_rare_crash: false,
            within: Duration::from_secs(10),
        };
        let mut counted = [0; 10];
        for seed in 0..200 {
            let candidates = choose(&points, wait, &mut partita_generator::random(seed, ""));
            for (count, candidate) in counted.iter_mut().zip(candidates.known.values()) {
                *count += u32::from(candidate.is_some());
                assert!(candidate.is_none_or(|it| !it.is_after));
            }
        }
        assert!(counted[0] == 200 && (10..70).contains(&counted[9]), "{counted:?}");
    }
}
