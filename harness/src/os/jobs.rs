//! The pool of jobs: works through a list of tasks on several threads.
//!
//! A *job* is one thread, as in `--jobs`. It takes the next task whenever it is free, so tasks begin in their order, and may end
//! in any. The tasks are an iterator that is asked only when a job is free. So a caller stops early, at a time limit or after
//! Ctrl-C, by letting the iterator end. The pool never interrupts a task, and returns only when all that began have ended.

use std::num::NonZeroUsize;
use std::panic::resume_unwind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

/// How long the caller's thread waits for a result before it gets a turn without one, in which it can show progress.
const TICK: Duration = Duration::from_secs(1);

/// How many threads this machine runs at the same time.
pub(crate) fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// The job that works on a task.
pub(crate) struct Job<T> {
    /// From 0, and below the number of jobs.
    pub(crate) number: usize,
    results: Sender<T>,
}

impl<T> Job<T> {
    /// Passes a result to the caller's thread. A task may have any number of them.
    pub(crate) fn send(&self, result: T) {
        // After an error, nobody takes results.
        let _ = self.results.send(result);
    }
}

/// Calls `work` with each task, on `jobs` threads, or on one if that is 0. Meanwhile the caller's thread calls `take` with each
/// result as it arrives, and with `None` after each second without one.
///
/// # Errors
/// The first of `take`. No task begins after it.
///
/// # Panics
/// With the panic of a task. No task begins after that either.
pub(crate) fn run<Task, T: Send, E>(
    jobs: usize,
    tasks: impl Iterator<Item = Task> + Send,
    work: impl Fn(Task, &Job<T>) + Sync,
    take: impl FnMut(Option<T>) -> Result<(), E>,
) -> Result<(), E> {
    let (tasks, is_closed) = (Mutex::new(tasks.fuse()), AtomicBool::new(false));
    let next_task = || {
        // The lock is poisoned if the iterator has panicked.
        let mut tasks = tasks.lock().ok()?;
        if is_closed.load(Ordering::Relaxed) {
            return None;
        }
        tasks.next()
    };
    let work_through = |job: Job<T>| {
        let _close = CloseOnDrop(&is_closed);
        while let Some(task) = next_task() {
            work(task, &job);
        }
    };
    thread::scope(|scope| {
        let (sender, results) = channel();
        let senders = std::iter::repeat_n(sender, jobs.max(1)).enumerate();
        let threads = Vec::from_iter(
            senders.map(|(number, results)| scope.spawn(move || work_through(Job { number, results }))),
        );
        let taken = {
            let _close = CloseOnDrop(&is_closed);
            take_all(&results, take)
        };
        for thread in threads {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
        taken
    })
}

/// Like [`run`] for tasks that have one result each. Returns the results in the order of the tasks.
#[cfg(any(target_os = "linux", test))]
pub(crate) fn map<Task, T: Send>(
    jobs: usize,
    tasks: impl Iterator<Item = Task> + Send,
    work: impl Fn(Task) -> T + Sync,
) -> Vec<T> {
    let mut results = Vec::new();
    let Ok(()) = run(
        jobs,
        tasks.enumerate(),
        |(position, task), job| job.send((position, work(task))),
        |result| {
            results.extend(result);
            Ok::<(), std::convert::Infallible>(())
        },
    );
    results.sort_by_key(|&(position, _)| position);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Takes results until all jobs have ended.
fn take_all<T, E>(results: &Receiver<T>, mut take: impl FnMut(Option<T>) -> Result<(), E>) -> Result<(), E> {
    loop {
        match results.recv_timeout(TICK) {
            Ok(result) => take(Some(result))?,
            Err(RecvTimeoutError::Timeout) => take(None)?,
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
    }
}

/// Keeps further tasks from beginning once a thread has left its loop, even if it left by a panic.
struct CloseOnDrop<'a>(&'a AtomicBool);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// A run keeps to the processor on which it starts, and two could choose the same. So if there is a job for each processor, each
/// thread gets its own, and passes it on to its runs.
#[cfg(target_os = "linux")]
pub(crate) fn keep_to_processor(job: usize, jobs: Option<NonZeroUsize>) {
    let (all, jobs) = (processors(), jobs.or(thread::available_parallelism().ok()));
    if jobs.is_some_and(|jobs| jobs.get() >= all.len()) {
        keep_to(&all, job);
    }
}

/// Returns a function that keeps a job's thread to a processor, for any number of jobs. The processors are counted from the one
/// that the kernel has given the thread which starts the jobs.
#[cfg(target_os = "linux")]
pub(crate) fn own_processors() -> impl Fn(usize) + Sync {
    let (all, present) = (processors(), nix::sched::sched_getcpu().ok());
    let first = all.iter().position(|&it| Some(it) == present).unwrap_or(0);
    move |job| keep_to(&all, first + job)
}

/// The processors that this process may use.
#[cfg(target_os = "linux")]
fn processors() -> Vec<usize> {
    let allowed = nix::sched::sched_getaffinity(nix::unistd::Pid::this());
    let is_allowed = |&number: &usize| allowed.is_ok_and(|it| it.is_set(number) == Ok(true));
    (0..nix::sched::CpuSet::count()).filter(is_allowed).collect()
}

#[cfg(target_os = "linux")]
fn keep_to(processors: &[usize], position: usize) {
    let mut own = nix::sched::CpuSet::new();
    if processors
        .iter()
        .cycle()
        .nth(position)
        .is_some_and(|&it| own.set(it).is_ok())
    {
        let _ = nix::sched::sched_setaffinity(nix::unistd::Pid::from_raw(0), &own);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::panic::catch_unwind;
    use std::sync::Barrier;
    use std::sync::atomic::AtomicUsize;

    use super::*;

    #[test]
    fn results_are_in_the_order_of_the_tasks_though_the_first_ends_late() {
        // The other job can reach the last task only after it has sent the results of those between.
        let first_and_last = Barrier::new(2);
        let work = |task: u32| {
            if task == 0 || task == 4 {
                first_and_last.wait();
            }
            task * 10
        };
        assert_eq!(map(2, 0..5, work), [0, 10, 20, 30, 40]);
        assert_eq!(map(0, 0..2, |task| task), [0, 1]);
    }

    #[test]
    fn all_jobs_work_at_the_same_time_and_each_result_is_taken() {
        let (all, mut taken) = (Barrier::new(3), BTreeSet::new());
        let work = |_, job: &Job<_>| {
            job.send((job.number, "began"));
            all.wait();
            job.send((job.number, "ended"));
        };
        let take = |result: Option<_>| {
            taken.extend(result);
            Ok::<(), ()>(())
        };
        assert_eq!(run(3, 0..3, work, take), Ok(()));
        let expected = (0..3).flat_map(|number| [(number, "began"), (number, "ended")]);
        assert_eq!(taken, BTreeSet::from_iter(expected));
    }

    #[test]
    fn a_task_is_drawn_only_when_a_job_is_free_so_that_an_earlier_one_can_end_the_list() {
        let is_found = AtomicBool::new(false);
        let tasks = (0..100).take_while(|_| !is_found.load(Ordering::Relaxed));
        let done = map(1, tasks, |task| is_found.store(task == 3, Ordering::Relaxed));
        assert_eq!(done.len(), 4);
    }

    #[test]
    fn an_error_ends_an_endless_list_and_tasks_that_began_are_finished() {
        let (began, ended) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let work = |(), job: &Job<()>| {
            began.fetch_add(1, Ordering::Relaxed);
            job.send(());
            thread::sleep(Duration::from_millis(5));
            ended.fetch_add(1, Ordering::Relaxed);
        };
        assert_eq!(run(2, std::iter::repeat(()), work, |_| Err("full")), Err("full"));
        assert_eq!(began.into_inner(), ended.into_inner());
    }

    #[test]
    fn a_panic_ends_an_endless_list_and_reaches_the_caller() {
        let work = |task: u64, _: &Job<()>| assert!(task != 5, "the sixth task");
        let panic = catch_unwind(|| run(2, 0.., work, |_| Ok::<(), ()>(()))).unwrap_err();
        assert_eq!(panic.downcast_ref(), Some(&"the sixth task"));
    }

    #[test]
    fn the_caller_gets_a_turn_while_no_result_comes() {
        let turn = Barrier::new(2);
        let work = |_, _: &Job<()>| {
            turn.wait();
        };
        let take = |result| {
            turn.wait();
            Err(result)
        };
        assert_eq!(run(1, 0..1, work, take), Err(None));
    }
}
