package org.apache.kafka.raft;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.utils.Utils;

/** Repeats one bug of KRaft. It exits with 1 if the bug shows, with 0 if it does not, and with 2 if the steps went astray. */
public final class Bugs {
    private interface Steps {
        void run(Bugs bugs) throws IOException;
    }

    private static final Map<String, Steps> STEPS = Map.of(
        "unsynced-commit", Bugs::unsyncedCommit,
        "voters-after-snapshot", bugs -> bugs.staleVoters(true),
        "voters-after-cut", bugs -> bugs.staleVoters(false),
        "answer-of-removed-voter", Bugs::answerOfRemovedVoter,
        "unknown-leader-resigns", Bugs::unknownLeaderResigns,
        "unknown-leader-named", Bugs::unknownLeaderNamed,
        "restart-as-candidate", Bugs::restartAsCandidate,
        "removed-cannot-start", Bugs::removedCannotStart,
        "leader-without-address", Bugs::leaderWithoutAddress,
        "lost-removal", Bugs::lostRemoval);

    private final Path root;
    /** Whether to leave out the decisive step. */
    private final boolean control;
    private Cluster cluster;
    private boolean found;

    private Bugs(Path root, boolean control) {
        this.root = root;
        this.control = control;
    }

    public static void main(String[] arguments) throws IOException {
        boolean control = arguments.length == 2 && arguments[1].equals("--control");
        if (arguments.length != (control ? 2 : 1) || !STEPS.containsKey(arguments[0])) {
            System.err.println("usage: Bugs NAME [--control], where NAME is one of " + new TreeSet<>(STEPS.keySet()));
            System.exit(2);
        }
        Bugs bugs = new Bugs(Files.createTempDirectory("kraft"), control);
        int status = 2;
        try {
            STEPS.get(arguments[0]).run(bugs);
            bugs.reportCrashes();
            if (!bugs.found) System.out.println("ok");
            status = bugs.found ? 1 : 0;
        } catch (IOException | RuntimeException e) {
            e.printStackTrace();
        } finally {
            Utils.delete(bugs.root.toFile());
        }
        System.exit(status);
    }

    private void report(String bug) {
        System.out.println("BUG: " + bug);
        found = true;
    }

    private void reportCrashes() {
        for (Replica node : cluster.nodes()) {
            if (node.crash == null) continue;
            String message = node.crash.toString().replace("java.lang.", "");
            report("n" + node.id + " ends with " + (message.length() > 100 ? message.substring(0, 100) + "..." : message));
            node.crash.printStackTrace();
        }
    }

    /** The control has a second voter. */
    private void unsyncedCommit() throws IOException {
        cluster = new Cluster(root, control ? 2 : 1);
        Replica n1 = cluster.elect(1);
        n1.onCommit = record -> {
            System.out.println("n1 reports " + n1.committed + " as committed, and has synced below offset " + n1.syncedOffset());
            n1.copySyncedFiles(root.resolve("after-power-cut"));
        };
        n1.write(List.of("x"));
        n1.onCommit = record -> {};
        n1.restartFrom(root.resolve("after-power-cut").resolve(n1.log.topicPartition().toString()));
        cluster.elect(1);
        if (!n1.committed.containsValue("x")) report("after a power cut at that moment, n1 leads without x");
    }

    /** In the control, n1 takes no writes while it is cut off, so that its log ends early. */
    private void staleVoters(boolean bySnapshot) throws IOException {
        cluster = new Cluster(root, 4);
        Replica n1 = cluster.elect(1);
        cluster.cutOff(Set.of(1));
        n1.removeVoter(4);
        if (!control) n1.write(Collections.nCopies(10, "never committed"));
        Replica n3 = cluster.elect(3);
        n3.removeVoter(1);
        if (bySnapshot) {
            n3.snapshot();
            cluster.sleep(40_000);
            cluster.runUntil("n3 has cleaned its log", () -> n3.log.startOffset() > 0);
        }
        System.out.println("the log of n1 ends at " + n1.client.logEndOffset() + ", and that of n3 has the offsets from "
            + n3.log.startOffset() + " to " + n3.client.logEndOffset());
        cluster.heal();
        cluster.runUntil("n1 has caught up", () -> n1.client.highWatermark().equals(n3.client.highWatermark()));
        if (!n1.voters().equals(n3.voters())) {
            report("n1 has caught up, but its voters are " + n1.voters() + ", and those of n3 are " + n3.voters());
        }

        cluster.cutOff(Set.of(1, 2));
        cluster.sleep(10_000);
        if (n1.leads() && n3.leads()) {
            n1.write(List.of("a"));
            n3.write(List.of("b", "c"));
            report("both lead: n1 commits " + n1.committed + ", and n3 commits " + n3.committed);
        }
    }

    /** In the control, n3 wakes before its removal. */
    private void answerOfRemovedVoter() throws IOException {
        cluster = new Cluster(root, 3);
        Replica n1 = cluster.elect(1);
        cluster.node(3).paused = true;
        cluster.runUntil("n1 reminds n3 of its epoch",
            () -> cluster.underWay.stream().anyMatch(call -> call.api() == ApiKeys.BEGIN_QUORUM_EPOCH && call.to() == 3));
        if (control) wake(3);
        n1.removeVoter(3);
        wake(3);
    }

    private void wake(int id) {
        cluster.node(id).paused = false;
        cluster.sleep(200);
    }

    /** Leaves n2 as the leader, and n1 cut off. Unless this is the control, n1 has dropped n2 from its own voters. */
    private void electUnknownLeader() throws IOException {
        cluster = new Cluster(root, 3);
        Replica n1 = cluster.elect(1);
        cluster.cutOff(Set.of(1));
        if (!control) n1.removeVoter(2);
        cluster.elect(2);
    }

    private void unknownLeaderResigns() throws IOException {
        electUnknownLeader();
        cluster.node(2).client.shutdown(5000);
        cluster.lost = call -> call.from() == 1;
        cluster.sleep(200);
    }

    private void unknownLeaderNamed() throws IOException {
        electUnknownLeader();
        Replica n1 = cluster.node(1);
        cluster.lost = call -> call.from() == 1;
        cluster.runUntil("n1 follows n2", () -> n1.client.leaderAndEpoch().isLeader(2));
        n1.restart();
        // The new node n4 reaches n1 first, which nobody else reaches for a moment.
        cluster.cutOff(Set.of(1, 4));
        cluster.add(4);
        cluster.sleep(200);
    }

    /** Leaves n1 as the leader, and n2 as its follower. Unless this is the control, n2 has stood in the same epoch. */
    private void contestedElection() throws IOException {
        cluster = new Cluster(root, 3);
        Set<Integer> rivals = control ? Set.of(1) : Set.of(1, 2);
        cluster.lost = call -> !(call.isPreVote() && rivals.contains(call.from()) && call.to() == 3);
        cluster.runUntil("the rivals stand",
            () -> rivals.stream().allMatch(id -> cluster.node(id).client.quorum().isCandidate()));
        // n3 gives its vote to n1, but does not hear who has won.
        cluster.lost = call -> call.crosses(Set.of(3)) && !(call.api() == ApiKeys.VOTE && call.from() == 1);
        cluster.elect(1);
    }

    private void restartAsCandidate() throws IOException {
        contestedElection();
        Replica n2 = cluster.node(2);
        boolean followed = n2.client.quorum().isFollower();
        n2.restart();
        if (followed && n2.client.quorum().isCandidate()) System.out.println("n2 was a follower, and restarts as a candidate");
        cluster.cutOff(Set.of(1));
        cluster.sleep(200);
    }

    private void removedCannotStart() throws IOException {
        contestedElection();
        cluster.heal();
        cluster.sleep(2000);
        cluster.node(1).removeVoter(2);
        startThreeTimes(cluster.node(2));
    }

    /** In the control, n2 fetches the log before it restarts. */
    private void leaderWithoutAddress() throws IOException {
        cluster = new Cluster(root, 1);
        cluster.elect(1);
        Replica n2 = cluster.add(2);
        cluster.runUntil("n2 knows the leader", () -> n2.client.quorum().hasLeader());
        if (control) cluster.sleep(200);
        startThreeTimes(n2);
    }

    private void startThreeTimes(Replica node) throws IOException {
        int crashes = 0;
        for (int start = 0; start < 3; start++) {
            node.restart();
            cluster.sleep(1000);
            if (node.crash != null) crashes++;
        }
        System.out.println(crashes + " of 3 starts of n" + node.id + " fail");
    }

    /** In the control, n1 takes a write instead of its removal. */
    private void lostRemoval() throws IOException {
        cluster = new Cluster(root, 2);
        Replica n1 = cluster.elect(1);
        cluster.cutOff(Set.of(1));
        if (control) n1.write(List.of("x"));
        else n1.removeVoter(1);
        n1.restart();
        cluster.heal();
        cluster.sleep(600_000);
        if (cluster.nodes().stream().noneMatch(Replica::leads)) {
            report("no leader after 10 minutes; n1 has the voters " + n1.voters() + ", and n2 has " + cluster.node(2).voters());
        }
    }
}
