//! Drives the program as a host, over a network and disks that never fail.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Lines, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

const VARIABLES: &str = r#"{"reads":"index","all_initialize":"0","payload_entries":"300","snapshot_interval":"5",
"kept_entries":"0","purge_batch":"1","chunk_bytes":"3145728","apply_lags":"0","reset_calls":"0",
"save_committed":"1","purge_waits":"1","check_vote":"1","keep_leader":"1"}"#;

struct Host {
    process: Child,
    output: Lines<BufReader<ChildStdout>>,
    /// The node that is down, and gets no messages.
    down: Option<&'static str>,
    effects: Vec<String>,
}

impl Host {
    fn begin(seed: u64) -> Self {
        let mut process = Command::new(env!("CARGO_BIN_EXE_openraft-server"))
            .env("PARTITA_HOST", "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(process.stdout.take().unwrap()).lines();
        let mut host = Self {
            process,
            output,
            down: None,
            effects: Vec::new(),
        };
        let variables = VARIABLES.replace('\n', "");
        let timing = r#""election":5,"heartbeat":1"#;
        host.run(&format!(
            r#"begin {{"seed":{seed},"voters":3,{timing},"variables":{variables}}}"#
        ));
        host.run("start 1\nstart 2\nstart 3");
        host
    }

    /// Carries out the commands, and then all messages and writes that follow from them.
    fn run(&mut self, commands: &str) {
        let mut batches = VecDeque::from([commands.to_owned()]);
        while let Some(batch) = batches.pop_front() {
            writeln!(self.process.stdin.as_ref().unwrap(), "{batch}\nflush").unwrap();
            loop {
                let effect = self.output.next().expect("the host has ended").unwrap();
                match effect.split(' ').collect::<Vec<_>>()[..] {
                    ["done"] => break,
                    ["send", _, to, id, ..] if Some(to) != self.down => {
                        batches.push_back(format!("deliver {id}"))
                    }
                    ["store", _, id] => batches.push_back(format!("stored {id}")),
                    _ => {}
                }
                self.effects.push(effect);
            }
        }
    }

    fn tick(&mut self, nodes: &[u64], times: usize) {
        for _ in 0..times {
            nodes.iter().for_each(|node| self.run(&format!("tick {node}")));
        }
    }

    fn last(&self, prefix: &str) -> &str {
        self.effects
            .iter()
            .rfind(|effect| effect.starts_with(prefix))
            .expect(prefix)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // `wait` closes the host's input, at which it exits.
        self.process.wait().unwrap();
    }
}

#[test]
fn a_follower_that_was_down_catches_up_by_a_snapshot() {
    let mut host = Host::begin(1);
    host.run("crash 3");
    host.down = Some("3");
    for value in 1..=8 {
        host.run(&format!("append 1 {value} list {value}"));
    }
    host.tick(&[1, 2], 10);
    host.down = None;
    host.run("start 3");
    host.tick(&[1, 2, 3], 10);
    host.run("read 1 9 list");
    assert_eq!(host.last("answer"), "answer 9 ok [1,2,3,4,5,6,7,8]");
    assert_eq!(host.last("status 3"), "status 3 follower 100001 10 1,2,3 -");
    assert!(
        host.last(r#"{"n":3,"e":"stored","snapshot""#)
            .ends_with(r#""voters":[1, 2, 3]}"#)
    );
}

#[test]
fn an_election_depends_only_on_the_seed() {
    let election = |seed| {
        let mut host = Host::begin(seed);
        host.run("crash 1");
        host.down = Some("1");
        host.tick(&[2, 3], 30);
        assert!(
            host.effects
                .iter()
                .any(|it| it.starts_with("status 2 leader") || it.starts_with("status 3 leader"))
        );
        host.effects.clone()
    };
    let first = election(1);
    assert_eq!(election(1), first);
    assert!((2..20).any(|seed| election(seed) != first));
}
