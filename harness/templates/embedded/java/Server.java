// An embedded store behind HTTP, for Java 17 or later. The definition lists the calls. To test your own engine, change Store.java.
//
// Values are JSON, of any length. They are stored as they come and never parsed on the way out, so that damage reaches Partita.

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.net.*;
import java.nio.file.Path;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.*;
import java.util.regex.Pattern;

public final class Server {
    /** A text, which has no escapes, or a number, or null. */
    private static final Pattern WORD = Pattern.compile("\"[^\"]*\"|[^\\[\\],\\s]+");
    /** Calls share this lock, so they overlap. Only the close has it alone. */
    private static final ReadWriteLock open = new ReentrantReadWriteLock();
    private static final Map<String, Store.View> snapshots = new ConcurrentHashMap<>();
    private static Store.Options options;
    private static Store store;

    /** The answer to a request. A call is known by its method, the first part of its path, and the number of further parts. */
    private static String perform(String method, String path, String body) throws Exception {
        String[] parts = path.substring(1).split("/", -1), p = Arrays.copyOfRange(parts, 1, parts.length);
        var call = method + " " + parts[0] + " " + p.length;
        var answer = "";
        switch (call) {
            case "GET key 2" -> answer = Objects.toString(store.view().get(p[0], p[1]));
            case "GET entries 1" -> answer = listing(store.view().scan(p[0]));
            case "GET range 3" -> answer = listing(store.view().range(p[0], p[1], p[2], false));
            case "GET reverse-range 3" -> answer = listing(store.view().range(p[0], p[1], p[2], true));
            case "GET snapshot 2", "GET snapshot 3" -> answer = readSnapshot(p);
            case "GET spaces 0" -> answer = store.view().spaces().stream().map(Server::quoted).toList().toString();
            case "POST recover 0" -> answer = recover(Path.of(body));
            case "PUT key 2" -> store.write(List.of(new Store.Write(p[0], p[1], body)));
            case "DELETE key 2" -> store.write(List.of(new Store.Write(p[0], p[1], null)));
            case "POST batch 0", "POST batch 1" -> store.write(batch(p, body));
            case "POST load 1" -> store.load(batch(p, body));
            case "DELETE entries 1" -> store.clear(p[0]);
            case "DELETE range 3" -> store.deleteRange(p[0], p[1], p[2]);
            case "PUT snapshot 1" -> release(snapshots.put(p[0], store.snapshot()));
            case "DELETE snapshot 1" -> release(snapshots.remove(p[0]));
            case "PUT space 1" -> store.createSpace(p[0]);
            case "DELETE space 1" -> store.dropSpace(p[0]);
            case "POST sync 0" -> store.sync();
            case "POST compact 0" -> store.compact();
            case "GET verify 0" -> store.verify();
            default -> throw new NoSuchElementException("no such call");
        }
        return answer;
    }

    /** All entries of a second store, in a folder that a crash has left. */
    private static String recover(Path folder) throws Exception {
        try (var second = new Store(folder, options)) {
            var members = new StringJoiner(",", "{", "}");
            for (var space : second.view().spaces()) members.add(quoted(space) + ":" + listing(second.view().scan(space)));
            return members.toString();
        }
    }

    private static String readSnapshot(String[] p) throws Exception {
        var snapshot = snapshots.get(p[0]);
        if (snapshot == null) throw new NoSuchElementException("no such snapshot");
        synchronized (snapshot) { // so that it is not released during the read
            if (snapshots.get(p[0]) != snapshot) throw new NoSuchElementException("no such snapshot");
            return p.length == 2 ? listing(snapshot.scan(p[1])) : Objects.toString(snapshot.get(p[1], p[2]));
        }
    }

    private static void release(Store.View snapshot) throws Exception {
        if (snapshot == null) return;
        synchronized (snapshot) {
            snapshot.release();
        }
    }

    /** The writes in a body. Each is a space, unless the path has named it, a key and a value. */
    private static List<Store.Write> batch(String[] space, String body) {
        var writes = new ArrayList<Store.Write>();
        var words = new ArrayList<>(List.of(space));
        for (var word = WORD.matcher(body); word.find(); ) {
            if (words.size() < 2) {
                words.add(word.group().replace("\"", ""));
            } else {
                writes.add(new Store.Write(words.get(0), words.get(1), word.group().equals("null") ? null : word.group()));
                words = new ArrayList<>(List.of(space));
            }
        }
        if (words.size() > space.length) throw new IllegalArgumentException("a write needs a space, a key and a value");
        return writes;
    }

    private static String quoted(String word) {
        return "\"" + word + "\"";
    }

    private static String listing(List<Store.Entry> entries) {
        var items = new StringJoiner(",", "[", "]");
        for (var entry : entries) items.add("[" + quoted(entry.key()) + "," + entry.value() + "]");
        return items.toString();
    }

    /** Answers the requests of one connection. It ends if one is cut short, because a part of a value must not be stored. */
    private static void serve(Socket connection) {
        try (connection) {
            connection.setTcpNoDelay(true);
            var input = new DataInputStream(new BufferedInputStream(connection.getInputStream()));
            while (true) {
                String[] words = readLine(input).split(" ");
                var body = new byte[0];
                for (String header; !(header = readLine(input)).isEmpty(); ) {
                    String[] field = header.split(":", 2);
                    if (field[0].equalsIgnoreCase("content-length")) body = new byte[Integer.parseInt(field[1].trim())];
                }
                input.readFully(body);
                connection.getOutputStream().write(respond(words[0], words[1], new String(body, UTF_8)).getBytes(UTF_8));
            }
        } catch (IOException | RuntimeException error) {
            // The client has gone, or does not speak HTTP.
        }
    }

    private static String readLine(DataInputStream input) throws IOException {
        var line = new StringBuilder();
        for (int next; (next = input.readUnsignedByte()) != '\n'; ) line.append((char) next);
        return line.toString().trim();
    }

    private static String respond(String method, String path, String body) {
        String status = "200", answer;
        open.readLock().lock();
        try {
            answer = perform(method, path, body);
        } catch (Exception error) { // a write may have happened all the same, and that is how Partita takes a 500
            System.err.println(method + " " + path + ": " + error);
            status = "500";
            answer = error.toString();
        } finally {
            open.readLock().unlock();
        }
        return "HTTP/1.1 " + status + " -\r\nContent-Length: " + answer.getBytes(UTF_8).length + "\r\n\r\n" + answer;
    }

    private static void stop() {
        open.writeLock().lock(); // it is never unlocked, so that no request follows the close
        try {
            for (var snapshot : snapshots.values()) release(snapshot);
            store.close();
        } catch (Exception error) {
            crash(error);
        }
        Runtime.getRuntime().halt(0); // after SIGTERM, the JVM would exit with 143
    }

    private static void crash(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    public static void main(String[] arguments) throws Exception {
        // A thread that dies ends the process, so that Partita sees a crash and not a server that stays silent.
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> crash(error));
        if (arguments.length != 5) {
            throw new IllegalArgumentException("expected: address, data, synced or unsynced, checksum, writes between compactions");
        }
        options = new Store.Options(!arguments[2].equals("unsynced"), arguments[3], Integer.parseInt(arguments[4]));
        // The store comes first, because Partita takes an open port to mean that it is open.
        store = new Store(Path.of(arguments[1]), options);
        Runtime.getRuntime().addShutdownHook(new Thread(Server::stop));
        var address = URI.create("//" + arguments[0]);
        var listener = new ServerSocket(address.getPort(), 128, InetAddress.getByName(address.getHost()));
        while (true) {
            var connection = listener.accept();
            new Thread(() -> serve(connection)).start();
        }
    }
}
