//! What a server learns about its machine and its files. Servers log these figures, send them, and size their buffers by them, so they
//! must be the same in each run.

use std::collections::BTreeSet;
use std::path::PathBuf;

use nix::errno::Errno;
use nix::libc::{self, c_long};
use partita_kernel::clock::ClockKind;
use partita_kernel::procfs;

use super::clock_page::timespec;
use super::state::Call;
use super::waits::{Answer, Wait, error};
use crate::file_stamps::OWN_FOLDER;
use crate::{Departure, SECOND, Time};

/// The sizes of the memory and of each file system, and what is free of them, in bytes.
const MEMORY: [i64; 2] = [8 << 30, 6 << 30];
const DISK: [i64; 2] = [128 << 30, 64 << 30];
/// What each process seems to use.
const RESIDENT_PAGES: u64 = 4_096;

/// A name that can be resolved on any machine.
const HOST_NAME: &str = "localhost";

/// The calls at which a thread stops only for [`amend`].
pub(super) const OF_ALL_NODES: &[c_long] = &[libc::SYS_uname];
pub(super) const OF_SERVERS: &[c_long] = &[libc::SYS_getdents64];

/// Changes the answer to a call that would show the true machine.
pub(super) fn amend(
    call: &mut Call<'_, '_>,
    number: c_long,
    arguments: [u64; 6],
    answer: Answer,
) -> nix::Result<Answer> {
    match (number, arguments) {
        (libc::SYS_uname, [result, ..]) => return call.names_of_system(result),
        (libc::SYS_getdents64, [folder, buffer, room, ..]) => {
            return call.list_folder(folder, buffer, room as u32 as usize);
        }
        (
            libc::SYS_clock_gettime | libc::SYS_gettimeofday | libc::SYS_time | libc::SYS_sched_yield,
            [clock, result, ..],
        ) => {
            if let Answer::Wait(Wait {
                until: Some(until), ..
            }) = answer
            {
                call.computes_until(until);
            }
            if number == libc::SYS_clock_gettime
                && let Some(time) = call.processor_time(clock as i32)
            {
                call.tracee.write_words(result, &timespec(time))?;
            }
        }
        (libc::SYS_io_uring_setup, [entries, ..]) if call.is_probe_of_libuv(entries as u32) => {
            call.depart(Departure::refused("io_uring_setup", Errno::ENOSYS).routine());
            return Ok(error(libc::ENOSYS));
        }
        (libc::SYS_kill | libc::SYS_tkill | libc::SYS_pidfd_send_signal, [_, signal, ..])
        | (libc::SYS_tgkill, [_, _, signal, ..])
            if [libc::SIGSTOP, libc::SIGTSTP, libc::SIGTTIN, libc::SIGTTOU].contains(&(signal as i32)) =>
        {
            call.depart(Departure::faked("the sending of a signal that stops a process"));
        }
        _ => {}
    }
    Ok(answer)
}

impl Call<'_, '_> {
    /// Node's event loop asks for rings of these sizes in any program, and does without them, as it must in most containers.
    fn is_probe_of_libuv(&self, entries: u32) -> bool {
        let has_libuv = |path: &PathBuf| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            ["node", "libnode", "libuv"].iter().any(|it| name.starts_with(it))
                || path.iter().any(|it| it == "uvloop")
        };
        [64, 256].contains(&entries) && procfs::code(self.process).iter().any(has_libuv)
    }

    /// The caller is put off in a loop in which it would keep a processor busy. No other time counts as processor time.
    pub(super) fn computes_until(&mut self, until: Time) {
        let length = (until - self.now).max(0);
        self.node.threads[self.at].computed += length;
        if let Some(process) = self.node.processes.get_mut(&self.process) {
            process.computed += length;
        }
    }

    /// What a clock shows, if it is one of processor time.
    fn processor_time(&self, clock: i32) -> Option<Time> {
        // A negative id has the complement of a pid, or of 0 for the caller, above three bits (linux/posix-timers.h).
        let (id, is_of_thread) = match clock {
            libc::CLOCK_PROCESS_CPUTIME_ID => (0, false),
            libc::CLOCK_THREAD_CPUTIME_ID => (0, true),
            ..0 => (!(clock >> 3), clock & 4 != 0),
            _ => return None,
        };
        let (threads, processes) = (&self.node.threads, &self.node.processes);
        Some(match (id, is_of_thread) {
            (0, true) => threads[self.at].computed,
            (0, false) => processes.get(&self.process)?.computed,
            (_, true) => threads.iter().find(|it| it.tracee.0 == id)?.computed,
            (_, false) => processes.get(&id)?.computed,
        })
    }

    fn names_of_system(&mut self, result: u64) -> nix::Result<Answer> {
        let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").map_err(|_| Errno::ENOSYS)?;
        // struct utsname. Programs choose their calls by the release, so that is the true one.
        let names = ["Linux", HOST_NAME, release.trim(), "#1 SMP", "x86_64", "(none)"];
        self.tracee.write(
            result,
            names.map(|name| format!("{name:\0<65}")).concat().as_bytes(),
        )?;
        Ok(Answer::Return(0))
    }

    pub(super) fn settle_free_space(&mut self, result: u64) -> nix::Result<()> {
        // struct statfs: the type, the size of a block, and the numbers of all blocks, of the free ones twice, of all files, of free ones.
        let [_, block, blocks] = self.tracee.read_words(result)?;
        let [all, free] = DISK.map(|bytes| bytes / block.max(1));
        match blocks {
            0 => Ok(()),
            _ => self
                .tracee
                .write_words(result + 16, &[all, free, free, all, free]),
        }
    }

    pub(super) fn system_information(&mut self, result: u64) -> nix::Result<Answer> {
        // struct sysinfo: the time since boot, three loads, all memory and the free one; at the end the unit of those.
        let mut words = [0; size_of::<libc::sysinfo>() / 8];
        words[0] = self.world.clocks.read(ClockKind::Monotonic, self.now) / SECOND;
        words[4..6].copy_from_slice(&MEMORY);
        words[words.len() - 1] = 1;
        self.tracee.write_words(result, &words)?;
        Ok(Answer::Return(0))
    }
}

/// What a node reads in a file of `/proc` or `/sys` whose true content changes; `None` for any other file.
pub(super) fn steady_text(path: &str) -> Option<String> {
    let [all, free] = MEMORY.map(|bytes| bytes >> 10);
    let Some(name) = path.strip_prefix("/proc/") else {
        return steady_setting(path.strip_prefix("/sys/")?).map(|text| format!("{text}\n"));
    };
    let real = || std::fs::read_to_string(path).ok();
    let of_process = name.starts_with(|first: char| first.is_ascii_digit());
    Some(match (of_process, name.rsplit('/').next()?) {
        (true, "stat") => steady_stat(&real()?)?,
        (true, "statm") => format!("{0} {0} 0 0 0 {0} 0\n", RESIDENT_PAGES),
        (true, "status") => steady_lines(
            &real()?,
            &[
                "Vm",
                "Rss",
                "SigQ",
                "voluntary",
                "nonvoluntary",
                "Cpus",
                "Mems",
                "Groups",
            ],
        ),
        (true, "io") => steady_lines(&real()?, &[""]),
        (true, "smaps" | "smaps_rollup") => String::new(),
        (true, "cgroup") => "0::/\n".into(),
        (true, "mountinfo") => steady_mounts(&real()?, true),
        (true, "mounts") => steady_mounts(&real()?, false),
        _ => match name {
            "cpuinfo" => steady_processors(&real()?),
            "cgroups" => "#subsys_name\thierarchy\tnum_cgroups\tenabled\n".into(),
            "sys/kernel/hostname" => format!("{HOST_NAME}\n"),
            "stat" => {
                ["cpu ", "cpu0", "cpu1"]
                    .map(|cpu| format!("{cpu}{}\n", " 0".repeat(10)))
                    .concat()
                    + "btime 0\n"
            }
            "meminfo" => format!(
                "MemTotal: {all} kB\nMemFree: {free} kB\nMemAvailable: {free} kB\nBuffers: 0 kB\nCached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n"
            ),
            "loadavg" => "0.00 0.00 0.00 1/1 1\n".into(),
            "uptime" => "1000.00 1000.00\n".into(),
            _ => return None,
        },
    })
}

/// The processors, and the limits of a container.
fn steady_setting(name: &str) -> Option<&'static str> {
    let (folder, file) = name.rsplit_once('/')?;
    Some(match file {
        "online" | "possible" | "present" if folder == "devices/system/cpu" => "0-1",
        _ if !folder.starts_with("fs/cgroup") => return None,
        "cpuset.cpus" | "cpuset.cpus.effective" => "0-1",
        "cpu.max" => "max 100000",
        "cpu.cfs_quota_us" => "-1",
        "memory.max" | "memory.high" => "max",
        "memory.limit_in_bytes" => "9223372036854771712",
        "memory.current" | "memory.usage_in_bytes" => "0",
        _ => return None,
    })
}

/// Two processors of the true kind, of which a program can ask the processor itself anyway.
fn steady_processors(real: &str) -> String {
    let is_kept = |line: &&str| {
        ["vendor_id", "cpu family", "model", "flags"]
            .iter()
            .any(|it| line.starts_with(it))
    };
    let kind = Vec::from_iter(real.lines().take_while(|line| !line.is_empty()).filter(is_kept)).join("\n");
    let one = |number| {
        format!(
            "processor\t: {number}\n{kind}\ncpu MHz\t\t: 1000.000\nphysical id\t: 0\nsiblings\t: 2\ncore id\t\t: {number}\ncpu cores\t: 2\n\n"
        )
    };
    one(0) + &one(1)
}

/// The mounts that any machine has, and those of the run, in which Java looks for the file system of a folder.
fn steady_mounts(real: &str, is_mountinfo: bool) -> String {
    let points = real
        .lines()
        .filter_map(|line| line.split(' ').nth(if is_mountinfo { 4 } else { 1 }));
    let is_ours = |point: &&str| {
        point
            .strip_prefix(OWN_FOLDER)
            .is_some_and(|rest| rest.starts_with("/run"))
    };
    let ours = BTreeSet::from_iter(points.filter(is_ours))
        .into_iter()
        .map(|point| (point, "ext4"));
    let usual = [
        ("/", "ext4"),
        ("/proc", "proc"),
        ("/sys", "sysfs"),
        ("/dev", "devtmpfs"),
        (OWN_FOLDER, "tmpfs"),
    ];
    let line = |(id, (point, kind)): (u32, _)| match is_mountinfo {
        true => format!("{id} 1 0:{id} / {point} rw - {kind} {kind} rw\n"),
        false => format!("{kind} {point} {kind} rw 0 0\n"),
    };
    (1..).zip(usual.into_iter().chain(ours)).map(line).collect()
}

/// Keeps the fields up to the flags, and the number of threads (proc_pid_stat(5), which counts from 1).
fn steady_stat(real: &str) -> Option<String> {
    let (name, rest) = real.rsplit_once(") ")?;
    let field = |(number, real): (u32, &str)| match number {
        3 => "S".to_owned(),
        ..=9 | 20 => real.to_owned(),
        24 => RESIDENT_PAGES.to_string(),
        _ => "0".to_owned(),
    };
    let fields = Vec::from_iter((3..).zip(rest.split_whitespace()).map(field));
    Some(format!("{name}) {}\n", fields.join(" ")))
}

/// Replaces the figures in the lines that begin in one of these ways.
fn steady_lines(real: &str, changing: &[&str]) -> String {
    let line = |line: &str| match line.split_once(':') {
        Some((name, value)) if changing.iter().any(|start| name.starts_with(start)) => {
            match value.ends_with(" kB") {
                true => format!("{name}:\t{} kB\n", RESIDENT_PAGES * 4),
                false => format!("{name}:\t0\n"),
            }
        }
        _ => format!("{line}\n"),
    };
    real.lines().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_figures_of_a_process_stay_the_same_while_it_works() {
        let read = || {
            ["stat", "statm", "io"].map(|name| steady_text(&format!("/proc/{}/{name}", std::process::id())))
        };
        let [_, statm, io] = read();
        drop(std::hint::black_box(vec![1_u8; 8 << 20]));
        assert_eq!(read()[1..], [statm, io]);
        assert_eq!(
            steady_stat("7 (a) b) R 1 7 7 0 -1 64 9 9 9 9 9 9 9 9 9 9 5 9 9 9 9 9\n").unwrap(),
            "7 (a) b) S 1 7 7 0 -1 64 0 0 0 0 0 0 0 0 0 0 5 0 0 0 4096 0\n"
        );
        assert_eq!(steady_text("/proc/net/stat"), None);
    }
}
