//! Finds out whether a thread spins: whether it waits for another in a loop without system calls, as Go's collector sometimes does.
//!
//! We learn that only after real time has passed, at any place in the loop. So the thread is stepped to the same place in every run:
//! to the least of the states through which it cycles.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use nix::libc;
use partita_kernel::ptrace::{Registers, Resume, Stop, Tracee};

use super::state::next_stop;

/// The most instructions that are looked at. A cycle must fit into them twice.
const STEPS_MAX: usize = 1_500;
/// A loop must repeat for at least so many instructions.
const STEPS_MIN: usize = 64;
/// How many bytes on each side of the stack pointer belong to the state, since a loop may count there.
const STACK: u64 = 128;
/// The processor's flags that instructions compute.
const ARITHMETIC_FLAGS: u64 = 0x8d5;

pub(super) enum Probed {
    Spins,
    Computes,
    /// The thread has come to a stop of another kind.
    Stopped(Stop),
}

pub(super) fn probe(thread: Tracee) -> Probed {
    let (mut states, mut least) = (Vec::new(), None);
    for _ in 0..2 * STEPS_MAX {
        let Ok(registers) = thread.registers() else { break };
        let state = state(thread, &registers);
        if least == Some(state) {
            return Probed::Spins;
        }
        if least.is_none() {
            states.push(state);
            least = least_of_cycle(&states);
        }
        if least.is_none() && states.len() == STEPS_MAX
            || may_block(thread, &registers)
            || thread.resume(Resume::OneStep, 0).is_err()
        {
            break;
        }
        match next_stop(Some(thread)) {
            Some((_, stop @ Stop::Signal(libc::SIGTRAP))) if thread.breakpoint().is_some() => {
                return Probed::Stopped(stop);
            }
            Some((_, Stop::Signal(libc::SIGTRAP | libc::SIGSTOP))) | None => {}
            Some((_, stop)) => return Probed::Stopped(stop),
        }
    }
    Probed::Computes
}

/// Whether its next instruction is a system call, for whose end nobody would watch. An `epoll` that may block stops by itself first.
fn may_block(thread: Tracee, it: &Registers) -> bool {
    const SYSCALL: [u8; 2] = [0x0f, 0x05];
    /// No call has a higher number.
    const NUMBER_MAX: u32 = 1_023;
    let is_epoll = [libc::SYS_epoll_wait, libc::SYS_epoll_pwait].contains(&it.rax.cast_signed());
    !is_epoll
        && it.rax as u32 <= NUMBER_MAX
        && thread
            .read(it.rip, SYSCALL.len())
            .is_ok_and(|code| code == SYSCALL)
}

fn state(thread: Tracee, it: &Registers) -> u64 {
    let mut hasher = DefaultHasher::new();
    [
        it.rax, it.rbx, it.rcx, it.rdx, it.rsi, it.rdi, it.rbp, it.rsp, it.rip,
    ]
    .hash(&mut hasher);
    [it.r8, it.r9, it.r10, it.r11, it.r12, it.r13, it.r14, it.r15].hash(&mut hasher);
    (it.eflags & ARITHMETIC_FLAGS).hash(&mut hasher);
    thread
        .read(it.rsp.wrapping_sub(STACK), 2 * STACK as usize)
        .ok()
        .hash(&mut hasher);
    hasher.finish()
}

/// The least state of the cycle with which these end, if they end with one twice.
fn least_of_cycle(states: &[u64]) -> Option<u64> {
    let count = states.len();
    let repeats = |&period: &usize| {
        let covered = (2 * period).max(STEPS_MIN);
        covered <= count && states[count - covered..count - period] == states[count - covered + period..]
    };
    let period = (1..=count / 2).find(repeats)?;
    states[count - period..].iter().copied().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cycle_has_the_same_least_state_wherever_it_was_entered() {
        for entered in 0..5 {
            let cycle = [7, 9, 4, 9, 8].into_iter().cycle().skip(entered);
            let states = Vec::from_iter([1, 2].into_iter().chain(cycle).take(STEPS_MIN + 2));
            assert_eq!(least_of_cycle(&states), Some(4));
            assert_eq!(least_of_cycle(&states[..STEPS_MIN]), None);
        }
        assert_eq!(least_of_cycle(&Vec::from_iter(0..200)), None);
    }
}
