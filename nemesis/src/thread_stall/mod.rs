//! Stalls single threads of a node at their system calls or in their functions, while its other threads run.
//!
//! - [`choice`]: which calls, and for how long.
//! - [`tracer`]: holds them, by ptrace.
//! - [`function_tracer`]: the same at breakpoints.
//! - [`calls`]: their names, and what they log.
//!
//! The kernel ties a traced thread to the thread that traces it. So nothing stays stalled when that ends, however it ends.

mod calls;
mod choice;
mod function_tracer;
mod tracer;

use std::collections::BTreeSet;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, OnceLock, mpsc};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use partita_kernel::ptrace::{self, Entry, Tracee};
use partita_virtual_time::Clock;
use serde::{Deserialize, Serialize};

pub(crate) use self::choice::StallOptions;
use self::choice::{BRIEF, CallKind, Chooser};
use self::function_tracer::FunctionTracer;
use self::tracer::Tracer;
use crate::breakpoints::{Breakpoints, Trap, Unfit, Wanted};
use crate::procfs;

/// How often a tracer is woken, to see whether a stall or the fault is over.
const TICK: Duration = Duration::from_millis(2);
/// How often to look for new processes. New threads are traced from their start.
const LIST_EVERY: Duration = Duration::from_millis(250);
/// Shorter stalls at calls are only counted.
const LONG: Duration = Duration::from_millis(30);
const LONG_MAX: usize = 200;
/// In functions even brief ones matter. These are some minutes of them.
const IN_FUNCTIONS_MAX: usize = 20_000;

/// One thread stands still.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Stall {
    /// Since the start of the fault.
    pub(crate) at: Duration,
    pub(crate) length: Duration,
    /// The name of its system call, and whether that has had its effect.
    pub(crate) call: String,
    is_after: bool,
    /// How the text begins, if that writes to the log.
    pub(crate) line: Option<String>,
    /// In place of a call: the function in which it has met a breakpoint.
    pub(crate) function: Option<String>,
    is_pinned: bool,
}

impl Stall {
    fn place(&self) -> String {
        format!("{} {}", if self.is_after { "after" } else { "before" }, self.call)
    }
}

/// What was done to a node so far.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct StallRecord {
    pub(crate) count: u64,
    /// The first stall that the kernel confirmed, or the breakpoints that it has taken.
    pub(crate) first: Option<String>,
    pub(crate) long: Vec<Stall>,
    /// The threads that the kernel shows as traced by us once the stalls are over.
    pub(crate) still_traced: u64,
    /// The last error of ptrace.
    pub(crate) refusal: Option<String>,
    /// Why none of the node's programs can have the wanted breakpoints.
    pub(crate) unfit: Option<Unfit>,
}

impl StallRecord {
    fn add(&mut self, stall: Stall) {
        self.count += 1;
        let most = match stall.function {
            Some(_) => IN_FUNCTIONS_MAX,
            None if stall.length >= LONG || stall.is_pinned => LONG_MAX,
            None => 0,
        };
        if self.long.len() < most {
            self.long.push(stall);
        }
    }

    /// The stalls that still last are cut short.
    fn end_all(&mut self, now: Duration) {
        self.long
            .iter_mut()
            .for_each(|it| it.length = it.length.min(now.saturating_sub(it.at)));
    }
}

/// Makes stalls give way. A thread can have only one tracer, and those who change clocks need to be that.
#[derive(Debug, Default)]
pub(crate) struct TracerTurn {
    others: AtomicUsize,
    /// How many faults wait for a function. Other stalls give way to those.
    awaited: AtomicUsize,
    tracing: Mutex<()>,
    /// A thread that is held at the function of an event stays so without the turn. It must not go on while this is locked.
    pub(crate) changing_clocks: Mutex<()>,
}

/// No thread of the node that can run is traced for stalls until this is dropped.
#[derive(Debug)]
pub(crate) struct Untraced(Arc<TracerTurn>);

impl TracerTurn {
    pub(crate) fn untraced(self: &Arc<Self>) -> Untraced {
        self.others.fetch_add(1, SeqCst);
        drop(self.tracing.lock());
        Untraced(Arc::clone(self))
    }
}

impl Drop for Untraced {
    fn drop(&mut self) {
        self.0.others.fetch_sub(1, SeqCst);
    }
}

/// The stalls of one fault on one node.
#[derive(Debug)]
pub(crate) struct Stalls {
    began: Instant,
    /// In virtual time: the clock, and when the fault began on it.
    clock: Option<(Clock, Duration)>,
    chooser: Mutex<Chooser>,
    breakpoints: Option<Mutex<Breakpoints>>,
    threads: usize,
    /// If its event is a function: whether a thread has reached that.
    has_reached: Option<AtomicBool>,
    /// Whether only that thread is still traced.
    needs_no_turn: AtomicBool,
    record: Mutex<StallRecord>,
    /// The id of the last thread that traced for it.
    tracer: AtomicI32,
}

impl Stalls {
    pub(crate) fn new(options: StallOptions) -> Stalls {
        let rng = partita_generator::random(options.seed, &format!("sites of {}", options.node));
        Stalls {
            began: Instant::now(),
            clock: None,
            breakpoints: options.wanted().map(|it| Mutex::new(Breakpoints::new(it, rng))),
            has_reached: matches!(options.wanted(), Some(Wanted::Entry(_))).then(AtomicBool::default),
            needs_no_turn: AtomicBool::new(false),
            threads: options.threads,
            chooser: Mutex::new(Chooser::new(options)),
            record: Mutex::default(),
            tracer: AtomicI32::new(-1),
        }
    }

    /// Those that the supervisor carries out.
    pub(crate) fn in_virtual_time(options: StallOptions, clock: Clock) -> Stalls {
        let began = clock.elapsed();
        Stalls {
            clock: Some((clock, began)),
            ..Stalls::new(options)
        }
    }

    fn now(&self) -> Duration {
        match &self.clock {
            Some((clock, began)) => clock.elapsed() - *began,
            None => self.began.elapsed(),
        }
    }

    /// The stall of a thread that is about to make this call, if it gets one.
    fn stall(&self, call: &Entry, thread: Tracee) -> Option<Stall> {
        if !self.is_at_calls() {
            return None;
        }
        let (logged, at, mut chooser) = (calls::logged(call, thread), self.now(), self.chooser.lock());
        let pinned = chooser.at_event(|| calls::name(call), logged.as_deref());
        let (length, is_after) = match pinned {
            Some(length) => (length?, false),
            None => chooser.choose(
                &CallKind::new(call.number, call.stack_pointer, logged.as_deref()),
                at,
            )?,
        };
        let line = logged.map(|it| String::from_utf8_lossy(&it).into_owned());
        Some(Stall {
            at,
            length,
            call: calls::name(call),
            is_after,
            line,
            function: None,
            is_pinned: pinned.is_some(),
        })
    }

    /// Programs that can have no breakpoints are stalled at their calls, unless an event names the place.
    fn is_at_calls(&self) -> bool {
        let is_unfit = |it: &Mutex<Breakpoints>| matches!(it.lock().fitness, Some(Err(Unfit::Program(_))));
        self.has_reached.is_none() && self.breakpoints.as_ref().is_none_or(is_unfit)
    }

    pub(crate) fn awaits_function(&self) -> bool {
        self.has_reached.as_ref().is_some_and(|it| !it.load(SeqCst))
    }

    fn has_reached_function(&self) -> bool {
        self.has_reached.as_ref().is_some_and(|it| it.load(SeqCst))
    }

    fn set_breakpoints(&self, is_traced: impl Fn(i32) -> bool) {
        let Some(mut breakpoints) = self
            .breakpoints
            .as_ref()
            .filter(|_| !self.has_reached_function())
            .map(Mutex::lock)
        else {
            return;
        };
        breakpoints.set(self.now(), is_traced);
        let mut record = self.record.lock();
        if record.first.is_none() {
            record.first.clone_from(&breakpoints.first);
        }
    }

    /// For the supervisor's stalls, once it no longer asks them.
    pub(crate) fn remove_breakpoints(&self) {
        if let Some(mut breakpoints) = self.breakpoints.as_ref().map(Mutex::lock) {
            breakpoints.remove(None);
            breakpoints.forget_all();
        }
    }

    /// For how long a thread at a SIGTRAP stands still; `None` if the signal is not from a breakpoint of ours.
    fn at_breakpoint(&self, process: i32, thread: Tracee) -> Option<Duration> {
        let (mut breakpoints, at) = (self.breakpoints.as_ref()?.lock(), self.now());
        let Trap::Held(function, frequency) = breakpoints.undo_trap(process, thread, at)? else {
            return Some(Duration::ZERO);
        };
        let (length, mut record) = (self.chooser.lock().at_site(frequency, at), self.record.lock());
        breakpoints.rest(at, length.min(BRIEF.end), self.threads);
        if let Some(has_reached) = &self.has_reached {
            breakpoints.remove(None);
            has_reached.store(true, SeqCst);
            record.first = Some(format!(
                "thread {} was stopped as it entered `{function}`",
                thread.0
            ));
        }
        record.add(Stall {
            at,
            length,
            call: String::new(),
            is_after: false,
            line: None,
            function: Some(function),
            is_pinned: self.has_reached.is_some(),
        });
        Some(length)
    }

    /// Makes stalls more frequent for a while.
    pub(crate) fn raise_rate(&self) {
        self.chooser.lock().raise_rate(self.now());
    }

    /// Begins no long stall for at least so long. Returns for how long it now begins none.
    pub(crate) fn suspend_long_stalls(&self, length: Duration) -> Duration {
        self.chooser.lock().suspend_long_stalls(self.now(), length)
    }

    pub(crate) fn record(&self) -> StallRecord {
        // Reading a program takes a while, and its result is not known before.
        let unfit = self
            .breakpoints
            .as_ref()
            .and_then(|it| it.try_lock_for(TICK)?.fitness.clone()?.err());
        StallRecord {
            unfit,
            ..self.record.lock().clone()
        }
    }

    /// The record once the stalls of the node with this first process are over.
    pub(crate) fn last_record(&self, leader: Option<i32>) -> StallRecord {
        let tracer = self.tracer.load(SeqCst).to_string();
        let threads = leader
            .into_iter()
            .flat_map(procfs::live_family)
            .flat_map(procfs::threads);
        let traced =
            threads.filter(|&it| procfs::status_field(it, "TracerPid").is_some_and(|id| id.trim() == tracer));
        StallRecord {
            still_traced: traced.count() as u64,
            ..self.record()
        }
    }

    /// Stalls the threads of whichever process is the node's first, until told to stop.
    pub(crate) fn run(&self, leader: impl Fn() -> Option<i32>, turn: &TracerTurn, stop: &AtomicBool) {
        let awaited = usize::from(self.awaits_function());
        turn.awaited.fetch_add(awaited, SeqCst);
        let has_turn = || {
            self.has_reached_function()
                || turn.others.load(SeqCst) == 0 && (awaited > 0 || turn.awaited.load(SeqCst) == 0)
        };
        let wanted = || leader().filter(|_| has_turn() && !stop.load(SeqCst));
        while !stop.load(SeqCst) && !self.has_reached_function() {
            // Another stall may have the turn for longer than this fault lasts.
            if let Some(tracing) = turn.tracing.try_lock_for(TICK)
                && let Some(pid) = wanted()
            {
                let mut tracing: Option<MutexGuard<'_, ()>> = Some(tracing);
                self.trace(pid, turn, || {
                    tracing.take_if(|_| self.needs_no_turn.load(SeqCst));
                    wanted() == Some(pid)
                });
            }
            std::thread::sleep(TICK);
        }
        turn.awaited.fetch_sub(awaited, SeqCst);
    }

    /// Reads the programs of a node. A wrapper may start the one that matters at any time.
    fn read_programs(&self, leader: i32) {
        if let Some(breakpoints) = &self.breakpoints {
            procfs::live_family(leader)
                .into_iter()
                .for_each(|it| breakpoints.lock().read_program(it));
        }
    }

    /// Runs a tracer on a thread of its own, and returns when nothing is traced any more.
    fn trace(&self, leader: i32, turn: &TracerTurn, mut goes_on: impl FnMut() -> bool) {
        // First, since traced threads would have to wait for it.
        self.read_programs(leader);
        let is_at_calls = self.is_at_calls();
        let (is_over, own_id) = (&AtomicBool::new(false), &AtomicI32::new(0));
        let (send, lists) = mpsc::channel();
        std::thread::scope(|scope| {
            let tracer = std::thread::Builder::new().name("stalls".into());
            let Ok(tracer) = tracer.spawn_scoped(scope, move || {
                own_id.store(nix::unistd::gettid().as_raw(), SeqCst);
                self.tracer.store(own_id.load(SeqCst), SeqCst);
                match self.breakpoints.as_ref().filter(|_| !is_at_calls) {
                    Some(breakpoints) => {
                        FunctionTracer::new(self, breakpoints, leader).run(&lists, is_over, turn)
                    }
                    None => Tracer::new(self, leader).run(&lists, is_over),
                }
            }) else {
                return;
            };
            let mut listed: Option<Instant> = None;
            while !tracer.is_finished() {
                if listed.is_none_or(|at| at.elapsed() >= LIST_EVERY) {
                    listed = Some(Instant::now());
                    let _ = send.send(list_threads(leader));
                    if is_at_calls {
                        self.read_programs(leader);
                    }
                }
                is_over.store(!goes_on() || is_at_calls != self.is_at_calls(), SeqCst);
                ptrace::wake(own_id.load(SeqCst));
                std::thread::sleep(TICK);
            }
        });
        // The kernel releases the traced threads only after a join has returned.
        while procfs::threads(std::process::id().cast_signed()).contains(&own_id.load(SeqCst)) {
            std::thread::yield_now();
        }
    }
}

impl partita_virtual_time::Stalls for Stalls {
    fn before_turn(&self, process: i32) {
        if let Some(breakpoints) = &self.breakpoints {
            breakpoints.lock().add(process, self.now());
            self.set_breakpoints(|_| true);
        }
    }

    fn has_new_memory(&self, process: i32) {
        if let Some(mut breakpoints) = self.breakpoints.as_ref().map(Mutex::lock) {
            breakpoints.forget(process);
            breakpoints.add(process, self.now());
        }
    }

    fn at_trap(&self, process: i32, thread: Tracee) -> Option<Duration> {
        self.at_breakpoint(process, thread)
    }

    fn choose(&self, call: &Entry, thread: Tracee) -> Option<Duration> {
        // The supervisor has no stop after a call.
        let stall = Stall {
            is_after: false,
            ..self.stall(call, thread)?
        };
        let (length, place) = (stall.length, stall.place());
        let mut record = self.record.lock();
        (record.first).get_or_insert_with(|| format!("thread {} was stopped {place}", thread.0));
        record.add(stall);
        Some(length)
    }
}

/// The live threads of a node. It also reaps the others: while one thread calls exec, a tracer that attaches waits for that
/// (ptrace(2), "execve(2) under ptrace").
fn list_threads(leader: i32) -> BTreeSet<i32> {
    let family = procfs::live_family(leader);
    for &pid in &family {
        let ended = procfs::ended_threads(pid).into_iter();
        ended
            .filter(|&thread| thread != pid)
            .map(Tracee)
            .for_each(Tracee::reap);
    }
    family.into_iter().flat_map(procfs::threads).collect()
}

/// Why threads can't be stalled on this machine, if they can't. It is tried once, on a sleeping process.
pub(crate) fn impossible() -> Option<String> {
    /// A busy machine may take long, and one that refuses says so at once.
    const TIMEOUT: Duration = Duration::from_secs(30);
    static WHY: OnceLock<Option<String>> = OnceLock::new();
    let attempt = || {
        let mut sleeper = Command::new("sleep");
        let sleeper = sleeper
            .arg("60")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let mut sleeper = match sleeper.spawn() {
            Ok(sleeper) => sleeper,
            Err(error) => return Some(format!("no process can be started to try it on (sleep: {error})")),
        };
        let stalls = Stalls::new(StallOptions {
            seed: 0,
            node: 0,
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
        record.first.is_none().then(|| {
            format!(
                "system calls can't be traced ({}): it needs Linux 5.3, kernel.yama.ptrace_scope below 2, and in a container \
                 --cap-add SYS_PTRACE",
                record.refusal.as_deref().unwrap_or("no thread stopped")
            )
        })
    };
    WHY.get_or_init(attempt).clone()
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
