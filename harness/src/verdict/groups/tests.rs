use std::path::Path;

use super::known::{self, Mark};
use super::need::Needs;
use super::show::Listing;
use super::{Case, Group, Shrank};

pub(crate) fn needs(listed: &str) -> Needs {
    listed
        .split_terminator(", ")
        .map(|it| it.to_owned().into())
        .collect()
}

pub(crate) fn case(anomaly: &str, needed: &str) -> Case {
    Case {
        symptom: "Order".into(),
        is_telling: false,
        anomalies: vec![anomaly.into()],
        object: "register".into(),
        needs: needs(needed),
        or_needs: Default::default(),
        shrank: Shrank::Fully,
        known: None,
        count: 1,
        first_seen: "2026-12-01T02:00:00Z".into(),
        first: 1,
        last: 1,
        workload: "register".into(),
        story: "It was lost.".into(),
        steps: Vec::new(),
        run: "runs/a".into(),
        plan: "case-1.toml".into(),
    }
}

/// A broken promise that there was no time to shrink.
pub(crate) fn unsettled(anomaly: &str, needed: &str) -> Case {
    Case {
        symptom: anomaly.into(),
        is_telling: true,
        shrank: Shrank::Partly,
        ..case(anomaly, needed)
    }
}

fn read(text: &str) -> anyhow::Result<Vec<Mark>> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    known::read(file.path())
}

/// The marks that a hunt prints for these cases, as they are read back.
pub(crate) fn marks_of(cases: &[Case]) -> Vec<Mark> {
    read(&known::lines(&Vec::from_iter(cases))).unwrap()
}

#[test]
fn a_mark_covers_its_own_case_and_nothing_that_differs() {
    let own = || {
        case(
            "lost write",
            "clear(), lz4=0, large values, restart, fault.restart, at #.log",
        )
    };
    let marks = marks_of(&[own()]);
    assert!(known::note(&marks, &own()).is_some());
    let changes: [fn(&mut Case); 6] = [
        |it| it.anomalies = vec!["stale read".into()],
        |it| it.anomalies.push("stale read".into()),
        |it| it.object = "set".into(),
        |it| drop(it.needs.pop_first()),
        |it| it.needs.extend(needs("pause")),
        |it| it.shrank = Shrank::NotRepeated,
    ];
    for change in changes {
        let mut other = own();
        change(&mut other);
        assert_eq!(known::note(&marks, &other), None, "{other:?}");
    }
}

#[test]
fn a_broken_promise_is_one_group_with_one_mark_whatever_faults_its_episodes_had() {
    let mut cases = Vec::from(["kill", "delay, reset", "pause"].map(|it| unsettled("deposit lost", it)));
    cases.push(unsettled("order lost", "kill"));
    let mut marks = marks_of(&cases);
    assert_eq!((Group::all(&cases).len(), marks.len()), (2, 2));

    let next = unsettled("order lost", "partition");
    assert!(known::note(&marks, &next).is_some());
    assert_eq!(known::note(&marks, &unsettled("order twice", "kill")), None);
    marks[1].unsettled = false;
    assert_eq!(known::note(&marks, &next), None);

    // Many bugs lose a write.
    cases[0].is_telling = false;
    assert!(!marks_of(&cases)[0].unsettled);
}

#[test]
fn the_mark_of_a_stale_read_has_the_general_name_too() {
    let marks = marks_of(&[case("stale read", "pause")]);
    assert_eq!(marks[0].anomalies, ["stale read", "not linearizable"]);
}

#[test]
fn marks_are_read_as_windows_saves_them_and_a_slip_is_refused_with_its_line() {
    let text = known::lines(&[&case("lost write", "kill")]);
    let saved = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    assert_eq!(read(&saved).unwrap(), read(&text).unwrap());
    let refused = format!("{:#}", read(&text.replace("needs", "need")).unwrap_err());
    assert!(refused.contains("line 4"), "{refused}");
    for (target, file) in [
        ("a.b/kv.toml:fast", "a.b/kv.known.toml"),
        ("etcd:leased", "etcd.known.toml"),
    ] {
        assert_eq!(known::file(target), Path::new(file));
    }
}

#[test]
fn cases_are_one_group_only_if_their_needs_fit() {
    let joins = |lead: &str, needed: &str, change: fn(&mut Case)| {
        let mut other = case("stale read", needed);
        other.run = "runs/b".into();
        change(&mut other);
        Group::all(&[other, case("lost write", lead)]).len() == 1
    };
    assert!(joins("kill, at a", "kill, at b", |_| {}));
    assert!(joins("kill", "kill", |it| it.object = "set".into()));
    assert!(joins("kill", "power-cut, pause", |it| it.shrank = Shrank::Partly));
    assert!(!joins("kill", "power-cut", |_| {}));
    assert!(!joins("kill", "kill, at a", |_| {}));
    assert!(!joins("", "", |it| it.object = "set".into()));
    assert!(!joins("kill", "kill", |it| it.symptom = "Invented".into()));
    assert!(!joins("kill, at a", "kill, at b", |it| it.known = Some(String::new())));
}

#[test]
fn violations_that_do_not_repeat_keep_what_their_runs_share() {
    let mut cases = Vec::new();
    for had in ["power-cut, pause", "kill, delay", "partition"] {
        let shrank = Shrank::NotRepeated;
        Case {
            shrank,
            ..case("lost write", had)
        }
        .add_to(&mut cases);
    }
    let left = Vec::from_iter(cases.into_iter().map(|it| (it.needs, it.count)));
    assert_eq!(left, [(needs("kill"), 2), (needs("partition"), 1)]);
}

#[test]
fn what_the_system_has_said_stays_text() {
    let said = "<script>\u{1b}[2J";
    let case = Case {
        story: said.into(),
        steps: vec![said.into()],
        ..case(said, said)
    };
    let listing = Listing {
        cases: vec![case],
        directory: Path::new("hunt"),
        marks: "kv.known.toml".into(),
        noun: "episode",
        before: 0,
    };
    assert!(listing.text().contains("<script>") && !listing.text().contains('\u{1b}'));
    assert!(listing.html().0.contains("&lt;script&gt;") && !listing.html().0.contains("<script>"));
}
