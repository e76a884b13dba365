package org.apache.kafka.raft;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Field;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.feature.SupportedVersionRange;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.raft.internals.BatchMemoryPool;
import org.apache.kafka.raft.internals.BlockingMessageQueue;
import org.apache.kafka.raft.internals.KafkaRaftLog;
import org.apache.kafka.raft.internals.StringSerde;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.OffsetAndEpoch;
import org.apache.kafka.server.util.KafkaScheduler;
import org.apache.kafka.snapshot.FileRawSnapshotWriter;
import org.apache.kafka.snapshot.RecordsSnapshotWriter;
import org.apache.kafka.snapshot.SnapshotReader;
import org.apache.kafka.snapshot.SnapshotWriter;
import org.apache.kafka.snapshot.Snapshots;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/**
 * A {@link KafkaRaftClient} on a {@link KafkaRaftLog} and a {@link FileQuorumStateStore}, whose records are strings.
 * It is in Kafka's package, since the constructor that takes a queue and a {@link Random} is not public.
 */
final class Replica implements RaftClient.Listener<String> {
    private static final String CLUSTER_ID = "cluster";
    private static final TopicPartition PARTITION = new TopicPartition("__cluster_metadata", 0);
    private static final ListenerName LISTENER = new ListenerName("CONTROLLER");
    private static final SupportedVersionRange VERSIONS = new SupportedVersionRange((short) 0, (short) 1);
    private static final QuorumConfig QUORUM_CONFIG = new QuorumConfig(new AbstractConfig(QuorumConfig.CONFIG_DEF, Map.of()));
    /** The one setting that is not Kafka's default: the log behind a snapshot is kept for a second, and not for a week. */
    private static final MetadataLogConfig LOG_CONFIG = new MetadataLogConfig(
        new AbstractConfig(MetadataLogConfig.CONFIG_DEF, Map.of(MetadataLogConfig.METADATA_MAX_RETENTION_MILLIS_CONFIG, 1000)));
    private static final KafkaScheduler SCHEDULER = new KafkaScheduler(1);

    static {
        SCHEDULER.startup();
    }

    final int id;
    /** The records that this process has been told are committed, by their offsets. */
    final Map<Long, String> committed = new TreeMap<>();
    Consumer<String> onCommit = record -> {};
    boolean paused;
    /** What has ended the last process. A controller halts at any exception from {@code poll}. */
    RuntimeException crash;
    KafkaRaftClient<String> client;
    KafkaRaftLog log;

    private final Cluster cluster;
    private Path directory;
    private RaftMessageQueue inbox;

    Replica(Cluster cluster, int id, Path home) throws IOException {
        this.cluster = cluster;
        this.id = id;
        directory = Files.createDirectories(home.resolve(PARTITION.toString()));
        if (cluster.founders.contains(id)) format();
    }

    private static InetSocketAddress address(int id) {
        return InetSocketAddress.createUnresolved("n" + id, id);
    }

    private static Endpoints endpoints(int id) {
        return Endpoints.fromInetSocketAddresses(Map.of(LISTENER, address(id)));
    }

    private static ReplicaKey key(int id) {
        return ReplicaKey.of(id, new Uuid(1, id));
    }

    /** Writes the first voters to a snapshot, as {@code kafka-storage format --initial-controllers} does. */
    private void format() {
        Map<Integer, VoterSet.VoterNode> voters = new HashMap<>();
        for (int voter : cluster.founders) voters.put(voter, VoterSet.VoterNode.of(key(voter), endpoints(voter), VERSIONS));
        try (SnapshotWriter<String> writer = new RecordsSnapshotWriter.Builder()
                .setKraftVersion(KRaftVersion.KRAFT_VERSION_1)
                .setVoterSet(Optional.of(VoterSet.fromMap(voters)))
                .setRawSnapshotWriter(FileRawSnapshotWriter.create(directory, Snapshots.BOOTSTRAP_SNAPSHOT_ID))
                .build(new StringSerde())) {
            writer.freeze();
        }
    }

    void start() throws IOException {
        crash = null;
        committed.clear();
        log = KafkaRaftLog.createLog(PARTITION, Uuid.METADATA_TOPIC_ID, directory.toFile(), cluster, SCHEDULER, LOG_CONFIG, id);
        inbox = new BlockingMessageQueue() {
            @Override
            public Optional<QueueEntry> poll(long timeoutMs) {
                return super.poll(0);
            }
        };
        client = new KafkaRaftClient<>(OptionalInt.of(id), key(id).directoryId().orElseThrow(), new StringSerde(), new Channel(),
            inbox, log, new BatchMemoryPool(1, KafkaRaftClient.MAX_BATCH_SIZE_BYTES), cluster, cluster, 500, true, CLUSTER_ID,
            cluster.founders.stream().map(Replica::address).toList(), endpoints(id), VERSIONS, new LogContext(),
            new Random(id), QUORUM_CONFIG);
        client.register(this);
        QuorumStateStore store = new FileQuorumStateStore(directory.resolve(FileQuorumStateStore.DEFAULT_FILE_NAME).toFile());
        survive(() -> client.initialize(Map.of(), store, new Metrics(), ignored -> {}));
    }

    /** Ends the process without a word to the others, and starts another on the same files. */
    void restart() throws IOException {
        restartFrom(directory);
    }

    void restartFrom(Path files) throws IOException {
        log.close();
        directory = files;
        start();
    }

    boolean isUp() {
        return crash == null && client.isRunning();
    }

    boolean leads() {
        return isUp() && client.quorum().isLeader();
    }

    void poll() {
        if (paused || !isUp()) return;
        do {
            survive(client::poll);
        } while (isUp() && !inbox.isEmpty());
    }

    private void survive(Runnable work) {
        try {
            work.run();
        } catch (RuntimeException e) {
            crash = e;
        }
    }

    CompletionStage<ApiMessage> handle(ApiMessage request) {
        short version = request.highestSupportedVersion();
        return client.handle(new RaftRequest.Inbound(LISTENER, 0, version, request, cluster.milliseconds()))
            .thenApply(RaftMessage::data);
    }

    void write(List<String> records) {
        client.prepareAppend(client.quorum().epoch(), records);
        client.schedulePreparedAppend();
        cluster.sleep(200);
    }

    void removeVoter(int voter) {
        handle(RaftUtil.removeVoterRequest(CLUSTER_ID, key(voter)));
        cluster.sleep(200);
    }

    List<Integer> voters() {
        return cluster.founders.stream().filter(voter -> client.quorum().isVoter(key(voter))).toList();
    }

    /** Takes a snapshot of the whole log, which must be committed. */
    void snapshot() {
        OffsetAndEpoch end = new OffsetAndEpoch(client.logEndOffset(), log.lastFetchedEpoch());
        try (SnapshotWriter<String> writer = client.createSnapshot(end, cluster.milliseconds()).orElseThrow()) {
            writer.freeze();
        }
    }

    /** The offset below which Kafka has synced the log, by its own account. */
    long syncedOffset() {
        try {
            Field field = KafkaRaftLog.class.getDeclaredField("log");
            field.setAccessible(true);
            return ((UnifiedLog) field.get(log)).recoveryPoint();
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Copies the files as a power cut may leave them now, which is without the batches that are not synced. */
    void copySyncedFiles(Path home) {
        try {
            Path copy = Files.createDirectories(home.resolve(directory.getFileName()));
            for (String name : directory.toFile().list()) Files.copy(directory.resolve(name), copy.resolve(name));
            try (FileRecords segment = FileRecords.open(copy.resolve("00000000000000000000.log").toFile())) {
                FileRecords.LogOffsetPosition unsynced = segment.searchForOffsetFromPosition(syncedOffset(), 0);
                if (unsynced != null) segment.truncateTo(unsynced.position);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void handleCommit(BatchReader<String> reader) {
        reader.forEachRemaining(batch -> {
            long offset = batch.baseOffset();
            for (String record : batch) {
                committed.put(offset++, record);
                onCommit.accept(record);
            }
        });
        reader.close();
    }

    @Override
    public void handleLoadSnapshot(SnapshotReader<String> reader) {
        reader.close();
    }

    @Override
    public void handleLoadBootstrap(SnapshotReader<String> reader) {
        reader.close();
    }

    private final class Channel implements NetworkChannel {
        private int correlationId;

        @Override
        public int newCorrelationId() {
            return correlationId++;
        }

        @Override
        public CompletionStage<RaftResponse.Inbound> send(RaftRequest.Outbound request) {
            return cluster.send(id, request);
        }

        @Override
        public ListenerName listenerName() {
            return LISTENER;
        }

        @Override
        public void close() {}
    }
}
