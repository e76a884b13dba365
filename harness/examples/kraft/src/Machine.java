package org.apache.kafka.raft;

import java.nio.ByteBuffer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.memory.MemoryPool;
import org.apache.kafka.common.utils.Time;
import partita.host.Io;

/** The clock, the timeouts and the memory of a node. */
final class Machine implements Time, ExpirationService, MemoryPool {
    /** Kafka takes some small times for missing ones. */
    private static final long FIRST_MS = 1_000_000;
    /** Kafka asks for megabytes for each batch, and lets a smaller buffer grow. */
    private static final int BUFFER_BYTES = 512;
    private static final TimeoutException EXPIRED = new TimeoutException();

    private final Io<?> io;

    Machine(Io<?> io) {
        this.io = io;
    }

    @Override
    public long milliseconds() {
        return FIRST_MS + io.nanoTime() / 1_000_000;
    }

    @Override
    public long nanoseconds() {
        return io.nanoTime();
    }

    @Override
    public void sleep(long ms) {
        throw new UnsupportedOperationException("The host has one thread, which must not sleep");
    }

    @Override
    public <T> CompletableFuture<T> failAfter(long ms) {
        var future = new CompletableFuture<T>();
        var timer = io.executor().schedule(() -> future.completeExceptionally(EXPIRED), ms, TimeUnit.MILLISECONDS);
        future.thenRun(() -> timer.cancel(false));
        return future;
    }

    @Override
    public ByteBuffer tryAllocate(int bytes) {
        return ByteBuffer.allocate(BUFFER_BYTES);
    }

    @Override
    public void release(ByteBuffer buffer) {}

    @Override
    public long size() {
        return Long.MAX_VALUE;
    }

    @Override
    public long availableMemory() {
        return Long.MAX_VALUE;
    }

    @Override
    public boolean isOutOfMemory() {
        return false;
    }
}
