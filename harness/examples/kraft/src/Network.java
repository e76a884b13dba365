package org.apache.kafka.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.BeginQuorumEpochRequestData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.VoteRequestData;
import org.apache.kafka.common.message.VoteResponseData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.server.common.KRaftVersion;
import partita.host.Io;

/**
 * Carries a node's requests and responses, and traces them. As on a connection, a request arrives at most once, and has one outcome:
 * its response, or a disconnection. No response reaches a later process.
 */
final class Network implements NetworkChannel {
    private final Controller node;
    private final Io<Controller> io;
    private int correlation;

    Network(Controller node) {
        this.node = node;
        io = node.io;
    }

    @Override
    public int newCorrelationId() {
        return correlation++;
    }

    @Override
    public ListenerName listenerName() {
        return Members.LISTENER;
    }

    @Override
    public void close() {}

    @Override
    public CompletionStage<RaftResponse.Inbound> send(RaftRequest.Outbound outbound) {
        ApiMessage request = outbound.data();
        ApiKeys api = ApiKeys.forId(request.apiKey());
        var outcome = new CompletableFuture<RaftResponse.Inbound>();
        Consumer<ApiMessage> end = body -> outcome.complete(new RaftResponse.Inbound(outbound.correlationId(), body, outbound.destination()));
        var timeout = io.executor().schedule(() -> end.accept(RaftUtil.errorResponse(api, Errors.BROKER_NOT_AVAILABLE)),
            QuorumConfig.DEFAULT_QUORUM_REQUEST_TIMEOUT_MS, TimeUnit.MILLISECONDS);
        String name = isPreVote(request) ? "PreVote" : api.name;
        var hasArrived = new AtomicBoolean();
        traceRequest(request);
        io.send(outbound.destination().port(), name, server -> {
            if (hasArrived.getAndSet(true)) {
                return;
            }
            server.network.serve(outbound.correlationId(), request, response -> {
                server.network.traceResponse(io.number(), request, response);
                server.io.send(io.number(), name + "Response", receiver -> {
                    if (receiver == node && timeout.cancel(false)) {
                        end.accept(response);
                    }
                });
            });
        });
        return outcome;
    }

    void serve(int correlationId, ApiMessage request, Consumer<ApiMessage> respond) {
        if (request instanceof ApiVersionsRequestData) {
            var versions = new ApiVersionsResponseData();
            var feature = new ApiVersionsResponseData.SupportedFeatureKey().setName(KRaftVersion.FEATURE_NAME);
            versions.supportedFeatures().add(feature.setMaxVersion(Members.VERSIONS.max()));
            respond.accept(versions);
            return;
        }
        long now = node.machine.milliseconds();
        var inbound = new RaftRequest.Inbound(Members.LISTENER, correlationId, request.highestSupportedVersion(), request, now);
        node.client.handle(inbound).thenAccept(response -> {
            if (canBeEncoded(response.data())) {
                respond.accept(response.data());
            }
        }).exceptionally(cause -> {
            io.panic(cause);
            return null;
        });
    }

    /** Messages pass as objects, so only this shows one that a real server could not send. */
    private boolean canBeEncoded(ApiMessage response) {
        try {
            response.size(new ObjectSerializationCache(), response.highestSupportedVersion());
            return true;
        } catch (RuntimeException refused) {
            io.always(false, "a " + response.getClass().getSimpleName() + " can be encoded");
            return false;
        }
    }

    private static boolean isPreVote(ApiMessage request) {
        return request instanceof VoteRequestData vote && vote.topics().get(0).partitions().get(0).preVote();
    }

    /** A fetch acknowledges the position at which the log ends. */
    private void traceRequest(ApiMessage request) {
        QuorumState quorum = node.client.quorum();
        if (request instanceof VoteRequestData vote && !isPreVote(vote)) {
            var asked = vote.topics().get(0).partitions().get(0);
            io.trace("ask", "term", quorum.epoch(), "last", List.of(asked.lastOffset(), asked.lastOffsetEpoch()));
        } else if (request instanceof BeginQuorumEpochRequestData) {
            io.trace("propose", "term", quorum.epoch());
        } else if (request instanceof FetchRequestData fetch && quorum.isFollower()) {
            io.trace("ack", "term", quorum.epoch(), "last", position(fetch));
        }
    }

    private void traceResponse(int to, ApiMessage request, ApiMessage response) {
        if (response instanceof VoteResponseData vote && !vote.topics().isEmpty() && !isPreVote(request)) {
            var answer = vote.topics().get(0).partitions().get(0);
            if (answer.voteGranted()) {
                io.trace("grant", "term", answer.leaderEpoch(), "to", to);
            }
        } else if (response instanceof FetchResponseData fetch && !fetch.responses().isEmpty()) {
            var answer = fetch.responses().get(0).partitions().get(0);
            if (answer.errorCode() == Errors.NONE.code()) {
                Long commit = answer.highWatermark() < 0 ? null : answer.highWatermark();
                List<List<Object>> entries = LogBatch.entries(LogBatch.allOf(answer.records()));
                io.trace("propose", "term", answer.currentLeader().leaderEpoch(), "to", to, "commit", commit,
                    "prev", entries.isEmpty() ? null : position((FetchRequestData) request), "entries", entries.isEmpty() ? null : entries);
            }
        }
    }

    private static List<Number> position(FetchRequestData fetch) {
        var asked = fetch.topics().get(0).partitions().get(0);
        return List.of(asked.fetchOffset(), asked.lastFetchedEpoch());
    }
}
