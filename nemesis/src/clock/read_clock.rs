//! Reads the clock that a process sees, by making one of its threads call its own vDSO function.

use std::ops::Range;
use std::os::unix::fs::FileExt as _;

use partita_kernel::ptrace::{NO_SYSTEM_CALL, Resume, Stop, Tracee};
use partita_kernel::vdso::Image;

use super::ClockError;
use super::stopped_threads::StoppedThreads;

/// How far below the stack pointer our call works: beyond the red zone of 128 bytes (System V ABI, 3.2.2).
const BELOW: u64 = 256;
/// For the function's answer: two numbers of eight bytes, above the return address.
const ANSWER_ABOVE: u64 = 32;

/// Reads the process's clock with this id, in nanoseconds. `thread` must be stopped, and the vDSO mapped at the given
/// address.
///
/// The function returns to a `syscall` instruction, where we catch it and cancel the call. The registers are restored in a
/// stop in which the kernel can still restart the interrupted system call, so the process notices nothing.
pub(super) fn read(
    held: &StoppedThreads,
    thread: Tracee,
    mapped: &Range<u64>,
    image: &Image,
    clock: usize,
) -> Result<i64, ClockError> {
    let saved = thread.registers()?;
    let memory = thread.memory()?;

    let mut call = saved;
    call.rsp = ((saved.rsp - BELOW) & !15) - 8;
    call.rip = mapped.start + image.clock_gettime();
    call.rdi = clock as u64;
    call.rsi = call.rsp + ANSWER_ABOVE;
    call.orig_rax = NO_SYSTEM_CALL;
    let back_at = mapped.start + image.system_call();
    memory.write_all_at(&back_at.to_le_bytes(), call.rsp)?;
    thread.set_registers(call)?;

    let back = (back_at + 2, call.rsp + 8);
    let returned = run(held, thread, back);
    let mut answer = [0; 16];
    let read = memory.read_exact_at(&mut answer, call.rsi);
    // Whatever came of it, the registers must be put back. With ours, the thread would crash its process.
    loop {
        let signal = match held.required_stop(thread)? {
            Stop::Signal(signal) => signal,
            Stop::SystemCall => catch(thread, back).map(|_| 0)?,
            Stop::Ended(_) => return Err(ClockError::Gone),
            // It is interrupted or paused. Only there has the kernel yet to decide whether to restart its system call.
            _ => break,
        };
        // Each time: a stop of any other kind makes the kernel forget an interruption.
        thread.interrupt()?;
        held.resume(thread, Resume::Freely, signal)?;
    }
    thread.set_registers(saved)?;
    let result = returned?;
    read?;
    if result != 0 {
        return Err(ClockError::Other(format!(
            "its clock {clock} can't be read ({result})"
        )));
    }
    let number = |bytes: &[u8]| {
        bytes
            .iter()
            .rev()
            .fold(0, |number: i64, byte| number << 8 | i64::from(*byte))
    };
    Ok(number(&answer[..8]) * 1_000_000_000 + number(&answer[8..]))
}

/// Runs the thread until it has returned. Returns what the function returned.
fn run(held: &StoppedThreads, thread: Tracee, back: (u64, u64)) -> Result<i32, ClockError> {
    let mut signal = 0;
    loop {
        held.resume(thread, Resume::ToSystemCall, signal)?;
        signal = 0;
        match held.stop(thread)? {
            Stop::SystemCall => {
                if let Some(result) = catch(thread, back)? {
                    return Ok(result);
                }
            }
            Stop::Signal(number) => signal = number,
            Stop::Ended(_) => return Err(ClockError::Gone),
            _ => {}
        }
    }
}

/// The function's result, if a thread that enters a system call has the instruction and stack pointers of `back`. The call
/// is then cancelled.
fn catch(thread: Tracee, back: (u64, u64)) -> Result<Option<i32>, ClockError> {
    let mut registers = thread.registers()?;
    // The function itself may make a call from there, but then with more on its stack.
    if (registers.rip, registers.rsp) != back {
        return Ok(None);
    }
    // The kernel interprets the return value as the number of the call.
    let result = registers.orig_rax as i32;
    registers.orig_rax = NO_SYSTEM_CALL;
    thread.set_registers(registers)?;
    Ok(Some(result))
}
