//! Shapes: which nodes or links a fault hits. The choice is a pure function of the seed, so a replay hits the same ones.
//!
//! A plan names a shape. The name is looked up once, and everything else about the shape is in its [`ShapeDef`].

mod grudge_parser;
pub(crate) mod links;
pub(crate) mod nodes;

use std::collections::BTreeSet;

use partita_generator::{Random, random};
use rand::seq::{IndexedRandom, SliceRandom};

pub use self::grudge_parser::{CLIENTS, names_by_role};
pub(crate) use self::grudge_parser::{is_grudge, parse as parse_grudge};
use crate::network::Link;

/// The words that every built-in fault takes in place of the name of a node.
pub const NODE_WORDS: &[Shape] = nodes::BY_WORD.listed;

/// Which nodes or links a fault hits, or how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// Its name, in kebab case.
    pub name: &'static str,
    /// What it does, as a continuation of the fault's name.
    pub summary: &'static str,
}

/// What planners need to know about a [`Shape`]. To make one, change the fields of [`ShapeFacts::PLAIN`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShapeFacts {
    /// The fewest nodes with which it makes sense.
    pub min_nodes: usize,
    /// Whether its nodes can only be chosen if there is a leader.
    pub needs_leader: bool,
    /// Whether it hits the leader at once.
    pub hits_leader: bool,
    /// Whether it hits every node.
    pub hits_all: bool,
    /// Whether it hits the nodes that the previous fault hit.
    pub hits_previous: bool,
    /// How good a first test of elections it is: the highest is the best, and 0 is none.
    pub election_rank: u8,
    /// Whether it keeps a node away until that needs a snapshot.
    pub awaits_snapshot: bool,
    /// Whether its injection has further steps, which may hit other nodes than its victims.
    pub has_steps: bool,
    /// The fewest nodes of a role that it can be aimed at, as in `one@broker`; `None` if it takes no role.
    pub min_nodes_of_role: Option<usize>,
}

impl ShapeFacts {
    /// A shape that works in any cluster, and aims at no particular node.
    pub const PLAIN: ShapeFacts = ShapeFacts {
        min_nodes: 1,
        needs_leader: false,
        hits_leader: false,
        hits_all: false,
        hits_previous: false,
        election_rank: 0,
        awaits_snapshot: false,
        has_steps: false,
        min_nodes_of_role: None,
    };

    /// Whether it hits the leader, at once or after a preparation.
    pub fn deposes_leader(self) -> bool {
        self.hits_leader || self.needs_leader && self.election_rank > 0
    }

    /// The facts of the built-in shape with this name. Any other shape hits the leader if `leader` is in its name.
    pub(crate) fn by_name(name: &str) -> ShapeFacts {
        let tables = [
            nodes::PROCESS,
            nodes::BY_WORD,
            nodes::MEMBERSHIP,
            links::CUT,
            links::TRAFFIC,
        ];
        let unknown = ShapeFacts {
            hits_leader: name.contains("leader"),
            ..ShapeFacts::PLAIN
        };
        let known = tables.iter().find_map(|table| table.find(name));
        known.map_or(unknown, |def| def.facts)
    }
}

/// A built-in shape.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShapeDef {
    pub(crate) shape: Shape,
    pub(crate) facts: ShapeFacts,
    /// Describes the links that were hit, with the placeholders `HIT`, `OTHERS` (both names of nodes) and `COUNT`.
    pub(crate) links_text: &'static str,
    pub(crate) course: Course,
    pick: Pick,
}

/// Chooses the victims. The error says why there are none.
type Pick = fn(&mut Draw<'_>) -> Result<Victims, String>;

/// What a shape does besides hitting its victims once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Course {
    Steady,
    /// Other nodes are cut off first, until they lag.
    LagFirst,
    /// The links are cut and opened again and again.
    Flapping,
    /// The cut is not healed until the victims need a snapshot.
    UntilSnapshot,
    /// The victims are added again at once.
    Replace,
    /// The leader is killed during the change.
    KillLeader,
    /// The victim comes back at another address.
    Move,
}

pub(crate) const fn shape(name: &'static str, summary: &'static str, pick: Pick) -> ShapeDef {
    ShapeDef {
        shape: Shape { name, summary },
        facts: ShapeFacts::PLAIN,
        links_text: "HIT | OTHERS",
        course: Course::Steady,
        pick,
    }
}

impl ShapeDef {
    pub(crate) const fn summary(mut self, summary: &'static str) -> ShapeDef {
        self.shape.summary = summary;
        self
    }

    const fn min_nodes(mut self, nodes: usize) -> ShapeDef {
        self.facts.min_nodes = nodes;
        self
    }

    const fn takes_role(mut self, min_nodes: usize) -> ShapeDef {
        self.facts.min_nodes_of_role = Some(min_nodes);
        self
    }

    const fn needs_leader(mut self) -> ShapeDef {
        self.facts.needs_leader = true;
        self
    }

    const fn hits_leader(mut self) -> ShapeDef {
        self.facts.hits_leader = true;
        self.needs_leader()
    }

    const fn election_rank(mut self, rank: u8) -> ShapeDef {
        self.facts.election_rank = rank;
        self
    }

    const fn links_text(self, links_text: &'static str) -> ShapeDef {
        ShapeDef { links_text, ..self }
    }

    const fn course(mut self, course: Course) -> ShapeDef {
        self.facts.awaits_snapshot = matches!(course, Course::UntilSnapshot);
        self.facts.has_steps = matches!(course, Course::LagFirst | Course::Replace | Course::KillLeader);
        ShapeDef { course, ..self }
    }

    /// Chooses the victims. The error says why there are none.
    pub(crate) fn pick(&self, mut draw: Draw<'_>) -> Result<Victims, String> {
        match too_few(self.shape.name, self.facts.min_nodes, draw.nodes) {
            Some(why) => Err(why),
            None => (self.pick)(&mut draw),
        }
    }
}

/// The shapes of a fault. Make one with [`shapes!`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shapes {
    pub(crate) defs: &'static [ShapeDef],
    /// The shapes as [`Fault::shapes`](crate::fault::Fault::shapes) returns them.
    pub(crate) listed: &'static [Shape],
}

macro_rules! shapes {
    ($($def:expr),* $(,)?) => {
        $crate::shape::Shapes { defs: &[$($def),*], listed: &[$($def.shape),*] }
    };
}
pub(crate) use shapes;

impl Shapes {
    pub(crate) fn find(self, name: &str) -> Option<&'static ShapeDef> {
        let (name, _) = split_role(name);
        self.defs.iter().find(|def| def.shape.name == name)
    }
}

/// `one@broker` is the shape `one`, among the nodes of the role `broker`.
pub fn split_role(shape: &str) -> (&str, Option<&str>) {
    (shape.split_once('@')).map_or((shape, None), |(shape, role)| (shape, Some(role)))
}

/// The shapes that mean the same nodes, or the same links, for every fault that has them.
pub fn common_shapes() -> Vec<Shape> {
    let mut common = Vec::new();
    for shape in [nodes::PROCESS.listed, links::CUT.listed, links::TRAFFIC.listed].concat() {
        if !common.contains(&shape) {
            common.push(shape);
        }
    }
    common
}

/// What a fault hits: nodes, and for a fault of the network also links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Victims {
    pub(crate) nodes: Vec<usize>,
    pub(crate) links: BTreeSet<Link>,
}

impl From<Vec<usize>> for Victims {
    fn from(nodes: Vec<usize>) -> Victims {
        let links = BTreeSet::new();
        Victims { nodes, links }
    }
}

/// What victims are drawn from.
pub(crate) struct Draw<'a> {
    nodes: usize,
    /// How many nodes may be hit: all, or those of a role. They come first in `order`.
    candidates: usize,
    /// There can be two, because a deposed leader may not know it yet.
    leaders: &'a [usize],
    /// The nodes that the previous fault hit.
    previous: Option<Vec<usize>>,
    seed: u64,
    /// All nodes, shuffled.
    order: Vec<usize>,
    /// The stream that shuffled them.
    rng: Random,
}

impl<'a> Draw<'a> {
    pub(crate) fn new(
        nodes: usize,
        leaders: &'a [usize],
        previous: Option<Vec<usize>>,
        seed: u64,
    ) -> Draw<'a> {
        let mut rng = random(seed, "victims");
        let order = shuffled(nodes, &mut rng);
        Draw {
            nodes,
            candidates: nodes,
            leaders,
            previous,
            seed,
            order,
            rng,
        }
    }

    /// Limits the draw to these nodes.
    pub(crate) fn among(mut self, candidates: &[usize]) -> Draw<'a> {
        self.order.sort_by_key(|node| !candidates.contains(node));
        self.candidates = candidates.len();
        self
    }

    /// The most nodes that can fail while a majority is left.
    fn minority(&self) -> usize {
        self.candidates.saturating_sub(1) / 2
    }

    /// Draws one of the leaders from a stream of its own. Stored seeds rely on which stream each shape uses.
    fn leader_from(&self, stream: &str) -> Result<usize, String> {
        choose_leader(self.leaders, &mut random(self.seed, stream))
    }

    /// Draws one of the leaders, and returns it with all other nodes in random order.
    fn leader_and_others(&mut self) -> Result<(usize, Vec<usize>), String> {
        let leader = choose_leader(self.leaders, &mut self.rng)?;
        let others = self.order.iter().copied().filter(|&node| node != leader);
        Ok((leader, others.collect()))
    }
}

fn shuffled(nodes: usize, rng: &mut Random) -> Vec<usize> {
    let mut order: Vec<usize> = (0..nodes).collect();
    order.shuffle(rng);
    order
}

fn sorted(nodes: &[usize]) -> Vec<usize> {
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    nodes
}

fn choose_leader(leaders: &[usize], rng: &mut Random) -> Result<usize, String> {
    let leader = leaders.choose(rng).copied();
    leader.ok_or_else(|| "no leader is known".to_owned())
}

/// Says that there are fewer nodes than something needs, if there are.
pub(crate) fn too_few(what: &str, least: usize, nodes: usize) -> Option<String> {
    (nodes < least).then(|| format!("{what} needs at least {least} nodes; there are {nodes}"))
}
