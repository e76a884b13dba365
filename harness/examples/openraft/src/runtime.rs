//! A Tokio runtime that works only when it is told to, and whose clock and randomness we own.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::TokioOneShotSender;
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Notify, oneshot};
use tokio::{task, time};

/// What a tick is on a node's clock.
pub const TICK: Duration = Duration::from_millis(10);

thread_local! {
    /// The source of the node that is running, since `AsyncRuntime::thread_rng` takes no argument.
    static RANDOM: RefCell<SmallRng> = RefCell::new(SmallRng::seed_from_u64(0));
}

/// All tasks of one node. To drop it ends them where they stand, as a crash does.
pub struct Tasks {
    runtime: Runtime,
    idle: Arc<Notify>,
    random: SmallRng,
}

impl Tasks {
    pub fn new(seed: u64) -> Self {
        let idle = Arc::new(Notify::new());
        let signal = idle.clone();
        let mut builder = Builder::new_current_thread();
        builder.enable_time().start_paused(true);
        builder.on_thread_park(move || signal.notify_waiters());
        #[cfg(tokio_unstable)]
        builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
        Self {
            runtime: builder.build().expect("a runtime without threads or files"),
            idle,
            random: SmallRng::seed_from_u64(seed),
        }
    }

    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(task);
    }

    /// Runs the tasks until all of them wait. The clock stands still meanwhile.
    pub fn settle(&mut self) {
        let idle = self.idle.clone();
        self.run(async { idle.notified().await });
    }

    /// Moves the clock by a tick. A paused Tokio jumps from timer to timer, and runs the tasks at each.
    pub fn tick(&mut self) {
        self.run(async { time::sleep(TICK).await });
    }

    fn run(&mut self, until: impl Future<Output = ()>) {
        RANDOM.with_borrow_mut(|random| std::mem::swap(random, &mut self.random));
        self.runtime.block_on(until);
        RANDOM.with_borrow_mut(|random| std::mem::swap(random, &mut self.random));
    }
}

/// OpenRaft's `TokioRuntime`, except that its random numbers follow the node's seed.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SeededRuntime;

impl AsyncRuntime for SeededRuntime {
    type JoinError = task::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = task::JoinHandle<T>;
    type Sleep = time::Sleep;
    type Instant = time::Instant;
    type TimeoutError = time::error::Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = time::Timeout<T>;
    type ThreadLocalRng = SmallRng;
    type OneshotSender<T: OptionalSend> = TokioOneShotSender<T>;
    type OneshotReceiver<T: OptionalSend> = oneshot::Receiver<T>;
    type OneshotReceiverError = oneshot::error::RecvError;

    fn thread_rng() -> SmallRng {
        SmallRng::seed_from_u64(RANDOM.with_borrow_mut(|random| random.r#gen()))
    }

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> time::Timeout<F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(at: time::Instant, future: F) -> time::Timeout<F> {
        TokioRuntime::timeout_at(at, future)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(error)
    }

    fn oneshot<T: OptionalSend>() -> (Self::OneshotSender<T>, Self::OneshotReceiver<T>) {
        TokioRuntime::oneshot()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[test]
    fn only_ticks_move_the_clock() {
        let mut tasks = Tasks::new(1);
        let (report, reports) = mpsc::channel();
        tasks.spawn(async move {
            for _ in 0..500 {
                task::yield_now().await;
            }
            report.send("busy").unwrap();
            time::sleep(TICK * 2).await;
            report.send("slept").unwrap();
        });
        tasks.settle();
        assert_eq!(reports.try_recv(), Ok("busy"));
        tasks.tick();
        tasks.settle();
        assert!(reports.try_recv().is_err());
        tasks.tick();
        tasks.settle();
        assert_eq!(reports.try_recv(), Ok("slept"));
    }

    #[test]
    fn random_numbers_and_selects_follow_the_seed() {
        let draws = |seed| {
            let mut tasks = Tasks::new(seed);
            let (report, reports) = mpsc::channel();
            tasks.spawn(async move {
                for _ in 0..64 {
                    let branch = tokio::select! { () = async {} => 1, () = async {} => 2 };
                    report
                        .send((branch, SeededRuntime::thread_rng().r#gen::<u64>()))
                        .unwrap();
                }
            });
            tasks.settle();
            reports.try_iter().collect::<Vec<_>>()
        };
        assert_eq!(draws(7), draws(7));
        assert_ne!(draws(7), draws(8));
    }
}
