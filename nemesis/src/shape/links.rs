//! The shapes of faults that hit links.

use std::collections::BTreeSet;

use partita_generator::random;
use rand::RngExt;
use rand::seq::SliceRandom;

use super::nodes::{ALL, LEADER, ONE};
use super::{Course, Draw, Pick, ShapeDef, Shapes, Victims, choose_leader, shape, shapes, shuffled, sorted};
use crate::network::{Endpoint, Link};

const ALL_LINKS: ShapeDef = {
    let mut all = links_of(ALL, |draw| Ok(with_senders(among(draw.nodes)))).links_text("all among nodes");
    all.facts.min_nodes_of_role = None;
    all
};

/// For faults that change the traffic over links.
pub(crate) const TRAFFIC: Shapes = shapes![
    links_of(ONE, isolate_one).links_text("to and from HIT"),
    links_of(LEADER, isolate_leader).links_text("to and from HIT"),
    ALL_LINKS,
    shape(
        "one-way",
        "what one node sends to the others, not what it receives",
        outwards
    )
    .min_nodes(2)
    .takes_role(1)
    .links_text("from HIT"),
    shape("all-clients", "all traffic between clients and nodes", |draw| Ok(
        from_clients(&draw.order)
    ))
    .links_text("between clients and nodes"),
];

/// For faults that cut links.
pub(crate) const CUT: Shapes = shapes![
    shape("halves", "a minority from a majority", |draw| Ok(apart(
        &draw.order[..draw.minority()],
        draw.nodes
    )))
    .min_nodes(3)
    .takes_role(3)
    .election_rank(1),
    shape("isolate-one", "one node from all others", isolate_one)
        .min_nodes(2)
        .takes_role(1),
    shape(
        "isolate-leader",
        "the leader from all other nodes",
        isolate_leader
    )
    .min_nodes(2)
    .hits_leader()
    .election_rank(2),
    // With fewer than five nodes, a minority with the leader in it is the leader alone.
    shape(
        "leader-with-minority",
        "the leader and a minority from the rest",
        |draw| {
            let (leader, others) = draw.leader_and_others()?;
            Ok(apart(
                &[&others[..draw.minority() - 1], &[leader]].concat(),
                draw.nodes,
            ))
        }
    )
    .min_nodes(5)
    .hits_leader(),
    shape(
        "handover",
        "a minority until it lags, then instead the leader and others, so that only one node of the \
         remaining majority has all committed entries",
        |draw| Ok(handover(draw)?.1),
    )
    .min_nodes(3)
    .needs_leader()
    .election_rank(3)
    .course(Course::LagFirst)
    .links_text("first a minority, drawn from OTHERS, until it fell behind; then HIT | OTHERS"),
    // With fewer than five nodes, every majority on a ring is everyone.
    shape(
        "majorities-ring",
        "each node from some others, so that each sees a different majority",
        ring
    )
    .min_nodes(5)
    .links_text("cut COUNT links so that each node sees another majority"),
    shape("bridge", "two halves, connected only by one node", bridge)
        .min_nodes(3)
        .links_text("two halves of HIT that only OTHERS connects"),
    shape("one-way-in", "what other nodes send to one node", inwards)
        .min_nodes(2)
        .takes_role(1)
        .links_text("one way, from OTHERS to HIT"),
    shape("one-way-out", "what one node sends to the others", outwards)
        .min_nodes(2)
        .takes_role(1)
        .links_text("one way, from HIT to OTHERS"),
    shape(
        "random-links",
        "a random third of all directed links",
        random_third
    )
    .min_nodes(2)
    .links_text("COUNT random links"),
    shape(
        "flapping",
        "one node from all others, repeatedly for less than a second",
        isolate_one
    )
    .min_nodes(2)
    .course(Course::Flapping)
    .takes_role(1)
    .links_text("HIT | OTHERS, again and again"),
    shape(
        "until-snapshot",
        "a follower from all others, until it has to install the leader's snapshot",
        |draw| Ok(apart(&draw.leader_and_others()?.1[..1], draw.nodes)),
    )
    .min_nodes(3)
    .needs_leader()
    .course(Course::UntilSnapshot)
    .links_text("HIT | OTHERS, until it needs a snapshot"),
    shape("clients", "clients from one node or a minority", |draw| {
        let count = if draw.rng.random_bool(0.5) {
            1
        } else {
            draw.minority()
        };
        Ok(from_clients(&draw.order[..count.max(1)]))
    })
    .takes_role(1)
    .links_text("clients | HIT"),
];

/// More cuts. They are not among [`CUT`], so that a seed draws the schedule that it always drew.
pub(crate) const CUT_ON_REQUEST: Shapes = shapes![
    shape(
        "minority-third",
        "under a third of the nodes from the rest; only on request",
        |draw| Ok(apart(&draw.order[..(draw.nodes - 1) / 3], draw.nodes))
    )
    .min_nodes(4),
];

/// A shape of nodes as a shape of their links. A single node has no links.
const fn links_of(nodes: ShapeDef, pick: Pick) -> ShapeDef {
    ShapeDef { pick, ..nodes }.min_nodes(2)
}

/// The two cuts of a `handover`: first the nodes that are to lag, then instead the leader with as many others as leave a bare
/// majority. The election that follows is between nodes with unequal logs, and needs every one of their votes. Votes compare
/// logs for exactly this case (Raft paper, 5.4.1).
pub(crate) fn handover(draw: &Draw<'_>) -> Result<(Victims, Victims), String> {
    let (nodes, mut rng) = (draw.nodes, random(draw.seed, "victims"));
    let leader = choose_leader(draw.leaders, &mut rng)?;
    let mut laggards = shuffled(nodes, &mut rng);
    laggards.retain(|&node| node != leader);
    let others = laggards.split_off(draw.minority());
    let quorum = nodes / 2 + 1;
    let with_leader = [&others[..nodes - quorum - 1], &[leader]].concat();
    Ok((apart(&laggards, nodes), apart(&with_leader, nodes)))
}

fn isolate_one(draw: &mut Draw<'_>) -> Result<Victims, String> {
    Ok(apart(&draw.order[..1], draw.nodes))
}

fn isolate_leader(draw: &mut Draw<'_>) -> Result<Victims, String> {
    Ok(apart(&[draw.leader_and_others()?.0], draw.nodes))
}

fn inwards(draw: &mut Draw<'_>) -> Result<Victims, String> {
    let mut victims = isolate_one(draw)?;
    victims
        .links
        .retain(|link| link.to == Endpoint::Node(draw.order[0]));
    Ok(victims)
}

fn outwards(draw: &mut Draw<'_>) -> Result<Victims, String> {
    let mut victims = isolate_one(draw)?;
    victims
        .links
        .retain(|link| link.from == Endpoint::Node(draw.order[0]));
    Ok(victims)
}

/// A third of the links, and at least one.
fn random_third(draw: &mut Draw<'_>) -> Result<Victims, String> {
    let mut links = among(draw.nodes);
    links.shuffle(&mut draw.rng);
    links.truncate((links.len() / 3).max(1));
    Ok(with_senders(links))
}

/// Each node keeps its nearest neighbours on a ring: as few on either side as make a majority with it.
fn ring(draw: &mut Draw<'_>) -> Result<Victims, String> {
    let (nodes, order) = (draw.nodes, &draw.order);
    let reach = (nodes / 2).div_ceil(2);
    let distant = pairs(nodes).filter(|&(i, j)| i.abs_diff(j).min(nodes - i.abs_diff(j)) > reach);
    let links = distant.map(|(i, j)| Link::between(order[i], order[j])).collect();
    let nodes = sorted(order);
    Ok(Victims { nodes, links })
}

/// The first node is the bridge; the rest is split in two.
fn bridge(draw: &mut Draw<'_>) -> Result<Victims, String> {
    let rest = &draw.order[1..];
    let (left, right) = rest.split_at(rest.len() / 2);
    let (nodes, links) = (sorted(rest), between(left, right));
    Ok(Victims { nodes, links })
}

fn pairs(nodes: usize) -> impl Iterator<Item = (usize, usize)> {
    let all = (0..nodes).flat_map(move |a| (0..nodes).map(move |b| (a, b)));
    all.filter(|(a, b)| a != b)
}

/// All links among nodes, in order.
fn among(nodes: usize) -> Vec<Link> {
    pairs(nodes).map(|(a, b)| Link::between(a, b)).collect()
}

/// Makes victims of these links and of the nodes that they lead from.
fn with_senders(links: Vec<Link>) -> Victims {
    let senders: BTreeSet<usize> = links.iter().filter_map(|link| link.from.node()).collect();
    let (nodes, links) = (Vec::from_iter(senders), BTreeSet::from_iter(links));
    Victims { nodes, links }
}

fn both_ways(a: usize, b: usize) -> [Link; 2] {
    [Link::between(a, b), Link::between(b, a)]
}

pub(crate) fn between(left: &[usize], right: &[usize]) -> BTreeSet<Link> {
    let of_one = |&a: &usize| right.iter().flat_map(move |&b| both_ways(a, b));
    left.iter().flat_map(of_one).collect()
}

/// Separates a group from all other nodes.
pub(crate) fn apart(group: &[usize], nodes: usize) -> Victims {
    let others: Vec<usize> = (0..nodes).filter(|node| !group.contains(node)).collect();
    let (nodes, links) = (sorted(group), between(group, &others));
    Victims { nodes, links }
}

fn from_clients(group: &[usize]) -> Victims {
    let (clients, ends) = (Endpoint::Clients, group.iter().copied().map(Endpoint::Node));
    let links = ends.flat_map(|node| [Link::new(clients, node), Link::new(node, clients)]);
    let (nodes, links) = (sorted(group), links.collect());
    Victims { nodes, links }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cut(shape: &str, nodes: usize, leaders: &[usize], seed: u64) -> Result<Victims, String> {
        CUT.find(shape)
            .unwrap()
            .pick(Draw::new(nodes, leaders, None, seed))
    }

    fn traffic(shape: &str, nodes: usize, leaders: &[usize], seed: u64) -> Result<Victims, String> {
        TRAFFIC
            .find(shape)
            .unwrap()
            .pick(Draw::new(nodes, leaders, None, seed))
    }

    fn minority(nodes: usize) -> usize {
        (nodes - 1) / 2
    }

    fn sees(cut: &Victims, nodes: usize, node: usize) -> BTreeSet<usize> {
        let open = |other: usize| {
            both_ways(node, other)
                .iter()
                .all(|link| !cut.links.contains(link))
        };
        (0..nodes).filter(|&other| other == node || open(other)).collect()
    }

    #[test]
    fn on_a_ring_every_node_sees_another_majority() {
        for nodes in 5..=9 {
            let cut = cut("majorities-ring", nodes, &[], 3).unwrap();
            let views: BTreeSet<_> = (0..nodes).map(|node| sees(&cut, nodes, node)).collect();
            assert_eq!(views.len(), nodes, "{nodes} nodes: all views differ");
            assert!(
                views
                    .iter()
                    .all(|view| 2 * view.len() > nodes && view.len() < nodes)
            );
        }
        assert_eq!(cut("majorities-ring", 5, &[], 3).unwrap().links.len(), 10);
    }

    #[test]
    fn halves_have_a_majority_on_one_side_only() {
        for nodes in 3..=9 {
            let cut = cut("halves", nodes, &[], 5).unwrap();
            let with_majority = (0..nodes)
                .filter(|&node| 2 * sees(&cut, nodes, node).len() > nodes)
                .count();
            assert_eq!(with_majority, nodes - minority(nodes));
            assert_eq!(cut.nodes.len(), minority(nodes));
        }
    }

    #[test]
    fn a_bridge_is_the_only_way_across() {
        for nodes in 3..=7 {
            let cut = cut("bridge", nodes, &[], 11).unwrap();
            let all_seeing: Vec<_> = (0..nodes)
                .filter(|&node| sees(&cut, nodes, node).len() == nodes)
                .collect();
            assert_eq!(all_seeing.len(), 1, "{nodes} nodes");
            assert!(!cut.nodes.contains(&all_seeing[0]));
        }
    }

    #[test]
    fn leader_shapes_put_the_leader_where_they_say() {
        for seed in 0..20 {
            let isolated = cut("isolate-leader", 5, &[2], seed).unwrap();
            assert_eq!(
                (isolated.nodes.as_slice(), sees(&isolated, 5, 2).len()),
                (&[2][..], 1)
            );
            let minority = cut("leader-with-minority", 5, &[2], seed).unwrap();
            assert_eq!(sees(&minority, 5, 2).len(), 2);
            assert!(minority.nodes.contains(&2));
        }
        assert!(
            cut("leader-with-minority", 3, &[2], 0)
                .unwrap_err()
                .contains("at least 5")
        );
        assert!(cut("isolate-leader", 5, &[], 0).is_err());
    }

    #[test]
    fn a_handover_leaves_a_bare_majority_of_which_all_but_few_lag() {
        for nodes in 3..=9 {
            for seed in 0..20 {
                let (lag, then) = handover(&Draw::new(nodes, &[1], None, seed)).unwrap();
                assert!(!lag.nodes.contains(&1) && then.nodes.contains(&1));
                assert!(lag.nodes.iter().all(|node| !then.nodes.contains(node)));
                assert_eq!(nodes - then.nodes.len(), nodes / 2 + 1);
                assert!(
                    2 * (nodes - lag.nodes.len()) > nodes,
                    "the leader keeps a majority while they lag"
                );
            }
        }
    }

    #[test]
    fn one_way_cuts_leave_the_other_way() {
        for seed in 0..20 {
            let inwards = cut("one-way-in", 5, &[], seed).unwrap();
            let node = Endpoint::Node(inwards.nodes[0]);
            assert!(inwards.links.len() == 4 && inwards.links.iter().all(|link| link.to == node));
            let outwards = cut("one-way-out", 5, &[], seed).unwrap();
            let node = Endpoint::Node(outwards.nodes[0]);
            assert!(outwards.links.len() == 4 && outwards.links.iter().all(|link| link.from == node));
        }
    }

    #[test]
    fn random_links_depend_on_the_seed_and_are_never_empty() {
        for nodes in 2..=9 {
            let drawn: BTreeSet<_> = (0..30)
                .map(|seed| cut("random-links", nodes, &[], seed).unwrap().links)
                .collect();
            assert!(drawn.len() > 1 && drawn.iter().all(|links| !links.is_empty()));
        }
    }

    #[test]
    fn until_snapshot_never_isolates_the_leader() {
        for seed in 0..20 {
            let cut = cut("until-snapshot", 3, &[1], seed).unwrap();
            assert!(cut.nodes.len() == 1 && cut.nodes != [1]);
        }
    }

    #[test]
    fn traffic_shapes_hit_the_links_that_they_say() {
        let hit = |shape| traffic(shape, 5, &[2], 1).unwrap().links;
        assert_eq!(hit("one").len(), 8);
        assert!(hit("leader").contains(&Link::between(2, 0)) && hit("leader").contains(&Link::between(0, 2)));
        assert_eq!(hit("all").len(), 20);
        assert_eq!(hit("one-way").len(), 4);
        assert!(
            hit("all-clients")
                .iter()
                .all(|link| link.from == Endpoint::Clients || link.to == Endpoint::Clients)
        );
        assert_eq!(hit("all-clients").len(), 10);
        assert!(traffic("all", 1, &[], 1).is_err());
    }

    #[test]
    fn clients_are_cut_off_one_node_or_a_minority() {
        let counts: BTreeSet<usize> = (0..50)
            .map(|seed| cut("clients", 5, &[], seed).unwrap().nodes.len())
            .collect();
        assert_eq!(counts, BTreeSet::from([1, 2]));
        let single = cut("clients", 1, &[], 0).unwrap();
        assert_eq!(single.links.len(), 2);
    }
}
