mod sample_cases;

use std::path::Path;

use partita_stored_run::Site;

use self::sample_cases::{case, listed, read, suppressions_of, trigger};
use super::known::{self, Suppression};
use super::signature::Signature;
use super::words::news;
use super::{Case, Shrank, end_night};

fn test_case(needed: &str, shrank: Shrank) -> Case {
    Case {
        steps: vec!["reopen()".into()],
        shrank,
        ..case("lost write", needed)
    }
}

#[test]
fn a_trigger_may_name_the_role_of_a_victim_and_few_voters() {
    let had = Case {
        circumstances: trigger("power-cut:leader, pause:follower, voters<=2"),
        ..case("lost write", "power-cut, pause")
    };
    for (need, matches) in [
        ("restart:leader", true),
        ("kill:follower", false),
        ("pause:leader", false),
        ("voters<=2", true),
        ("voters<=1", false),
    ] {
        let known = read(&format!("[[known]]\nneeds = ['{need}']")).unwrap();
        assert_eq!(known[0].matches(&had), matches, "{need}");
        assert_eq!(known[0].fields(), [format!("needs = [\"{need}\"]")]);
    }
}

#[test]
fn a_crash_that_was_stored_with_the_values_of_its_message_is_still_the_same() {
    let crash = |message: &str| Case {
        signature: Signature {
            check: "processes".into(),
            message: message.into(),
            functions: vec!["apply".into()],
            ..Signature::default()
        },
        ..case("crash", "")
    };
    let stored = [crash("logs differ: [#, #]")];
    for (message, is_same) in [("logs differ: [#]", true), ("terms differ: [#]", false)] {
        assert_eq!(suppressions_of(&stored)[0].matches(&crash(message)), is_same);
        assert_eq!(crash(message).among(&stored).is_some(), is_same);
    }
}

#[test]
fn the_suppression_of_a_race_goes_by_its_signature_whatever_shrinking_leaves() {
    let suppressions = suppressions_of(&[case("lost write", "kill")]);
    for shrank in [Shrank::Fully, Shrank::Partly, Shrank::NotRepeated] {
        assert!(suppressions[0].matches(&Case {
            shrank,
            ..case("stale read", "pause")
        }));
    }
    let changes: [fn(&mut Case); 3] = [
        |it| it.signature.check = "replicas".into(),
        |it| it.signature.family = "invented".into(),
        |it| it.object = "set".into(),
    ];
    for change in changes {
        let mut other = case("lost write", "kill");
        change(&mut other);
        assert!(!suppressions[0].matches(&other), "{other:?}");
    }
}

#[test]
fn a_suppression_matches_although_its_secrets_were_masked() {
    let with = |message: &str, needed| {
        let mut case = test_case(needed, Shrank::Fully);
        case.signature.message = message.into();
        case
    };
    let printed = Suppression::of(&with("no login with ***", "token=*******"));
    for (message, needed, fits) in [
        ("no login with ***", "token=Made1Up", true),
        ("no login with #", "token=Made1Up", true),
        ("no login with anybody", "token=Made1Up", false),
        ("no login with ***", "mode=Made1Up", false),
    ] {
        assert_eq!(
            printed.matches(&with(message, needed)),
            fits,
            "{message}, {needed}"
        );
    }
}

#[test]
fn a_trigger_must_equal_a_proved_one_and_be_part_of_any_other() {
    let suppressions = suppressions_of(&[test_case("clear(), kill", Shrank::Fully)]);
    for (needed, shrank, fits) in [
        ("clear(), kill", Shrank::Fully, true),
        ("clear(), power-cut", Shrank::Fully, false),
        ("clear(), load(), power-cut", Shrank::Partly, true),
        ("kill", Shrank::Partly, false),
    ] {
        assert_eq!(
            suppressions[0].matches(&test_case(needed, shrank)),
            fits,
            "{needed}"
        );
    }
}

#[test]
fn suppressions_and_cases_of_earlier_versions_still_match() {
    let old = "[[known]]\nanomalies = ['lost write']\nobject = 'register'\nneeds = ['kill']\n";
    let fits = |more, name, needed| read(&format!("{old}{more}")).unwrap()[0].matches(&case(name, needed));
    assert!(
        fits("", "lost write", "kill")
            && fits("unrepeated = true", "lost write", "kill, pause")
            && fits("unsettled = true", "lost write", "pause")
    );
    assert!(!fits("", "lost write", "pause") && !fits("", "phantom item", "kill"));
    let stored = [Case {
        signature: Signature::default(),
        ..case("lost write", "kill")
    }];
    assert_eq!(
        ["lost write", "phantom item"].map(|it| case(it, "").among(&stored)),
        [Some(0), None]
    );
}

#[test]
fn a_suppression_that_can_not_match_is_pointed_out_and_one_that_matches_all_is_refused() {
    for (field, flaw) in [
        ("needs = ['powercut']", "no fault `powercut`"),
        ("anomalies = ['Stale Read']", "spelt `stale read`"),
        ("family = 'stale read'", "is `stale`"),
        ("check = 'crash'", "check `crash`"),
    ] {
        let suppressions = read(&format!("[[known]]\n{field}")).unwrap();
        assert!(suppressions[0].flaw(|_| false).unwrap().contains(flaw));
        assert_eq!(known::blind_spots(&suppressions), None);
    }
    for all in [
        "note = 'soon'",
        "needs = []",
        "unrepeated = true",
        "needs = ['kill']\nunsettled = true",
    ] {
        assert!(read(&format!("[[known]]\n{all}")).is_err(), "{all}");
    }
}

#[test]
fn suppressions_are_read_as_windows_saves_them_and_a_slip_is_refused_with_its_line() {
    let text = Suppression::of(&case("lost write", "kill")).table();
    let saved = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    assert_eq!(read(&saved).unwrap(), read(&text).unwrap());
    let refused = format!("{:#}", read(&text.replace("object", "objet")).unwrap_err());
    assert!(refused.contains("line 4"), "{refused}");
    for (target, file) in [
        ("a.b/kv.toml:fast", "a.b/kv.known.toml"),
        ("etcd:leased", "etcd.known.toml"),
    ] {
        assert_eq!(known::file(target), Path::new(file));
    }
}

#[test]
fn a_case_has_a_history() {
    let mut cases = Vec::new();
    for history in ["new", "ongoing", "not seen", "back again", "ongoing"] {
        if history != "not seen" {
            case("lost write", "kill").add_to(&mut cases);
        }
        assert_eq!(
            (cases.len(), &*cases[0].status(), cases[0].fails()),
            (1, history, history != "not seen")
        );
        end_night(&mut cases);
    }
}

#[test]
fn a_suppression_says_so_if_it_hides_a_whole_class_of_bugs() {
    for (fields, hidden) in [
        (
            "check = 'max-outage'",
            Some("violation of the check `max-outage`"),
        ),
        (
            "family = 'lost-or-stale'\nobject = 'list'",
            Some("lost write and stale read on `list`"),
        ),
        (
            "message = 'signal: 11 (SIGSEGV)'",
            Some("crash that shows only `signal: 11 (SIGSEGV)`"),
        ),
        ("check = 'max-outage'\nneeds = ['pause']", None),
        ("check = 'processes'\nmessage = 'the log has a gap'", None),
    ] {
        let suppressions = read(&format!("[[known]]\n{fields}")).unwrap();
        assert_eq!(
            known::blind_spots(&suppressions),
            hidden.map(|it| format!("suppressions hide every {it}"))
        );
        assert_eq!(
            suppressions[0].table().contains("# This hides every"),
            hidden.is_some()
        );
    }
}

#[test]
fn a_later_night_keeps_the_name_and_the_trigger_of_a_finding() {
    let mut cases = vec![case("stale read", "kill")];
    let first = cases[0].headline("register");
    end_night(&mut cases);
    cases[0].plan.clear();
    let again = Case {
        shrank: Shrank::Partly,
        ..case("lost write", "kill, partition")
    };
    again.add_to(&mut cases);
    assert_eq!((cases[0].headline("register"), cases[0].count), (first, 2));
    assert_eq!(listed(&cases[0].trigger), "kill");
}

#[test]
fn a_suppression_of_a_crash_matches_only_its_top_functions() {
    let suppressions = read("[[known]]\nfunctions = ['commit']").unwrap();
    for (functions, is_known) in [(["commit", "step"], true), (["step", "commit"], false)] {
        let mut crash = Case::default();
        crash.signature.functions = functions.map(String::from).into();
        assert_eq!(
            known::note(&suppressions, &crash).is_some(),
            is_known,
            "{functions:?}"
        );
    }
}

#[test]
fn a_finding_that_was_not_shrunk_keeps_the_values_that_all_its_runs_had() {
    let mut cases = Vec::new();
    for values in [
        "batch=0, joint=1, pre_vote=1",
        "batch=0, pre_vote=1",
        "batch=0, joint=1",
    ] {
        Case {
            shrank: Shrank::Partly,
            ..case("lost write", values)
        }
        .add_to(&mut cases);
    }
    assert!(
        cases.len() == 1
            && cases[0]
                .headline("register")
                .ends_with("needs no fault; its run had the setting batch=0")
    );
}

#[test]
fn a_headline_says_what_kind_of_thing_each_need_is() {
    for (needed, told) in [
        (
            "cas(), delay, reject",
            "the faults delay and reject, and calls of cas()",
        ),
        ("power-cut, at #.log", "the fault power-cut at #.log"),
        ("kill, at *", "the fault kill at a call to the disk"),
        (
            "form.delete, a=1, b=2, large values",
            "the template form.delete; the settings a=1 and b=2; and large values",
        ),
    ] {
        let headline = case("lost write", needed).headline("register");
        assert!(
            headline.ends_with(&format!(": triggered by {told}")),
            "{headline}"
        );
    }
}

#[test]
fn a_shrunk_finding_that_has_no_needs_left_says_so() {
    let headline = test_case("", Shrank::Partly).headline("register");
    assert!(headline.ends_with(": needs no fault"), "{headline}");
}

#[test]
fn the_news_tell_new_findings_from_ongoing_ones() {
    let mut cases = vec![case("lost write", "kill")];
    assert_eq!(news(&cases).unwrap(), "1 new finding");
    end_night(&mut cases);
    assert_eq!(news(&cases), None);
    // As in a shard, which counts from zero.
    cases[0].count = 0;
    case("lost write", "kill").add_to(&mut cases);
    assert_eq!(news(&cases).unwrap(), "no new finding, 1 ongoing");
    let [new, mut known, mut back] = [(); 3].map(|()| case("stale read", ""));
    (known.known, back.count, back.absent_for) = (Some(String::new()), 2, 1);
    cases.extend([new, known, back]);
    assert_eq!(news(&cases).unwrap(), "1 new finding, 1 back again, 1 ongoing");
}

/// A wrong vote at this second, and a stale read one second later if it `does_harm`.
fn wrong_vote(second: u64, does_harm: bool) -> Case {
    let at = |second: u64| Site::new(Some(second * 1_000_000_000), ["n1"]);
    let harm = Case {
        site: at(second + 1),
        ..case("stale read", "kill")
    };
    let mut vote = case("vote-up-to-date", "kill");
    (vote.signature.check, vote.site) = ("consensus".into(), at(second));
    vote.story = format!("The vote at second {second}.");
    vote.followed.extend(does_harm.then_some(harm));
    vote
}

#[test]
fn a_finding_speaks_of_one_run_and_lists_what_others_showed_apart() {
    let mut repeated = vec![wrong_vote(1, false)];
    wrong_vote(5, true).add_to(&mut repeated);
    let mut shrunk = wrong_vote(5, true);
    shrunk.tell_of(wrong_vote(1, false));
    for it in [repeated.remove(0), shrunk] {
        assert!(
            !it.headline("register").contains("stale read"),
            "{}",
            it.headline("register")
        );
        assert_eq!((&*it.story, it.followed[0].recent), ("The vote at second 1.", 1));
        assert_eq!(
            it.consequences(),
            [
                "1.000 s: vote-up-to-date (n1)",
                "in other runs, it was followed by: stale read"
            ]
        );
    }
}

#[test]
fn harm_in_the_shrunk_run_is_told_but_not_counted() {
    let (mut found, mut shrunk) = (wrong_vote(5, false), wrong_vote(1, true));
    (shrunk.followed[0].count, shrunk.followed[0].recent) = (0, 0);
    found.tell_of(shrunk);
    assert!(
        found
            .headline("register")
            .starts_with("vote-up-to-date, then stale read")
    );
    assert_eq!(found.followed[0].recent, 0);
    found.add_followed(&wrong_vote(7, true).followed);
    assert_eq!(found.followed[0].recent, 1);
    assert_eq!(found.consequences()[1..], ["then 2.000 s: stale read (n1)"]);
}
