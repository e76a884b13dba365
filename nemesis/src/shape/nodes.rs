//! The shapes of faults that hit nodes.

use super::{Course, Draw, ShapeDef, Shapes, Victims, shape, shapes, sorted};

pub(crate) const ONE: ShapeDef = shape("one", "one node", |draw| any(draw, 1)).takes_role(1);
pub(crate) const MINORITY: ShapeDef = shape(
    "minority",
    "a minority: as many nodes as the cluster must tolerate losing",
    |draw| any(draw, draw.minority()),
)
.min_nodes(3)
.takes_role(3);
pub(crate) const MAJORITY: ShapeDef = shape("majority", "a majority: no quorum is left", |draw| {
    any(draw, draw.candidates / 2 + 1)
})
.takes_role(1);
pub(crate) const ALL: ShapeDef = {
    let mut all = shape("all", "all nodes at once", |draw| any(draw, draw.candidates)).takes_role(1);
    all.facts.hits_all = true;
    all
};
pub(crate) const LEADER: ShapeDef = shape("leader", "the leader", |draw| {
    Ok(vec![draw.leader_from("victims")?].into())
})
.hits_leader();
const FOLLOWER: ShapeDef = shape("follower", "one node that is not the leader", |draw| {
    Ok(Vec::from_iter(followers(draw)?.first().copied()).into())
})
.min_nodes(2)
.needs_leader();
pub(crate) const FOLLOWERS: ShapeDef = shape("followers", "all nodes but the leader", |draw| {
    Ok(sorted(&followers(draw)?).into())
})
.min_nodes(2)
.needs_leader();
/// Its fault counts the messages. The node that is drawn here wins a tie.
pub(crate) const BUSIEST: ShapeDef = shape(
    "busiest",
    "the node that gets the most messages from its peers: usually the leader",
    ONE.pick,
);
pub(crate) const AGAIN: ShapeDef = {
    let mut again = shape("again", "the nodes that the previous fault hit", |draw| {
        draw.previous
            .take()
            .map_or_else(|| any(draw, 1), |nodes| Ok(nodes.into()))
    });
    again.facts.hits_previous = true;
    again
};

/// What every fault takes in place of the name of a node.
pub(crate) const BY_WORD: Shapes = shapes![LEADER, FOLLOWER, AGAIN];

/// For faults of processes.
pub(crate) const PROCESS: Shapes = shapes![ONE, MINORITY, MAJORITY, ALL, LEADER, FOLLOWERS, AGAIN];

/// For changes of members. The victims are removed in order.
pub(crate) const MEMBERSHIP: Shapes = shapes![
    shape("remove-one", "removes one node; healing adds it again", ONE.pick).min_nodes(3),
    shape(
        "remove-leader",
        "removes the leader; healing adds it again",
        |draw| Ok(vec![draw.leader_from("leader")?].into())
    )
    .min_nodes(3)
    .hits_leader(),
    shape(
        "replace",
        "removes one node and adds it again at once, as when a machine is replaced",
        ONE.pick
    )
    .min_nodes(3)
    .course(Course::Replace),
    shape(
        "leader-killed",
        "removes one node, and kills and restarts the leader meanwhile; healing adds the node again",
        FOLLOWER.pick
    )
    .min_nodes(3)
    .hits_leader()
    .course(Course::KillLeader),
    // With fewer than five nodes, a minority is one node.
    shape(
        "shrink",
        "a minority is removed one by one; healing adds the nodes again",
        |draw| Ok(draw.order[..draw.minority()].to_vec().into())
    )
    .min_nodes(5),
];

/// The shapes that not every system survives, even if it can change its members.
pub(crate) const MEMBERSHIP_ON_REQUEST: Shapes = shapes![
    shape(
        "grow",
        "removes all nodes but one; healing adds them one by one",
        |draw| Ok(draw.order[1..].to_vec().into())
    )
    .min_nodes(2),
    shape(
        "move",
        "removes one node; healing adds it at another address",
        ONE.pick
    )
    .min_nodes(3)
    .course(Course::Move),
];

/// For demotions, which are made in order.
pub(crate) const DEMOTION: Shapes = shapes![
    ONE,
    LEADER,
    shape(
        "all-but-one",
        "all nodes but one, which is left as the only voter",
        |draw| Ok(draw.order[1..].to_vec().into())
    )
    .min_nodes(3),
];

/// For transfers of leadership. The victims are the leader, and its successor if the shape chooses one.
pub(crate) const TRANSFER: Shapes = shapes![
    shape(
        "any",
        "to whichever node the leader chooses",
        |draw| leader_first(draw, 1)
    ),
    shape("one", "to a random node", |draw| leader_first(draw, 2)),
];

fn any(draw: &Draw<'_>, count: usize) -> Result<Victims, String> {
    Ok(sorted(&draw.order[..count]).into())
}

/// The nodes that are not leaders, in random order. There must be a leader.
fn followers(draw: &Draw<'_>) -> Result<Vec<usize>, String> {
    draw.leader_from("leader")?;
    let order = draw.order.iter().copied();
    Ok(order.filter(|node| !draw.leaders.contains(node)).collect())
}

/// The leader, and if two are asked for, one other node.
fn leader_first(draw: &Draw<'_>, count: usize) -> Result<Victims, String> {
    let leader = draw.leader_from("leader")?;
    let other = draw.order.iter().find(|&&node| node != leader);
    let both = [leader, *other.ok_or("there is no other node to hand over to")?];
    Ok(both[..count].to_vec().into())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    type Picked = Result<Vec<usize>, String>;

    fn pick(shapes: Shapes, shape: &str, nodes: usize, leaders: &[usize], seed: u64) -> Picked {
        let victims = shapes
            .find(shape)
            .unwrap()
            .pick(Draw::new(nodes, leaders, None, seed))?;
        Ok(victims.nodes)
    }

    fn victims(shape: &str, nodes: usize, leaders: &[usize], seed: u64) -> Picked {
        pick(PROCESS, shape, nodes, leaders, seed)
    }

    fn leaving(shape: &str, nodes: usize, leaders: &[usize], seed: u64) -> Picked {
        pick(MEMBERSHIP, shape, nodes, leaders, seed)
    }

    fn successor(
        shape: &str,
        nodes: usize,
        leaders: &[usize],
        seed: u64,
    ) -> Result<(usize, Option<usize>), String> {
        pick(TRANSFER, shape, nodes, leaders, seed).map(|nodes| (nodes[0], nodes.get(1).copied()))
    }

    #[test]
    fn a_role_narrows_the_victims_and_they_are_cut_from_all_others() {
        let (role, mut hit) = ([1, 3, 4], BTreeSet::new());
        for seed in 0..50 {
            let pick = |shapes: Shapes, shape| {
                shapes
                    .find(shape)
                    .unwrap()
                    .pick(Draw::new(6, &[], None, seed).among(&role))
                    .unwrap()
            };
            for (shape, count) in [("one@r", 1), ("minority@r", 1), ("majority@r", 2), ("all@r", 3)] {
                let nodes = pick(PROCESS, shape).nodes;
                assert!(
                    nodes.len() == count && nodes.iter().all(|node| role.contains(node)),
                    "{shape}: {nodes:?}"
                );
            }
            let cut = pick(crate::shape::links::CUT, "isolate-one@r");
            assert_eq!(cut.links.len(), 2 * 5);
            hit.extend(cut.nodes);
        }
        assert_eq!(hit, role.into());
    }

    #[test]
    fn a_seed_hits_the_same_nodes_and_seeds_together_hit_all() {
        let mut hit = BTreeSet::new();
        for seed in 0..100 {
            assert_eq!(victims("one", 5, &[], seed), victims("one", 5, &[], seed));
            hit.extend(victims("one", 5, &[], seed).unwrap());
        }
        assert_eq!(hit.len(), 5);
    }

    #[test]
    fn process_shapes_hit_as_many_as_they_say() {
        for nodes in 1..=9 {
            let count = |shape| victims(shape, nodes, &[0], 7).map(|victims| victims.len());
            assert_eq!(count("one"), Ok(1));
            assert_eq!(count("all"), Ok(nodes));
            assert_eq!(count("leader"), Ok(1));
            let majority = count("majority").unwrap();
            assert!(2 * majority > nodes && 2 * (majority - 1) <= nodes);
            if nodes < 3 {
                assert!(count("minority").is_err());
            } else {
                let minority = count("minority").unwrap();
                assert!(minority >= 1 && 2 * (nodes - minority) > nodes);
            }
        }
        assert_eq!(victims("leader", 5, &[3], 0), Ok(vec![3]));
        assert_eq!(victims("followers", 5, &[3], 0), Ok(vec![0, 1, 2, 4]));
        assert_eq!(victims("followers", 5, &[], 0), Err("no leader is known".into()));
        assert_eq!(victims("leader", 5, &[], 0), Err("no leader is known".into()));
    }

    #[test]
    fn removals_leave_a_majority_and_the_successor_is_another_node() {
        for nodes in 1..=9 {
            for seed in 0..20 {
                let leave = |shape| leaving(shape, nodes, &[0], seed);
                for shape in ["remove-one", "remove-leader", "replace"] {
                    match leave(shape) {
                        Ok(leaving) => assert!(nodes >= 3 && leaving.len() == 1),
                        Err(_) => assert!(nodes < 3),
                    }
                }
                match leave("shrink") {
                    Ok(leaving) => assert!(leaving.len() > 1 && 2 * (nodes - leaving.len()) > nodes),
                    Err(_) => assert!(nodes < 5),
                }
                match successor("one", nodes, &[0], seed) {
                    Ok((from, to)) => assert!(from == 0 && to.is_some_and(|to| to != 0 && to < nodes)),
                    Err(_) => assert_eq!(nodes, 1),
                }
            }
        }
        assert_eq!(leaving("remove-leader", 5, &[3], 1), Ok(vec![3]));
        for seed in 0..20 {
            assert!(leaving("leader-killed", 3, &[1], seed).is_ok_and(|leaving| leaving != [1]));
        }
        assert_eq!(successor("any", 5, &[3], 1), Ok((3, None)));
        let nobody = Err("no leader is known".to_owned());
        assert_eq!(leaving("remove-leader", 5, &[], 1), nobody);
        assert!(
            leaving("remove-one", 5, &[], 1).is_ok(),
            "there may be one by and by"
        );
        assert!(successor("any", 5, &[], 1).is_err());
    }
}
