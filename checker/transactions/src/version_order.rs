//! In which order were values written that tell nothing of their order?
//!
//! A level holds if there is some order of the versions with which its view has no cycle. First one order is tried that is
//! likely to be right. If it gives cycles, the versions of the keys in those are put in order by a [search](search), with
//! the other keys left out: if that fails, there is no order. If it succeeds, what it found is the next order to try.

mod search;
mod topological_order;

use rustc_hash::FxHashSet;

use crate::cycle::Link;
use crate::g_single;
use crate::graph::Graph;
use crate::graph_view::{View, components};
use crate::version_index::{NONE, Scene, Txn};

/// So many pairs of writes are put in order by a search.
const PAIRS_MAX: usize = 3_000_000;

/// Whether there is an order.
pub(crate) enum Decision<'a> {
    /// With this one the level holds.
    Yes(Box<Scene<'a>>),
    /// There is none; a cycle that the likeliest order has.
    No(Vec<Link>),
    /// It was not found out.
    Unknown,
}

/// A level, as far as orders are concerned.
#[derive(Clone, Copy)]
pub(crate) struct Question {
    pub(crate) kinds: u8,
    pub(crate) shape: crate::graph_view::Shape,
    pub(crate) real_time: bool,
    /// A cycle is allowed unless it has at most one overwritten read.
    pub(crate) only_skew: bool,
}

impl Question {
    pub(crate) fn view(self, graph: &Graph) -> View<'_> {
        View {
            graph,
            kinds: self.kinds,
            shape: self.shape,
            real_time: self.real_time,
        }
    }
}

/// Is there a key with several versions whose order is not known?
pub(crate) fn is_open(scene: &Scene<'_>) -> bool {
    (0..scene.keys.len() as u32).any(|key| scene.loose_writers(key).nth(1).is_some())
}

/// Looks for an order. Without the open versions the question must have the answer yes.
pub(crate) fn decide<'a>(
    scene: &Scene<'a>,
    graph: &Graph,
    question: Question,
    steps_max: u64,
    stop: &dyn Fn() -> bool,
) -> Decision<'a> {
    let likely = likely(scene);
    let mut decided = scene.in_order(&|_, writer| likely[writer as usize]);
    let mut keys: FxHashSet<u32> = FxHashSet::default();
    loop {
        if stop() {
            return Decision::Unknown;
        }
        let tried = Graph::new(&decided);
        let guilty = match guilty(&tried, question, stop) {
            Ok(guilty) if guilty.is_empty() => return Decision::Yes(Box::new(decided)),
            Ok(guilty) => guilty,
            Err(()) => return Decision::Unknown,
        };
        let before = keys.len();
        for txn in guilty {
            let written = scene.acts_of(txn).iter().filter(|act| act.at != NONE);
            keys.extend(
                written
                    .map(|act| act.key())
                    .filter(|&key| scene.loose_writers(key).nth(1).is_some()),
            );
        }
        if keys.len() == before {
            return Decision::Unknown;
        }
        let mut chosen: Vec<u32> = keys.iter().copied().collect();
        chosen.sort_unstable();
        let Some(choices) = search::choices(scene, question, &chosen, PAIRS_MAX) else {
            return Decision::Unknown;
        };
        match search::solve(
            question.view(graph),
            question.only_skew,
            &choices,
            &likely,
            steps_max,
            stop,
        ) {
            search::Answer::Order(ranks) => {
                decided = scene.in_order(&|_, writer| u64::from(ranks[writer as usize]));
            }
            search::Answer::None(cycle) => return Decision::No(cycle),
            search::Answer::Unknown => return Decision::Unknown,
        }
    }
}

/// The transactions in cycles that the question forbids.
fn guilty(graph: &Graph, question: Question, stop: &dyn Fn() -> bool) -> Result<Vec<Txn>, ()> {
    let view = question.view(graph);
    let cyclic = components(&view, false).cyclic;
    if question.only_skew {
        let dependencies = View {
            kinds: g_single::DEPENDENCIES,
            shape: crate::graph_view::Shape::Whole,
            ..view
        };
        let cycles = components(&dependencies, false).cyclic;
        if !cycles.is_empty() {
            return Ok(dependencies.txns(&cycles.concat()));
        }
        let cycle = g_single::single(&view, &cyclic, stop)?;
        return Ok(cycle.into_iter().flatten().map(|link| link.before).collect());
    }
    Ok(view.txns(&cyclic.concat()))
}

/// When each transaction took effect, as far as one can guess: between its beginning, its end and that of who read from it.
/// If each key by itself is linearizable, this order of its writers is one that shows it (Gibbons and Korach's zones).
fn likely(scene: &Scene<'_>) -> Vec<u64> {
    let history = scene.history;
    let span = |txn: Txn| {
        let operation = history.operation(txn as usize);
        let end = operation.deadline().unwrap_or(history.events());
        (operation.invoked.position, end)
    };
    let mut zones: Vec<(u32, u32)> = (0..scene.len() as Txn).map(span).collect();
    for reader in 0..scene.len() as Txn {
        let (begin, end) = span(reader);
        for read in scene
            .acts_of(reader)
            .iter()
            .filter(|act| !act.is_write() && act.at > 0)
        {
            let writer = scene.writers_of(read.key())[read.at as usize - 1];
            if writer != NONE {
                let zone = &mut zones[writer as usize];
                *zone = (zone.0.max(begin), zone.1.min(end));
            }
        }
    }
    zones
        .into_iter()
        .map(|(begin, end)| u64::from(begin) + u64::from(end))
        .collect()
}
