//! Small real programs, each as the only node.

use std::io;
use std::process::Command;

use super::Traced;
use crate::choices::Choices;
use crate::network::Network;
use crate::node_clocks::{NodeClocks, start_of_day};
use crate::watchdog::Watchdog;
use crate::world::{Server, World};
use crate::{Launch, MICROSECOND, MILLISECOND, SECOND, Stuck, Time};

/// A child of another test would keep our copies of a node's sockets open until its program starts.
static FORKS: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

#[derive(Debug, PartialEq, Eq)]
struct Ended {
    /// The virtual time from its first instruction to its end.
    after: Time,
    status: i32,
    printed: String,
}

/// Runs a program to its end. `None` if the test is skipped.
fn run(seed: u64, program: &str, arguments: &[&str]) -> Option<Ended> {
    Some(run_as(false, seed, program, arguments)?.unwrap())
}

fn run_as(is_server: bool, seed: u64, program: &str, arguments: &[&str]) -> Option<Result<Ended, Stuck>> {
    let _alone = FORKS.lock();
    let launch = Launch {
        program: program.into(),
        arguments: arguments.iter().map(|&word| word.into()).collect(),
        variables: Vec::new(),
        directory: "/".into(),
        is_piped: true,
        log: tempfile::tempfile().unwrap(),
    };
    let choices = Choices::new(seed, 0, 0);
    let (mut node, pipes) = match Traced::start(&launch, is_server, choices, 0) {
        Err(error) if error.to_string().starts_with("virtual time ") => {
            partita_skip::skip_optional(&error.to_string(), false);
            return None;
        }
        started => started.unwrap(),
    };
    let (clocks, watchdog, mut now) = (NodeClocks::new(seed), Watchdog::start().unwrap(), 0);
    let ((_input, output), (clocks, watchdog)) = (pipes?, (&clocks, &watchdog));
    let mut network = Network::new(choices, vec![vec![[10, 77, 0, 1].into()]]).unwrap();
    while node.exit().is_none() {
        now = now.max(
            node.next_due()
                .into_iter()
                .chain(network.next_due())
                .min()
                .expect("something is due"),
        );
        network.deliver(now);
        let server = is_server.then_some(Server {
            network: &mut network,
            host: 0,
            is_controller: false,
            disk: None,
            stalls: None,
            file_stamps: &mut crate::file_stamps::FileStamps::new(0),
        });
        match node.run(
            now,
            &mut World {
                clocks,
                watchdog,
                server,
            },
        ) {
            Ok(true) => network.look_at(0, now),
            Ok(false) => {}
            Err(stuck) => return Some(Err(stuck)),
        }
    }
    let status = node.exit()?;
    drop(node);
    Some(Ok(Ended {
        after: now - choices.start_delay(),
        status,
        printed: io::read_to_string(output).unwrap(),
    }))
}

#[test]
fn a_sleep_of_an_hour_ends_after_an_hour_and_the_slack_of_its_timer() {
    let Some(ended) = run(1, "sleep", &["3600"]) else {
        return;
    };
    assert_eq!(
        (ended.after, ended.status),
        (3_600 * SECOND + 50 * MICROSECOND, 0)
    );
}

#[test]
fn the_clock_shows_the_virtual_time_of_day() {
    let Some(ended) = run(2, "date", &["+%s%N"]) else {
        return;
    };
    let expected = start_of_day(2) + Choices::new(2, 0, 0).start_delay();
    assert_eq!(ended.printed, format!("{expected}\n"));
}

#[test]
fn children_sleep_side_by_side_and_their_parent_waits_for_both() {
    let script = "(sleep 20; echo late) & (sleep 10; echo early) & wait; exit 3";
    let Some(ended) = run(3, "sh", &["-c", script]) else {
        return;
    };
    assert_eq!((ended.printed.as_str(), ended.status), ("early\nlate\n", 3 << 8));
    assert_eq!(ended.after / (100 * MILLISECOND), 200);
}

#[test]
fn a_timer_ends_a_sleep_by_its_signal() {
    let Some(ended) = run(4, "timeout", &["5", "sleep", "3600"]) else {
        return;
    };
    assert_eq!((ended.after / (100 * MILLISECOND), ended.status), (50, 124 << 8));
}

#[test]
fn random_bytes_follow_the_seed() {
    let random = |seed| run(seed, "od", &["-N16", "-x", "/dev/urandom"]);
    let Some(first) = random(5) else { return };
    assert_eq!(first.status, 0);
    assert_ne!(random(6).unwrap().printed, first.printed);
    assert_eq!(random(5), Some(first));
}

/// What a Python program prints on the kernel, and the interpreter's path. `None` if the test is skipped.
fn python(program: &str) -> Option<(String, String)> {
    let _alone = FORKS.lock();
    let printed = |program| {
        let output = Command::new("python3").args(["-c", program]).output().ok()?;
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).ok()
    };
    let path = printed("import sys; print(sys.executable, end='')");
    partita_skip::skip_without("python3", path.is_some());
    printed(program).zip(path)
}

#[test]
fn sockets_and_a_signalfd_behave_as_the_kernels_do() {
    let program = include_str!("tcp_test.py");
    let Some((expected, python)) = python(program) else {
        return;
    };
    assert!(expected.lines().count() > 20, "{expected}");
    for seed in 0..3 {
        let Some(ended) = run_as(true, seed, &python, &["-c", program]) else {
            return;
        };
        assert_eq!(ended.unwrap().printed, expected);
    }
}

#[test]
fn udp_between_servers_is_refused_by_name() {
    let Some((_, python)) = python("") else { return };
    let program = "import socket; socket.socket(type=socket.SOCK_DGRAM).sendto(b'x', ('10.77.0.1', 9))";
    let ended = run_as(true, 1, &python, &["-c", program]);
    assert!(ended.is_none_or(|ended| ended == Err(Stuck::Udp)));
}

#[test]
fn a_thread_that_spins_lets_the_other_run_and_goes_on_at_the_same_time_in_each_run() {
    let Some((_, python)) = python("") else { return };
    // The lock of the C library spins without a system call, and ctypes lets go of Python's own lock meanwhile.
    let program = "import ctypes, threading, time
c, lock = ctypes.CDLL(None), ctypes.byref(ctypes.c_int())
c.pthread_spin_init(lock, 0); c.pthread_spin_lock(lock)
threading.Timer(0.1, c.pthread_spin_unlock, [lock]).start()
c.pthread_spin_lock(lock); print(time.time_ns())";
    let run = || run_as(true, 1, &python, &["-c", program]).map(Result::unwrap);
    let Some(first) = run() else { return };
    assert_eq!((first.after / (100 * MILLISECOND), first.status), (1, 0));
    assert_eq!(run(), Some(first));
}
