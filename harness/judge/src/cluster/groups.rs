//! Makes one result of those that a check has for each Raft group.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use partita_checker::Verdict;
use partita_history::counted;
use partita_stored_run::CheckOutcome::{self, Held, Invalid, Missing, Skipped, Undecided, Unknown};
use partita_stored_run::Site;
use partita_stored_run::groups::{if_named, likewise, named, preface};

/// What a check makes of a record. It has no outcome if it does not apply.
pub(super) type Found = (Option<CheckOutcome>, Option<Site>);

/// Which of several results counts. A group may have rested, and an era may be too short to show anything.
pub(super) fn severity(outcome: &Option<CheckOutcome>) -> u8 {
    match outcome {
        Some(Invalid(_)) => 5,
        Some(Unknown(_)) => 4,
        Some(Undecided(_)) => 3,
        Some(Held(it)) if it.has_observed() => 1,
        _ => 0,
    }
}

/// The verdict of each named group that has one.
pub(super) fn verdicts(all: &[(String, Found)]) -> BTreeMap<String, Verdict> {
    let named = all.iter().filter(|it| !it.0.is_empty() && severity(&it.1.0) > 0);
    named
        .filter_map(|(group, it)| Some((group.clone(), it.0.as_ref()?.judged()?.0)))
        .collect()
}

/// What a violation in some groups would hide of the others: a sign of a bug, or a check that could not be made.
pub(super) fn beside_violation(all: &[(String, Found)]) -> Option<CheckOutcome> {
    all.iter().find(|it| matches!(it.1.0, Some(Invalid(_))))?;
    let open = all
        .iter()
        .filter(|it| matches!(it.1.0, Some(Unknown(_) | Undecided(_))));
    joined(open.cloned().collect()).0
}

/// The worst result, or the earliest of several violations. It names its group, and those that are like it.
pub(super) fn joined(mut all: Vec<(String, Found)>) -> Found {
    let rank = |(outcome, site): &Found| {
        (
            Reverse(severity(outcome)),
            outcome.is_none(),
            site.as_ref().and_then(|it| it.time),
        )
    };
    all.sort_by_key(|it| rank(&it.1));
    let Some((group, (Some(outcome), site))) = all.first().cloned() else {
        return (None, None);
    };
    if group.is_empty() {
        return (Some(outcome), site);
    }
    let with = |is_such: &dyn Fn(u8) -> bool| {
        let such = all
            .iter()
            .filter(|(_, (it, _))| it.is_some() && is_such(severity(it)));
        Vec::from_iter(such.map(|it| it.0.clone()))
    };
    let groups = with(&|it| it == severity(&all[0].1.0));
    let told = |why: String| match why.split_once('\n') {
        Some((first, quotes)) => format!(
            "{}{}{}.\n{quotes}",
            preface(&groups),
            first.trim_end_matches('.'),
            likewise(&groups)
        ),
        None => format!(
            "{}{}{}",
            preface(&groups),
            why.trim_end_matches('.'),
            likewise(&groups)
        ),
    };
    let site = matches!(outcome, Invalid(_)).then(|| Site {
        groups: groups.clone(),
        ..site.unwrap_or_default()
    });
    let outcome = match outcome {
        Held(held) => {
            let (passed, open) = (with(&|it| it > 0).len() as u64, with(&|it| it == 0));
            let rest = (passed > 1).then(|| format!("The check passed in {}", counted(passed, "group")));
            let why =
                all.iter()
                    .find(|it| open.first() == Some(&it.0))
                    .and_then(|it| match it.1.0.as_ref()? {
                        Skipped(why) => Some(why.clone()),
                        other => Some(other.judged()?.1),
                    });
            let gap = why.map(|why| format!("{}; {}{why}", named(&open), preface(&open)));
            let parts = Vec::from_iter(all.iter().filter_map(|(_, (it, _))| match it {
                Some(Held(held)) => Some(held),
                _ => None,
            }));
            Held(
                held.of_part(&preface(&if_named(&group)), rest, &parts)
                    .skipping(gap),
            )
        }
        Invalid(why) => Invalid(told(why)),
        Unknown(why) => Unknown(told(why)),
        Undecided(why) => Undecided(told(why)),
        Skipped(why) => Skipped(told(why)),
        Missing(work) => Missing(work),
    };
    (Some(outcome), site)
}

#[cfg(test)]
mod tests {
    use partita_stored_run::CheckKind;
    use partita_stored_run::ReachedGroups;
    use partita_stored_run::node_record::{Event, NodeRecord, Sample};

    use super::*;

    fn held() -> Found {
        (
            Some(partita_stored_run::Held::new("all agree", "in", 3, "list").into()),
            None,
        )
    }

    #[test]
    fn the_earliest_violation_is_told_and_names_the_groups_that_are_like_it() {
        let broken = |time| {
            (
                Some(Invalid(format!("it broke at {time}"))),
                Some(Site::new(Some(time), ["n1"])),
            )
        };
        let (outcome, site) = joined(vec![
            ("a".into(), held()),
            ("b".into(), broken(7)),
            ("c".into(), broken(5)),
        ]);
        assert_eq!(
            outcome.unwrap().told(),
            "invalid: in group c, it broke at 5. That also happened in group b"
        );
        assert_eq!(site.unwrap().groups, ["c", "b"]);
    }

    #[test]
    fn a_group_that_shows_nothing_is_a_gap_of_the_pass() {
        let idle = (
            Some(partita_stored_run::Held::new("all agree", "in", 0, "list").into()),
            None,
        );
        let (outcome, _) = joined(vec![
            ("a".into(), idle),
            ("b".into(), held()),
            ("c".into(), held()),
        ]);
        let promises = outcome.unwrap().promises(CheckKind::Replicas);
        assert_eq!(
            promises[0].reason,
            "in group b, all agree, in 3 lists. The check passed in 2 groups"
        );
        assert_eq!(
            promises[1].reason,
            "group a; in group a, nothing shows that all agree: there was no list"
        );
    }

    #[test]
    fn the_entries_of_new_leaders_are_no_writes() {
        let at = |group, applied, term| {
            (
                1,
                Event::Status(Sample {
                    applied,
                    term,
                    ..Sample::default()
                })
                .in_group(group),
            )
        };
        let record = NodeRecord::of_events(
            Default::default(),
            [at("a", 1, 1), at("b", 1, 1), at("a", 3, 3), at("b", 3, 2)],
        );
        let mut reached = ReachedGroups::default();
        record.parts().for_each(|it| reached.note(&it));
        assert!(reached.gap().unwrap().starts_with("group a, which got no write"));
    }
}
