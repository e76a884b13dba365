//! Feeds commands to a host whose node does what the keys of its requests say.

use super::serve;
use crate::{Answer, Call, Input, Io, Node, RequestId, Status};

struct Puppet(Io);

impl Puppet {
    fn obey(&self, order: &str, value: Vec<u8>) {
        let io = &self.0;
        match order.split_once(':').unwrap_or((order, "")) {
            ("append", file) => drop(io.append(file, value)),
            ("replace", file) => drop(io.replace(file, vec![value])),
            ("sync", file) => io.wait_for(io.append(file, value)),
            ("send", _) => io.send(2, "Note", value),
            ("once", _) => io.send_once(2, "Note", value),
            ("order", _) => io.keep_order(),
            ("trace", _) => io.trace("commit", r#""last":1"#),
            ("random", _) => io.log(io.random()),
            ("assert", point) => io.always(!io.fails(point), "nothing fails"),
            ("exit", _) => io.exit(),
            _ => panic!("the puppet can't {order}"),
        }
    }
}

impl Node for Puppet {
    const COMMANDS: &[&str] = &["snapshot"];

    fn start(io: Io) -> Self {
        Self(io)
    }

    fn step(&mut self, inputs: Vec<Input>) {
        for input in inputs {
            match input {
                Input::Request(_, Call::Append { key, value }) => {
                    key.split(',')
                        .for_each(|order| self.obey(order, value.clone().into()));
                }
                Input::Request(request, Call::Read { key }) => {
                    let records = String::from_utf8(self.0.records(&key).join(&b',')).unwrap();
                    self.0.answer(request, Answer::List(format!("[{records}]")));
                }
                Input::Message { bytes, .. } => self.0.log(str::from_utf8(&bytes).unwrap()),
                other => self.0.log(format_args!("{other:?}")),
            }
        }
    }

    fn act(&mut self, action: &str, other: u64) -> Answer {
        Answer::fail(format_args!("{action} with {other}"))
    }

    fn change(&mut self, request: RequestId, changes: Vec<Call>) {
        self.0.answer(request, Answer::fail(format_args!("{changes:?}")));
    }

    fn status(&self) -> Status {
        Status {
            voters: self.0.founders().to_vec(),
            ..Status::default()
        }
    }
}

const BEGIN: &str = r#"begin {"seed":7,"voters":2,"election":5,"heartbeat":1,"logs":true,"variables":{}}"#;

fn output(commands: &str) -> (String, crate::Result<()>) {
    let mut output = Vec::new();
    let result = serve::<Puppet>(commands.as_bytes(), &mut output);
    (String::from_utf8(output).unwrap(), result)
}

/// The effects of these commands on two started nodes, without the statuses. Both have `; ` between their lines.
fn effects(commands: &str) -> String {
    let (output, _) = output(&format!(
        "{BEGIN}\nstart 1\nstart 2\n{}",
        commands.replace("; ", "\n")
    ));
    let effects: Vec<_> = output
        .lines()
        .skip(1)
        .filter(|it| !it.starts_with("status"))
        .collect();
    effects.join("; ")
}

#[test]
fn a_host_greets_and_reports_each_new_status() {
    let (output, result) = output(&format!("{BEGIN}\ntime 0\nstart 1\nstart 3\ntick 1\nflush\n"));
    let expected =
        "host 1 tick snapshot\nstatus 1 follower 0 0 1,2 -\nstatus 3 follower 0 0 - -\nlog 1 Tick\ndone\n";
    assert_eq!(output, expected);
    assert!(result.is_ok());
}

#[test]
fn writes_are_ordered_only_within_a_file() {
    assert_eq!(
        effects("append 1 1 append:a,append:a,append:b 5; flush; stored 3; stored 1"),
        "store 1 1; store 1 3; done; log 1 Stored(WriteId(3)); store 1 2; log 1 Stored(WriteId(1))"
    );
}

#[test]
fn a_wait_holds_back_later_effects_and_inputs() {
    assert_eq!(
        effects("append 1 1 send,sync:a,trace,append:b,send 5; tick 1; tick 2; flush; stored 1"),
        "send 1 2 1 Note; store 1 1; log 2 Tick; done; {\"n\":1,\"e\":\"commit\",\"last\":1}; store 1 2; \
         send 1 2 2 Note; log 1 Tick; log 1 Stored(WriteId(1))"
    );
}

#[test]
fn a_crash_keeps_only_the_listed_writes_and_no_held_effect() {
    assert_eq!(
        effects("append 1 1 append:a,append:a,sync:b,send 5; crash 1 1; start 1; read 1 2 a; read 1 3 b"),
        "store 1 1; store 1 3; answer 2 ok [5]; answer 3 ok []"
    );
}

#[test]
fn a_kill_leaves_a_write_readable_and_only_a_sync_of_its_file_makes_it_durable() {
    let killed =
        "append 1 1 append:a,append:b 5; kill 1; start 1; read 1 2 a; append 1 3 append:b 6; stored 3";
    assert_eq!(
        effects(&format!("{killed}; crash 1; start 1; read 1 4 a; read 1 5 b")),
        "store 1 1; store 1 2; answer 2 ok [5]; store 1 3; log 1 Stored(WriteId(1)); answer 4 ok []; answer 5 ok [5,6]"
    );
}

#[test]
fn actions_and_changes_wait_for_a_write_and_a_failure_point_is_armed_at_one_node() {
    assert_eq!(
        effects("append 1 1 sync:a 5; act 1 2 poke 2; change 1 3 voter 3 remove 2; flush; stored 1"),
        "store 1 1; done; answer 2 fail poke with 2; answer 3 fail [Voter(3), Remove(2)]; log 1 Stored(WriteId(1))"
    );
    assert_eq!(
        effects(
            "arm 1 jam; append 2 1 assert:jam 0; append 1 2 assert:jam 0; disarm 1 jam; append 1 3 assert:jam 0"
        ),
        "reached 1 jam; assertion 1 nothing fails"
    );
}

#[test]
fn a_replacement_drops_the_earlier_records() {
    let effects =
        effects("append 1 1 append:a 5; append 1 2 replace:a 6; stored 1; crash 1 2; start 1; read 1 3 a");
    assert!(effects.ends_with("answer 3 ok [6]"), "{effects}");
}

#[test]
fn a_new_run_has_empty_disks() {
    let effects = effects(&format!(
        "append 1 1 append:a 5; stored 1; {BEGIN}; start 1; read 1 2 a"
    ));
    assert!(effects.ends_with("answer 2 ok []"), "{effects}");
}

#[test]
fn a_message_comes_twice_unless_it_was_sent_once() {
    assert_eq!(
        effects("append 1 1 send 5; append 1 2 once 6; deliver 1; deliver 2; deliver 2; deliver 1"),
        "send 1 2 1 Note; send 1 2 2 Note; log 2 5; log 2 6; log 2 5"
    );
}

#[test]
fn both_ends_learn_of_a_gap_and_a_node_that_keeps_order_gets_no_late_message() {
    assert_eq!(
        effects("append 2 1 order 0; append 1 2 send 5; append 1 3 send 6; deliver 2; deliver 1"),
        "send 1 2 1 Note; send 1 2 2 Note; log 1 Reconnected(2); log 2 Reconnected(1); log 2 6"
    );
}

#[test]
fn random_numbers_repeat_with_the_seed_but_not_after_a_restart() {
    let commands = "append 1 1 random 0; crash 1; start 1; append 1 2 random 0";
    let first_run = effects(commands);
    assert_eq!(effects(commands), first_run);
    let (before, after) = first_run.split_once("; ").unwrap();
    assert_ne!(before, after);
}

#[test]
fn a_node_is_silent_after_its_exit() {
    assert_eq!(effects("append 1 1 exit,send 0; tick 1"), "exit 1");
}

#[test]
fn a_panic_ends_the_host_after_the_trace_so_far() {
    assert_eq!(
        effects("append 2 1 sync:a,trace,fly 0; flush"),
        r#"{"n":2,"e":"commit","last":1}; panic 2"#
    );
}

#[test]
fn an_error_quotes_its_command() {
    let error = output(&format!("{BEGIN}\nstored 4\n")).1.unwrap_err();
    assert_eq!(error.to_string(), "`stored 4`: no such write is pending");
}

#[test]
fn each_run_has_its_own_disks_and_messages() {
    let commands = format!(
        "append 1 1 sync:a,send 7; run 3; {BEGIN}; start 1; append 1 1 send 8; run 0; stored 1; deliver 1; run 3; read 1 2 a"
    );
    assert_eq!(
        effects(&commands),
        "store 1 1; send 1 2 1 Note; send 1 2 1 Note; log 1 Stored(WriteId(1)); log 2 7; answer 2 ok []"
    );
}

#[test]
fn a_replay_fails_only_if_all_of_its_transcript_comes_again() {
    let (started, _) = output(&format!("{BEGIN}\nstart 1\n"));
    let (_, status) = started.split_once('\n').unwrap();
    let whole = format!(
        "# A comment\n> {BEGIN}\n> start 1\n> append 1 1 random,send 7\n> flush\n< {status}< log 1 any\n< send 1 2 1 Note\n< done\n! it is lost\n"
    );
    let path = std::env::temp_dir().join(format!("partita-transcript-{}", std::process::id()));
    for (old, new, failure) in [
        ("", "", Some("this finding remains: it is lost")),
        ("\n", "\r\n", Some("this finding remains: it is lost")),
        ("send 1 2", "send 1 3", None),
        ("< done\n", "", None),
        ("! it is lost", "", None),
        ("random,send", "fly", Some(":4: a node has panicked")),
        ("> begin", "begin", Some("is no transcript")),
    ] {
        std::fs::write(&path, whole.replace(old, new)).unwrap();
        let panic = std::panic::catch_unwind(|| crate::replay::<Puppet>(&path)).err();
        let said = panic.map(|it| *it.downcast::<String>().unwrap());
        let is_right = said
            .as_ref()
            .zip(failure)
            .map_or(said.is_none() && failure.is_none(), |it| it.0.contains(it.1));
        assert!(is_right, "{new:?}: {said:?}");
    }
    std::fs::remove_file(path).unwrap();
}
