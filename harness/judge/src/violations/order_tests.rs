//! Which violations of a run are findings, and which follow one.

use partita_history::{Call, History};
use partita_stored_run::BrokenInvariant;

use super::*;
use crate::triage::Case;
use crate::triage::known::Suppression;

/// The violations of a run that has had these, one a second. `stale` is explained, and `wrong` is an answer that is not.
fn violations(names: &str, has_no_data: bool) -> Vec<Violation> {
    let (mut evidence, mut summary) = (Evidence::default(), Summary::default());
    evidence.exits.has_no_data = has_no_data;
    for (time, name) in (1..).map(|it| it * 1_000_000_000).zip(names.split(' ')) {
        let (site, mut anomalies) = (Site::new(Some(time), ["n1"]), Vec::new());
        let checker = match name {
            "wrong" => {
                summary.details.sites.insert("linearizability".into(), site);
                continue;
            }
            "stale" => {
                let history =
                    History::from_calls([Call::new(0, time - 1..time, "read", 1).returned(1)]).unwrap();
                anomalies.push(Anomaly::new(&history, "stale read", vec![0], ""));
                "linearizability"
            }
            "crash" => {
                evidence.exits.crashes.push(Crash {
                    time: Some(time),
                    message: "no luck".into(),
                    ..Crash::default()
                });
                "processes"
            }
            "recovery" => name,
            // The check of our own servers is read a little after the step.
            "P2c" => {
                let site = Site {
                    until: Some(time + 1_500_000_000),
                    ..site
                };
                evidence.watched.broken_invariant = Some((name.into(), site));
                "invariants"
            }
            _ => {
                summary.details.broken_invariants.push(BrokenInvariant {
                    name: name.into(),
                    site,
                    ..BrokenInvariant::default()
                });
                "consensus"
            }
        };
        summary.checks.retain(|it| it.checker != checker);
        summary.checks.push(Analysis {
            checker: checker.into(),
            verdict: Verdict::Invalid,
            reason: "the invariant `P2c` is broken: n1 proposes 7".into(),
            anomalies,
            ..Analysis::default()
        });
    }
    summary.duration_ms = 99_000;
    in_order(&evidence, &summary, "register")
}

fn findings(names: &str, has_no_data: bool) -> String {
    let mut all = violations(names, has_no_data);
    let mut seen = Vec::new();
    all.retain(|it| {
        let is_new = it.is_finding() && !seen.contains(&it.signature);
        seen.push(it.signature.clone());
        is_new
    });
    Vec::from_iter(
        all.iter()
            .map(|it| it.title.trim_start_matches("broken invariant: ")),
    )
    .join(", ")
}

#[test]
fn only_what_an_earlier_violation_can_have_caused_follows_it() {
    for (run, expected) in [
        (
            "vote-up-to-date leader-completeness same-entries stale crash recovery",
            "vote-up-to-date",
        ),
        ("durable-first promise-kept one-vote one-leader", "durable-first"),
        // A step that has done no harm yet excuses none.
        ("commit-needs-quorum stale", "commit-needs-quorum, stale read"),
        ("commit-needs-quorum crash", "commit-needs-quorum, crash"),
        (
            "commit-needs-quorum vote-up-to-date leader-completeness",
            "commit-needs-quorum, vote-up-to-date",
        ),
        (
            "a-step-without-a-row same-entries",
            "a-step-without-a-row, same-entries",
        ),
        ("stale same-entries", "stale read, same-entries"),
        ("wrong same-entries stale", "wrong answer, same-entries"),
        ("crash one-vote stale recovery", "crash, one-vote, stale read"),
        ("P2c stale", "P2c"),
        ("P2c commit-needs-quorum", "commit-needs-quorum"),
    ] {
        assert_eq!(findings(run, false), expected, "{run}");
    }
    assert_eq!(findings("crash stale", true), "crash");
}

#[test]
fn a_consequence_goes_to_the_latest_step_that_can_have_caused_it() {
    let all = violations(
        "commit-needs-quorum vote-up-to-date leader-completeness stale",
        false,
    );
    assert_eq!(
        Vec::from_iter(all.iter().map(|it| it.follows)),
        [None, None, Some(1), Some(1)]
    );
}

#[test]
fn a_run_goes_past_a_suppressed_step_only_while_something_is_left_to_judge() {
    let known = |family: &str| {
        [Suppression {
            check: "consensus".into(),
            family: family.into(),
            ..Suppression::default()
        }]
    };
    assert!(
        causes::may_go_past(&known("one-vote"), "one-vote") && causes::may_go_past(&known(""), "one-vote")
    );
    assert!(!causes::may_go_past(&known("one-vote"), "durable-first"));
    assert!(!causes::may_go_past(&known("same-entries"), "same-entries"));
}

#[test]
fn an_invariant_of_our_servers_goes_by_its_name_and_still_by_its_former_message() {
    let it = violations("P2c", false).remove(0);
    assert_eq!((&*it.signature.family, &*it.signature.message), ("P2c", ""));
    let message = "the invariant `#` is broken: # proposes #";
    let case = Case {
        signature: it.signature,
        former_message: it.former_message,
        ..Case::default()
    };
    let mut stored = Case::default();
    (stored.signature.check, stored.signature.message) = ("invariants".into(), message.into());
    let by_name = Suppression {
        anomalies: vec![format!("broken invariant: {message}")],
        ..Suppression::default()
    };
    assert!(Suppression::of(&stored).matches(&case) && by_name.matches(&case));
    assert_eq!(case.among(&[stored]), Some(0));
}

/// The oracle goes through all earlier violations, and knows nothing of findings.
#[test]
fn a_suppression_excuses_only_what_it_names_and_what_that_can_have_caused_later_in_its_groups() {
    use rand::RngExt;
    use rand::seq::{IndexedRandom, SliceRandom};

    let mut invariants = [
        "one-leader",
        "lease-kept",
        "one-vote",
        "promise-kept",
        "vote-was-asked",
        "durable-first",
        "rising-commits",
    ];
    let answers = ["stale read", "lost write", "read from nowhere"];
    for seed in 0..1_000 {
        let rng = &mut partita_generator::random(seed, "violations");
        let mut summary = Summary::default();
        invariants.shuffle(rng);
        for name in &invariants[..rng.random_range(1..5)] {
            let groups = *[&["1"][..], &["2"], &["1", "2"]].choose(rng).unwrap();
            summary.details.broken_invariants.push(BrokenInvariant {
                name: (*name).into(),
                site: Site {
                    groups: groups.iter().map(|&it| it.into()).collect(),
                    ..Site::new(Some(rng.random_range(1..1_000)), ["n1"])
                },
                ..BrokenInvariant::default()
            });
        }
        let anomalies = Vec::from_iter((0..rng.random_range(1..4)).map(|_| {
            let time = rng.random_range(1..1_000);
            let history = History::from_calls([Call::new(0, time - 1..time, "read", 1).returned(1)]).unwrap();
            Anomaly::new(&history, answers.choose(rng).unwrap(), vec![0], "")
        }));
        summary.checks = Vec::from([("linearizability", anomalies), ("consensus", Vec::new())].map(
            |(checker, anomalies)| Analysis {
                checker: checker.into(),
                verdict: Verdict::Invalid,
                anomalies,
                ..Analysis::default()
            },
        ));
        let all = in_order(&Evidence::default(), &summary, "register");
        let case = |it: &Violation| Case {
            signature: it.signature.clone(),
            object: "register".into(),
            ..Case::default()
        };
        let suppressed = all.choose(rng).unwrap();
        let suppression = Suppression::of(&case(suppressed));
        let mut may_be_excused = Vec::<&Violation>::new();
        for it in &all {
            let shares_group = |cause: &Violation| {
                let (own, its) = (&it.site.groups, &cause.site.groups);
                own.is_empty() || its.is_empty() || own.iter().any(|group| its.contains(group))
            };
            let is_caused = may_be_excused.iter().any(|cause| {
                shares_group(cause)
                    && causes::can_cause(causes::kind(&cause.signature), causes::kind(&it.signature))
            });
            let is_excused = suppression.matches(&case(it.follows.map_or(it, |at| &all[at])));
            if is_caused || it.signature == suppressed.signature {
                may_be_excused.push(it);
            } else {
                assert!(!is_excused, "{seed}: `{}` excuses `{}`", suppressed.name, it.name);
            }
        }
    }
}
