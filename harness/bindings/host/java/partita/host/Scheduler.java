package partita.host;

import java.util.List;
import java.util.PriorityQueue;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Delayed;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;

/** The clock and the timers of one node. Its times are nanoseconds since the node's start. */
final class Scheduler extends AbstractExecutorService implements ScheduledExecutorService {
    /** Most timers are cancelled, and a stack trace for each would cost more than the library's work. */
    private static final CancellationException CANCELLED = new CancellationException();

    private final PriorityQueue<Timer<?>> timers = new PriorityQueue<>();
    /** The time to which the ticks have come. The node's own lags behind while it works off the timers before that. */
    long ticked;
    long now;
    private long made;
    private boolean isShutdown;

    final class Timer<V> extends CompletableFuture<V> implements ScheduledFuture<V> {
        private final Callable<V> task;
        private final long period;
        private long due;
        private long order;

        Timer(Callable<V> task, long delay, long period) {
            if (isShutdown) {
                throw new RejectedExecutionException("The executor is shut down");
            }
            this.task = task;
            this.period = period;
            setFor(delay);
        }

        private void setFor(long delay) {
            due = now + Math.min(Math.max(delay, 0), Long.MAX_VALUE / 2);
            order = made++;
            timers.add(this);
        }

        /** An exception is not kept in the future, where it might never be seen. */
        void fire() throws Exception {
            V result = task.call();
            if (period > 0) {
                setFor(period);
            } else {
                complete(result);
            }
        }

        @Override
        public boolean cancel(boolean interrupts) {
            return completeExceptionally(CANCELLED) || isCancelled();
        }

        @Override
        public long getDelay(TimeUnit unit) {
            return unit.convert(due - now, TimeUnit.NANOSECONDS);
        }

        @Override
        public int compareTo(Delayed delayed) {
            var other = (Timer<?>) delayed;
            return due == other.due ? Long.compare(order, other.order) : Long.compare(due, other.due);
        }
    }

    /** Moves the clock to the next timer that is due, and returns that. Without one, the clock catches up with the ticks. */
    Timer<?> takeDue() {
        while (!timers.isEmpty() && timers.peek().due <= ticked) {
            Timer<?> timer = timers.poll();
            if (!timer.isDone()) {
                now = Math.max(now, timer.due);
                return timer;
            }
        }
        now = ticked;
        return null;
    }

    @Override
    public void execute(Runnable task) {
        schedule(task, 0, TimeUnit.NANOSECONDS);
    }

    @Override
    public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
        return schedule(Executors.callable(task), delay, unit);
    }

    @Override
    public <V> ScheduledFuture<V> schedule(Callable<V> task, long delay, TimeUnit unit) {
        return new Timer<>(task, unit.toNanos(delay), 0);
    }

    @Override
    public ScheduledFuture<?> scheduleAtFixedRate(Runnable task, long delay, long period, TimeUnit unit) {
        return new Timer<>(Executors.callable(task), unit.toNanos(delay), unit.toNanos(period));
    }

    @Override
    public ScheduledFuture<?> scheduleWithFixedDelay(Runnable task, long delay, long period, TimeUnit unit) {
        return scheduleAtFixedRate(task, delay, period, unit);
    }

    @Override
    public void shutdown() {
        isShutdown = true;
        timers.clear();
    }

    @Override
    public List<Runnable> shutdownNow() {
        shutdown();
        return List.of();
    }

    @Override
    public boolean isShutdown() {
        return isShutdown;
    }

    @Override
    public boolean isTerminated() {
        return isShutdown;
    }

    @Override
    public boolean awaitTermination(long timeout, TimeUnit unit) {
        return isShutdown;
    }
}
