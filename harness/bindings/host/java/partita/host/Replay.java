package partita.host;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/** Gives a run the commands of a transcript, and compares its effects with those there. */
final class Replay {
    private Replay() {}

    static <N extends Node> void of(Host<N> host, Path transcript) throws IOException {
        List<String> lines = Files.readAllLines(transcript);
        if (lines.stream().noneMatch(it -> it.startsWith("> begin "))) {
            throw new IOException(transcript + " is no transcript, since it has no line `> begin`");
        }
        var output = new StringBuilder();
        Deque<String> effects = new ArrayDeque<>();
        Run<N> run = null;
        for (int at = 0; at < lines.size(); at++) {
            String line = lines.get(at);
            String text = line.substring(Math.min(2, line.length()));
            boolean isExpected = line.startsWith("< ") && mustRepeat(text);
            if (isExpected || !line.startsWith("< ") && !effects.isEmpty()) {
                String effect = effects.poll();
                if (!isExpected || !text.strip().equals(effect)) {
                    String place = transcript + ":" + (at + 1);
                    System.err.println(place + ": the host now writes `" + effect + "`, so the run goes differently from here on");
                    return;
                }
            } else if (line.startsWith("> begin ")) {
                run = new Run<>(host, text, output);
            } else if (line.equals("> flush")) {
                output.append("done\n").toString().lines().filter(Replay::mustRepeat).forEach(it -> effects.add(it.strip()));
                output.setLength(0);
            } else if (line.startsWith("> ") && run != null) {
                run.carryOut(text);
                if (run.panic != null) {
                    throw new AssertionError(transcript + ":" + (at + 1) + ": a node has thrown " + run.panic, run.panic);
                }
            } else if (line.startsWith("! ")) {
                throw new AssertionError("The nodes did all the same again, so this finding remains: " + text);
            }
        }
    }

    private static boolean mustRepeat(String effect) {
        return !effect.startsWith("log ") && !effect.startsWith("stack ");
    }
}
