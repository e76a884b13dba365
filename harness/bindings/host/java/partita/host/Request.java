package partita.host;

import java.util.List;

/** What a client or an operator asks of a node. Only its first answer counts. */
public final class Request {
    private final Io<?> io;
    private final String id;
    private final String kind;
    private final List<String> arguments;
    private boolean isAnswered;

    Request(Io<?> io, String id, String kind, List<String> arguments) {
        this.io = io;
        this.id = id;
        this.kind = kind;
        this.arguments = arguments;
    }

    /** It is {@code append}, {@code read}, {@code act}, or one of the {@linkplain Host#listing optional commands}. */
    public String kind() {
        return kind;
    }

    /** The words after the number of the request, as the interface of hosts has them. */
    public List<String> arguments() {
        return arguments;
    }

    /** The node that a change of members, a transfer or an action is about. */
    public int other() {
        return Integer.parseInt(arguments.get(arguments.size() - 1));
    }

    /** An append or a read as a command for {@link Lists#apply}. No other request of the run has the same. */
    public String command() {
        return id + " " + String.join(" ", arguments);
    }

    /** Answers that a request has succeeded which is no read. */
    public void ok() {
        ok("");
    }

    /** Answers an append or a read with what {@link Lists} has returned for it. */
    public void ok(String result) {
        answer("ok", result);
    }

    /** Answers that it certainly has no effect, now or later. */
    public void fail(String reason) {
        answer("fail", reason);
    }

    /** Answers that it may or may not have an effect. To give no answer means the same. */
    public void info(String reason) {
        answer("info", reason);
    }

    private void answer(String outcome, String text) {
        if (!isAnswered) {
            isAnswered = true;
            io.emit("answer " + id + " " + outcome + " " + Io.oneLine(text));
        }
    }
}
