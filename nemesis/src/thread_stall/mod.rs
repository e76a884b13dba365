//! Stalls single threads of a node at their system calls or in their functions, while its other threads run.
//!
//! [`Stalls`] is the state of one fault on one node. Whatever traces the node asks it how long to hold a thread that has stopped.
//!
//! - [`choice`] decides which calls are stalled, and for how long.
//! - [`record`] keeps the stalls that have happened.
//! - [`real_time`] runs one of two tracers: [`tracer`] holds threads at system calls, and [`function_tracer`] at breakpoints.
//! - [`turn`] settles who may trace a node.
//! - [`virtual_time`] answers the supervisor, which traces the nodes anyway.
//! - [`calls`] finds the name of a system call, and the text that it logs.
//!
//! The kernel ties a traced thread to the thread that traces it. So no stall outlasts its tracer, however the tracer ends.

mod calls;
mod choice;
mod function_tracer;
mod real_time;
mod record;
mod tracer;
mod turn;
mod virtual_time;

use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::SeqCst};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use partita_kernel::ptrace::{Entry, Tracee};
use partita_virtual_time::Clock;

pub(crate) use self::choice::StallOptions;
use self::choice::{BRIEF, CallKind, CallStall, Chooser};
pub(crate) use self::real_time::impossible;
use self::record::Stall;
pub(crate) use self::record::StallRecord;
pub(crate) use self::turn::{TracerTurn, Untraced};
use crate::breakpoints::{Breakpoints, Trap, Unfit, Wanted};

/// How often a tracer is woken, to see whether a stall or the fault is over.
const TICK: Duration = Duration::from_millis(2);

/// The clock on which stalls are timed, and the time at which the fault began on it.
#[derive(Debug)]
enum FaultClock {
    Real { began: Instant },
    Virtual { clock: Clock, began: Duration },
}

/// The stalls of one fault on one node.
#[derive(Debug)]
pub(crate) struct Stalls {
    clock: FaultClock,
    chooser: Mutex<Chooser>,
    /// `None` if the fault stalls only system calls.
    breakpoints: Option<Mutex<Breakpoints>>,
    /// How many threads may be held at breakpoints at a time, on average.
    held_threads_max: usize,
    /// Whether the fault's event is that a thread enters a certain function.
    has_function_event: bool,
    /// Whether a thread has entered the function of that event.
    function_reached: AtomicBool,
    /// Whether the thread that is held at that function is the only one still traced. The [`TracerTurn`] is then given up.
    needs_no_turn: AtomicBool,
    record: Mutex<StallRecord>,
    /// The id of our thread that has traced the node last.
    tracer_id: AtomicI32,
}

impl Stalls {
    /// Begins the stalls of a fault in real time. No thread is held until [`Stalls::run`] is called.
    pub(crate) fn new(options: StallOptions) -> Stalls {
        let rng = partita_generator::random(options.seed, &format!("sites of {}", options.node));
        let wanted = options.wanted_breakpoints();
        Stalls {
            clock: FaultClock::Real {
                began: Instant::now(),
            },
            has_function_event: matches!(wanted, Some(Wanted::Entry(_))),
            breakpoints: wanted.map(|wanted| Mutex::new(Breakpoints::new(wanted, rng))),
            held_threads_max: options.threads,
            function_reached: AtomicBool::new(false),
            needs_no_turn: AtomicBool::new(false),
            chooser: Mutex::new(Chooser::new(options)),
            record: Mutex::default(),
            tracer_id: AtomicI32::new(-1),
        }
    }

    /// The time since the fault began.
    fn now(&self) -> Duration {
        match &self.clock {
            FaultClock::Real { began } => began.elapsed(),
            FaultClock::Virtual { clock, began } => clock.elapsed() - *began,
        }
    }

    /// Makes stalls more frequent for a while.
    pub(crate) fn raise_rate(&self) {
        self.chooser.lock().raise_rate(self.now());
    }

    /// Lets no long stall begin for at least `length`. Returns how long the suspension lasts from now, which may be longer.
    pub(crate) fn suspend_long_stalls(&self, length: Duration) -> Duration {
        self.chooser.lock().suspend_long_stalls(self.now(), length)
    }

    /// A copy of the record of the stalls so far.
    pub(crate) fn record(&self) -> StallRecord {
        // The breakpoints stay locked while a program is read, which takes a while. Its fitness is unknown until then anyway.
        let breakpoints = self.breakpoints.as_ref();
        let fitness = breakpoints.and_then(|it| it.try_lock_for(TICK)?.fitness.clone());
        StallRecord {
            unfit: fitness.and_then(Result::err),
            ..self.record.lock().clone()
        }
    }

    /// Whether the fault still waits for a thread to enter the function of its event.
    pub(crate) fn awaits_function(&self) -> bool {
        self.has_function_event && !self.has_reached_function()
    }

    fn has_reached_function(&self) -> bool {
        self.function_reached.load(SeqCst)
    }

    /// Whether threads are stalled at system calls, and not at breakpoints. A program that can have no breakpoints is stalled
    /// at its calls instead, unless the fault's event names a function.
    fn is_at_calls(&self) -> bool {
        match &self.breakpoints {
            None => true,
            Some(_) if self.has_function_event => false,
            Some(breakpoints) => matches!(breakpoints.lock().fitness, Some(Err(Unfit::Program(_)))),
        }
    }

    /// Chooses the stall, if any, of a thread that is about to make this call. The caller holds the thread and records the stall.
    fn stall_at_call(&self, call: &Entry, thread: Tracee) -> Option<Stall> {
        if !self.is_at_calls() {
            return None;
        }
        let logged = calls::logged(call, thread);
        let now = self.now();
        let mut chooser = self.chooser.lock();
        let is_pinned = chooser.has_event();
        let CallStall { length, is_after } = if is_pinned {
            chooser.at_event(|| calls::name(call), logged.as_deref())?
        } else {
            let kind = CallKind::new(call.number, call.stack_pointer, logged.as_deref());
            chooser.at_call(&kind, now)?
        };
        Some(Stall {
            at: now,
            length,
            call: calls::name(call),
            is_after,
            line: logged.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()),
            function: None,
            is_pinned,
        })
    }

    /// Chooses and records the stall of a thread that has stopped at a SIGTRAP, and returns its length, which may be zero.
    /// Returns `None` if the signal is not from one of our breakpoints.
    fn stall_at_breakpoint(&self, process: i32, thread: Tracee) -> Option<Duration> {
        let mut breakpoints = self.breakpoints.as_ref()?.lock();
        let now = self.now();
        let Trap::Held(function, frequency) = breakpoints.undo_trap(process, thread, now)? else {
            return Some(Duration::ZERO);
        };
        let length = self.chooser.lock().at_breakpoint(frequency, now);
        let mut record = self.record.lock();
        breakpoints.rest(now, length.min(BRIEF.end), self.held_threads_max);
        if self.has_function_event {
            breakpoints.remove(None);
            self.function_reached.store(true, SeqCst);
            record.first = Some(format!(
                "thread {} was stopped as it entered `{function}`",
                thread.0
            ));
        }
        record.add(Stall {
            at: now,
            length,
            call: String::new(),
            is_after: false,
            line: None,
            function: Some(function),
            is_pinned: self.has_function_event,
        });
        Some(length)
    }

    /// Sets the breakpoints that are due, in each process for which `is_traced` says that all its threads are traced.
    fn set_breakpoints(&self, is_traced: impl Fn(i32) -> bool) {
        let Some(breakpoints) = &self.breakpoints else {
            return;
        };
        if self.has_reached_function() {
            return;
        }
        let mut breakpoints = breakpoints.lock();
        breakpoints.set(self.now(), is_traced);
        let mut record = self.record.lock();
        if record.first.is_none() {
            record.first.clone_from(&breakpoints.first);
        }
    }
}
