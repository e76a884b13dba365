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
    let log = tempfile::NamedTempFile::new().unwrap();
    let launch = Launch {
        program: program.into(),
        arguments: arguments.iter().map(|&word| word.into()).collect(),
        variables: Vec::new(),
        directory: "/".into(),
        is_piped: !is_server,
        log: log.reopen().unwrap(),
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
    let (clocks, watchdog) = (&clocks, &watchdog);
    let mut network = Network::new(choices, vec![vec![[10, 77, 0, 1].into()]]);
    let file_stamps = &mut crate::file_stamps::FileStamps::new(i64::MAX);
    let log = || std::fs::read_to_string(log.path()).unwrap();
    while node.exit().is_none() {
        now = now.max(
            node.next_due()
                .into_iter()
                .chain(network.next_due())
                .min()
                .filter(|&due| due < 10_000 * SECOND)
                .unwrap_or_else(|| panic!("it hangs after: {}", log())),
        );
        network.deliver(now);
        let server = is_server.then_some(Server {
            network: &mut network,
            host: 0,
            is_controller: false,
            disk: None,
            stalls: None,
            file_stamps,
        });
        if let Err(stuck) = node.run(
            now,
            &mut World {
                clocks,
                watchdog,
                departures: &mut Vec::new(),
                server,
            },
        ) {
            return Some(Err(stuck));
        }
    }
    let status = node.exit()?;
    drop(node);
    Some(Ok(Ended {
        after: now - choices.start_delay(),
        status,
        printed: pipes.map_or_else(log, |(_, output)| io::read_to_string(output).unwrap()),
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

fn assert_same_as_on_the_kernel(program: &str) {
    let Some((expected, python)) = python(program) else {
        return;
    };
    assert!(expected.lines().count() > 10, "{expected}");
    for seed in 0..2 {
        let Some(ended) = run_as(true, seed, &python, &["-c", program]) else {
            return;
        };
        assert_eq!(ended.unwrap().printed, expected);
    }
}

#[test]
fn sockets_and_a_signalfd_behave_as_the_kernels_do() {
    assert_same_as_on_the_kernel(include_str!("tcp_test.py"));
}

#[test]
fn calls_that_wait_end_as_the_kernels_do() {
    assert_same_as_on_the_kernel(include_str!("waits_test.py"));
}

#[test]
fn drawn_programs_do_the_same_on_our_sockets_as_on_the_kernels() {
    let Some((_, python)) = python("") else { return };
    let count = std::env::var("PARTITA_PROGRAMS").unwrap_or_else(|_| "300".into());
    let arguments = ["-Sc", include_str!("drawn_sockets_test.py"), &count];
    let in_own_network = |words: &[&str]| {
        let _alone = FORKS.lock();
        Command::new("unshare").arg("-rn").args(words).output()
    };
    if partita_skip::skip_without(
        "namespaces",
        in_own_network(&["true"]).is_ok_and(|it| it.status.success()),
    ) {
        return;
    }
    let real = in_own_network(&[&[&python[..]], &arguments[..], &["kernel"]].concat()).unwrap();
    assert!(real.status.success(), "{}", String::from_utf8_lossy(&real.stderr));
    let Some(ended) = run_as(true, 1, &python, &arguments) else {
        return;
    };
    let (real, ours) = (String::from_utf8(real.stdout).unwrap(), ended.unwrap().printed);
    let difference = |(real, ours): (&str, &str)| {
        let (at, (expected, got)) = real
            .lines()
            .zip(ours.lines())
            .enumerate()
            .find(|(_, it)| it.0 != it.1)?;
        let before = Vec::from_iter(real.lines().take(at)).join("\n");
        Some(format!("{before}\nLinux: {expected}\nours:  {got}\n\n"))
    };
    let mut differences = Vec::from_iter(real.split("\n\n").zip(ours.split("\n\n")).filter_map(difference));
    differences.sort_by_key(String::len);
    let shortest = differences[..differences.len().min(8)].concat();
    assert!(
        real == ours,
        "{} of {count} programs differ:\n{shortest}",
        differences.len()
    );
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
