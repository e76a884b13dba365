//! What is demanded of made-up clusters of three nodes.

use partita_targets::Request;

use super::*;

const TIMEOUT: u64 = 1_000;

struct Cluster {
    record: ServiceRecord,
    now: u64,
}

fn op(f: &'static str, value: &str) -> Op {
    Op::new(f, "k".into(), Value::from_json(value).unwrap())
}

impl Cluster {
    fn new(is_eventual: bool) -> Cluster {
        let nodes = ["n1", "n2", "n3"].map(String::from);
        let record = ServiceRecord::new(&nodes, 3, TIMEOUT, is_eventual);
        Cluster { record, now: 0 }
    }

    /// Asks each node so often. It **s**erves, sends the client **e**lsewhere, **r**efuses, says **i**nfo, **h**angs, or
    /// finds an**o**ther value.
    fn ask(&mut self, op: &Op, times: u32, responses: &str) {
        let request = Request {
            f: op.f,
            key: None,
            value: &op.value,
        };
        for (home, response) in (0..times).flat_map(|_| responses.chars().enumerate()) {
            let completion = &match response {
                's' => Completion::ok(Value::Null),
                'e' => Completion {
                    node: Some("other".into()),
                    ..Completion::ok(Value::Null)
                },
                'r' | 'h' => Completion::refused(request, "no"),
                'o' => Completion::not_applied(request, Value::Null),
                _ => Completion::unknown(request, "perhaps"),
            };
            let began = self.now;
            self.now += if response == 'h' { TIMEOUT } else { 1 };
            self.record.note(&Ended {
                op,
                completion,
                worker: home,
                home,
                began,
                ended: self.now,
            });
        }
    }

    fn fault(&mut self, links: &[&str]) {
        for phase in ["planned", "injected", "healed"] {
            let fault = serde_json::from_value(serde_json::json!({"phase": phase, "links": links}));
            self.record.note_fault(&fault.unwrap(), self.now);
        }
    }

    fn failures(&self) -> String {
        let failures = self.record.open_failures();
        assert_eq!(failures.is_empty(), self.record.is_restored());
        Vec::from_iter(failures.into_iter().map(|it| it.what)).join("; ")
    }
}

#[test]
fn each_node_must_respond_as_well_as_all_did_before() {
    let (n2, all) = ("n2 has served no `write`", "n1, n2, n3 have served no `write`");
    for (before, after, expected) in [
        ("sss", "sss", ""),
        ("sss", "ses", ""),
        ("sss", "srs", n2),
        ("sss", "shs", n2),
        ("sss", "rrr", all),
        // The leadership moves.
        ("rsr", "srr", ""),
        ("ese", "srr", ""),
        ("isi", "sii", ""),
        ("hsh", "shh", ""),
        ("srr rsr rrs", "srr", ""),
        ("rsr", "shr", n2),
        ("rsr", "sir", n2),
        ("ees", "shr", n2),
        ("rsr", "rrr", all),
        // It never worked.
        ("rrr", "hhh", ""),
        ("shs", "shs", ""),
    ] {
        let (mut cluster, write) = (Cluster::new(false), op("write", "1"));
        before
            .split(' ')
            .for_each(|before| cluster.ask(&write, 30, before));
        cluster.fault(&[]);
        cluster.record.end_load(true);
        cluster.ask(&write, 30, after);
        assert_eq!(cluster.failures(), expected, "{before} then {after}");
    }
}

#[test]
fn one_function_does_not_stand_in_for_another() {
    for (works, fails, expected) in [
        (op("dequeue", "null"), op("enqueue", "1"), "`enqueue`"),
        (
            op("poll", r#"[["poll"]]"#),
            op("send", r#"[["send","0",1]]"#),
            "`send`",
        ),
        (
            op("txn", r#"[["r",1,null]]"#),
            op("txn", r#"[["r",1,null],["w",1,1]]"#),
            "`txn` that writes",
        ),
    ] {
        let mut cluster = Cluster::new(false);
        cluster.ask(&works, 5, "sss");
        cluster.ask(&fails, 5, "sss");
        cluster.fault(&[]);
        cluster.record.end_load(true);
        for _ in 0..200 {
            cluster.ask(&works, 1, "sss");
            cluster.ask(&fails, 1, "rrr");
        }
        assert_eq!(
            cluster.failures(),
            format!("n1, n2, n3 have served no {expected}")
        );
    }
}

#[test]
fn a_key_in_use_must_take_a_write_though_the_load_ended_with_the_fault() {
    let (mut cluster, good) = (Cluster::new(false), op("write", "1"));
    let bad = Op::new("write", "bad".into(), Value::Null);
    cluster.ask(&bad, 2, "sss");
    cluster.ask(&good, 2, "sss");
    cluster.fault(&[]);
    cluster.record.end_load(true);
    assert_eq!(cluster.record.key_for("write"), None);
    cluster.ask(&good, 1, "sss");
    assert_eq!(cluster.record.key_for("write"), bad.key);
    cluster.ask(&bad, 5, "rrr");
    assert_eq!(cluster.failures(), "n1, n2, n3 have served no `write` of key bad");
}

#[test]
fn quick_reads_do_not_excuse_a_write_that_has_not_ended() {
    let mut cluster = Cluster::new(false);
    cluster.ask(&op("write", "1"), 30, "hhs");
    cluster.fault(&[]);
    cluster.record.end_load(true);
    cluster.ask(&op("read", "null"), 1_000, "ss");
    assert!(!cluster.record.is_restored());
}

#[test]
fn what_the_state_forbids_or_what_hardly_ever_worked_is_no_failure() {
    let (mut cluster, acquire, cas) = (Cluster::new(false), op("acquire", "null"), op("cas", "[1,2]"));
    cluster.ask(&acquire, 30, "sss");
    cluster.ask(&cas, 2, "sss");
    cluster.ask(&cas, 30, "iii");
    cluster.fault(&[]);
    cluster.record.end_load(true);
    cluster.ask(&acquire, 200, "ooo");
    cluster.ask(&cas, 30, "iii");
    assert_eq!(cluster.failures(), "");
}

#[test]
fn the_load_goes_on_only_for_what_its_end_has_not_shown() {
    for (is_eventual, links, end, is_shown) in [
        (false, &[][..], "sss", true),
        (false, &[], "sss srs", false),
        (false, &[], "ses", false),
        (false, &["n1>n2"], "", false),
        (true, &["n1>n2"], "", true),
        (true, &[], "", false),
    ] {
        let (mut cluster, add) = (Cluster::new(is_eventual), op("add", "1"));
        cluster.ask(&add, 5, "sss");
        cluster.fault(links);
        end.split(' ').for_each(|end| cluster.ask(&add, 1, end));
        cluster.record.end_load(true);
        assert_eq!(
            cluster.record.is_restored(),
            is_shown,
            "{is_eventual} {links:?} {end}"
        );
    }
}

#[test]
fn data_is_denied_only_by_all_nodes_for_a_while_and_without_a_success() {
    let (mut cluster, write) = (Cluster::new(false), op("write", "1"));
    cluster.ask(&write, 30, "sss");
    cluster.fault(&[]);
    cluster.record.end_load(false);
    cluster.record.watch_for(&["no"]);
    let mut is_denied = |times, responses| {
        cluster.ask(&write, times, responses);
        cluster.record.denial(30).is_some()
    };
    assert!(!is_denied(20, "rrs"), "nodes that were replaced");
    assert!(!is_denied(5, "rrr"), "nodes that still load their data");
    assert!(!is_denied(1, "sss"));
    assert!(!is_denied(20, "rri"), "a node that may have it");
    assert!(is_denied(11, "rrr"));
}

#[test]
fn the_refusal_of_writes_comes_before_that_of_reads_however_rare_it_is() {
    let mut cluster = Cluster::new(false);
    cluster.record.end_load(false);
    cluster.ask(&op("read", "null"), 9, "rrs");
    cluster.ask(&op("write", "1"), 1, "sis");
    let refusal = |nodes: &[&str]| {
        cluster
            .record
            .refusal(&Vec::from_iter(nodes.iter().map(|&it| it.into())))
    };
    assert_eq!(
        [refusal(&[]), refusal(&["n1"]), refusal(&["n3"])],
        [Some("perhaps".into()), Some("no".into()), None]
    );
}

#[test]
fn a_failure_does_not_deny_a_success_that_came_late() {
    let (mut cluster, write) = (Cluster::new(false), op("write", "1"));
    cluster.ask(&write, 30, "sss");
    cluster.fault(&[]);
    cluster.ask(&write, 3, "hhh");
    let began = cluster.now - TIMEOUT;
    cluster.record.note_late_success(&write, 2, began);
    cluster.record.end_load(false);
    cluster.ask(&write, 3, "hhh");
    assert_eq!(cluster.record.open_failures()[0].since, Some(began));
}
