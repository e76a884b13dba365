package org.apache.kafka.raft;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import org.apache.kafka.common.network.Send;
import org.apache.kafka.common.network.TransferableChannel;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.SendBuilder;
import org.apache.kafka.common.requests.ResponseHeader;

/** Passes a message through Kafka's own encoding, so that its receiver gets only what a socket would carry. */
final class Wire implements TransferableChannel {
    private static final int SIZE_AND_HEADER_BYTES = 8;

    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();

    static ApiMessage copy(ApiMessage message, ApiMessage empty) {
        short version = message.highestSupportedVersion();
        Send send = SendBuilder.buildResponseSend(new ResponseHeader(0, (short) 0), message, version);
        Wire wire = new Wire();
        try {
            while (!send.completed()) send.writeTo(wire);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        empty.read(new ByteBufferAccessor(ByteBuffer.wrap(wire.bytes.toByteArray()).position(SIZE_AND_HEADER_BYTES)), version);
        return empty;
    }

    @Override
    public int write(ByteBuffer source) {
        byte[] more = new byte[source.remaining()];
        source.get(more);
        bytes.writeBytes(more);
        return more.length;
    }

    @Override
    public long write(ByteBuffer[] sources, int offset, int length) {
        long written = 0;
        for (int i = offset; i < offset + length; i++) written += write(sources[i]);
        return written;
    }

    @Override
    public long write(ByteBuffer[] sources) {
        return write(sources, 0, sources.length);
    }

    @Override
    public long transferFrom(FileChannel file, long position, long count) throws IOException {
        return file.transferTo(position, count, this);
    }

    @Override
    public boolean hasPendingWrites() {
        return false;
    }

    @Override
    public boolean isOpen() {
        return true;
    }

    @Override
    public void close() {}
}
