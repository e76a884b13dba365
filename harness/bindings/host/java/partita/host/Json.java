package partita.host;

import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** As much of JSON as a host needs. The JDK has none, and a library of ours could clash with yours. */
final class Json {
    private static final String TEXT = "\"((?:[^\"\\\\]++|\\\\.)*+)\"";
    private static final Pattern TOKEN = Pattern.compile(TEXT + "|[^\\s\",:{}\\[\\]]+|[{}\\[\\]]");
    private static final Pattern ESCAPE = Pattern.compile("\\\\(u....|.)");

    private Json() {}

    /** The members of an object. Each is a text, or such a map if it is an object. Lists are left out. */
    static Map<String, Object> read(String object) {
        Matcher tokens = TOKEN.matcher(object);
        tokens.find();
        return members(tokens);
    }

    private static Map<String, Object> members(Matcher tokens) {
        Map<String, Object> members = new HashMap<>();
        while (tokens.find() && !tokens.group().equals("}")) {
            String name = text(tokens);
            tokens.find();
            members.put(name, value(tokens));
        }
        return members;
    }

    private static Object value(Matcher tokens) {
        if (!tokens.group().equals("[")) {
            return tokens.group().equals("{") ? members(tokens) : text(tokens);
        }
        while (tokens.find() && !tokens.group().equals("]")) {
            value(tokens);
        }
        return null;
    }

    private static String text(Matcher token) {
        return token.group(1) == null ? token.group() : ESCAPE.matcher(token.group(1)).replaceAll(it -> unescaped(it.group(1)));
    }

    private static String unescaped(String escape) {
        int control = "bfnrt".indexOf(escape);
        char character = escape.length() > 1 ? (char) Integer.parseInt(escape.substring(1), 16)
            : control < 0 ? escape.charAt(0) : "\b\f\n\r\t".charAt(control);
        return Matcher.quoteReplacement(String.valueOf(character));
    }

    /** Writes null, a number, a truth value, a collection of values, or else a text. */
    static void write(Object value, StringBuilder json) {
        if (value == null || value instanceof Number || value instanceof Boolean) {
            json.append(value);
        } else if (value instanceof Iterable<?> items) {
            json.append('[');
            int empty = json.length();
            for (Object item : items) {
                write(item, json.length() == empty ? json : json.append(','));
            }
            json.append(']');
        } else {
            json.append('"');
            for (char it : value.toString().toCharArray()) {
                if (it < ' ' || it == '"' || it == '\\') {
                    json.append(String.format("\\u%04x", (int) it));
                } else {
                    json.append(it);
                }
            }
            json.append('"');
        }
    }
}
