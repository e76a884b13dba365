//! Timers that send a signal or make a descriptor readable. The kernel's would run in real time, so we keep them.

use std::os::fd::OwnedFd;
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::timer_signal::TimerSignal;

use super::clock_page::{kind, timespec};
use super::messages::Message;
use super::open_file::{Kind, Open};
use super::state::{Call, Timer, TimerId, Traced, nanoseconds};
use super::timer_targets::{Target, TimerFile, number_of};
use super::waits::{Answer, error};
use crate::kernel_files::detail;
use crate::{Departure, MICROSECOND, SECOND, Time};

const SIGNALS: std::ops::RangeInclusive<i32> = 1..=64;
/// The shortest interval of a timer. Each firing wakes a thread, so a shorter one would slow the run down.
const INTERVAL_MIN: Time = 100 * MICROSECOND;

impl Timer {
    fn new(clock: u64, target: Target) -> Timer {
        Timer {
            clock,
            due: None,
            interval: 0,
            target,
        }
    }

    fn is_closed(&self) -> bool {
        matches!(&self.target, Target::File(file) if !file.is_open())
    }
}

impl Traced {
    pub(super) fn fire_timers(&mut self, now: Time) {
        let is_due = |timer: &Timer| timer.due.is_some_and(|due| due <= now);
        self.timers
            .retain(|_, timer| !(is_due(timer) && timer.is_closed()));
        // Several timers may have the same signal, so all are asked before any sends it.
        let due = self.timers.iter_mut().filter(|(_, timer)| is_due(timer));
        let due = Vec::from_iter(
            due.map(|(&(process, _), timer)| (process, timer.target.is_pending(process), timer)),
        );
        let mut signalled = Vec::new();
        for (process, is_pending, timer) in due {
            let due = timer.due.unwrap_or(now);
            // Several intervals may have passed while the node was paused.
            let times = (now - due).checked_div(timer.interval).unwrap_or(0) + 1;
            timer.due =
                (timer.interval > 0).then(|| due.saturating_add(times.saturating_mul(timer.interval)));
            timer
                .target
                .fire(process, times, is_pending, self.processes.keys().copied());
            self.file_changes.count += 1;
            signalled.push(process);
        }
        self.expect_signals(|thread| signalled.contains(&thread.process));
    }
}

impl Call<'_, '_> {
    /// A timerfd belongs to no process, since a child inherits it.
    fn key(&self, id: TimerId) -> (i32, TimerId) {
        (
            if let TimerId::File(_) = id {
                0
            } else {
                self.process
            },
            id,
        )
    }

    fn unused(&self, id: fn(u32) -> TimerId) -> u32 {
        (0..u32::MAX)
            .find(|&number| !self.node.timers.contains_key(&self.key(id(number))))
            .unwrap_or(0)
    }

    fn alarm_timer(&mut self) -> &mut Timer {
        let timer = self.node.timers.entry((self.process, TimerId::Alarm));
        timer.or_insert_with(|| Timer::new(0, Target::Alarm))
    }

    pub(super) fn alarm(&mut self, seconds: u32) -> Answer {
        let now = self.now;
        let timer = self.alarm_timer();
        let left = timer
            .due
            .map_or(0, |due| ((due - now + SECOND / 2) / SECOND).max(1));
        (timer.due, timer.interval) = ((seconds > 0).then(|| now + Time::from(seconds) * SECOND), 0);
        Answer::Return(left)
    }

    pub(super) fn set_interval_timer(&mut self, which: i32, new: u64, old: u64) -> nix::Result<Answer> {
        if which != libc::ITIMER_REAL {
            if self.tracee.read_words::<4>(new).is_ok_and(|it| it[2..] != [0, 0]) {
                self.depart(Departure::faked("a timer of processor time"));
            }
            return self.get_timer(None, old, MICROSECOND);
        }
        self.alarm_timer();
        self.set(TimerId::Alarm, 0, (new, old), MICROSECOND)
    }

    pub(super) fn create_timer(&mut self, clock: u64, event: u64, id: u64) -> nix::Result<Answer> {
        let timer = self.unused(TimerId::Posix);
        // struct sigevent: a value; the signal and how it is sent; a thread.
        let [value, number_and_how, thread] = match event {
            0 => [timer.into(), libc::SIGALRM.into(), 0],
            _ => self.tracee.read_words(event)?,
        };
        let (number, how) = (number_and_how as i32, (number_and_how >> 32) as i32);
        let thread = (how == libc::SIGEV_THREAD_ID).then_some(thread as i32);
        let is_own = |id| {
            self.node
                .threads
                .iter()
                .any(|it| (it.process, it.tracee.0) == (self.process, id))
        };
        let mut target = match how {
            libc::SIGEV_NONE => Target::Nobody,
            libc::SIGEV_SIGNAL | libc::SIGEV_THREAD | libc::SIGEV_THREAD_ID
                if SIGNALS.contains(&number) && thread.is_none_or(is_own) =>
            {
                Target::Signal(
                    TimerSignal {
                        number,
                        timer: timer as i32,
                        value,
                        thread,
                    },
                    None,
                )
            }
            _ => return Ok(error(libc::EINVAL)),
        };
        if matches!(
            clock as i32,
            ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID
        ) {
            self.depart(Departure::faked("a timer of processor time"));
            target = Target::Nobody;
        }
        self.tracee.write(id, &timer.to_ne_bytes())?;
        self.node
            .timers
            .insert(self.key(TimerId::Posix(timer)), Timer::new(clock, target));
        Ok(Answer::Return(0))
    }

    pub(super) fn set_posix_timer(&mut self, id: u32, flags: i32, new: u64, old: u64) -> nix::Result<Answer> {
        let timer = self.node.timers.get_mut(&self.key(TimerId::Posix(id)));
        if let Some(Target::Signal(_, overruns)) = timer.map(|it| &mut it.target) {
            *overruns = None;
        }
        self.set(TimerId::Posix(id), flags, (new, old), 1)
    }

    pub(super) fn delete_timer(&mut self, id: u32) -> Answer {
        let deleted = self.node.timers.remove(&self.key(TimerId::Posix(id)));
        deleted.map_or(error(libc::EINVAL), |_| Answer::Return(0))
    }

    pub(super) fn overruns(&self, id: u32) -> Answer {
        match self
            .node
            .timers
            .get(&self.key(TimerId::Posix(id)))
            .map(|it| &it.target)
        {
            Some(&Target::Signal(_, Some(overruns))) => Answer::Return(overruns.min(i32::MAX.into())),
            Some(_) => Answer::Return(0),
            None => error(libc::EINVAL),
        }
    }

    fn timer_file(&mut self, descriptor: u64) -> nix::Result<Arc<OwnedFd>> {
        match self.open(descriptor)? {
            Open::Kernel(Kind::Timer, file) => Ok(file),
            _ => Err(Errno::EINVAL),
        }
    }

    /// How often a timerfd has fired since this was last asked.
    fn take_firings(&mut self, number: u32, file: &Arc<OwnedFd>) -> nix::Result<i64> {
        match self
            .node
            .timers
            .get_mut(&self.key(TimerId::File(number)))
            .map(|it| &mut it.target)
        {
            Some(Target::File(timer)) => timer.take(file),
            _ => Ok(0),
        }
    }

    pub(super) fn set_timer_file(
        &mut self,
        descriptor: u64,
        flags: i32,
        new: u64,
        old: u64,
    ) -> nix::Result<Answer> {
        let file = self.timer_file(descriptor)?;
        let number = match number_of(&file) {
            Some(number) => number,
            None => {
                self.node.timers.retain(|_, timer| !timer.is_closed());
                let (number, clock) = (self.unused(TimerId::File), detail(&file, "clockid:"));
                let clock = clock.and_then(|it| it.parse().ok()).ok_or(Errno::EINVAL)?;
                let timer = Timer::new(clock, Target::File(TimerFile::new(&file, number)?));
                self.node.timers.insert(self.key(TimerId::File(number)), timer);
                number
            }
        };
        if flags & libc::TFD_TIMER_CANCEL_ON_SET != 0 {
            self.depart(Departure::faked("timerfd_settime with TFD_TIMER_CANCEL_ON_SET"));
        }
        // Setting a timer forgets that it has fired.
        self.take_firings(number, &file)?;
        self.set(TimerId::File(number), flags, (new, old), 1)
    }

    pub(super) fn get_timer_file(&mut self, descriptor: u64, address: u64) -> nix::Result<Answer> {
        let id = number_of(&*self.timer_file(descriptor)?).map(TimerId::File);
        self.get_timer(id, address, 1)
    }

    /// `None` if it has not fired.
    pub(super) fn read_timer(
        &mut self,
        file: &Arc<OwnedFd>,
        message: &Message,
    ) -> nix::Result<Option<Answer>> {
        if message.length() < 8 {
            return Ok(Some(error(libc::EINVAL)));
        }
        let count @ 1.. = number_of(file).map_or(Ok(0), |number| self.take_firings(number, file))? else {
            return Ok(None);
        };
        self.has_found();
        let written = self.scatter(&message.pieces, 0, &count.to_ne_bytes());
        Ok(Some(written.map_or(error(libc::EFAULT), |()| Answer::Return(8))))
    }

    /// Writes the interval of a timer and the time that is left to an address, with fractions of this unit.
    pub(super) fn get_timer(&self, id: Option<TimerId>, address: u64, unit: Time) -> nix::Result<Answer> {
        let timer = id.and_then(|id| self.node.timers.get(&self.key(id)));
        let left = |timer: &Timer| timer.due.map_or(0, |due| (due - self.now).max(unit));
        let [interval, left] = timer
            .map_or([0; 2], |timer| [timer.interval, left(timer)])
            .map(timespec)
            .map(|[seconds, nanoseconds]| [seconds, nanoseconds / unit]);
        self.tracee
            .write_words(address, [interval, left].as_flattened())?;
        Ok(Answer::Return(0))
    }

    /// Sets a timer from the address `new`, and writes its former setting to the address `old`. A setting is an interval and a time, with
    /// fractions of this unit. If `new` is 0, the timer stops.
    fn set(&mut self, id: TimerId, flags: i32, (new, old): (u64, u64), unit: Time) -> nix::Result<Answer> {
        let [interval_seconds, interval_fraction, seconds, fraction] = if new == 0 {
            [0; 4]
        } else {
            self.tracee.read_words(new)?
        };
        self.get_timer(Some(id), old, unit)?;
        let (Ok(interval), Ok(time), Some(timer)) = (
            nanoseconds([interval_seconds, interval_fraction], unit),
            nanoseconds([seconds, fraction], unit),
            self.node.timers.get_mut(&self.key(id)),
        ) else {
            return Ok(error(libc::EINVAL));
        };
        let start = match flags & libc::TIMER_ABSTIME {
            0 => 0,
            _ => self.world.clocks.read(kind(timer.clock), self.now),
        };
        // On Linux a signal never comes on the dot, and a program that measures in floats would find that too early.
        let late = Time::from(id == TimerId::Alarm);
        timer.due = (time > 0).then(|| (self.now + late).saturating_add((time - start).max(MICROSECOND)));
        timer.interval = if interval > 0 {
            interval.max(INTERVAL_MIN)
        } else {
            0
        };
        Ok(Answer::Return(0))
    }
}
