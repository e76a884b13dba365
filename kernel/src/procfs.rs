//! Reads `/proc`. No other module knows its formats.

mod cgroups;
mod machine;
mod usage;

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::libc;
use serde::{Deserialize, Serialize};

pub use self::cgroups::Hierarchy;
pub use self::machine::Machine;
pub use self::usage::{Usage, usage};

/// The fields of `/proc/<pid>/stat` that are used (proc_pid_stat(5)).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stat {
    /// R, S, D, T, t, Z, X, ...
    pub state: char,
    /// The id of its parent.
    pub parent: i32,
    /// The id of its process group.
    pub group: i32,
    /// When it started, in clock ticks since boot. Pids are reused, so only both together identify a process.
    pub started: u64,
}

impl Stat {
    /// A zombie has exited, but is not reaped yet.
    pub fn has_ended(self) -> bool {
        matches!(self.state, 'Z' | 'X' | 'x')
    }

    /// Stopped by a signal or a tracer.
    pub fn is_stopped(self) -> bool {
        matches!(self.state, 'T' | 't')
    }

    /// Stopped by a signal. A tracer stops what it traces in another way.
    pub fn is_stopped_by_signal(self) -> bool {
        self.state == 'T'
    }
}

/// `None` if there is no such process (any more).
pub fn stat(pid: i32) -> Option<Stat> {
    read_stat(Path::new(&format!("/proc/{pid}/stat")))
}

/// Whether there may be such a process: false only if there certainly is none.
pub fn exists(pid: i32) -> bool {
    nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), None) != Err(nix::errno::Errno::ESRCH)
}

fn read_stat(path: &Path) -> Option<Stat> {
    parse_stat(&String::from_utf8_lossy(&fs::read(path).ok()?))
}

/// The second field is the program's name in brackets, which may itself hold spaces and brackets.
fn parse_stat(line: &str) -> Option<Stat> {
    let fields: Vec<&str> = line[line.rfind(')')? + 1..].split_whitespace().collect();
    Some(Stat {
        state: fields.first()?.chars().next()?,
        parent: fields.get(1)?.parse().ok()?,
        group: fields.get(2)?.parse().ok()?,
        started: fields.get(19)?.parse().ok()?,
    })
}

/// The state of every thread of a process; empty if it is gone.
pub fn thread_stats(pid: i32) -> Vec<Stat> {
    let Ok(tasks) = fs::read_dir(format!("/proc/{pid}/task")) else {
        return Vec::new();
    };
    tasks
        .flatten()
        .filter_map(|task| read_stat(&task.path().join("stat")))
        .collect()
}

/// The threads of a process that have not ended. The set is empty if the process is gone.
pub fn threads(pid: i32) -> BTreeSet<i32> {
    threads_that(pid, |stat| !stat.has_ended())
}

/// The threads of a process that have exited, and are not reaped yet.
pub fn ended_threads(pid: i32) -> BTreeSet<i32> {
    threads_that(pid, Stat::has_ended)
}

fn threads_that(pid: i32, is_it: fn(Stat) -> bool) -> BTreeSet<i32> {
    let Ok(tasks) = fs::read_dir(format!("/proc/{pid}/task")) else {
        return BTreeSet::new();
    };
    tasks
        .flatten()
        .filter(|task| read_stat(&task.path().join("stat")).is_some_and(is_it))
        .filter_map(|task| task.file_name().to_str()?.parse().ok())
        .collect()
}

/// What a thread is doing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThreadState {
    /// Its number.
    pub id: i32,
    /// The name that it gave itself.
    pub name: String,
    /// R, S, D, T, ... (proc_pid_stat(5)).
    pub state: char,
    /// The system call that it waits in: by name, or by number if it is not a usual one.
    pub call: Option<String>,
    /// The function of the kernel that it waits in.
    pub wait_channel: Option<String>,
}

/// `None` if there is no such thread (any more). Only who may trace it sees where it waits.
pub fn thread_state(pid: i32, id: i32) -> Option<ThreadState> {
    let folder = PathBuf::from(format!("/proc/{pid}/task/{id}"));
    let read = |name| {
        Some(
            String::from_utf8_lossy(&fs::read(folder.join(name)).ok()?)
                .trim()
                .to_owned(),
        )
    };
    Some(ThreadState {
        id,
        name: read("comm")?,
        state: read_stat(&folder.join("stat"))?.state,
        call: read("syscall").and_then(|line| parse_call(&line)),
        wait_channel: read("wchan").filter(|name| !name.is_empty() && name != "0"),
    })
}

/// The line begins with the call's number, with -1 outside of a call, or with `running` (proc_pid_syscall(5)).
fn parse_call(line: &str) -> Option<String> {
    macro_rules! named {
        ($($call:ident)*) => { [$((libc::$call, stringify!($call))),*] };
    }
    let usual = named!(
        SYS_read SYS_write SYS_readv SYS_writev SYS_pread64 SYS_pwrite64 SYS_openat
        SYS_close SYS_fsync SYS_fdatasync SYS_msync SYS_fallocate SYS_ftruncate SYS_flock
        SYS_fcntl SYS_ioctl SYS_unlinkat SYS_renameat2 SYS_futex SYS_nanosleep SYS_clock_nanosleep
        SYS_restart_syscall SYS_sched_yield SYS_epoll_pwait SYS_epoll_pwait2 SYS_ppoll SYS_pselect6 SYS_io_getevents
        SYS_io_uring_enter SYS_accept SYS_accept4 SYS_connect SYS_recvfrom SYS_recvmsg SYS_sendto
        SYS_sendmsg SYS_wait4 SYS_waitid SYS_rt_sigsuspend SYS_rt_sigtimedwait
    );
    #[cfg(target_arch = "x86_64")]
    let usual = [
        &usual[..],
        &named!(SYS_poll SYS_select SYS_epoll_wait SYS_pause SYS_rename SYS_unlink),
    ]
    .concat();
    let number: libc::c_long = line.split(' ').next()?.parse().ok().filter(|&it| it >= 0)?;
    let known = usual.iter().find(|(known, _)| *known == number);
    Some(known.map_or_else(|| number.to_string(), |(_, name)| name.replace("SYS_", "")))
}

/// The signals of a thread and its process. Signal 1 is the lowest bit.
pub struct Signals {
    /// The signals that were sent, and are not delivered yet.
    pub pending: u64,
    /// The signals that the thread holds back.
    pub blocked: u64,
    /// The signals that the process has asked to ignore.
    pub ignored: u64,
    /// The signals that have a handler.
    pub caught: u64,
}

/// `None` if there is no such thread (any more).
pub fn signals(thread: i32) -> Option<Signals> {
    let status = fs::read(format!("/proc/{thread}/status")).ok()?;
    let status = String::from_utf8_lossy(&status);
    let set = |name| u64::from_str_radix(field(&status, name)?, 16).ok();
    Some(Signals {
        pending: set("SigPnd")? | set("ShdPnd")?,
        blocked: set("SigBlk")?,
        ignored: set("SigIgn")?,
        caught: set("SigCgt")?,
    })
}

/// The process to which a pidfd of another refers.
pub fn process_of_descriptor(pid: i32, descriptor: i32) -> Option<i32> {
    let info = fs::read_to_string(format!("/proc/{pid}/fdinfo/{descriptor}")).ok()?;
    field(&info, "Pid")?.parse().ok()
}

/// Whether a process has this thread.
pub fn has_thread(pid: i32, thread: i32) -> bool {
    Path::new(&format!("/proc/{pid}/task/{thread}")).exists()
}

/// How long a thread has run, to a tick of 10 ms.
pub fn processor_time(thread: i32) -> Option<Duration> {
    sum_of_times(&format!("/proc/{thread}/task/{thread}/stat"), 2)
}

/// How long a whole process has run, together with the children that it has collected.
pub fn processor_time_with_children(pid: i32) -> Option<Duration> {
    sum_of_times(&format!("/proc/{pid}/stat"), 4)
}

/// The files whose code a process has mapped.
pub fn code(pid: i32) -> BTreeSet<PathBuf> {
    let maps = fs::read(format!("/proc/{pid}/maps")).unwrap_or_default();
    let file = |line: &str| {
        let is_code = line.split(' ').nth(1)?.contains('x');
        line.find('/')
            .filter(|_| is_code)
            .map(|at| PathBuf::from(&line[at..]))
    };
    String::from_utf8_lossy(&maps).lines().filter_map(file).collect()
}

fn sum_of_times(path: &str, fields: usize) -> Option<Duration> {
    let stat = fs::read(path).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    // After the name, the 12th and the 13th field are the times in the program and in the kernel. Those of children follow.
    let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(fields);
    Some(Duration::from_millis(
        10 * times.flat_map(str::parse::<u64>).sum::<u64>(),
    ))
}

/// Whether a process has a handler for a signal.
pub fn catches(pid: i32, signal: i32) -> bool {
    signals(pid).is_some_and(|signals| (signals.caught >> (signal - 1)) & 1 == 1)
}

/// Opens the program of a process, even if that was deleted or is in another root.
pub fn executable(pid: i32) -> io::Result<fs::File> {
    fs::File::open(format!("/proc/{pid}/exe"))
}

/// The file behind a descriptor of a process.
pub fn open_file(pid: i32, descriptor: u32) -> io::Result<fs::Metadata> {
    fs::metadata(format!("/proc/{pid}/fd/{descriptor}"))
}

/// Every process that this `/proc` shows.
pub fn processes() -> Vec<i32> {
    let Ok(entries) = fs::read_dir("/proc") else {
        return Vec::new();
    };
    entries
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect()
}

/// The live processes in the mount namespace of this one: those of its container.
pub fn sharing_mounts(pid: i32) -> Vec<i32> {
    let namespace = |pid: i32| fs::read_link(format!("/proc/{pid}/ns/mnt")).ok();
    let own = namespace(pid);
    processes()
        .into_iter()
        .filter(|&other| own.is_some() && namespace(other) == own)
        .collect()
}

/// A process, those of its group, and all that descend from any of these: what a node consists of.
pub fn family(leader: i32) -> BTreeSet<i32> {
    let stats: Vec<(i32, Stat)> = processes()
        .into_iter()
        .filter_map(|pid| Some((pid, stat(pid)?)))
        .collect();
    let mut family: BTreeSet<i32> = stats
        .iter()
        .filter(|(pid, stat)| *pid == leader || stat.group == leader)
        .map(|(pid, _)| *pid)
        .collect();
    loop {
        let before = family.len();
        for (pid, stat) in &stats {
            if family.contains(&stat.parent) {
                family.insert(*pid);
            }
        }
        if family.len() == before {
            return family;
        }
    }
}

/// The processes of a [`family`] that have not ended.
pub fn live_family(leader: i32) -> Vec<i32> {
    family(leader).into_iter().filter(|&pid| is_alive(pid)).collect()
}

/// Whether a process exists and has not ended.
pub fn is_alive(pid: i32) -> bool {
    stat(pid).is_some_and(|stat| !stat.has_ended())
}

/// The value of a variable in the environment that a process was started with.
pub fn variable(pid: i32, name: &str) -> Option<String> {
    let environment = fs::read(format!("/proc/{pid}/environ")).ok()?;
    environment.split(|&byte| byte == 0).find_map(|entry| {
        let entry = std::str::from_utf8(entry).ok()?;
        Some(entry.strip_prefix(name)?.strip_prefix('=')?.to_owned())
    })
}

/// A process's command line, as readable text.
pub fn command(pid: i32) -> String {
    let bytes = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes).replace('\0', " ");
    text.trim().to_owned()
}

/// One line of `/proc/<pid>/status`, without its name.
pub fn status_field(pid: i32, name: &str) -> Option<String> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    field(&status, name).map(str::to_owned)
}

fn field<'a>(status: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = status.lines();
    lines.find_map(|line| Some(line.strip_prefix(name)?.strip_prefix(':')?.trim()))
}

/// The private memory of a process, in bytes.
pub fn private_memory(pid: i32) -> Option<u64> {
    let size = status_field(pid, "VmData")?;
    let kibibytes: u64 = size.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes << 10)
}

/// Where a process has the kernel's vDSO; `None` if it has none.
pub fn vdso(pid: i32) -> io::Result<Option<Range<u64>>> {
    let maps = fs::read_to_string(format!("/proc/{pid}/maps"))?;
    Ok(parse_vdso(&maps))
}

/// Has a process mapped this file?
pub fn has_mapped(pid: i32, file: &Path) -> io::Result<bool> {
    let maps = fs::read_to_string(format!("/proc/{pid}/maps"))?;
    let file = file.to_string_lossy();
    Ok(maps.lines().any(|line| line.ends_with(&*file)))
}

fn parse_vdso(maps: &str) -> Option<Range<u64>> {
    let line = maps.lines().find(|line| line.ends_with("[vdso]"))?;
    let (begin, end) = line.split_whitespace().next()?.split_once('-')?;
    let address = |text| u64::from_str_radix(text, 16).ok();
    Some(address(begin)?..address(end)?)
}

/// The number of the PID namespace that a process lives in.
pub fn pid_namespace(pid: i32) -> Option<u64> {
    let link = fs::read_link(format!("/proc/{pid}/ns/pid")).ok()?;
    let text = link.to_str()?;
    text.strip_prefix("pid:[")?.strip_suffix(']')?.parse().ok()
}

/// The boot time offset for a process's children, in seconds (time_namespaces(7)).
pub fn boot_offset(pid: i32) -> Option<i64> {
    parse_boot_offset(&fs::read_to_string(format!("/proc/{pid}/timens_offsets")).ok()?)
}

fn parse_boot_offset(offsets: &str) -> Option<i64> {
    let line = offsets.lines().find_map(|line| line.strip_prefix("monotonic"))?;
    line.split_whitespace().next()?.parse().ok()
}

/// The soft and the hard limit of a resource, as `/proc/<pid>/limits` names it; `u64::MAX` stands for none.
pub fn limits(pid: i32, name: &str) -> Option<(u64, u64)> {
    parse_limits(&fs::read_to_string(format!("/proc/{pid}/limits")).ok()?, name)
}

fn parse_limits(limits: &str, name: &str) -> Option<(u64, u64)> {
    let line = limits.lines().find_map(|line| line.strip_prefix(name))?;
    let mut values = line.split_whitespace().map(|value| match value {
        "unlimited" => Some(u64::MAX),
        number => number.parse().ok(),
    });
    Some((values.next()??, values.next()??))
}

/// The soft limit of a resource.
pub fn soft_limit(pid: i32, name: &str) -> Option<u64> {
    limits(pid, name).map(|(soft, _)| soft)
}

/// What a descriptor of a process leads to, such as `socket:[7]`; empty if it is not open.
pub fn descriptor_name(pid: i32, descriptor: u32) -> String {
    let link = fs::read_link(format!("/proc/{pid}/fd/{descriptor}"));
    link.unwrap_or_default().to_string_lossy().into_owned()
}

/// The open descriptors of a process.
pub fn descriptors(pid: i32) -> Option<BTreeSet<u64>> {
    let open = fs::read_dir(format!("/proc/{pid}/fd")).ok()?;
    let numbers = open.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    Some(numbers.collect())
}

/// The number that the next descriptor of a process is going to have: the lowest that is free (open(2)).
pub fn next_descriptor(pid: i32) -> Option<u64> {
    let taken = descriptors(pid)?;
    (0..).find(|number| !taken.contains(number))
}

/// How many threads this process has.
pub fn own_threads() -> usize {
    fs::read_dir("/proc/self/task").map_or(0, |tasks| tasks.count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_brackets_and_spaces_does_not_mislead() {
        let line = "42 (a) b) c) T 7 41 41 0 -1 4 1 2 3 4 5 6 7 8 20 0 1 0 987654 1 2";
        assert_eq!(
            parse_stat(line),
            Some(Stat {
                state: 'T',
                parent: 7,
                group: 41,
                started: 987_654
            })
        );
        assert_eq!(parse_stat("42 (a) T"), None);
    }

    #[test]
    fn a_system_call_has_its_name_or_its_number() {
        let waiting = format!("{} 0x7f 0x80 0x0", libc::SYS_futex);
        assert_eq!(parse_call(&waiting).as_deref(), Some("futex"));
        assert_eq!(parse_call("9999 0x1").as_deref(), Some("9999"));
        assert_eq!([parse_call("running"), parse_call("-1 0x7f 0x55")], [None, None]);
    }

    #[test]
    fn the_vdso_is_found_among_what_is_mapped() {
        let maps = "7ffe1000-7ffe3000 rw-p 00000000 00:00 0 [stack]\n\
                    7ffe8000-7ffea000 r-xp 00000000 00:00 0                          [vdso]\n";
        assert_eq!(parse_vdso(maps), Some(0x7ffe_8000..0x7ffe_a000));
        assert_eq!(parse_vdso("7ffe1000-7ffe3000 rw-p 0 0 0 /tmp/a [vdso] b\n"), None);
    }

    #[test]
    fn the_boot_time_offset_is_parsed() {
        let offsets = "monotonic       -3600         0\nboottime        -3600         0\n";
        assert_eq!(parse_boot_offset(offsets), Some(-3_600));
        assert_eq!(parse_boot_offset(""), None);
    }

    #[test]
    fn limits_are_soft_and_hard() {
        let limits = "Limit                     Soft Limit           Hard Limit           Units     \n\
                      Max open files            1024                 524288               files     \n\
                      Max address space         unlimited            unlimited            bytes     \n";
        assert_eq!(parse_limits(limits, "Max open files"), Some((1024, 524_288)));
        assert_eq!(
            parse_limits(limits, "Max address space"),
            Some((u64::MAX, u64::MAX))
        );
        assert_eq!(parse_limits(limits, "Max cpu time"), None);
    }

    #[test]
    fn this_process_is_found() {
        let pid = std::process::id().cast_signed();
        let stat = stat(pid).unwrap();
        assert!(!stat.has_ended() && !stat.is_stopped() && stat.started > 0);
        assert!(thread_stats(pid).len() >= 2, "the test runner has threads");
        assert!(family(pid).contains(&pid) && processes().contains(&pid));
        // Other tests start and end threads between the two counts.
        assert!((0..1_000).any(|_| own_threads() == thread_stats(pid).len()));
    }
}
