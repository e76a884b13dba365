//! Lets a program read virtual time without stopping: most of a node's system calls would be for the clock.
//!
//! When a program starts, the functions of its vDSO are replaced by some that read a page on its stack. We write the time there
//! before it runs. The page also counts down, and at zero the functions make the system call, so that a loop that waits for the
//! clock is noticed.

use std::io;

use nix::libc;

use super::tracee::Tracee;
use crate::clock::{ClockKind, redirect_vdso};
use crate::virtual_time::node_clocks::NodeClocks;
use crate::virtual_time::{MICROSECOND, SECOND, Time};

/// The page has the readings that are left, the microseconds of the time of day, and a `timespec` for each of these clocks.
const CLOCKS: usize = 8;
const LENGTH: u64 = 16 + 16 * CLOCKS as u64;

/// The address of the page follows it.
#[rustfmt::skip]
const CODE: [u8; 0x89] = [
    // 0x00, clock_gettime
    0xb8, 0xe4, 0, 0, 0,                        // mov eax, SYS_clock_gettime
    0x83, 0xff, CLOCKS as u8, 0x73, 0x23,       // cmp edi, CLOCKS; jae call
    0x4c, 0x8b, 0x05, 0x78, 0, 0, 0,            // mov r8, [page]
    0x49, 0xff, 0x08, 0x78, 0x17,               // dec qword [r8]; js call
    0xc1, 0xe7, 0x04,                           // shl edi, 4
    0x49, 0x8b, 0x44, 0x38, 0x10,               // mov rax, [r8 + rdi + 16]
    0x48, 0x89, 0x06,                           // mov [rsi], rax
    0x49, 0x8b, 0x44, 0x38, 0x18,               // mov rax, [r8 + rdi + 24]
    0x48, 0x89, 0x46, 0x08,                     // mov [rsi + 8], rax
    0x31, 0xc0, 0xc3,                           // xor eax, eax; ret
    0x0f, 0x05, 0xc3,                           // call: syscall; ret
    // 0x30, gettimeofday
    0xb8, 0x60, 0, 0, 0,                        // mov eax, SYS_gettimeofday
    0x4c, 0x8b, 0x05, 0x4d, 0, 0, 0,            // mov r8, [page]
    0x49, 0xff, 0x08, 0x78, 0xec,               // dec qword [r8]; js call
    0x48, 0x85, 0xff, 0x74, 0xe7,               // test rdi, rdi; jz call
    0x49, 0x8b, 0x40, 0x10, 0x48, 0x89, 0x07,   // mov rax, [r8 + 16]; mov [rdi], rax
    0x49, 0x8b, 0x40, 0x08,                     // mov rax, [r8 + 8]
    0x48, 0x89, 0x47, 0x08,                     // mov [rdi + 8], rax
    0x31, 0xc0, 0xc3,                           // xor eax, eax; ret
    // 0x58, time
    0xb8, 0xc9, 0, 0, 0,                        // mov eax, SYS_time
    0x4c, 0x8b, 0x05, 0x25, 0, 0, 0,            // mov r8, [page]
    0x49, 0xff, 0x08, 0x78, 0xc4,               // dec qword [r8]; js call
    0x48, 0x85, 0xff, 0x75, 0xbf,               // test rdi, rdi; jnz call
    0x49, 0x8b, 0x40, 0x10, 0xc3,               // mov rax, [r8 + 16]; ret
    // 0x73, clock_getres
    0xb8, 0xe5, 0, 0, 0, 0xeb, 0xb3,            // mov eax, SYS_clock_getres; jmp call
    // 0x7a, getcpu
    0xb8, 0x35, 0x01, 0, 0, 0xeb, 0xac,         // mov eax, SYS_getcpu; jmp call
    // 0x81, getrandom
    0x48, 0xc7, 0xc0, 0xda, 0xff, 0xff, 0xff,   // mov rax, -ENOSYS
    0xc3,                                       // ret
];

/// Where in our code a function of the vDSO begins. Programs don't find any other, and do without it as on older kernels.
fn entry(name: &str) -> Option<usize> {
    Some(match name.trim_start_matches("__vdso_") {
        "clock_gettime" => 0,
        "gettimeofday" => 0x30,
        "time" => 0x58,
        "clock_getres" => 0x73,
        "getcpu" => 0x7a,
        "getrandom" => 0x81,
        _ => return None,
    })
}

/// The kind of a clock. Those of processor time run like the monotonic one.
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
    // The stack has a count, two lists that end with 0, and pairs of which the last begins with 0 (getauxval(3)).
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
    // All that moves down to make room.
    let lists = thread.read(registers.rsp, (end - registers.rsp) as usize)?;
    registers.rsp -= LENGTH;
    thread.write(registers.rsp, &lists)?;
    thread.set_registers(registers);
    let page = end - LENGTH;
    if let Some(vdso) = vdso {
        redirect_vdso(thread.0, vdso, &[&CODE[..], &page.to_ne_bytes()].concat(), entry)?;
    }
    Ok(page)
}

/// Writes the time to a page, for so many readings.
pub(super) fn set(thread: Tracee, page: u64, clocks: &NodeClocks, now: Time, readings: i64) {
    let [wall, monotonic] = ClockKind::ALL.map(|kind| timespec(clocks.read(kind, now)));
    let mut words = vec![readings, wall[1] / MICROSECOND];
    words.extend((0..CLOCKS as u64).flat_map(|clock| match kind(clock) {
        ClockKind::Wall => wall,
        ClockKind::Monotonic => monotonic,
    }));
    // This fails only if the thread was killed, which the next wait says.
    let _ = thread.write_words(page, &words);
}
