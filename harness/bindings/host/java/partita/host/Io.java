package partita.host;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/**
 * All that a node can do to the world, from its start to its crash. After that, it has no effect.
 *
 * @param <N> your node
 */
public final class Io<N extends Node> {
    private static final Duration TICK = Duration.ofMillis(10);
    private static Io<?> current;

    final Set<String> armed = new HashSet<>();
    private final Run<N> run;
    private final int number;
    private final Random random;
    private final Duration tick;
    private final Scheduler scheduler = new Scheduler();
    private final Deque<Consumer<N>> inputs = new ArrayDeque<>();
    /** What the node has done after a sync that is not over: lines, writes, and what it has thrown. */
    private final Deque<Object> held = new ArrayDeque<>();
    private boolean isSyncing;
    private boolean isChangingDisk;
    private boolean hasEnded;
    private N node;
    private Status reported;

    Io(Run<N> run, int number) {
        this.run = run;
        this.number = number;
        random = new Random(new SplittableRandom(run.setting("seed") * 1024 + run.starts).nextLong());
        tick = run.host.electionTimeout == null ? TICK : run.host.electionTimeout.dividedBy(run.setting("election"));
    }

    /** That of the node whose code runs now, or null. A library's static logger or clock finds its node by it. */
    public static Io<?> current() {
        return current;
    }

    /** The node's number, from 1 to 9. */
    public int number() {
        return number;
    }

    /** The first voters of the cluster. A node that is not among them waits to be added. */
    public List<Integer> founders() {
        return IntStream.rangeClosed(1, (int) run.setting("voters")).boxed().toList();
    }

    /** The shortest election timeout. Faults are timed by it, so give it to your library. */
    public Duration electionTimeout() {
        return tick.multipliedBy(run.setting("election"));
    }

    /** The time between heartbeats. */
    public Duration heartbeat() {
        return tick.multipliedBy(run.setting("heartbeat"));
    }

    /** The value of a variable of the definition. */
    public String variable(String name) {
        if (run.variables.get(name) instanceof String value) {
            return value;
        }
        throw new IllegalArgumentException("The definition has no variable `" + name + "`");
    }

    /** Whether a variable is anything but {@code 0} or {@code false}. */
    public boolean isOn(String name) {
        return !variable(name).equals("0") && !variable(name).equals("false");
    }

    /** Random numbers that follow from the seed, and differ between nodes and between their starts. */
    public Random random() {
        return random;
    }

    /** The nanoseconds on the node's own clock since its start. Faults slow that clock, stop it and move it. */
    public long nanoTime() {
        return scheduler.now;
    }

    /** Runs tasks by that clock, one after the other. Never wait for one of its futures, since there is only one thread. */
    public ScheduledExecutorService executor() {
        return scheduler;
    }

    /**
     * Sends a message, which may arrive late, twice or never. The first word of {@code text} names it in reports. Each time that it
     * arrives, {@code arrive} gets the receiver. So it needs a copy of all that the sender or a receiver may change.
     */
    public void send(int to, String text, Consumer<N> arrive) {
        run.messages.add(new Run.Message<>(to, arrive));
        emit("send " + number + " " + to + " " + run.messages.size() + " " + oneLine(text));
    }

    /** What the node keeps across crashes, which {@code empty} makes at its first start. Change it only in a write or a sync. */
    public <D> D disk(Supplier<D> empty) {
        return kept(number, empty);
    }

    /** One object for all nodes of this run, such as what an operator knows. */
    public <S> S shared(Supplier<S> first) {
        return kept(0, first);
    }

    @SuppressWarnings("unchecked")
    private <T> T kept(int place, Supplier<T> first) {
        if (!run.disks.containsKey(place)) {
            run.disks.put(place, first.get());
        }
        return (T) run.disks.get(place);
    }

    /**
     * A blocking write. The call returns at once, but all that the node does afterwards is held back until the write is durable, and so
     * are its inputs. {@code change} then changes the {@link #disk}, and may {@link #trace} that. It may also run when the node crashes.
     */
    public void sync(Runnable change) {
        emit(new Run.Write(this, change, null));
    }

    /** Begins a write while the node works on, and runs {@code then} when it is durable. Such writes become durable in any order. */
    public void write(Runnable change, Runnable then) {
        emit(new Run.Write(this, change, then));
    }

    /**
     * Writes an event of the trace, as in {@code io.trace("grant", "term", term, "to", candidate)}. A value is a number, a text or a
     * collection of values. A member whose value is null is left out.
     */
    public void trace(String kind, Object... namesAndValues) {
        var line = new StringBuilder(128).append("{\"n\":").append(number).append(",\"e\":\"").append(kind).append('"');
        if (kind.equals("start")) {
            line.append(",\"node\":\"n").append(number).append('"');
        }
        for (int at = 0; at < namesAndValues.length; at += 2) {
            if (namesAndValues[at + 1] != null) {
                Json.write(namesAndValues[at + 1], line.append(",\"").append(namesAndValues[at]).append("\":"));
            }
        }
        emit(line.append('}'));
    }

    /** Whether anybody reads the log. Most runs have none. */
    public boolean hasLogs() {
        return run.hasLogs;
    }

    /** Writes to the node's log. */
    public void log(String text) {
        if (run.hasLogs) {
            text.lines().forEach(line -> emit("log " + number + " " + line));
        }
    }

    /** Whether the simulator has armed this one of the {@code failure_points} of the definition. */
    public boolean fails(String point) {
        if (armed.contains(point)) {
            emit("reached " + number + " " + point);
        }
        return armed.contains(point);
    }

    /** An assertion. If it does not hold, that is a finding, and the run goes on. */
    public void always(boolean holds, String name) {
        if (!holds) {
            emit("assertion " + number + " " + oneLine(name));
        }
    }

    /** Ends the run as if the node had thrown this. Use it for an exception that your library only logs, or keeps in a future. */
    public void panic(Throwable cause) {
        emit(cause);
        hasEnded = true;
    }

    /** Ends the node as designed: after {@link Node#stop}, or once it is removed. */
    public void exit() {
        emit("exit " + number);
        hasEnded = true;
    }

    static String oneLine(String text) {
        return String.valueOf(text).replace('\n', ' ').replace('\r', ' ');
    }

    void start() {
        give(none -> node = run.host.start.apply(this));
    }

    void give(Consumer<N> input) {
        inputs.add(input);
        work();
    }

    void tick() {
        scheduler.ticked += tick.toNanos();
        work();
    }

    void crash() {
        hasEnded = true;
    }

    void endWrite(Run.Write write) {
        current = this;
        isChangingDisk = true;
        write.change().run();
        isChangingDisk = false;
        if (write.then() != null) {
            inputs.add(unused -> write.then().run());
        } else {
            isSyncing = false;
        }
        while (!isSyncing && !held.isEmpty()) {
            release(held.poll());
        }
        work();
    }

    void emit(Object effect) {
        if (isChangingDisk || !isSyncing && !hasEnded) {
            release(effect);
        } else if (!hasEnded) {
            held.add(effect);
        }
    }

    private void release(Object effect) {
        if (effect instanceof Run.Write write) {
            run.writes.add(write);
            isSyncing |= write.then() == null;
            run.effects.append("store ").append(number).append(' ').append(run.writes.size()).append('\n');
        } else if (effect instanceof Throwable cause) {
            run.panic = cause;
            run.effects.append("panic ").append(number).append('\n');
        } else {
            run.effects.append((CharSequence) effect).append('\n');
        }
    }

    /** Lets the node work until it waits for a sync, or has nothing to do. */
    private void work() {
        current = this;
        while (!isSyncing && !hasEnded) {
            Scheduler.Timer<?> timer = scheduler.takeDue();
            if (timer == null && inputs.isEmpty()) {
                return;
            }
            try {
                if (timer != null) {
                    timer.fire();
                } else {
                    inputs.poll().accept(node);
                }
                endStep();
            } catch (Throwable cause) {
                panic(cause);
            }
        }
    }

    private void endStep() {
        if (!hasEnded) {
            node.settle();
        }
        Status status = hasEnded ? reported : node.status();
        if (status != reported && !status.equals(reported)) {
            reported = status;
            emit("status " + number + " " + status.words());
        }
    }
}
