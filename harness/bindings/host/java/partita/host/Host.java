package partita.host;

import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * Makes a program a host for Partita's simulator. You write one {@link Node}, which reaches the world only through its {@link Io}:
 *
 * <pre>{@code
 * static final Host<Replica> HOST = new Host<>(Replica::new).listing("transfer", "snapshot");
 *
 * public static void main(String[] arguments) throws IOException {
 *     HOST.serve();
 * }
 * }</pre>
 *
 * All nodes run on one thread. A seed repeats if your library starts no other, reads no real clock and draws from {@link Io#random},
 * and if Java is started with the options in {@code jvm.options}.
 *
 * @param <N> your node
 */
public final class Host<N extends Node> {
    final Function<Io<N>, N> start;
    private final List<String> commands;
    /** It is null if the library takes the timeouts of each run. */
    final Duration electionTimeout;

    /** The function starts a node from its {@link Io#disk}, at first and after each crash. */
    public Host(Function<Io<N>, N> start) {
        this(start, List.of(), null);
    }

    private Host(Function<Io<N>, N> start, List<String> commands, Duration electionTimeout) {
        this.start = start;
        this.commands = commands;
        this.electionTimeout = electionTimeout;
    }

    /**
     * Lists the optional commands that your nodes take: any of {@code stop}, {@code voter}, {@code learner}, {@code demote},
     * {@code remove}, {@code change}, {@code transfer} and {@code snapshot}. Add {@code run} if they share nothing through static
     * fields. The host then holds several runs and outlives an exception, which saves round trips and restarts.
     */
    public Host<N> listing(String... optionalCommands) {
        List<String> listed = List.of(optionalCommands);
        if (listed.contains("kill")) {
            throw new IllegalArgumentException("This package keeps no page cache, so leave `kill` out. Nodes are killed all the same.");
        }
        return new Host<>(start, listed, electionTimeout);
    }

    /**
     * Lets the library keep its usual timeouts. The nodes' clocks then run so fast that this one lasts as long as that of the run. If the
     * library has several, give the shortest in which a round of votes must end.
     */
    public Host<N> withElectionTimeout(Duration shortest) {
        return new Host<>(start, commands, shortest);
    }

    /** Serves the simulator until its input ends. If the variable {@code PARTITA_REPLAY} names a transcript, it replays that instead. */
    public void serve() throws IOException {
        String transcript = System.getenv("PARTITA_REPLAY");
        if (transcript != null) {
            replay(Path.of(transcript));
            return;
        }
        // What the library prints must not get among the effects.
        System.setOut(System.err);
        SetOrder.fix();
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8), 1 << 16);
        try (OutputStream output = new FileOutputStream(FileDescriptor.out)) {
            serve(input, output);
        }
    }

    /**
     * Repeats the run of a transcript without Partita, as in a test. It returns as soon as the nodes do anything else, as after a fix.
     *
     * @throws AssertionError if they do all that led to the finding again, or if one of them throws
     */
    public void replay(Path transcript) throws IOException {
        SetOrder.fix();
        Replay.of(this, transcript);
    }

    void serve(BufferedReader input, OutputStream output) throws IOException {
        var effects = new StringBuilder("host 1 tick ").append(String.join(" ", commands)).append('\n');
        Map<String, Run<N>> runs = new HashMap<>();
        String lane = "";
        Run<N> run = null;
        write(effects, output);
        for (String line; (line = input.readLine()) != null; ) {
            if (line.startsWith("run ")) {
                lane = line;
                run = runs.get(lane);
            } else if (line.startsWith("begin ")) {
                run = new Run<>(this, line, effects);
                runs.put(lane, run);
            } else if (line.equals("flush")) {
                effects.append("done\n");
                if (!input.ready()) {
                    write(effects, output);
                }
            } else if (run.panic == null) {
                run.carryOut(line);
                if (run.panic != null) {
                    report(run.panic, effects, output);
                }
            }
        }
    }

    private void report(Throwable panic, StringBuilder effects, OutputStream output) throws IOException {
        var trace = new StringWriter().append("Exception in thread \"main\" ");
        panic.printStackTrace(new PrintWriter(trace));
        if (commands.contains("run")) {
            trace.toString().lines().forEach(line -> effects.append("stack ").append(line).append('\n'));
            return;
        }
        write(effects, output);
        System.err.print(trace);
        System.exit(1);
    }

    private static void write(StringBuilder effects, OutputStream output) throws IOException {
        output.write(effects.toString().getBytes(StandardCharsets.UTF_8));
        effects.setLength(0);
    }
}
