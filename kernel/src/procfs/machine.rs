//! How much of the processors and the memory is in use, of what this process may have: by the machine, and by each of its control
//! groups that sets a limit (Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/).

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sched::sched_getaffinity;
use nix::unistd::Pid;

use super::cgroups;

/// A version 1 group without a limit of memory shows a number close to 2^63.
const UNLIMITED_BYTES: u64 = 1 << 62;

/// Reads the use of the machine again and again.
#[derive(Debug)]
pub struct Machine {
    /// The folders of the groups of this process, and of all above them.
    groups: Vec<PathBuf>,
    last: Counters,
}

#[derive(Debug)]
struct Counters {
    at: Instant,
    /// In ticks, of the processors that this process may run on: how long they were busy, and how long in all.
    ticks: (u64, u64),
    /// For each group with a quota: the processor time that it has used, and how many processors it may use.
    quotas: Vec<(Duration, f64)>,
}

impl Default for Machine {
    fn default() -> Machine {
        let hierarchies = [None, Some("cpu"), Some("memory")].into_iter();
        let groups = Vec::from_iter(hierarchies.flat_map(cgroups::own_and_above));
        Machine {
            last: Counters::read(&groups),
            groups,
        }
    }
}

impl Machine {
    /// The share of the allowed processor time that was used since the last call, by anybody. `None` if the kernel does not say.
    pub fn busy(&mut self) -> Option<f64> {
        let old = std::mem::replace(&mut self.last, Counters::read(&self.groups));
        self.last.busy_since(&old)
    }

    /// The bytes that can still be had without swapping.
    pub fn free_memory(&self) -> Option<u64> {
        let of_machine = field(&read("/proc", "meminfo"), "MemAvailable:").map(|kib| kib << 10);
        let of_groups = self.groups.iter().filter_map(|it| free_in_group(it));
        of_groups.chain(of_machine).min()
    }
}

impl Counters {
    fn read(groups: &[PathBuf]) -> Counters {
        let allowed = sched_getaffinity(Pid::from_raw(0)).ok();
        let is_allowed = |number| allowed.is_none_or(|it| it.is_set(number) == Ok(true));
        Counters {
            at: Instant::now(),
            ticks: ticks(&read("/proc", "stat"), is_allowed),
            quotas: groups.iter().filter_map(|it| quota(it)).collect(),
        }
    }

    fn busy_since(&self, old: &Counters) -> Option<f64> {
        let all = self.ticks.1.saturating_sub(old.ticks.1);
        let of_machine = (all > 0).then(|| self.ticks.0.saturating_sub(old.ticks.0) as f64 / all as f64);
        let seconds = (self.at - old.at).as_secs_f64();
        let of_groups = self.quotas.iter().zip(&old.quotas);
        let of_groups =
            of_groups.map(|(new, old)| new.0.saturating_sub(old.0).as_secs_f64() / (new.1 * seconds));
        of_groups.chain(of_machine).reduce(f64::max).map(|it| it.min(1.0))
    }
}

fn read(folder: impl AsRef<Path>, file: &str) -> String {
    fs::read_to_string(folder.as_ref().join(file)).unwrap_or_default()
}

fn number(folder: &Path, file: &str) -> Option<u64> {
    read(folder, file).trim().parse().ok()
}

/// The number that follows this word at the start of a line.
fn field(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_whitespace);
    lines.find_map(|mut words| (words.next() == Some(name)).then(|| words.next()?.parse().ok())?)
}

/// The fourth and fifth numbers of a processor are idle time, and those after the eighth are counted twice (proc_stat(5)).
fn ticks(stat: &str, is_allowed: impl Fn(usize) -> bool) -> (u64, u64) {
    let of_line = |line: &str| {
        let (processor, counts) = line.strip_prefix("cpu")?.split_once(' ')?;
        processor.parse().ok().filter(|&it| is_allowed(it))?;
        let counts =
            Vec::<u64>::from_iter(counts.split_whitespace().take(8).filter_map(|it| it.parse().ok()));
        let all: u64 = counts.iter().sum();
        Some((all - counts.get(3..5)?.iter().sum::<u64>(), all))
    };
    let each = stat.lines().filter_map(of_line);
    each.fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1))
}

fn quota(group: &Path) -> Option<(Duration, f64)> {
    if let Some((quota, period)) = read(group, "cpu.max").trim().split_once(' ') {
        let used = Duration::from_micros(field(&read(group, "cpu.stat"), "usage_usec")?);
        return Some((used, quota.parse::<f64>().ok()? / period.parse::<f64>().ok()?));
    }
    let processors = number(group, "cpu.cfs_quota_us")? as f64 / number(group, "cpu.cfs_period_us")? as f64;
    // The controller that counts is mostly mounted together with the one that limits.
    let apart = || number(cgroups::own_and_above(Some("cpuacct")).first()?, "cpuacct.usage");
    Some((
        Duration::from_nanos(number(group, "cpuacct.usage").or_else(apart)?),
        processors,
    ))
}

/// A group is charged for the files that it has read, which the kernel drops when it needs the room.
fn free_in_group(group: &Path) -> Option<u64> {
    let names = [
        ["memory.max", "memory.current", "inactive_file"],
        [
            "memory.limit_in_bytes",
            "memory.usage_in_bytes",
            "total_inactive_file",
        ],
    ];
    names.into_iter().find_map(|[limit, used, files]| {
        let limit = number(group, limit).filter(|&it| it < UNLIMITED_BYTES)?;
        let files = field(&read(group, "memory.stat"), files).unwrap_or(0);
        Some(limit.saturating_sub(number(group, used)?.saturating_sub(files)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_allowed_processors_count_and_a_quota_that_is_used_up_counts_most() {
        let stat =
            "cpu  9 9 9 9 9 9 9 9 9 9\ncpu0 10 0 5 80 5 0 0 0 7 0\ncpu1 90 0 10 0 0 0 0 0 0 0\nintr 5 5";
        assert_eq!(
            [ticks(stat, |it| it == 0), ticks(stat, |_| true)],
            [(15, 100), (115, 200)]
        );
        let began = Instant::now();
        let counters = |seconds, ticks, used_ms: &[u64]| Counters {
            at: began + Duration::from_secs(seconds),
            ticks,
            quotas: Vec::from_iter(used_ms.iter().map(|&ms| (Duration::from_millis(ms), 0.5))),
        };
        assert_eq!(
            counters(2, (15, 100), &[]).busy_since(&counters(0, (5, 0), &[])),
            Some(0.1)
        );
        assert_eq!(
            counters(2, (15, 100), &[750]).busy_since(&counters(0, (5, 0), &[0])),
            Some(0.75)
        );
        assert_eq!(
            counters(2, (0, 0), &[]).busy_since(&counters(0, (0, 0), &[])),
            None
        );
    }

    #[test]
    fn the_limits_of_both_versions_of_groups_are_read() {
        let of = |files: &[(&str, &str)]| {
            let group = tempfile::tempdir().unwrap();
            for (name, text) in files {
                fs::write(group.path().join(name), format!("{text}\n")).unwrap();
            }
            (quota(group.path()), free_in_group(group.path()))
        };
        let limited = (Some((Duration::from_secs(3), 1.5)), Some(700));
        let second = [
            ("cpu.max", "150000 100000"),
            ("cpu.stat", "usage_usec 3000000\nuser_usec 1"),
            ("memory.max", "1000"),
            ("memory.current", "900"),
            ("memory.stat", "anon 300\ninactive_file 600"),
        ];
        assert_eq!(of(&second), limited);
        assert_eq!(
            of(&[&second[..], &[("cpu.max", "max 100000"), ("memory.max", "max")]].concat()),
            (None, None)
        );
        let first = [
            ("cpu.cfs_quota_us", "150000"),
            ("cpu.cfs_period_us", "100000"),
            ("cpuacct.usage", "3000000000"),
            ("memory.limit_in_bytes", "1000"),
            ("memory.usage_in_bytes", "900"),
            ("memory.stat", "inactive_file 1\ntotal_inactive_file 600"),
        ];
        assert_eq!(of(&first), limited);
        let none = [
            ("cpu.cfs_quota_us", "-1"),
            ("memory.limit_in_bytes", "9223372036854771712"),
        ];
        assert_eq!(of(&[&first[..], &none].concat()), (None, None));
    }
}
