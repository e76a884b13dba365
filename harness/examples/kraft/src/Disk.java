package org.apache.kafka.raft;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.kafka.raft.internals.StringSerde;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.snapshot.RecordsSnapshotWriter;
import org.apache.kafka.snapshot.Snapshots;
import partita.host.Io;

/** What a node keeps across crashes. It traces each change. */
final class Disk implements QuorumStateStore {
    /** The log at one moment. A later one has a higher version. */
    record Log(long version, long start, List<LogBatch> batches) {}

    final NavigableMap<OffsetAndEpoch, Snapshot> snapshots = new TreeMap<>();
    Log log = new Log(0, 0, List.of());
    private ElectionState election;
    /** That of the present process. */
    private Io<?> io;

    /** Gives a founder the first voters, as {@code kafka-storage format --initial-controllers} does. */
    Disk(Io<?> io, Machine machine) {
        if (!io.isOn("kraft_version") || !io.founders().contains(io.number())) {
            return;
        }
        Map<Integer, VoterSet.VoterNode> voters = io.founders().stream()
            .collect(Collectors.toMap(it -> it, it -> VoterSet.VoterNode.of(Members.key(it), Members.endpoints(it), Members.VERSIONS)));
        var builder = new RecordsSnapshotWriter.Builder()
            .setTime(machine)
            .setMemoryPool(machine)
            .setKraftVersion(KRaftVersion.KRAFT_VERSION_1)
            .setVoterSet(Optional.of(VoterSet.fromMap(voters)))
            .setRawSnapshotWriter(Snapshot.writer(Snapshots.BOOTSTRAP_SNAPSHOT_ID, it -> snapshots.put(it.snapshotId(), it)));
        try (var writer = builder.build(new StringSerde())) {
            writer.freeze();
        }
    }

    void open(Io<?> process) {
        io = process;
        Snapshot latest = snapshots.isEmpty() ? null : snapshots.lastEntry().getValue();
        io.trace("start", "term", election == null ? 0 : election.epoch(), "vote", vote(), "entries", LogBatch.entries(log.batches),
            "snapshot", latest == null || latest.snapshotId().offset() == 0 ? null : latest.position(), "voters", votersOf(latest));
    }

    private Object votersOf(Snapshot snapshot) {
        return !io.isOn("kraft_version") ? io.founders() : snapshot == null ? null : snapshot.voters();
    }

    /** A node that has not voted stores only the leader, and then grants no vote either. */
    private List<Object> vote() {
        if (election == null) {
            return List.of(0, "");
        }
        return List.of(election.epoch(), election.hasVoted() ? election.votedKey().id() : election.hasLeader() ? election.leaderId() : "");
    }

    void keep(Snapshot snapshot) {
        snapshots.put(snapshot.snapshotId(), snapshot);
        io.trace("stored", "snapshot", snapshot.position(), "voters", votersOf(snapshot));
    }

    void keep(Log later) {
        if (later.version <= log.version) {
            return;
        }
        List<LogBatch> old = log.batches;
        int behindStart = (int) old.stream().takeWhile(batch -> batch.end() <= later.start).count();
        int same = 0;
        while (behindStart + same < old.size() && same < later.batches.size() && old.get(behindStart + same) == later.batches.get(same)) {
            same++;
        }
        traceDeletion(old.subList(behindStart + same, old.size()));
        traceDeletion(old.subList(0, behindStart));
        if (same < later.batches.size()) {
            io.trace("stored", "entries", LogBatch.entries(later.batches.subList(same, later.batches.size())));
        }
        log = later;
        snapshots.keySet().removeIf(id -> id.offset() < later.start);
    }

    private void traceDeletion(List<LogBatch> batches) {
        if (!batches.isEmpty()) {
            io.trace("stored", "delete", List.of(batches.get(0).base() + 1, batches.get(batches.size() - 1).end()));
        }
    }

    @Override
    public Optional<ElectionState> readElectionState() {
        return Optional.ofNullable(election);
    }

    @Override
    public void writeElectionState(ElectionState state, KRaftVersion version) {
        io.sync(() -> {
            election = state;
            io.trace("stored", "term", state.epoch(), "vote", vote());
        });
    }

    @Override
    public Path path() {
        return Path.of(FileQuorumStateStore.DEFAULT_FILE_NAME);
    }

    @Override
    public void clear() {
        throw new UnsupportedOperationException("Only a node whose state can't be read clears it");
    }
}
