import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import partita.host.Host;
import partita.host.Io;
import partita.host.Lists;
import partita.host.Node;
import partita.host.Request;
import partita.host.Status;
import partita.host.Status.Role;

/**
 * One node of a cluster that keeps lists, for `partita simulate`. So far it is a small Raft, without snapshots or changes of members.
 * The comments that begin with YOUR LIBRARY say what goes where. The package in partita/host does the plumbing.
 */
public final class Replica implements Node {
    // YOUR LIBRARY: list what it can do, such as "voter", "remove", "transfer" and "snapshot". Keep "run" only if its nodes share nothing
    // through static fields. A test calls HOST.replay with the transcript of a finding.
    static final Host<Replica> HOST = new Host<>(Replica::new).listing("run");

    /** A new leader's entry has no command. */
    private record Entry(int index, long term, String command) {
        List<Object> position() {
            return List.of(index, term);
        }

        List<Object> traced() {
            return Arrays.asList(index, term, command);
        }
    }

    /** Only this survives a crash. The vote 0 is for nobody, and the log begins with a stand-in at index 0. */
    private static final class Disk {
        long term;
        int vote;
        List<Entry> log = List.of(new Entry(0, 0, null));
    }

    private final Io<Replica> io;
    private final Disk disk;
    private final List<Integer> voters;
    private final List<Entry> log;
    private final Lists lists = new Lists();
    private final Set<Integer> votes = new HashSet<>();
    /** The leader knows up to which index it has sent its log to each node, and up to which each has stored it. */
    private final Map<Integer, Integer> sent = new HashMap<>();
    private final Map<Integer, Integer> matched = new HashMap<>();
    /** The requests that wait for an answer, by their commands. */
    private final Map<String, Request> waiting = new HashMap<>();
    private Role role = Role.FOLLOWER;
    private long term;
    private int vote;
    private int commit;
    private ScheduledFuture<?> timer;

    public static void main(String[] arguments) throws IOException {
        HOST.serve();
    }

    // YOUR LIBRARY: create its node from io.disk, io.founders, io.electionTimeout and io.heartbeat. Seeds repeat only if it runs on
    // io.executor, reads the time from io.nanoTime, and draws from io.random.
    private Replica(Io<Replica> io) {
        this.io = io;
        voters = io.founders();
        disk = io.disk(Disk::new);
        term = disk.term;
        vote = disk.vote;
        log = new ArrayList<>(disk.log);
        io.trace("start", "term", term, "vote", List.of(term, vote), "entries", traced(after(0)), "voters", voters);
        awaitLeader();
    }

    // YOUR LIBRARY: propose request.command(), and answer when that is applied. Answer `fail` only if the request certainly has no
    // effect, now or later.
    @Override
    public void request(Request request) {
        if (role != Role.LEADER) {
            request.fail("this node does not lead");
            return;
        }
        if (request.kind().equals("append") && !io.isOn("sync")) {
            // This is the sample's bug: no disk has the entry yet.
            request.ok();
        }
        // A read goes through the log too, since this node may have been replaced without knowing it.
        waiting.put(request.command(), request);
        propose(request.command());
    }

    // YOUR LIBRARY: give its role, term and members, and how far it has applied its log. Faults aim by them.
    @Override
    public Status status() {
        return new Status(role, term, commit, voters, List.of());
    }

    // YOUR LIBRARY: its transport calls io.send, with a function that gives the message to the receiver.
    private void send(int to, String kind, Consumer<Replica> arrive) {
        long sentIn = term;
        io.send(to, kind, receiver -> {
            if (sentIn > receiver.term) {
                receiver.stepDown(sentIn);
            }
            if (sentIn == receiver.term) {
                arrive.accept(receiver);
            }
        });
    }

    // YOUR LIBRARY: each sync of its storage is one io.sync, whose function changes the disk.
    private void saveVote(long newTerm, int newVote) {
        term = newTerm;
        vote = newVote;
        io.sync(() -> {
            disk.term = newTerm;
            disk.vote = newVote;
            io.trace("stored", "term", newTerm, "vote", List.of(newTerm, newVote));
        });
    }

    private void saveEntries(List<Entry> entries) {
        log.subList(entries.get(0).index, log.size()).clear();
        log.addAll(entries);
        List<Entry> saved = List.copyOf(log);
        io.sync(() -> {
            disk.log = saved;
            io.trace("stored", "entries", traced(entries));
        });
    }

    private void setTimer(Duration delay, Runnable task) {
        if (timer != null) {
            timer.cancel(false);
        }
        timer = io.executor().schedule(task, delay.toNanos(), TimeUnit.NANOSECONDS);
    }

    private void awaitLeader() {
        setTimer(io.electionTimeout().plusNanos(io.random().nextLong(io.electionTimeout().toNanos())), this::campaign);
    }

    private void stepDown(long newTerm) {
        if (role == Role.LEADER) {
            awaitLeader();
        }
        role = Role.FOLLOWER;
        saveVote(newTerm, 0);
    }

    private void campaign() {
        int self = io.number();
        Entry last = log.get(log.size() - 1);
        role = Role.CANDIDATE;
        votes.clear();
        awaitLeader();
        saveVote(term + 1, self);
        io.trace("ask", "term", term, "last", last.position());
        peers().forEach(peer -> send(peer, "Ask", receiver -> receiver.consider(self, last)));
        countVote(self);
    }

    private void consider(int candidate, Entry theirs) {
        int self = io.number();
        Entry own = log.get(log.size() - 1);
        boolean isUpToDate = theirs.term > own.term || theirs.term == own.term && theirs.index >= own.index;
        if (isUpToDate && (vote == 0 || vote == candidate)) {
            awaitLeader();
            saveVote(term, candidate);
            io.trace("grant", "term", term, "to", candidate);
            send(candidate, "Grant", receiver -> receiver.countVote(self));
        }
    }

    private void countVote(int voter) {
        if (role == Role.CANDIDATE && votes.add(voter) && votes.size() > voters.size() / 2) {
            role = Role.LEADER;
            voters.forEach(node -> sent.put(node, log.size() - 1));
            voters.forEach(node -> matched.put(node, 0));
            // Entries of earlier terms are committed only together with one of this term.
            propose(null);
        }
    }

    private void propose(String command) {
        saveEntries(List.of(new Entry(log.size(), term, command)));
        replicate();
        countAck(io.number(), log.size() - 1);
    }

    private void replicate() {
        int self = io.number();
        int committed = commit;
        setTimer(io.heartbeat(), this::replicate);
        for (int peer : peers()) {
            Entry prev = log.get(sent.put(peer, log.size() - 1));
            List<Entry> entries = after(prev.index);
            io.trace("propose", "term", term, "commit", committed, "prev", prev.position(), "entries", traced(entries));
            send(peer, "Propose", receiver -> receiver.follow(self, prev, entries, committed));
        }
    }

    private void follow(int leader, Entry prev, List<Entry> entries, int committed) {
        int self = io.number();
        role = Role.FOLLOWER;
        awaitLeader();
        if (!has(prev)) {
            // If the logs differ, they still agree on what is committed.
            int resendAfter = prev.index >= log.size() ? log.size() - 1 : commit;
            send(leader, "Refuse", receiver -> receiver.sent.merge(self, resendAfter, Math::min));
            return;
        }
        // A late message must not cut off the entries that came after it.
        List<Entry> missing = entries.stream().dropWhile(this::has).toList();
        if (!missing.isEmpty()) {
            saveEntries(missing);
        }
        int last = prev.index + entries.size();
        io.trace("ack", "term", term, "last", last);
        send(leader, "Ack", receiver -> receiver.countAck(self, last));
        commitUpTo(Math.min(committed, last));
    }

    private void countAck(int node, int last) {
        if (role == Role.LEADER) {
            matched.merge(node, last, Math::max);
            int index = matched.values().stream().sorted().toList().get((voters.size() - 1) / 2);
            commitUpTo(log.get(index).term == term ? index : commit);
        }
    }

    // YOUR LIBRARY: its state machine gives each command to Lists.
    private void commitUpTo(int last) {
        if (last > commit) {
            io.trace("commit", "last", log.get(last).position());
        }
        while (commit < last) {
            Entry entry = log.get(++commit);
            if (entry.command != null) {
                String result = lists.apply(entry.command);
                io.trace("apply", "entry", entry.traced(), "after", commit - 1, "state", lists.checksum());
                if (waiting.containsKey(entry.command)) {
                    waiting.remove(entry.command).ok(result);
                }
            }
        }
    }

    private boolean has(Entry entry) {
        return entry.index < log.size() && log.get(entry.index).term == entry.term;
    }

    private List<Entry> after(int index) {
        return List.copyOf(log.subList(index + 1, log.size()));
    }

    private List<Integer> peers() {
        return voters.stream().filter(node -> node != io.number()).toList();
    }

    private static List<List<Object>> traced(List<Entry> entries) {
        return entries.stream().map(Entry::traced).toList();
    }
}
