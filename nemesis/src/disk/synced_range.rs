//! Which part of a file a sync is for.
//!
//! FUSE is asked for the same FSYNC by fsync, by msync, and after each write with `O_DSYNC`, and the request has no range. The
//! system call in which the caller waits tells them apart (proc_pid_syscall(5)). Whenever that is not known, all of the file is
//! taken, which never loses too much.

use std::fs;
use std::ops::Range;
use std::time::{Duration, Instant};

use nix::libc;

use super::rules::{ALL, PAGE};

/// The caller falls asleep as soon as it has sent its request, but may have to wait for a processor to do so.
const ASLEEP_WITHIN: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_micros(100);
const WRITES: [libc::c_long; 5] = [
    libc::SYS_write,
    libc::SYS_writev,
    libc::SYS_pwrite64,
    libc::SYS_pwritev,
    libc::SYS_pwritev2,
];

/// The bytes that this thread is syncing, of the file with this inode number. None after a write, which has synced its own.
pub(super) fn of_thread(thread: u32, inode: u64) -> Range<u64> {
    let read = |name| fs::read_to_string(format!("/proc/{thread}/{name}")).ok();
    let began = Instant::now();
    let mut call = read("syscall");
    while call.as_deref().map(str::trim) == Some("running") && began.elapsed() < ASLEEP_WITHIN {
        std::thread::sleep(POLL_INTERVAL);
        call = read("syscall");
    }
    let range = call.and_then(|call| of_call(&call, || read("maps"), inode));
    range.unwrap_or(ALL)
}

fn of_call(call: &str, maps: impl FnOnce() -> Option<String>, inode: u64) -> Option<Range<u64>> {
    let mut words = call.split_whitespace();
    match words.next()?.parse().ok()? {
        libc::SYS_msync => {
            let (start, length) = (hexadecimal(words.next()?)?, hexadecimal(words.next()?)?);
            let (maps, addresses) = (
                maps()?,
                start..start.checked_add(length)?.checked_next_multiple_of(PAGE)?,
            );
            let parts = maps.lines().filter_map(|line| mapped(line, &addresses, inode));
            parts.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end))
        }
        number => WRITES.contains(&number).then_some(0..0),
    }
}

/// The bytes of the file that a line of proc_pid_maps(5) has at these addresses.
fn mapped(line: &str, addresses: &Range<u64>, inode: u64) -> Option<Range<u64>> {
    let mut words = line.split_whitespace();
    let (from, to) = words.next()?.split_once('-')?;
    let (from, to, offset) = (hexadecimal(from)?, hexadecimal(to)?, hexadecimal(words.nth(1)?)?);
    let (start, end) = (from.max(addresses.start), to.min(addresses.end));
    (words.nth(1)?.parse() == Ok(inode) && start < end)
        .then(|| offset + (start - from)..offset + (end - from))
}

fn hexadecimal(word: &str) -> Option<u64> {
    u64::from_str_radix(word.trim_start_matches("0x"), 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_write_and_an_msync_are_for_a_part() {
        let maps =
            "7000-9000 rw-s 00003000 00:2f 12 /data/log\n9000-a000 rw-s 00000000 00:2f 13 /data/other\n";
        let of = |number, arguments| of_call(&format!("{number} {arguments}"), || Some(maps.into()), 12);
        assert_eq!(of(libc::SYS_msync, "0x8000 0x2000 0x4"), Some(0x4000..0x5000));
        assert_eq!(of(libc::SYS_msync, "0x9000 0x1000 0x4"), None);
        assert_eq!(of(libc::SYS_pwrite64, "0x3 0x8000 0x14"), Some(0..0));
        assert_eq!(of(libc::SYS_fdatasync, "0x3 0x0 0x0"), None);
        assert_eq!(of_call("running", || None, 12), None);
    }
}
