package partita.host;

import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** Feeds commands to a host whose node does what the keys of its requests say. Run it with `java -ea`. */
final class HostTest implements Node {
    private static final Host<HostTest> HOST = new Host<>(HostTest::new).listing("run");
    private static final String BEGIN =
        "begin {\"seed\":7,\"voters\":2,\"election\":5,\"new\":[1,{}],\"logs\":true,\"variables\":{\"seed\":\"a,\\\"}\\u0041\"}}";

    private final Io<HostTest> io;
    private final List<String> disk;

    private HostTest(Io<HostTest> io) {
        this.io = io;
        disk = io.disk(ArrayList::new);
    }

    @Override
    public void request(Request request) {
        for (String order : request.arguments().get(0).split(",")) {
            switch (order) {
                case "sync" -> io.sync(() -> io.trace("stored", "now", disk.add("synced") ? disk : null, "left out", null));
                case "write" -> io.write(() -> disk.add("written"), () -> io.log("durable"));
                case "send" -> io.send(2, "Note", receiver -> receiver.io.log("heard"));
                case "disk" -> request.ok(disk.toString());
                case "timers" -> {
                    io.executor().schedule(() -> io.log("late " + io.nanoTime()), 7, TimeUnit.MILLISECONDS);
                    io.executor().scheduleAtFixedRate(() -> io.log("again " + io.nanoTime()), 3, 6, TimeUnit.MILLISECONDS);
                    io.executor().schedule(() -> io.log("cancelled"), 1, TimeUnit.MILLISECONDS).cancel(false);
                }
                case "variable" -> io.log(io.variable("seed"));
                case "assert" -> io.always(!io.fails("point"), "nothing fails");
                default -> throw new IllegalStateException("The puppet can't " + order);
            }
        }
    }

    @Override
    public Status status() {
        return new Status(Status.Role.FOLLOWER, 0, 0, io.founders(), List.of());
    }

    /** The effects of commands on two started nodes, without statuses and frames. Both have `; ` between their lines. */
    private static void expect(String commands, String expected) throws IOException {
        var output = new ByteArrayOutputStream();
        String input = (BEGIN + "; start 1; start 2; " + commands + "; flush").replace("; ", "\n");
        HOST.serve(new BufferedReader(new StringReader(input)) {
            @Override
            public boolean ready() {
                return false;
            }
        }, output);
        var lines = output.toString().lines().skip(1).filter(it -> !it.matches("status.*|stack \tat.*|done"));
        String effects = lines.collect(Collectors.joining("; "));
        assert effects.equals(expected) : commands + ": " + effects;
    }

    private static void expectReplay(String old, String replacement, String failure) throws IOException {
        String transcript = "> " + BEGIN + "\n> start 1\n> read 1 1 send\n> flush\n< status 1 follower 0 0 1,2 -\n< log 1 any\n"
            + "< send 1 2 1 Note\n< done\n! it is lost\n";
        Path file = Files.writeString(Files.createTempFile("transcript", ".txt"), transcript.replace(old, replacement));
        String said = "passed";
        try {
            HOST.replay(file);
        } catch (AssertionError | IOException error) {
            said = error.getMessage();
        } finally {
            Files.delete(file);
        }
        assert said.contains(failure) : replacement + ": " + said;
    }

    public static void main(String[] arguments) throws IOException {
        String stored = "{\"n\":1,\"e\":\"stored\",\"now\":[\"synced\"]}";
        expect("read 1 1 sync,send; read 1 2 disk", "store 1 1");
        expect("read 1 1 sync,send; read 1 2 disk; stored 1; deliver 1; deliver 1",
            "store 1 1; " + stored + "; send 1 2 1 Note; answer 2 ok [synced]; log 2 heard; log 2 heard");
        expect("read 1 1 write,disk; stored 1", "store 1 1; answer 1 ok []; log 1 durable");
        expect("read 1 1 write,sync,send; crash 1 2; start 1; read 1 2 disk", "store 1 1; store 1 2; answer 2 ok [synced]");
        expect("read 1 1 timers; tick 2; tick 1", "log 1 again 3000000; log 1 late 7000000; log 1 again 9000000");
        expect("read 1 1 variable", "log 1 a,\"}A");
        expect("arm 1 point; read 2 1 assert; read 1 2 assert; disarm 1 point; read 1 3 assert", "reached 1 point; assertion 1 nothing fails");
        expect("read 1 1 sync,fly; crash 1; start 1; read 1 2 disk", "store 1 1; answer 2 ok []");
        expect("run 1; " + BEGIN + "; start 1; read 1 1 write; run 2; " + BEGIN + "; start 1; read 1 1 fly; read 1 2 disk; run 1; stored 1",
            "store 1 1; panic 1; stack Exception in thread \"main\" java.lang.IllegalStateException: The puppet can't fly; log 1 durable");
        expectReplay("\n", "\r\n", "this finding remains: it is lost");
        expectReplay("send 1 2", "send 1 3", "passed");
        expectReplay("< done\n", "", "passed");
        expectReplay("1 send", "1 fly", ":3: a node has thrown");
        expectReplay("> begin", "begin", "is no transcript");
    }
}
