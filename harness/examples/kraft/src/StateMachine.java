package org.apache.kafka.raft;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.snapshot.SnapshotReader;
import partita.host.Io;
import partita.host.Lists;
import partita.host.Request;

/** Applies the committed commands to the lists, answers their requests, and takes snapshots. Reads go through the log too. */
final class StateMachine implements RaftClient.Listener<String> {
    OffsetAndEpoch applied = new OffsetAndEpoch(0, 0);
    private final Io<?> io;
    private final KafkaRaftClient<String> client;
    private final MemoryLog log;
    /** By their commands. */
    private final Map<String, Request> waiting = new HashMap<>();
    private Lists lists = new Lists();
    private LeaderAndEpoch leader = LeaderAndEpoch.UNKNOWN;

    StateMachine(Io<?> io, KafkaRaftClient<String> client, MemoryLog log) {
        this.io = io;
        this.client = client;
        this.log = log;
    }

    /** Kafka tells a new leader so only when it has applied all that came before its epoch. */
    boolean knowsThatItLeads() {
        return leader.isLeader(io.number()) && client.quorum().isLeader() && client.quorum().epoch() == leader.epoch();
    }

    void propose(Request request) {
        client.prepareAppend(leader.epoch(), List.of(request.command()));
        client.schedulePreparedAppend();
        waiting.put(request.command(), request);
    }

    void takeSnapshot() {
        if (applied.offset() == 0) {
            return;
        }
        client.createSnapshot(applied, 0).ifPresent(writer -> {
            io.trace("capture", "index", applied.offset(), "state", lists.checksum());
            // Kafka reads no empty record.
            writer.append(Stream.of(lists.snapshot()).filter(text -> !text.isEmpty()).toList());
            writer.freeze();
            writer.close();
            log.maybeClean();
        });
    }

    @Override
    public void handleCommit(BatchReader<String> reader) {
        try (reader) {
            reader.forEachRemaining(this::apply);
        }
    }

    private void apply(Batch<String> batch) {
        long index = batch.baseOffset();
        long after = applied.offset();
        for (String command : batch) {
            String result = lists.apply(command);
            io.trace("apply", "entry", List.of(++index, batch.epoch(), command.hashCode()), "after", after, "state", lists.checksum());
            after = index;
            Request request = waiting.remove(command);
            if (request != null) {
                request.ok(result);
            }
        }
        applied = new OffsetAndEpoch(batch.lastOffset() + 1, batch.epoch());
    }

    @Override
    public void handleLoadSnapshot(SnapshotReader<String> reader) {
        try (reader) {
            lists = new Lists();
            reader.forEachRemaining(batch -> batch.forEach(snapshot -> lists = Lists.restore(snapshot)));
            applied = reader.snapshotId();
        }
    }

    @Override
    public void handleLoadBootstrap(SnapshotReader<String> reader) {
        reader.close();
    }

    @Override
    public void handleLeaderChange(LeaderAndEpoch newLeader) {
        leader = newLeader;
    }
}
