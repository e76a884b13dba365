package org.apache.kafka.raft;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** The client's queue of messages. It never blocks, and notes how long the client would have waited. */
final class Inbox implements RaftMessageQueue {
    private record Entry(RaftMessage message, CompletableFuture<RaftMessage> future) implements QueueEntry {}

    long waitMs;
    private final Deque<QueueEntry> entries = new ArrayDeque<>();
    private boolean isWoken;

    boolean hasWork() {
        return isWoken || !entries.isEmpty();
    }

    /** Returns whether a message waits. */
    boolean beginPoll() {
        isWoken = false;
        waitMs = 0;
        return !entries.isEmpty();
    }

    @Override
    public Optional<QueueEntry> poll(long timeoutMs) {
        waitMs = timeoutMs;
        return Optional.ofNullable(entries.poll());
    }

    @Override
    public CompletionStage<RaftMessage> add(RaftMessage message) {
        entries.add(new Entry(message, new CompletableFuture<>()));
        return entries.getLast().future();
    }

    @Override
    public boolean isEmpty() {
        return entries.isEmpty();
    }

    @Override
    public void wakeup() {
        isWoken = true;
    }
}
