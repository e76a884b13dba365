package org.apache.kafka.raft;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.common.message.VotersRecord;
import org.apache.kafka.common.record.internal.BaseRecords;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.ControlRecordUtils;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.MutableRecordBatch;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.utils.Utils;

/** A batch of the log from the offset {@code base} to before {@code end}. The trace's index of an entry is its offset plus 1. */
record LogBatch(long base, long end, int epoch, byte[] bytes, List<List<Object>> entries) {
    static List<LogBatch> allOf(BaseRecords records) {
        List<LogBatch> all = new ArrayList<>();
        for (MutableRecordBatch batch : ((MemoryRecords) records).batches()) {
            List<List<Object>> entries = new ArrayList<>();
            for (Record record : batch) {
                entries.add(Arrays.asList(record.offset() + 1, batch.partitionLeaderEpoch(), content(record, batch.isControlBatch())));
            }
            ByteBuffer bytes = ByteBuffer.allocate(batch.sizeInBytes());
            batch.writeTo(bytes);
            all.add(new LogBatch(batch.baseOffset(), batch.nextOffset(), batch.partitionLeaderEpoch(), bytes.array(), entries));
        }
        return all;
    }

    /** The hash of a command, the list of new voters, or null. */
    private static Object content(Record record, boolean isControl) {
        if (!isControl) {
            return Utils.utf8(record.value()).hashCode();
        }
        if (ControlRecordType.parse(record.key()) != ControlRecordType.KRAFT_VOTERS) {
            return null;
        }
        return ControlRecordUtils.deserializeVotersRecord(record.value()).voters().stream().map(VotersRecord.Voter::voterId).sorted().toList();
    }

    static List<List<Object>> entries(List<LogBatch> batches) {
        List<List<Object>> entries = new ArrayList<>();
        batches.forEach(batch -> entries.addAll(batch.entries));
        return entries;
    }
}
