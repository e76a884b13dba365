//! Turns a cycle into an [`Anomaly`], with a reason for each edge and an explanation of the whole.

use partita_history::OpId;

use crate::cycle::{self, Link};
use crate::display::{name, name_and_client};
use crate::found_anomalies::once_each;
use crate::level_subgraph::View;
use crate::version_index::{Txn, VersionIndex};
use crate::version_order::Refutation;
use crate::{Anomaly, AnomalyKind, Cycle, Edge, EdgeKind, ExtraOrder, explain_edge, witnesses};

/// A story explains so many of a cycle's first edges, and so many of its last. [`Anomaly::cycle`] has all.
const EXPLAINED_FIRST: usize = 6;
const EXPLAINED_LAST: usize = 3;

/// The reasons for these edges, a sentence each. Of many, the middle is left out.
pub(crate) fn reasons(index: &VersionIndex<'_>, links: &[Link]) -> String {
    let sentences = |links: &[Link]| -> Vec<String> {
        links
            .iter()
            .map(|&link| explain_edge::edge(index, link).why)
            .collect()
    };
    if links.len() <= EXPLAINED_FIRST + EXPLAINED_LAST + 1 {
        return sentences(links).join(". ");
    }
    let (first, last) = (&links[..EXPLAINED_FIRST], &links[links.len() - EXPLAINED_LAST..]);
    let (from, to) = (name(links[EXPLAINED_FIRST].before), name(last[0].before));
    let middle = format!(
        "From {from}, {} more such steps lead to {to}",
        links.len() - EXPLAINED_FIRST - EXPLAINED_LAST
    );
    [sentences(first), vec![middle], sentences(last)]
        .concat()
        .join(". ")
}

/// The cycle as an anomaly of this kind, without a conclusion. `opening` replaces the usual headline.
fn told(index: &VersionIndex<'_>, mut links: Vec<Link>, kind: AnomalyKind, opening: Option<&str>) -> Anomaly {
    // Start with an anti-dependency, which is where a reader would look first.
    let first = links.iter().position(|link| link.kind == EdgeKind::ReadWrite);
    links.rotate_left(first.unwrap_or(0));
    let cycle: Vec<Edge> = links
        .iter()
        .map(|&link| explain_edge::edge(index, link))
        .collect();
    let keys: Vec<_> = cycle.iter().filter_map(|edge| edge.key.as_ref()).collect();
    let is_one = keys.windows(2).all(|pair| pair[0] == pair[1]);
    let key = keys.first().filter(|_| is_one).map(|&key| key.clone());
    let readers = links.iter().filter_map(|link| link.reader);
    let opening = opening.map_or_else(|| headline(index, kind, &links), str::to_owned);
    Anomaly {
        kind,
        key,
        operations: once_each(
            readers
                .chain(links.iter().map(|link| link.before))
                .map(|txn| txn as OpId),
        ),
        story: format!("{opening} {}.", reasons(index, &links)),
        cycle,
    }
}

/// What follows from a cycle whose edges are all certain, unless an update was lost.
fn conclusion(index: &VersionIndex<'_>, links: &[Link], cycle: &[Edge]) -> String {
    let is_conditional = links
        .iter()
        .any(|&link| explain_edge::rests_on_no_lost_update(index, link));
    let so = if is_conditional {
        "So an update was lost, or"
    } else {
        "So"
    };
    match cycle {
        [one, _] => {
            let [one, other] = [one.before, one.after].map(|txn| name(txn as Txn));
            format!(" {so} {one} would have to come both before and after {other}.")
        }
        _ => format!(" {so} each of them came before the next one, and the last before the first."),
    }
}

/// Explains a cycle as an anomaly of this kind, and says how the reader behind an edge depends on the earlier writer, by
/// the edges of `causes`.
pub(crate) fn explain_with_causes(
    index: &VersionIndex<'_>,
    links: Vec<Link>,
    kind: AnomalyKind,
    causes: &View<'_>,
) -> Anomaly {
    let paths = links
        .iter()
        .filter_map(|link| Some(cycle::path(causes, link.before, link.reader?)));
    let is_direct = |path: &Vec<Link>| {
        matches!(
            path[..],
            [] | [Link {
                kind: EdgeKind::WriteRead,
                ..
            }]
        )
    };
    let paths: Vec<Vec<Link>> = paths.filter(|path| !is_direct(path)).collect();
    let mut anomaly = told(index, links.clone(), kind, None);
    anomaly.story += &conclusion(index, &links, &anomaly.cycle);
    for path in paths.iter().take(EXPLAINED_LAST) {
        let [writer, reader] = [path[0].before, path[path.len() - 1].after].map(name);
        anomaly.story += &format!(" How {reader} depends on {writer}: {}.", reasons(index, path));
    }
    let between = paths.iter().flatten().map(|link| link.before as OpId);
    anomaly.operations = once_each(anomaly.operations.into_iter().chain(between));
    witnesses::of_links(index, &links, &mut anomaly.operations);
    anomaly
}

/// Explains a cycle in which some edges are only likely. The order of some writes is unknown, but every order has a cycle.
/// The anomaly names the transactions of all these cycles.
pub(crate) fn explain_without_order(
    index: &VersionIndex<'_>,
    refutation: Refutation,
    kind: AnomalyKind,
) -> Anomaly {
    let (cycle, links) = (&refutation.cycle, &refutation.links);
    let is_plain = cycle::classify(cycle) == kind
        && cycle
            .iter()
            .all(|&link| !link.is_assumed || follows_real_time(index, link));
    let opening = match kind {
        AnomalyKind::Cycle(_, through @ (ExtraOrder::Process | ExtraOrder::RealTime)) => {
            AnomalyKind::Cycle(Cycle::G2Item, through).gloss()
        }
        _ => "No order of the transactions fits what was read.",
    };
    let mut anomaly = told(index, cycle.clone(), kind, (!is_plain).then_some(opening));
    let sources = links
        .iter()
        .filter_map(|&link| witnesses::overwritten_writer(index, link));
    let others = links.iter().map(|link| link.before).chain(sources);
    let others = others.chain(refutation.writers).map(|txn| txn as OpId);
    anomaly.operations = once_each(anomaly.operations.into_iter().chain(others));
    witnesses::of_links(index, links, &mut anomaly.operations);
    // With open reads, this may become a part of an anomaly that names more transactions.
    let among = match index.deletes.open.is_empty() {
        true => format!(" among these {} transactions", anomaly.operations.len()),
        false => String::new(),
    };
    anomaly.story += &format!(
        " That is a cycle. The reads do not show the order of all writes, but each order gives a cycle{among}."
    );
    for other in refutation.alternatives {
        let ([first, second], key) = (other.writers.map(name), index.keys[other.key as usize]);
        let reasons = reasons(index, &other.cycle);
        anomaly.story +=
            &format!(" If {first} wrote {key} before {second}, there is another cycle: {reasons}.");
    }
    anomaly
}

/// Whether the write that an edge takes for the earlier one had ended when the other began.
fn follows_real_time(index: &VersionIndex<'_>, link: Link) -> bool {
    let earlier = witnesses::overwritten_writer(index, link).unwrap_or(link.before);
    let [earlier, later] = [earlier, link.after].map(|txn| index.history.row(txn as OpId));
    earlier
        .deadline()
        .is_some_and(|end| end < later.invoked().position)
}

/// A one-sentence summary.
fn headline(index: &VersionIndex<'_>, kind: AnomalyKind, links: &[Link]) -> String {
    use EdgeKind::*;
    let (AnomalyKind::Cycle(class, through), [one, back]) = (kind, links) else {
        return kind.gloss().to_owned();
    };
    let second = name(one.after);
    let [a, b] = [one.before, one.after].map(|txn| name_and_client(index.history, txn));
    let had_written = explain_edge::had_begun(index.history, one.after, one.before)
        && !explain_edge::rests_on_no_lost_update(index, *back);
    match (class, through, back.kind) {
        (Cycle::GSingle, ExtraOrder::RealTime, RealTime) if one.kind == ReadWrite => {
            format!("Stale read: {a} did not see what {b} had written, although {second} had ended before.")
        }
        (Cycle::GSingle, ExtraOrder::Process, Process) if one.kind == ReadWrite => {
            format!("{a} did not see what the same client had written before in {second}.")
        }
        (Cycle::GSingle, ExtraOrder::Data, WriteRead) if one.kind == ReadWrite => {
            format!("Read skew: {a} saw one part of what {b} did, and missed another.")
        }
        (Cycle::GSingle, ExtraOrder::Data, WriteWrite) if one.kind == ReadWrite && had_written => {
            format!("{a} overwrote what {b} had written, without having seen all that {second} did.")
        }
        (Cycle::G2Item, ExtraOrder::Data, ReadWrite) => {
            format!("{a} and {b} each missed a change that the other one made.")
        }
        (Cycle::G0, ExtraOrder::Data, _) => {
            format!("Dirty write: {a} and {b} overwrote each other's writes.")
        }
        (Cycle::G1c, ExtraOrder::Data, _) => {
            format!("{a} and {b} each depend on what the other one wrote.")
        }
        _ => kind.gloss().to_owned(),
    }
}

/// The anomaly as write skew, if two transactions each read what the other overwrote, on different keys.
pub(crate) fn as_write_skew(anomaly: &Anomaly) -> Option<Anomaly> {
    let [a, b] = anomaly.cycle.as_slice() else {
        return None;
    };
    let both_missed = a.kind == EdgeKind::ReadWrite && b.kind == EdgeKind::ReadWrite;
    let is_skew =
        anomaly.kind == AnomalyKind::Cycle(Cycle::G2Item, ExtraOrder::Data) && both_missed && a.key != b.key;
    is_skew.then(|| Anomaly {
        kind: AnomalyKind::WriteSkew,
        ..anomaly.clone()
    })
}
