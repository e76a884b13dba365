package partita.host;

import java.util.Collection;
import java.util.List;
import java.util.stream.Collectors;

/**
 * What a node says about itself. Faults aim by it.
 *
 * @param role its role
 * @param term its term, or 0 in a protocol without terms
 * @param position how far it has applied its log; while the cluster rests, each member must reach the position of the leader
 * @param voters the numbers of the voters, in any order
 * @param learners those of the members without a vote
 */
public record Status(Role role, long term, long position, Collection<Integer> voters, Collection<Integer> learners) {
    /** In a protocol without a leader, each node is a follower. */
    public enum Role { LEADER, CANDIDATE, FOLLOWER }

    /** Copies the members, so that the node may change them later. */
    public Status {
        voters = List.copyOf(voters);
        learners = List.copyOf(learners);
    }

    String words() {
        String name = switch (role) {
            case LEADER -> "leader";
            case CANDIDATE -> "candidate";
            case FOLLOWER -> "follower";
        };
        return name + " " + term + " " + position + " " + word(voters) + " " + word(learners);
    }

    private static String word(Collection<Integer> nodes) {
        return nodes.isEmpty() ? "-" : nodes.stream().sorted().map(String::valueOf).collect(Collectors.joining(","));
    }
}
