package org.apache.kafka.raft;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Records;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.snapshot.RawSnapshotReader;
import org.apache.kafka.snapshot.RawSnapshotWriter;
import partita.host.Io;

/**
 * Imitates {@code KafkaRaftLog}, which needs files and threads. As there, only appends are synced. A cut or a deletion becomes durable
 * with the next of those, or when the kernel writes it back.
 */
final class MemoryLog implements RaftLog {
    private static final TopicPartition PARTITION = new TopicPartition("__cluster_metadata", 0);

    /** Gets the offset from which on the log is gone. */
    LongConsumer onCut = offset -> {};
    /** Whether the voters of the log may have changed since this was last cleared. */
    boolean hasOtherVoters;
    private final Io<?> io;
    private final Disk disk;
    private final int batchesInRead;
    private final List<LogBatch> batches;
    private final NavigableMap<OffsetAndEpoch, Snapshot> snapshots;
    private final NavigableMap<Integer, Long> epochStarts = new TreeMap<>();
    private long start;
    private long highWatermark;
    /** Each change makes a new version. The last write that has begun has the second. */
    private long version;
    private long writtenVersion;
    private boolean hasUnsyncedAppends;

    MemoryLog(Io<?> io, Disk disk) {
        this.io = io;
        this.disk = disk;
        batchesInRead = Integer.parseInt(io.variable("batches"));
        batches = new ArrayList<>(disk.log.batches());
        snapshots = new TreeMap<>(disk.snapshots);
        start = disk.log.start();
        highWatermark = start;
        version = disk.log.version();
        writtenVersion = version;
        batches.forEach(batch -> beginEpoch(batch.epoch(), batch.base()));
        truncateToLatestSnapshot();
    }

    private long end() {
        return batches.isEmpty() ? start : batches.get(batches.size() - 1).end();
    }

    private void beginEpoch(int epoch, long offset) {
        if (epochStarts.isEmpty() || epochStarts.lastKey() != epoch) {
            epochStarts.entrySet().removeIf(it -> it.getKey() >= epoch || it.getValue() >= offset);
            epochStarts.put(epoch, offset);
        }
    }

    private Disk.Log toWrite() {
        writtenVersion = version;
        return new Disk.Log(version, start, List.copyOf(batches));
    }

    /** Begins to write what the client has changed and not synced. A kill then keeps it, and a power cut may not. */
    void writeBack() {
        if (version > writtenVersion) {
            Disk.Log changed = toWrite();
            io.write(() -> disk.keep(changed), () -> {});
        }
    }

    @Override
    public void flush(boolean force) {
        if (hasUnsyncedAppends || force) {
            hasUnsyncedAppends = false;
            Disk.Log changed = toWrite();
            io.sync(() -> disk.keep(changed));
        }
    }

    @Override
    public void close() {
        flush(true);
    }

    @Override
    public LogAppendInfo appendAsLeader(Records records, int epoch) {
        int known = batches.size();
        LogAppendInfo appended = appendAsFollower(records, epoch);
        // A leader uses new voters before it has stored or sent them.
        for (List<Object> entry : LogBatch.entries(batches.subList(known, batches.size()))) {
            if (entry.get(2) instanceof List<?> voters) {
                io.trace("members", "voters", voters, "last", entry.subList(0, 2));
            }
        }
        if (io.isOn("sync_first")) {
            flush(false);
        }
        return appended;
    }

    @Override
    public LogAppendInfo appendAsFollower(Records records, int latestEpoch) {
        long first = end();
        for (LogBatch batch : LogBatch.allOf(records)) {
            if (batch.epoch() > latestEpoch) {
                break;
            }
            if (batch.base() != end()) {
                throw new IllegalStateException("A batch does not begin at the end of the log");
            }
            beginEpoch(batch.epoch(), batch.base());
            batches.add(batch);
            version++;
            hasUnsyncedAppends = true;
            hasOtherVoters |= batch.entries().stream().anyMatch(entry -> entry.get(2) instanceof List);
        }
        return new LogAppendInfo(first, end() - 1);
    }

    /** The place of the batch that has this offset, or else the number of batches. */
    private int placeOf(long offset) {
        int place = batches.size();
        while (place > 0 && batches.get(place - 1).end() > offset) {
            place--;
        }
        return place;
    }

    @Override
    public LogFetchInfo read(long offset, Isolation isolation, int bytesMax) {
        if (offset < start || offset > end()) {
            throw new OffsetOutOfRangeException("A read is outside the log");
        }
        int from = placeOf(offset);
        int to = Math.min(from + batchesInRead, isolation == Isolation.COMMITTED ? placeOf(highWatermark) : batches.size());
        List<LogBatch> read = batches.subList(from, Math.max(from, to));
        int size = 0;
        for (LogBatch batch : read) {
            size += batch.bytes().length;
        }
        ByteBuffer bytes = ByteBuffer.allocate(size);
        read.forEach(batch -> bytes.put(batch.bytes()));
        long base = from < batches.size() ? batches.get(from).base() : offset;
        return new LogFetchInfo(MemoryRecords.readableRecords(bytes.flip()), new LogOffsetMetadata(base));
    }

    @Override
    public int lastFetchedEpoch() {
        return epochStarts.isEmpty() ? latestSnapshotId().map(OffsetAndEpoch::epoch).orElse(0) : epochStarts.lastKey();
    }

    @Override
    public OffsetAndEpoch endOffsetForEpoch(int epoch) {
        Map.Entry<Integer, Long> next = epochStarts.higherEntry(epoch);
        if (next == null) {
            return new OffsetAndEpoch(end(), lastFetchedEpoch());
        }
        var found = new OffsetAndEpoch(next.getValue(), Objects.requireNonNullElse(epochStarts.floorKey(epoch), epoch));
        return earliestSnapshotId().filter(id -> id.offset() == found.offset() && found.epoch() == epoch).orElse(found);
    }

    @Override
    public void updateHighWatermark(LogOffsetMetadata offset) {
        highWatermark = Math.max(start, Math.min(offset.offset(), end()));
        if (highWatermark > start) {
            io.trace("commit", "last", List.of(highWatermark, batches.get(placeOf(highWatermark - 1)).epoch()));
        }
    }

    @Override
    public void truncateTo(long offset) {
        if (offset < highWatermark) {
            throw new IllegalArgumentException("A cut goes below the high watermark");
        }
        version += batches.removeIf(batch -> batch.end() > offset) ? 1 : 0;
        epochStarts.values().removeIf(first -> first >= end());
        onCut.accept(end());
    }

    @Override
    public boolean truncateToLatestSnapshot() {
        int epoch = epochStarts.isEmpty() ? 0 : epochStarts.lastKey();
        Optional<OffsetAndEpoch> ahead = latestSnapshotId().filter(id -> id.epoch() > epoch || id.epoch() == epoch && id.offset() > end());
        ahead.ifPresent(id -> {
            batches.clear();
            epochStarts.clear();
            startAt(id);
            hasOtherVoters = true;
            onCut.accept(0);
        });
        return ahead.isPresent();
    }

    /** Kafka keeps the log if there is only one snapshot. */
    @Override
    public boolean maybeClean() {
        return io.isOn("clean") && snapshots.size() > 1 && deleteBeforeSnapshot(snapshots.lastKey());
    }

    @Override
    public boolean deleteBeforeSnapshot(OffsetAndEpoch id) {
        if (!snapshots.containsKey(id) || id.offset() <= start) {
            return false;
        }
        batches.removeIf(batch -> batch.end() <= id.offset());
        var begun = epochStarts.entrySet().stream().filter(it -> it.getValue() <= id.offset());
        int first = begun.mapToInt(Map.Entry::getKey).max().orElseThrow();
        epochStarts.headMap(first).clear();
        epochStarts.put(first, id.offset());
        startAt(id);
        return true;
    }

    private void startAt(OffsetAndEpoch id) {
        start = id.offset();
        highWatermark = Math.max(highWatermark, start);
        snapshots.headMap(id).clear();
        version++;
    }

    @Override
    public Optional<RawSnapshotWriter> createNewSnapshot(OffsetAndEpoch id) {
        if (id.offset() < start) {
            return Optional.empty();
        }
        if (id.offset() > highWatermark || validateOffsetAndEpoch(id.offset(), id.epoch()).kind() != ValidOffsetAndEpoch.Kind.VALID) {
            throw new IllegalArgumentException("A snapshot does not fit the log");
        }
        return createNewSnapshotUnchecked(id);
    }

    @Override
    public Optional<RawSnapshotWriter> createNewSnapshotUnchecked(OffsetAndEpoch id) {
        return snapshots.containsKey(id) ? Optional.empty() : Optional.of(Snapshot.writer(id, this::store));
    }

    private void store(Snapshot snapshot) {
        Disk.Log changed = toWrite();
        snapshots.put(snapshot.snapshotId(), snapshot);
        io.sync(() -> {
            disk.keep(changed);
            disk.keep(snapshot);
        });
    }

    @Override public LogOffsetMetadata endOffset() { return new LogOffsetMetadata(end()); }
    @Override public LogOffsetMetadata highWatermark() { return new LogOffsetMetadata(highWatermark); }
    @Override public long startOffset() { return start; }
    @Override public void initializeLeaderEpoch(int epoch) { beginEpoch(epoch, end()); }
    @Override public TopicPartition topicPartition() { return PARTITION; }
    @Override public Uuid topicId() { return Uuid.METADATA_TOPIC_ID; }
    @Override public Optional<RawSnapshotReader> readSnapshot(OffsetAndEpoch id) { return Optional.ofNullable(snapshots.get(id)); }
    @Override public Optional<RawSnapshotReader> latestSnapshot() { return latestSnapshotId().flatMap(this::readSnapshot); }
    @Override public Optional<OffsetAndEpoch> latestSnapshotId() { return Optional.ofNullable(snapshots.lastEntry()).map(Map.Entry::getKey); }
    @Override public Optional<OffsetAndEpoch> earliestSnapshotId() { return Optional.ofNullable(snapshots.firstEntry()).map(Map.Entry::getKey); }
    @Override public void onSnapshotFrozen(OffsetAndEpoch id) {}
}
