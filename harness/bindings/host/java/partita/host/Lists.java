package partita.host;

import java.util.Map;
import java.util.TreeMap;

/** The replicated state machine that Partita's clients expect: lists of integers, by their keys. */
public final class Lists {
    /** Each has commas between its values, so that a read is one copy. */
    private final Map<String, String> lists = new TreeMap<>();

    /** The lists of a {@link #snapshot}. */
    public static Lists restore(String snapshot) {
        var restored = new Lists();
        snapshot.lines().map(line -> line.split(" ")).forEach(list -> restored.lists.put(list[0], list[1]));
        return restored;
    }

    /** Carries out a {@link Request#command}, and returns the result for {@link Request#ok(String)}. */
    public String apply(String command) {
        String[] words = command.split(" ");
        if (words.length == 2) {
            return "[" + lists.getOrDefault(words[1], "") + "]";
        }
        lists.merge(words[1], words[2], (values, value) -> values + "," + value);
        return "";
    }

    /** All lists as a text. */
    public String snapshot() {
        var text = new StringBuilder();
        lists.forEach((key, values) -> text.append(key).append(' ').append(values).append('\n'));
        return text.toString();
    }

    /** A hash of all lists, for the {@code state} of a trace. */
    public int checksum() {
        return lists.hashCode();
    }
}
