// YOUR ENGINE GOES HERE. Keep the public methods, and make them call your engine. Many threads call them at once. Throw an
// exception for any error.
//
// This engine has its entries in memory, and its changes in a log. A line of the log is a checksum and the words of some
// changes, which a crash leaves whole or not at all. Writers take turns, and readers never wait for the disk.

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.*;
import java.util.*;
import java.util.zip.*;

public final class Store implements AutoCloseable {
    /** Whether a write is durable when it returns, "crc32" or "crc32c", and the number of writes between compactions. */
    public record Options(boolean synced, String checksum, int compactAfter) {}

    public record Entry(String key, String value) {}

    /** A value of null deletes the key. */
    public record Write(String space, String key, String value) {}

    /** The reads, which the store and its snapshots have in common. */
    public static final class View {
        private final Map<String, TreeMap<String, String>> content = new TreeMap<>();

        public synchronized String get(String space, String key) {
            return find(space).get(key);
        }

        public synchronized List<Entry> scan(String space) {
            return entries(find(space));
        }

        public synchronized List<Entry> range(String space, String from, String to, boolean reverse) {
            var part = find(space).subMap(from, true, to, false);
            return entries(reverse ? part.descendingMap() : part);
        }

        public synchronized List<String> spaces() {
            return List.copyOf(content.keySet());
        }

        /** Lets a snapshot go, which here is left to the garbage collector. */
        public void release() {}

        private TreeMap<String, String> find(String space) {
            if (!content.containsKey(space)) throw new NoSuchElementException("no such space");
            return content.get(space);
        }

        private static List<Entry> entries(Map<String, String> map) {
            var entries = new ArrayList<Entry>();
            for (var entry : map.entrySet()) entries.add(new Entry(entry.getKey(), entry.getValue()));
            return entries;
        }

        /** Each change is four words: what to do, a space, a key and a value. */
        private synchronized void apply(List<String> words) {
            for (int at = 0; at + 4 <= words.size(); at += 4) {
                String space = words.get(at + 1), key = words.get(at + 2), value = words.get(at + 3);
                switch (words.get(at)) {
                    case "create" -> content.putIfAbsent(space, new TreeMap<>());
                    case "put" -> find(space).put(key, value);
                    case "delete" -> find(space).remove(key);
                    case "clear" -> find(space).clear();
                    case "drop" -> content.remove(space);
                }
            }
        }
    }

    private final Path folder;
    private final Options options;
    // Only the holder of the store's monitor uses the log, or changes the view.
    private final View view;
    private FileChannel log;
    private int writes; // since the last compaction

    /** Opens the store, or recovers it after a crash. Keep all files in this folder: faults strike only there. */
    public Store(Path folder, Options options) throws IOException {
        this.folder = folder;
        this.options = options;
        view = replay();
        // Nobody may read what a power cut can still undo. Syncing the old log would not do: its end may be torn, and what a
        // failed sync has left in the cache is never written. So a new log replaces it.
        syncFolder();
        rewrite();
    }

    public View view() {
        return view;
    }

    public View snapshot() {
        var snapshot = new View();
        synchronized (view) {
            for (var space : view.spaces()) snapshot.content.put(space, new TreeMap<>(view.find(space)));
        }
        return snapshot;
    }

    /** Makes all of these writes or none. */
    public synchronized void write(List<Write> batch) {
        var words = new ArrayList<String>();
        for (var write : batch) {
            view.find(write.space);
            if (write.value == null) Collections.addAll(words, "delete", write.space, write.key, "");
            else Collections.addAll(words, "put", write.space, write.key, write.value);
        }
        commit(words);
    }

    /** Gets sorted and distinct keys of one space. */
    public void load(List<Write> batch) {
        write(batch);
    }

    public synchronized void deleteRange(String space, String from, String to) {
        var batch = new ArrayList<Write>();
        for (var entry : view.range(space, from, to, false)) batch.add(new Write(space, entry.key, null));
        write(batch);
    }

    public synchronized void clear(String space) {
        view.find(space);
        commit(List.of("clear", space, "", ""));
    }

    public synchronized void createSpace(String space) {
        commit(List.of("create", space, "", ""));
    }

    public synchronized void dropSpace(String space) {
        commit(List.of("drop", space, "", ""));
    }

    public synchronized void sync() {
        orExit(() -> log.force(true));
    }

    public synchronized void compact() {
        orExit(this::rewrite);
    }

    public synchronized void verify() throws IOException {
        if (!replay().content.equals(view.content)) throw new IOException("the log differs from the memory");
    }

    @Override
    public synchronized void close() throws IOException {
        try (var file = log) {
            file.force(true);
        }
    }

    private void commit(List<String> words) {
        for (var word : words) {
            if (word.contains("\t") || word.contains("\n")) throw new IllegalArgumentException("the log can't hold a tab or a line break");
        }
        orExit(() -> append(log, words));
        if (options.synced) sync();
        view.apply(words);
        if (++writes >= options.compactAfter) compact();
    }

    /** A line has a break at each end, so that no damaged byte can join two lines. */
    private void append(FileChannel file, List<String> words) throws IOException {
        var bytes = ByteBuffer.wrap(("\n" + line(words) + "\n").getBytes(UTF_8));
        while (bytes.hasRemaining()) file.write(bytes);
    }

    private String line(List<String> words) {
        var text = String.join("\t", words);
        Checksum sum = options.checksum.equals("crc32c") ? new CRC32C() : new CRC32();
        sum.update(text.getBytes(UTF_8));
        return HexFormat.of().toHexDigits((int) sum.getValue()) + "\t" + text;
    }

    /** The log ends at its first bad line, as no write may outlive an earlier one. But a crash tears only what was not synced. */
    private View replay() throws IOException {
        var logged = new View();
        if (Files.notExists(folder.resolve("log"))) return logged;
        boolean hasBegun = false, hasEnded = false;
        for (var found : new String(Files.readAllBytes(folder.resolve("log")), UTF_8).split("\n")) {
            if (found.isEmpty()) continue;
            var words = List.of(found.substring(found.indexOf('\t') + 1).split("\t", -1));
            if (!found.equals(line(words))) {
                hasEnded = true;
            } else if (!hasEnded) {
                logged.apply(words);
                hasBegun = true;
            } else if (options.synced) {
                throw new IOException("the log is damaged before its last line");
            }
        }
        if (!hasBegun) throw new IOException("the log is damaged in its first line");
        return logged;
    }

    /** Replaces the log by one that has each entry once. */
    private void rewrite() throws IOException {
        var words = new ArrayList<String>();
        for (var space : view.spaces()) {
            Collections.addAll(words, "create", space, "", "");
            for (var entry : view.scan(space)) Collections.addAll(words, "put", space, entry.key, entry.value);
        }
        var path = folder.resolve("log.new");
        Files.deleteIfExists(path); // a crash may have left one
        try (var file = FileChannel.open(path, StandardOpenOption.WRITE, StandardOpenOption.CREATE_NEW)) {
            append(file, words);
            file.force(true); // the content must be durable before the name, and the name before any later write
        }
        Files.move(path, folder.resolve("log"), StandardCopyOption.ATOMIC_MOVE);
        syncFolder();
        if (log != null) log.close();
        log = FileChannel.open(folder.resolve("log"), StandardOpenOption.APPEND);
        writes = 0;
    }

    private void syncFolder() throws IOException {
        try (var names = FileChannel.open(folder)) {
            names.force(true);
        }
    }

    private interface Work {
        void run() throws IOException;
    }

    /** After a failed write or sync, only a recovery can tell what the files hold. So the process ends. */
    private static void orExit(Work work) {
        try {
            work.run();
        } catch (IOException error) {
            System.err.println(error);
            Runtime.getRuntime().halt(1);
        }
    }
}
