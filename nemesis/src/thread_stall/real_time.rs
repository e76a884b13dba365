//! Stalls in real time: runs a tracer whenever the node runs and the fault has the turn.

use std::collections::BTreeSet;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::SeqCst};
use std::sync::{OnceLock, mpsc};
use std::time::{Duration, Instant};

use partita_kernel::ptrace::{self, Tracee};

use super::function_tracer::FunctionTracer;
use super::tracer::Tracer;
use super::{StallOptions, StallRecord, Stalls, TICK, TracerTurn};
use crate::procfs;

/// How often to look for new processes. New threads are traced from their start.
const LIST_EVERY: Duration = Duration::from_millis(250);

impl Stalls {
    /// Stalls the threads of a node until `stop` is set, or the stall at the function of the fault's event is over. `leader` gives
    /// the node's first process, which changes when the node restarts.
    pub(crate) fn run(&self, leader: impl Fn() -> Option<i32>, turn: &TracerTurn, stop: &AtomicBool) {
        let awaits_function = self.awaits_function();
        turn.awaiting_function
            .fetch_add(usize::from(awaits_function), SeqCst);
        // A thread that is held at the function of the event gives way to nobody.
        let has_turn = || self.has_reached_function() || turn.is_free_for(awaits_function);
        let process_to_trace = || leader().filter(|_| has_turn() && !stop.load(SeqCst));
        while !stop.load(SeqCst) && !self.has_reached_function() {
            // The wait for the lock is short, since another stall may have the turn for longer than this fault lasts.
            if let Some(guard) = turn.tracing.try_lock_for(TICK)
                && let Some(pid) = process_to_trace()
            {
                let mut guard = Some(guard);
                self.trace(pid, turn, || {
                    if self.needs_no_turn.load(SeqCst) {
                        drop(guard.take());
                    }
                    process_to_trace() == Some(pid)
                });
            }
            std::thread::sleep(TICK);
        }
        turn.awaiting_function
            .fetch_sub(usize::from(awaits_function), SeqCst);
    }

    /// The record once the stalls are over, with the number of threads that are still traced. `leader` is the node's first process.
    pub(crate) fn last_record(&self, leader: Option<i32>) -> StallRecord {
        let tracer_id = self.tracer_id.load(SeqCst).to_string();
        let is_traced_by_us = |&thread: &i32| {
            procfs::status_field(thread, "TracerPid").is_some_and(|id| id.trim() == tracer_id)
        };
        let threads = leader
            .into_iter()
            .flat_map(procfs::live_family)
            .flat_map(procfs::threads);
        StallRecord {
            still_traced: threads.filter(is_traced_by_us).count() as u64,
            ..self.record()
        }
    }

    /// Runs a tracer on a thread of its own while `goes_on` is true, and returns when nothing is traced any more.
    ///
    /// The tracer blocks while it waits for the node. So the calling thread lists the node's threads for it, and wakes it at each tick.
    pub(super) fn trace(&self, leader: i32, turn: &TracerTurn, mut goes_on: impl FnMut() -> bool) {
        // Reading takes a while, so it comes before any thread is traced and would have to wait.
        self.read_programs(leader);
        let is_at_calls = self.is_at_calls();
        let is_over = &AtomicBool::new(false);
        let tracer_id = &AtomicI32::new(0);
        let (send_list, thread_lists) = mpsc::channel();
        let run_tracer = move || {
            let id = nix::unistd::gettid().as_raw();
            tracer_id.store(id, SeqCst);
            self.tracer_id.store(id, SeqCst);
            match &self.breakpoints {
                Some(breakpoints) if !is_at_calls => {
                    FunctionTracer::new(self, breakpoints, leader).run(&thread_lists, is_over, turn);
                }
                _ => Tracer::new(self, leader).run(&thread_lists, is_over),
            }
        };
        std::thread::scope(|scope| {
            let builder = std::thread::Builder::new().name("stalls".into());
            let Ok(tracer) = builder.spawn_scoped(scope, run_tracer) else {
                return;
            };
            let mut last_listed: Option<Instant> = None;
            while !tracer.is_finished() {
                if last_listed.is_none_or(|at| at.elapsed() >= LIST_EVERY) {
                    last_listed = Some(Instant::now());
                    let _ = send_list.send(list_threads(leader));
                    if is_at_calls {
                        self.read_programs(leader);
                    }
                }
                // A program that was just read may need the other kind of tracer.
                is_over.store(!goes_on() || is_at_calls != self.is_at_calls(), SeqCst);
                ptrace::wake(tracer_id.load(SeqCst));
                std::thread::sleep(TICK);
            }
        });
        // The kernel releases the traced threads when the tracer is gone, which may be after the join has returned.
        while procfs::threads(std::process::id().cast_signed()).contains(&tracer_id.load(SeqCst)) {
            std::thread::yield_now();
        }
    }

    /// Finds the places for breakpoints in all programs of a node. A wrapper may start the one that matters at any time.
    fn read_programs(&self, leader: i32) {
        if let Some(breakpoints) = &self.breakpoints {
            for process in procfs::live_family(leader) {
                breakpoints.lock().read_program(process);
            }
        }
    }
}

/// Lists the live threads of a node, and reaps those that have ended. Otherwise a thread that calls exec would wait for them, and
/// a tracer that attaches would wait for that thread (ptrace(2), "execve(2) under ptrace").
fn list_threads(leader: i32) -> BTreeSet<i32> {
    let family = procfs::live_family(leader);
    for &process in &family {
        for thread in procfs::ended_threads(process) {
            if thread != process {
                Tracee(thread).reap();
            }
        }
    }
    family.into_iter().flat_map(procfs::threads).collect()
}

/// Why threads can't be stalled on this machine, if they can't. Only the first call tries it.
pub(crate) fn impossible() -> Option<String> {
    static WHY: OnceLock<Option<String>> = OnceLock::new();
    WHY.get_or_init(|| stall_a_sleeping_process().err()).clone()
}

fn stall_a_sleeping_process() -> Result<(), String> {
    /// A busy machine may take long, and one that refuses says so at once.
    const TIMEOUT: Duration = Duration::from_secs(30);
    let mut sleeper = Command::new("sleep")
        .arg("60")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map_err(|error| format!("no process can be started to try it on (sleep: {error})"))?;
    let stalls = Stalls::new(StallOptions {
        longest: TICK,
        only_log_lines: true,
        ..StallOptions::default()
    });
    stalls.trace(sleeper.id().cast_signed(), &TracerTurn::default(), || {
        let record = stalls.record();
        record.first.is_none() && record.refusal.is_none() && stalls.now() < TIMEOUT
    });
    let _ = sleeper.kill();
    let _ = sleeper.wait();
    let record = stalls.record();
    if record.first.is_some() {
        return Ok(());
    }
    Err(format!(
        "system calls can't be traced ({}): it needs Linux 5.3, kernel.yama.ptrace_scope below 2, and in a container \
         --cap-add SYS_PTRACE",
        record.refusal.as_deref().unwrap_or("no thread stopped")
    ))
}

#[cfg(target_arch = "x86_64")]
#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};

    use partita_skip::{skip_optional, skip_without};

    use super::*;

    /// Waits without end, and briefly again and again. When told, it sends itself a signal: first ignored, then with a handler.
    const WAITER: &str = r#"
import ctypes, os, signal, sys, threading, time
libc = ctypes.CDLL(None)
def wait(milliseconds):
    poller = libc.epoll_create1(0)
    while libc.epoll_wait(poller, ctypes.create_string_buffer(64), 1, milliseconds) == 0:
        pass
    os.write(1, b"failed\n")
threads = [threading.Thread(target=wait, args=[time], daemon=True) for time in (-1, 1, 1)]
def disturb():
    signal.pthread_kill(threads[0].ident, signal.SIGWINCH)
    time.sleep(0.005)
for thread in threads:
    thread.start()
os.write(1, b"ready\n")
sys.stdin.readline()
for _ in range(20):
    disturb()
os.write(1, b"handles\n")
signal.signal(signal.SIGWINCH, lambda *_: None)
while True:
    disturb()
"#;

    #[test]
    fn a_wait_fails_only_for_a_signal_with_a_handler() {
        let python = Command::new("python3").arg("--version").output();
        if skip_optional("ptrace", impossible().is_none()) || skip_without("python3", python.is_ok()) {
            return;
        }
        let mut command = Command::new("python3");
        let command = command.args(["-c", WAITER]).stdin(Stdio::piped());
        let mut waiter = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(waiter.stdout.take().unwrap()).lines();
        assert_eq!(lines.next().unwrap().unwrap(), "ready");
        let pid = waiter.id().cast_signed();
        let stalls = |seed| {
            Stalls::new(StallOptions {
                seed,
                node: 0,
                longest: 10 * TICK,
                ..Default::default()
            })
        };
        for stalls in (0..30).map(stalls) {
            stalls.trace(pid, &TracerTurn::default(), || {
                stalls.record().count == 0 || stalls.now() < 10 * TICK
            });
        }
        let (stalls, is_over) = (stalls(0), AtomicBool::new(false));
        let said = std::thread::scope(|scope| {
            scope.spawn(|| stalls.trace(pid, &TracerTurn::default(), || !is_over.load(SeqCst)));
            while stalls.record().count == 0 {
                std::thread::sleep(TICK);
            }
            writeln!(waiter.stdin.as_ref().unwrap()).unwrap();
            let said = Vec::from_iter(lines.by_ref().take(2).flatten());
            is_over.store(true, SeqCst);
            said
        });
        waiter.kill().unwrap();
        waiter.wait().unwrap();
        assert_eq!(said, ["handles", "failed"]);
    }
}
