//! Lets a program read virtual time without stopping: most of a node's system calls would be for the clock.
//!
//! When a program starts, the functions of its vDSO are replaced by some that read a page on its stack. We write the time there
//! before it runs. The page also counts down, and at zero the functions make the system call, so that a loop that waits for the
//! clock is noticed.

use std::io;

use nix::libc;
use partita_kernel::clock::ClockKind;
use partita_kernel::ptrace::Tracee;
use partita_kernel::vdso::clock_page::{self, LENGTH};

use crate::node_clocks::NodeClocks;
use crate::{SECOND, Time};

/// The kind of a clock. Timers on those of processor time run as on the monotonic one.
pub(super) fn kind(clock: u64) -> ClockKind {
    ClockKind::of(clock as u32 as usize).unwrap_or(ClockKind::Monotonic)
}

/// Nanoseconds as a `timespec`.
pub(super) fn timespec(time: i64) -> [i64; 2] {
    [time.div_euclid(SECOND), time.rem_euclid(SECOND)]
}

/// Prepares a program that has just been loaded, and gives it these 16 random bytes in place of the kernel's. Returns the address of
/// its page.
pub(super) fn prepare(thread: Tracee, random: &[u8]) -> io::Result<u64> {
    let mut registers = thread.registers()?;
    // The stack holds the number of arguments, pointers to the arguments and a 0, pointers to the variables and a 0, and then the
    // auxiliary vector: pairs of a key and a value, up to the key `AT_NULL` (getauxval(3)).
    let word = |at: u64| thread.read_words(at).map(|[word]| word.cast_unsigned());
    let mut end = registers.rsp + 8 * (word(registers.rsp)? + 2);
    while word(end)? != 0 {
        end += 8;
    }
    end += 8;
    let mut vdso = None;
    loop {
        let [key, value] = thread.read_words(end)?.map(i64::cast_unsigned);
        end += 16;
        match key {
            libc::AT_NULL => break,
            libc::AT_RANDOM => thread.write(value, random)?,
            libc::AT_SYSINFO_EHDR => vdso = Some(value),
            _ => {}
        }
    }
    // These lists move to lower addresses, and the page takes the room that this frees behind them.
    let lists = thread.read(registers.rsp, (end - registers.rsp) as usize)?;
    registers.rsp -= LENGTH;
    thread.write(registers.rsp, &lists)?;
    thread.set_registers(registers)?;
    let page = end - LENGTH;
    if let Some(vdso) = vdso {
        clock_page::install(thread, vdso, page)?;
    }
    Ok(page)
}

/// Writes the time to a page, with the processor times of the process and the thread.
/// After this many readings, the program has to make the system call.
pub(super) fn set(
    thread: Tracee,
    page: u64,
    clocks: &NodeClocks,
    (now, computed): (Time, [Time; 2]),
    readings: i64,
) {
    let [wall, monotonic] = ClockKind::ALL.map(|kind| timespec(clocks.read(kind, now)));
    let shown = |clock| match kind(clock) {
        _ if clock == libc::CLOCK_PROCESS_CPUTIME_ID as u64 => timespec(computed[0]),
        _ if clock == libc::CLOCK_THREAD_CPUTIME_ID as u64 => timespec(computed[1]),
        ClockKind::Wall => wall,
        ClockKind::Monotonic => monotonic,
    };
    // This fails only if the thread was killed, which the next wait reports.
    let _ = clock_page::write(thread, page, readings, shown);
}
