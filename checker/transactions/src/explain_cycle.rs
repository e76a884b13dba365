//! Turns a cycle into an [`Anomaly`], with a reason for each edge and an explanation of the whole.

use partita_history::OpId;

use crate::cycle::Link;
use crate::display::{name, name_and_client};
use crate::version_index::VersionIndex;
use crate::{Anomaly, AnomalyKind, Cycle, Edge, EdgeKind, ExtraOrder, explain_edge};

/// Explains a cycle as an anomaly of this kind.
pub(crate) fn explain(index: &VersionIndex<'_>, mut links: Vec<Link>, kind: AnomalyKind) -> Anomaly {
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
    let reasons: Vec<&str> = cycle.iter().map(|edge| edge.why.as_str()).collect();
    let order = match links.as_slice() {
        [one, _] => format!(
            "So {} came both before and after {}.",
            name(one.before),
            name(one.after)
        ),
        _ => "So each of them came before the next one, and the last before the first.".to_owned(),
    };
    Anomaly {
        kind,
        key,
        operations: links.iter().map(|link| link.before as OpId).collect(),
        story: format!(
            "{} {}. {order}",
            headline(index, kind, &links),
            reasons.join(". ")
        ),
        cycle,
    }
}

/// Explains a cycle in which some edges are only likely. The order of some writes is unknown, but every order has a cycle.
pub(crate) fn explain_without_order(
    index: &VersionIndex<'_>,
    links: Vec<Link>,
    kind: AnomalyKind,
) -> Anomaly {
    let anomaly = explain(index, links, kind);
    let story = match anomaly.cycle.is_empty() {
        true => format!("{} No order of the writes fits what was read.", kind.gloss()),
        false => format!(
            "{} The reads do not show the order of all writes, but no order of them fits what was read.",
            anomaly.story
        ),
    };
    Anomaly { story, ..anomaly }
}

/// A one-sentence summary.
fn headline(index: &VersionIndex<'_>, kind: AnomalyKind, links: &[Link]) -> String {
    use EdgeKind::*;
    let (AnomalyKind::Cycle(class, through), [one, back]) = (kind, links) else {
        return kind.gloss().to_owned();
    };
    let second = name(one.after);
    let [a, b] = [one.before, one.after].map(|txn| name_and_client(index.history, txn));
    match (class, through, back.kind) {
        (Cycle::GSingle, ExtraOrder::RealTime, RealTime) => {
            format!("Stale read: {a} did not see what {b} had written, although {second} had ended before.")
        }
        (Cycle::GSingle, ExtraOrder::Process, Process) => {
            format!("{a} did not see what the same client had written before in {second}.")
        }
        (Cycle::GSingle, ExtraOrder::Data, WriteRead) if one.kind == ReadWrite => {
            format!("Read skew: {a} saw one part of what {b} did, and missed another.")
        }
        (Cycle::GSingle, ExtraOrder::Data, WriteWrite) if one.kind == ReadWrite => {
            format!("{a} overwrote what {b} had written, without having seen all that {second} did.")
        }
        (Cycle::G2Item, ExtraOrder::Data, ReadWrite) => {
            format!("{a} and {b} each read what the other one changed, and neither saw the change.")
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
        story: format!("Write skew: {}", anomaly.story),
        ..anomaly.clone()
    })
}
