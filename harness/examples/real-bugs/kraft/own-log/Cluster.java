package org.apache.kafka.raft;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.message.VoteRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.Time;

/** The clock and the network of some replicas, which all run on the caller's thread. */
final class Cluster implements Time, ExpirationService {
    private static final int STEP_MS = 10;
    private static final int PATIENCE_MS = 30_000;

    /** A request, which ends with its response or with a disconnection, as it does in {@link KafkaNetworkChannel}. */
    record Call(int from, RaftRequest.Outbound request, CompletableFuture<RaftResponse.Inbound> outcome) {
        int to() {
            return request.destination().port();
        }

        ApiKeys api() {
            return ApiKeys.forId(request.data().apiKey());
        }

        boolean isPreVote() {
            return request.data() instanceof VoteRequestData vote && vote.topics().get(0).partitions().get(0).preVote();
        }

        boolean crosses(Set<Integer> side) {
            return side.contains(from) != side.contains(to());
        }

        void answer(ApiMessage response) {
            outcome.complete(new RaftResponse.Inbound(request.correlationId(), response, request.destination()));
        }

        void disconnect() {
            answer(RaftUtil.errorResponse(api(), Errors.BROKER_NOT_AVAILABLE));
        }
    }

    private record Timeout(long dueMs, Runnable action) {}

    /** The first voters, which are also the bootstrap servers. */
    final List<Integer> founders;
    /** The requests that have not yet reached their receiver. */
    final List<Call> underWay = new ArrayList<>();
    /** Picks the requests that the network loses, or whose responses it loses. */
    Predicate<Call> lost = call -> false;

    private final Path root;
    private final Map<Integer, Replica> replicas = new TreeMap<>();
    private final List<Timeout> timeouts = new ArrayList<>();
    private long nowMs = 1_000_000;

    Cluster(Path root, int voters) throws IOException {
        this.root = root;
        founders = IntStream.rangeClosed(1, voters).boxed().toList();
        for (int id : founders) add(id);
    }

    Replica add(int id) throws IOException {
        Replica replica = new Replica(this, id, root.resolve("n" + id));
        replicas.put(id, replica);
        replica.start();
        return replica;
    }

    Replica node(int id) {
        return replicas.get(id);
    }

    List<Replica> nodes() {
        return List.copyOf(replicas.values());
    }

    void cutOff(Set<Integer> side) {
        lost = call -> call.crosses(side);
    }

    void heal() {
        lost = call -> false;
    }

    /** Loses the requests for votes of all other nodes until this one leads. */
    Replica elect(int id) {
        Predicate<Call> before = lost;
        lost = before.or(call -> call.api() == ApiKeys.VOTE && call.from() != id);
        runUntil("n" + id + " leads", () -> node(id).leads() && node(id).client.highWatermark().isPresent());
        lost = before;
        sleep(1000);
        return node(id);
    }

    void runUntil(String goal, BooleanSupplier reached) {
        for (long deadline = nowMs + PATIENCE_MS; !reached.getAsBoolean(); step()) {
            if (nowMs > deadline) throw new IllegalStateException("The steps did not get to where " + goal);
        }
    }

    /** Lets the cluster run for that long. */
    @Override
    public void sleep(long ms) {
        for (long end = nowMs + ms; nowMs < end; ) step();
    }

    private void step() {
        nowMs += STEP_MS;
        List<Timeout> due = timeouts.stream().filter(timeout -> timeout.dueMs() <= nowMs).toList();
        timeouts.removeAll(due);
        due.forEach(timeout -> timeout.action().run());
        underWay.removeIf(this::deliver);
        replicas.values().forEach(Replica::poll);
    }

    CompletableFuture<RaftResponse.Inbound> send(int from, RaftRequest.Outbound request) {
        Call call = new Call(from, request, new CompletableFuture<>());
        underWay.add(call);
        timeouts.add(new Timeout(nowMs + QuorumConfig.DEFAULT_QUORUM_REQUEST_TIMEOUT_MS, call::disconnect));
        return call.outcome();
    }

    /** Returns false while the request has to wait for a paused receiver. */
    private boolean deliver(Call call) {
        Replica receiver = node(call.to());
        if (receiver.paused) return false;
        if (!receiver.isUp() || lost.test(call)) {
            call.disconnect();
            return true;
        }
        receiver.handle(Wire.copy(call.request().data(), call.api().messageType.newRequest())).thenAccept(response -> {
            if (lost.test(call)) call.disconnect();
            else call.answer(Wire.copy(response, call.api().messageType.newResponse()));
        });
        return true;
    }

    @Override
    public <T> CompletableFuture<T> failAfter(long ms) {
        CompletableFuture<T> future = new CompletableFuture<>();
        timeouts.add(new Timeout(nowMs + ms, () -> future.completeExceptionally(new TimeoutException())));
        return future;
    }

    @Override
    public long milliseconds() {
        return nowMs;
    }

    @Override
    public long nanoseconds() {
        return TimeUnit.MILLISECONDS.toNanos(nowMs);
    }
}
