package partita.host;

/** One node of your library, from its start to its crash. An exception of any of its methods or tasks is a finding. */
public interface Node {
    /** Takes a request, and answers it now, later or never. Any request may reach any node. */
    void request(Request request);

    /** Describes the node. It is called after each step, so it should be cheap. */
    Status status();

    /** Is called after each message, request, write and timer. A library that must be polled is polled here, until it would wait. */
    default void settle() {}

    /** Begins to shut down cleanly, if the host lists {@code stop}. Call {@link Io#exit} when that is done. */
    default void stop() {
        throw new UnsupportedOperationException("The host lists `stop`, so its node must override this method");
    }
}
