package partita.host;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/** All that the host knows of one seed. It gives each command to the node that it is for. */
final class Run<N extends Node> {
    record Message<N>(int to, Consumer<N> arrive) {}

    /** Its {@code then} is null if the node waits for it. */
    record Write(Io<?> io, Runnable change, Runnable then) {}

    final Host<N> host;
    final StringBuilder effects;
    final Map<?, ?> variables;
    final boolean hasLogs;
    /** The ids of both begin at 1. */
    final List<Message<N>> messages = new ArrayList<>();
    final List<Write> writes = new ArrayList<>();
    /** By the number of the node. What all nodes share has the number 0. */
    final Map<Integer, Object> disks = new HashMap<>();
    private final Map<String, Object> settings;
    private final Map<Integer, Io<N>> nodes = new HashMap<>();
    int starts;
    /** What a node has thrown. It ends the run. */
    Throwable panic;

    Run(Host<N> host, String begin, StringBuilder effects) {
        this.host = host;
        this.effects = effects;
        settings = Json.read(begin.substring("begin ".length()));
        variables = (Map<?, ?>) settings.get("variables");
        hasLogs = "true".equals(settings.get("logs"));
    }

    long setting(String name) {
        return Long.parseLong((String) settings.get(name));
    }

    void carryOut(String command) {
        if (command.startsWith("time ")) {
            return;
        }
        String[] words = command.split(" ");
        int number = Integer.parseInt(words[1]);
        switch (words[0]) {
            case "tick" -> nodes.get(number).tick();
            case "deliver" -> {
                Message<N> message = messages.get(number - 1);
                nodes.get(message.to).give(message.arrive);
            }
            case "stored" -> {
                Write write = writes.get(number - 1);
                write.io.endWrite(write);
            }
            case "start" -> {
                starts++;
                nodes.put(number, new Io<>(this, number));
                nodes.get(number).start();
            }
            case "crash" -> {
                nodes.remove(number).crash();
                Arrays.stream(words, 2, words.length).forEach(kept -> writes.get(Integer.parseInt(kept) - 1).change.run());
            }
            case "stop" -> nodes.get(number).give(Node::stop);
            case "arm" -> nodes.get(number).armed.add(words[2]);
            case "disarm" -> nodes.get(number).armed.remove(words[2]);
            default -> {
                Io<N> io = nodes.get(number);
                var request = new Request(io, words[2], words[0], List.of(words).subList(3, words.length));
                io.give(node -> node.request(request));
            }
        }
    }
}
