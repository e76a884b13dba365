package org.apache.kafka.raft;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Records;
import org.apache.kafka.common.record.internal.UnalignedMemoryRecords;
import org.apache.kafka.common.record.internal.UnalignedRecords;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.snapshot.RawSnapshotReader;
import org.apache.kafka.snapshot.RawSnapshotWriter;

/** A snapshot in memory. */
record Snapshot(OffsetAndEpoch snapshotId, byte[] bytes) implements RawSnapshotReader {
    /** Even a small snapshot then takes several fetches. */
    private static final int SLICE_BYTES = 300;

    /** Gives the snapshot to {@code frozen} when it is whole. */
    static RawSnapshotWriter writer(OffsetAndEpoch id, Consumer<Snapshot> frozen) {
        return new RawSnapshotWriter() {
            private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            private boolean isFrozen;

            @Override public OffsetAndEpoch snapshotId() { return id; }
            @Override public long sizeInBytes() { return bytes.size(); }
            @Override public void append(MemoryRecords records) { bytes.writeBytes(Utils.toArray(records.buffer())); }
            @Override public void append(UnalignedMemoryRecords records) { bytes.writeBytes(Utils.toArray(records.buffer())); }
            @Override public boolean isFrozen() { return isFrozen; }
            @Override public void close() {}

            @Override
            public void freeze() {
                isFrozen = true;
                frozen.accept(new Snapshot(id, bytes.toByteArray()));
            }
        };
    }

    List<Number> position() {
        return List.of(snapshotId.offset(), snapshotId.epoch());
    }

    /** They are null if the voters are static. */
    Object voters() {
        var contents = LogBatch.entries(LogBatch.allOf(records())).stream().map(entry -> entry.get(2));
        return contents.filter(List.class::isInstance).findFirst().orElse(null);
    }

    @Override
    public long sizeInBytes() {
        return bytes.length;
    }

    @Override
    public Records records() {
        return MemoryRecords.readableRecords(ByteBuffer.wrap(bytes));
    }

    @Override
    public UnalignedRecords slice(long position, int size) {
        int length = (int) Math.min(Math.min(size, SLICE_BYTES), bytes.length - position);
        return new UnalignedMemoryRecords(ByteBuffer.wrap(bytes, (int) position, length).slice());
    }
}
