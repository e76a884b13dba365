package org.apache.kafka.raft;

import java.lang.reflect.Field;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.feature.SupportedVersionRange;
import org.apache.kafka.common.message.AddRaftVoterRequestData;
import org.apache.kafka.common.message.AddRaftVoterResponseData;
import org.apache.kafka.common.message.RemoveRaftVoterResponseData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.raft.internals.KRaftControlRecordStateMachine;
import partita.host.Request;

/** Names the nodes, tells which of them vote, and changes that. */
final class Members {
    static final String CLUSTER = "cluster";
    static final ListenerName LISTENER = new ListenerName("CONTROLLER");
    static final SupportedVersionRange VERSIONS = new SupportedVersionRange((short) 0, (short) 1);
    /** Kafka tells nobody which voters a follower has read from its log, or how far it has read. */
    private static final Field HISTORY = field(KafkaRaftClient.class, "partitionState");
    private static final Field NEXT_OFFSET = field(KRaftControlRecordStateMachine.class, "nextOffset");

    private final Controller node;
    private final KRaftControlRecordStateMachine history;
    /** Kafka's observers are no members, so those that the operator wants stand in for learners. */
    private final Set<Integer> wanted;
    private VoterSet lastSeen;
    private List<Integer> voters;

    Members(Controller node) {
        this.node = node;
        wanted = node.io.shared(TreeSet::new);
        try {
            history = (KRaftControlRecordStateMachine) HISTORY.get(node.client);
        } catch (IllegalAccessException refused) {
            throw new IllegalStateException(refused);
        }
    }

    private static Field field(Class<?> owner, String name) {
        try {
            Field field = owner.getDeclaredField(name);
            field.setAccessible(true);
            return field;
        } catch (NoSuchFieldException missing) {
            throw new IllegalStateException(missing);
        }
    }

    /** Its port is the node's number. */
    static InetSocketAddress address(int number) {
        return InetSocketAddress.createUnresolved("n" + number, number);
    }

    static Endpoints endpoints(int number) {
        return Endpoints.fromInetSocketAddresses(Map.of(LISTENER, address(number)));
    }

    static ReplicaKey key(int number) {
        return ReplicaKey.of(number, new Uuid(1, number));
    }

    List<Integer> voters() {
        VoterSet latest = history.lastVoterSet();
        if (latest != lastSeen) {
            lastSeen = latest;
            voters = latest.voterIds().stream().sorted().toList();
        }
        return voters;
    }

    List<Integer> observers() {
        return wanted.isEmpty() ? List.of() : wanted.stream().filter(it -> !voters().contains(it)).toList();
    }

    void change(Request request) {
        int other = request.other();
        String kind = request.kind();
        if (kind.equals("remove")) {
            wanted.remove(other);
        } else if (!kind.equals("voter")) {
            wanted.add(other);
        }
        if (kind.equals("learner") || !kind.equals("voter") && !voters().contains(other)) {
            request.ok();
            return;
        }
        ApiMessage change = kind.equals("voter") ? addition(other) : RaftUtil.removeVoterRequest(CLUSTER, key(other));
        node.network.serve(0, change, response -> {
            Errors error = Errors.forCode(response instanceof AddRaftVoterResponseData added
                ? added.errorCode() : ((RemoveRaftVoterResponseData) response).errorCode());
            if (error == Errors.NONE) {
                request.ok();
            } else if (error == Errors.UNSUPPORTED_VERSION) {
                request.fail(error.name());
            } else {
                request.info(error.name());
            }
        });
    }

    private static ApiMessage addition(int voter) {
        return new AddRaftVoterRequestData()
            .setClusterId(CLUSTER)
            .setTimeoutMs(QuorumConfig.DEFAULT_QUORUM_REQUEST_TIMEOUT_MS)
            .setVoterId(voter)
            .setVoterDirectoryId(key(voter).directoryId().orElseThrow())
            .setListeners(endpoints(voter).toAddVoterRequest());
    }

    /** Makes the client forget the voters from this offset on, and read the log again from there. */
    void rereadFrom(long offset) {
        try {
            history.truncateNewEntries(offset);
            NEXT_OFFSET.setLong(history, Math.min(NEXT_OFFSET.getLong(history), offset));
        } catch (IllegalAccessException refused) {
            throw new IllegalStateException(refused);
        }
    }
}
