//! Decides at which crash points a fault may strike in a life.
//!
//! A life is over in some milliseconds, and each makes other calls, so no point can be waited for. Instead the fault draws a known
//! point, and counts only those that have had no more visits than that one. A point without visits thus always counts, and the
//! most visited one only one time in as many as there are.

use std::time::Duration;

use partita_generator::Random;
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};

use super::candidates::{NUMBERS, Unsynced, Wait};
use super::{Counts, CrashPoints, LIFE};
use crate::disk::{Candidate, Candidates};

pub(crate) fn choose(points: &CrashPoints, wait: Wait<'_>, rng: &mut Random) -> Candidates {
    let visits = |counts: &Counts| counts.visits(wait.fault).0 + counts.visits(wait.fault).1;
    let come = points.0.values().filter(|it| it.seen.contains_key(LIFE));
    // A point that has stopped coming keeps its low count, so the greater of two draws keeps such points from wasting most lives.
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
        let counts_now = Some(visits(counts)) <= most;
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
                    it.seen = [(LIFE.into(), 1)].into();
                    it.before = [("failed-call".into(), visits)].into();
                },
            );
        }
        let wait = Wait {
            fault: "failed-call",
            unsynced: Unsynced::Failed,
            activity: LIFE,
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
