//! Runs several jobs at a time.

use std::num::NonZeroUsize;

/// A run keeps to the processor on which it starts, and two could choose the same. So if there is a job for each processor, each
/// thread gets its own, and passes it on to its runs.
#[cfg(target_os = "linux")]
pub(crate) fn keep_to_processor(job: usize, jobs: Option<NonZeroUsize>) {
    use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
    use nix::unistd::Pid;

    let Ok(all) = sched_getaffinity(Pid::this()) else {
        return;
    };
    let all = Vec::from_iter((0..CpuSet::count()).filter(|&number| all.is_set(number) == Ok(true)));
    let (jobs, mut own) = (jobs.or(std::thread::available_parallelism().ok()), CpuSet::new());
    if jobs.is_some_and(|jobs| jobs.get() >= all.len()) && own.set(all[job % all.len()]).is_ok() {
        let _ = sched_setaffinity(Pid::from_raw(0), &own);
    }
}
