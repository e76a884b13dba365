//! Clock functions that read the time from a *page*: a few words of the process's memory, which its tracer writes.
//!
//! The page also counts readings down. When none are left, the functions make the system call, at which the tracer can stop the thread.
//!
//! | offset | content |
//! |---|---|
//! | 0 | the number of readings that are left |
//! | 8 | the microseconds of the time of day, for `gettimeofday` |
//! | 16 + 16 × id | the `timespec` of the clock with this id |

#![expect(
    unsafe_code,
    reason = "the assembly only defines read-only data, which has the size and alignment of its static"
)]

use std::io;

use nix::libc;

use super::image::Image;
use super::machine_code::machine_code;
use crate::ptrace::Tracee;

/// The clocks with lower ids are on the page.
const CLOCKS: u64 = 8;
/// The size of a page, in bytes.
pub const LENGTH: u64 = 16 + 16 * CLOCKS;

/// The functions that are replaced, in the order of their labels below.
const FUNCTIONS: [&str; 6] = [
    "clock_gettime",
    "gettimeofday",
    "time",
    "clock_getres",
    "getcpu",
    "getrandom",
];

machine_code!(
    partita_clock_page,
    length: 137,
    functions: [
        ".Lpage_clock_gettime", ".Lpage_gettimeofday", ".Lpage_time", ".Lpage_clock_getres", ".Lpage_getcpu", ".Lpage_getrandom"
    ],
    r"
    .Lpage_clock_gettime:                       # edi: which clock, rsi: where to put the time
        mov  eax, {clock_gettime}
        cmp  edi, {clocks}
        jae  .Lpage_system_call
        mov  r8, [rip + .Lpartita_clock_page_end] # the address of the page follows the code
        dec  qword ptr [r8]
        js   .Lpage_system_call
        shl  edi, 4
        mov  rax, [r8 + rdi + 16]
        mov  [rsi], rax
        mov  rax, [r8 + rdi + 24]
        mov  [rsi + 8], rax
        xor  eax, eax
        ret
    .Lpage_system_call:                         # eax: its number
        syscall
        ret
    .Lpage_gettimeofday:                        # rdi: where to put the time, or null
        mov  eax, {gettimeofday}
        mov  r8, [rip + .Lpartita_clock_page_end]
        dec  qword ptr [r8]
        js   .Lpage_system_call
        test rdi, rdi
        jz   .Lpage_system_call
        mov  rax, [r8 + 16]
        mov  [rdi], rax
        mov  rax, [r8 + 8]
        mov  [rdi + 8], rax
        xor  eax, eax
        ret
    .Lpage_time:                                # rdi: where else to put the seconds, or null
        mov  eax, {time}
        mov  r8, [rip + .Lpartita_clock_page_end]
        dec  qword ptr [r8]
        js   .Lpage_system_call
        test rdi, rdi
        jnz  .Lpage_system_call
        mov  rax, [r8 + 16]
        ret
    .Lpage_clock_getres:
        mov  eax, {clock_getres}
        jmp  .Lpage_system_call
    .Lpage_getcpu:
        mov  eax, {getcpu}
        jmp  .Lpage_system_call
    .Lpage_getrandom:                           # the C library then makes the system call
        mov  rax, -{not_implemented}
        ret
    ",
    clocks = CLOCKS,
    clock_gettime = libc::SYS_clock_gettime,
    gettimeofday = libc::SYS_gettimeofday,
    time = libc::SYS_time,
    clock_getres = libc::SYS_clock_getres,
    getcpu = libc::SYS_getcpu,
    not_implemented = libc::ENOSYS,
);

/// Makes a process whose program has not begun read its clocks from the page at this address. `vdso` is where its vDSO is mapped.
///
/// The program does not find any other function of the vDSO, and does without it as on an older kernel.
pub fn install(process: Tracee, vdso: u64, page: u64) -> io::Result<()> {
    let code = [&CODE.text[..], &page.to_ne_bytes()].concat();
    let entry = |name: &str| {
        let at = FUNCTIONS
            .iter()
            .position(|it| *it == name.trim_start_matches("__vdso_"))?;
        Some(CODE.entries[at])
    };
    Image::own()
        .map_err(io::Error::other)?
        .redirect(process, vdso, &code, entry)
}

/// Fills a page for so many readings. `timespec` returns the seconds and nanoseconds of the clock with an id.
pub fn write(
    process: Tracee,
    page: u64,
    readings: i64,
    timespec: impl Fn(u64) -> [i64; 2],
) -> nix::Result<()> {
    let [_, nanoseconds] = timespec(libc::CLOCK_REALTIME as u64);
    let mut words = vec![readings, nanoseconds / 1_000];
    words.extend((0..CLOCKS).flat_map(timespec));
    process.write_words(page, &words)
}
