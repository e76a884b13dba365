use super::*;
use crate::NodeLog;
use crate::node_record::{Header, Sample};

const MS: u64 = 1_000_000;
/// The load begins one second after 1970.
const ZERO_US: i64 = 1_000_000;

fn reader(faults: &[FaultEvent]) -> LogReader<'static> {
    LogReader::new("n1", ZERO_US..=ZERO_US + 9_000_000, faults)
}

/// The changes of role in these lines, as `MS ROLE TERM`. Each line begins with the seconds of its timestamp.
fn changes(lines: &[&str]) -> Vec<String> {
    let mut reader = reader(&[]);
    lines
        .iter()
        .for_each(|it| reader.note(&format!("1970-01-01T00:00:{it}")));
    Vec::from_iter(reader.finish().filter_map(|it| match it.event {
        Event::Role { role, term } => Some(format!("{} {role} {term}", it.time / MS)),
        _ => None,
    }))
}

#[test]
fn roles_are_read_from_the_logs_of_our_servers_and_of_etcd() {
    for leads in [
        r#"02.5Z  INFO driver: now {"last_index":1,"leader":"n1","role":"leader","term":2}"#,
        r#"02.5Z  INFO driver: now role="leader" term=2 leader=n1 last_index=1"#,
        "02.5Z 8e9e became leader at term 2",
    ] {
        assert_eq!(changes(&[leads]), ["1500 leader 2"]);
    }
    for other in [
        r#"02.5Z asked role="x""#,
        r#"02.5Z {"role":"admin"}"#,
        r#"02.5Z {"role":"#,
        "00.5Z before the load, 8e9e became leader at term 2",
        "02 whole seconds are less exact than polls: 8e9e became leader at term 2",
    ] {
        assert_eq!(changes(&[other]), [""; 0], "{other}");
    }
}

#[test]
fn a_role_in_every_line_is_kept_no_more_often_than_it_is_polled() {
    let lines =
        ["02.00", "02.01", "02.19", "02.21"].map(|at| format!(r#"{at}Z {{"role":"follower","term":2}}"#));
    assert_eq!(
        changes(&lines.each_ref().map(String::as_str)),
        ["1000 follower 2", "1210 follower 2"]
    );
}

#[test]
fn a_line_has_the_time_of_a_stamp_that_can_be_trusted_or_else_of_its_arrival() {
    let value =
        serde_json::json!({"phase": "injected", "effect": {"clocks": [{"node": "n1", "clock": "wall"}]}});
    let jump = [FaultEvent {
        index: 0,
        time: 0,
        f: "clock-jump".into(),
        value: serde_json::from_value(value).unwrap(),
    }];
    for (line, faults, arrived_ms, expected_ms) in [
        ("1970-01-01T00:00:02.5Z won", &[][..], Some(1_540), Some(1_500)),
        ("1970-01-01T00:00:02.5Z won", &[], None, Some(1_500)),
        ("1970-01-01 05:30:02.5 won", &[], None, Some(1_500)),
        ("1970-01-01T00:00:02.5Z won", &jump, Some(4_000), Some(4_000)),
        ("1970-01-01T00:00:02.5Z won", &jump, None, None),
        ("1970-01-01T00:00:02Z won", &[], Some(1_540), Some(1_540)),
        ("1970-01-01T00:00:02Z won", &[], None, None),
        ("1970-01-01T00:00:00.5Z won", &[], Some(300), Some(0)),
        ("won", &[], Some(1_540), Some(1_540)),
        ("won", &[], Some(50), Some(0)),
    ] {
        let mut reader = reader(faults);
        reader.note(line);
        let time = reader.time_of(line, arrived_ms.map(|it: i64| ZERO_US + it * 1_000));
        assert_eq!(time.map(|it| it / MS), expected_ms, "{line} {arrived_ms:?}");
    }
}

fn status(role: &str, term: u64) -> Event {
    Event::Status(Sample {
        role: role.into(),
        term,
        ..Sample::default()
    })
}

fn won(term: u64, is_guess: bool, rewinds: usize) -> Event {
    Event::Elected {
        term,
        line: format!("won term {term}"),
        is_guess,
        rewinds,
        is_timed: true,
    }
}

/// Each event has its time in milliseconds, and its node.
fn timeline(events: impl IntoIterator<Item = (u64, &'static str, Event)>) -> Timeline {
    let mut record = NodeRecord {
        header: Header {
            one_leader_by_status: true,
            ..Header::default()
        },
        entries: Vec::new(),
    };
    record.extend(events.into_iter().map(|(ms, node, event)| Entry {
        time: ms * MS,
        node: node.into(),
        event,
    }));
    Timeline::of(&record)
}

#[test]
fn a_logged_election_is_drawn_unless_its_time_misleads() {
    // n1 follows in term 1 and, from 2 s on, in term 3. These are the times at which it is shown to lead.
    let led = |more: Vec<(u64, &'static str, Event)>| {
        let polls = (1..30).map(|at| (at * 100, "n1", status("follower", if at < 20 { 1 } else { 3 })));
        let timeline = timeline(polls.chain(more));
        let own = timeline.seen_leading().filter(|it| it.1 == "n1");
        Vec::from_iter(own.map(|it| it.0 / MS))
    };
    let own = |ms| (ms, "n1", won(2, false, 0));
    let other = |rewinds| (500, "n2", won(2, false, rewinds));
    assert_eq!(led(vec![own(1_950)]), [1_950]);
    assert!(led(vec![(1_950, "n1", won(2, true, 0))]).is_empty(), "a guess");
    assert!(led(vec![own(0)]).is_empty(), "before the load");
    assert!(led(vec![own(2_550)]).is_empty(), "noticed in a later term");
    assert_eq!(led(vec![own(1_990), (1_950, "n1", status("leader", 2))]), [1_950]);

    // With a second leader of the term, it stands at the last moment at which it can have been.
    assert_eq!(led(vec![own(0), other(0)]), [0]);
    assert_eq!(led(vec![own(2_550), other(0)]), [1_999]);
    assert!(led(vec![own(0), other(1)]).is_empty(), "terms begin anew");
}

#[test]
fn a_node_that_logs_only_its_elections_leads_until_a_status_says_otherwise() {
    let polls = [100, 300, 500].map(|ms| (ms, "n1", status("follower", 1)));
    let told = timeline(polls.into_iter().chain([(250, "n1", won(2, false, 0))]));
    let roles = told
        .samples
        .iter()
        .map(|it| (it.time / MS, it.role.as_deref().unwrap()));
    assert_eq!(
        Vec::from_iter(roles),
        [(100, "follower"), (250, "leader"), (500, "follower")]
    );
    assert!(told.logged.is_empty());
}

#[test]
fn two_nodes_whose_statuses_claim_one_term_are_rivals() {
    let both =
        || [(0, "n1"), (1, "n2"), (200, "n1"), (201, "n2")].map(|(ms, it)| (ms, it, status("leader", 3)));
    assert_eq!(timeline(both()).rival("n2", 3).unwrap(), "n1");
    let rewinding = (100, "n1", Event::Rewinding { kept_until: 0 });
    assert_eq!(
        timeline(both().into_iter().chain([rewinding])).rival("n2", 3),
        None
    );
}

#[test]
fn a_follower_without_a_leader_is_no_candidate() {
    let mut polled = [sample(2, "n1", "candidate", 2), sample(3, "n1", "candidate", 3)];
    catch_up(&mut polled, &[sample(1, "n1", "follower", 2)]);
    assert_eq!(polled.map(|it| it.role.unwrap()), ["follower", "candidate"]);
}

#[test]
fn a_run_without_a_record_has_the_changes_in_its_logs_between_its_answers() {
    let mut run = Run {
        metrics: [0, 4_000 * MS].map(|time| sample(time, "n1", "", 0)).into(),
        logs: vec![NodeLog {
            node: "n1".into(),
            lines: vec![r#"1970-01-01T00:00:02.000Z now {"role":"leader","term":2,"leader":"n1"}"#.into()],
            cut: false,
        }],
        ..Run::default()
    };
    let count = Timeline::of_run(&run).samples.len();
    assert_eq!(count, 2, "whose clock the stamps are of is not known");
    run.summary.time_zero_us = Some(0);
    let told = Timeline::of_run(&run);
    let roles = Vec::from_iter(told.samples.iter().map(|it| it.role.as_deref()));
    assert_eq!(roles, [None, Some("leader"), None]);
    assert!(told.logged.contains("n1"));
}

#[test]
fn faults_take_only_the_highest_term_for_the_leader() {
    let status = |role: &str, term| Status {
        role: role.into(),
        term,
        ..Status::default()
    };
    let roles = present_roles(&[
        ("n1", &status("leader", 2)),
        ("n2", &status("leader", 3)),
        ("n3", &status("candidate", 4)),
        ("n4", &status("", 0)),
    ]);
    assert_eq!(
        Vec::from_iter(roles.values()),
        ["deposed leader", "leader", "candidate"]
    );
}
