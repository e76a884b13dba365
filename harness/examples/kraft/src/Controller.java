package org.apache.kafka.raft;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.raft.internals.StringSerde;
import partita.host.Host;
import partita.host.Io;
import partita.host.Node;
import partita.host.Request;
import partita.host.Status;
import partita.host.Status.Role;

/** One node of KRaft, with Kafka's own timeouts. It is in Kafka's package, since the constructor that takes a queue is not public. */
public final class Controller implements Node {
    static final Host<Controller> HOST = new Host<>(Controller::new)
        .listing("stop", "voter", "learner", "demote", "remove", "transfer", "snapshot", "run")
        .withElectionTimeout(Duration.ofMillis(QuorumConfig.DEFAULT_QUORUM_FETCH_TIMEOUT_MS));

    private static final int FETCH_WAIT_MS = 500;
    private static final int SHUTDOWN_MS = 5000;
    /** So many nodes may be added to the founders. An observer must know them all, or it might not find the leader. */
    private static final int SPARES = 3;
    /** A client that has nothing to do, and still does not wait after so many polls, spins. It is polled again after the pause. */
    private static final int IDLE_POLLS_MAX = 10;
    private static final int SPIN_PAUSE_MS = 100;
    /** By the linger. Parsing one takes longer than a node's start. */
    private static final Map<String, QuorumConfig> CONFIGS = new HashMap<>();

    final Io<Controller> io;
    final Machine machine;
    final KafkaRaftClient<String> client;
    final Network network;
    private final MemoryLog log;
    private final Inbox inbox = new Inbox();
    private final Members members;
    private final StateMachine state;
    private ScheduledFuture<?> wakeUp;

    public static void main(String[] arguments) throws IOException {
        HOST.serve();
    }

    private Controller(Io<Controller> io) {
        this.io = io;
        machine = new Machine(io);
        network = new Network(this);
        boolean isDynamic = io.isOn("kraft_version");
        Disk disk = io.disk(() -> new Disk(io, machine));
        disk.open(io);
        log = new MemoryLog(io, disk);
        List<InetSocketAddress> servers = IntStream.rangeClosed(1, io.founders().size() + SPARES).mapToObj(Members::address).toList();
        client = new KafkaRaftClient<>(OptionalInt.of(io.number()), Members.key(io.number()).directoryId().orElseThrow(),
            new StringSerde(), network, inbox, log, machine, machine, machine, FETCH_WAIT_MS, true, Members.CLUSTER,
            isDynamic ? servers : List.of(), Members.endpoints(io.number()), Members.VERSIONS, new LogContext(), io.random(),
            CONFIGS.computeIfAbsent(io.variable("linger"), Controller::config));
        state = new StateMachine(io, client, log);
        client.register(state);
        Map<Integer, InetSocketAddress> staticVoters = io.founders().stream().collect(Collectors.toMap(it -> it, Members::address));
        client.initialize(isDynamic ? Map.of() : staticVoters, disk, new Metrics(machine), ignored -> {});
        members = new Members(this);
        if (io.isOn("reread_voters")) {
            log.onCut = members::rereadFrom;
        }
    }

    private static QuorumConfig config(String linger) {
        return new QuorumConfig(new AbstractConfig(QuorumConfig.CONFIG_DEF, Map.of(QuorumConfig.QUORUM_LINGER_MS_CONFIG, linger), false));
    }

    @Override
    public void request(Request request) {
        if (request.kind().equals("snapshot")) {
            state.takeSnapshot();
            request.ok();
        } else if (!state.knowsThatItLeads()) {
            request.fail("not the leader");
        } else if (request.kind().equals("append") || request.kind().equals("read")) {
            state.propose(request);
        } else if (request.kind().equals("transfer")) {
            client.resign(client.quorum().epoch());
            request.ok();
        } else {
            members.change(request);
        }
    }

    /** Polls until the client would block, and sets a timer for the end of that wait. */
    @Override
    public void settle() {
        if (!inbox.hasWork() && wakeUp != null && !wakeUp.isDone()) {
            return;
        }
        int idlePolls = 0;
        while (client.isRunning() && idlePolls < IDLE_POLLS_MAX) {
            boolean hadWork = inbox.beginPoll();
            client.poll();
            idlePolls = hadWork || inbox.hasWork() ? 0 : idlePolls + 1;
            if (idlePolls > 0 && inbox.waitMs > 0) {
                break;
            }
        }
        io.always(idlePolls < IDLE_POLLS_MAX, client.quorum().isVoter() ? "an idle voter waits" : "an idle observer waits");
        log.writeBack();
        // Stale voters then show at once, and not only when they decide an election.
        if (log.hasOtherVoters && io.isOn("kraft_version")) {
            log.hasOtherVoters = false;
            io.trace("members", "voters", members.voters(), "last", List.of(log.endOffset().offset(), log.lastFetchedEpoch()));
        }
        if (!client.isRunning()) {
            client.close();
            io.exit();
            return;
        }
        if (wakeUp != null) {
            wakeUp.cancel(false);
        }
        wakeUp = io.executor().schedule(() -> {}, inbox.waitMs > 0 ? inbox.waitMs : SPIN_PAUSE_MS, TimeUnit.MILLISECONDS);
    }

    @Override
    public void stop() {
        client.shutdown(SHUTDOWN_MS);
    }

    @Override
    public Status status() {
        QuorumState quorum = client.quorum();
        Role role = quorum.isLeader() ? Role.LEADER : quorum.isCandidate() ? Role.CANDIDATE : Role.FOLLOWER;
        return new Status(role, quorum.epoch(), state.applied.offset(), members.voters(), members.observers());
    }
}
