//! Checks that an acknowledged change of members had a majority, and was not lost. In doubt it finds nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use partita_history::{FaultEvent, FaultOutcome, Injection, clock};
use partita_stored_run::node_record::{Entry, Event, MemberChange, NodeRecord, Sample};
use partita_stored_run::{CheckOutcome, Held, Site};

/// The faults whose victims have no process until they start again.
const KILLS: [&str; 2] = ["kill", "power-cut"];
/// How often nodes must apply more than was committed before. The first time may be a replay, and a list may be older than its position.
const OVERTAKINGS: u32 = 3;

type Nodes<'a> = BTreeSet<&'a str>;

/// A request that was not refused.
struct Request<'a> {
    node: &'a str,
    change: MemberChange,
    asked: u64,
    /// When it was known to be made.
    made: Option<u64>,
    /// The first success, and the node that gave it.
    acknowledged: Option<(u64, &'a str)>,
}

pub(super) fn check(record: &NodeRecord, faults: &[FaultEvent]) -> Option<(CheckOutcome, Option<Site>)> {
    // A restore and a forced cluster change the members without a request.
    let is_rewind = |it: &&Entry| matches!(it.event, Event::Rewinding { .. });
    let end = record
        .entries
        .iter()
        .find(is_rewind)
        .map_or(u64::MAX, |it| it.time);
    let (all, mut judged) = (requests(record), 0);
    for request in &all {
        let Some((time, by)) = request.acknowledged.filter(|it| it.0 < end) else {
            continue;
        };
        judged += 1;
        let why = without_majority(record, faults, &all, request, (time, by))
            .or_else(|| lost(record, &all, request, time..end));
        if let Some(why) = why {
            let (node, when) = (request.node, clock(time, 3));
            let what = match request.change {
                MemberChange::Voter => "a voter",
                MemberChange::Learner => "a learner",
                MemberChange::Removed => "no member any more",
            };
            let story = format!("{by} acknowledged at {when} that {node} is {what}, but {why}");
            return Some((
                CheckOutcome::Invalid(story),
                Some(Site::new(Some(time), [&by.to_owned()])),
            ));
        }
    }
    let claim = "no change of members was seen to lack a majority or to be lost";
    (judged > 0).then(|| (Held::new(claim, "in", judged, "acknowledged change").into(), None))
}

fn requests(record: &NodeRecord) -> Vec<Request<'_>> {
    let mut all = BTreeMap::new();
    for Entry { time, node, event } in &record.entries {
        match *event {
            Event::ChangeAsked(change) => {
                let request = Request {
                    node,
                    change,
                    asked: *time,
                    made: None,
                    acknowledged: None,
                };
                all.insert((*time, node), request);
            }
            Event::ChangeAcknowledged { asked, ref by } => {
                all.entry((asked, node))
                    .and_modify(|it| it.acknowledged = it.acknowledged.or(Some((*time, by))));
            }
            Event::ChangeEnded { asked, is_made: true } => {
                all.entry((asked, node)).and_modify(|it| it.made = Some(*time));
            }
            Event::ChangeEnded {
                asked,
                is_made: false,
            } => drop(all.remove(&(asked, node))),
            _ => {}
        }
    }
    all.into_values().collect()
}

/// Says so if the nodes that `by` could reach were no majority of any voters that the cluster may have had.
fn without_majority(
    record: &NodeRecord,
    faults: &[FaultEvent],
    all: &[Request<'_>],
    request: &Request<'_>,
    (time, by): (u64, &str),
) -> Option<String> {
    let of = |node| all.iter().filter(move |it| it.node == node && it.asked <= time);
    // The answer may be that to an earlier request which was still under way.
    let open = of(request.node).filter(|it| it.made.is_none_or(|made| made > request.asked));
    let since = open.map(|it| it.asked).min()?;
    let reached = reached(record, faults, by, since..time);
    let mut earlier = record.of_node(by).rev().filter(|it| it.time <= since);
    let listed = earlier.find_map(|it| match &it.event {
        Event::Status(status) => status.members.as_ref(),
        _ => None,
    })?;
    let is_voter = |node| {
        let is_over = |it: &Request<'_>| it.made.is_some_and(|made| made < since);
        of(node).all(|it| is_over(it) || it.change == MemberChange::Voter)
            && of(node)
                .next_back()
                .is_none_or(|it| is_over(it) && it.change == MemberChange::Voter)
    };
    // Any node that it reached may have had a vote, and the node that changes may have had none.
    let others = record
        .header
        .nodes
        .iter()
        .filter(|it| listed.contains(it))
        .map(String::as_str);
    let missed =
        Vec::from_iter(others.filter(|&it| it != request.node && !reached.contains(it) && is_voter(it)));
    (reached.len() <= missed.len()).then(|| {
        let away = record
            .header
            .nodes
            .iter()
            .map(String::as_str)
            .filter(|it| !reached.contains(it));
        format!(
            "it had no majority: ever since the request at {}, faults had kept it from reaching {}",
            clock(since, 3),
            Vec::from_iter(away).join(", ")
        )
    })
}

/// The nodes with which `from` may have exchanged anything in this time, also by way of others.
fn reached<'a>(
    record: &'a NodeRecord,
    faults: &[FaultEvent],
    from: &'a str,
    during: Range<u64>,
) -> Nodes<'a> {
    let (mut down, mut cut) = (BTreeSet::new(), BTreeSet::new());
    for fault in Injection::all(faults) {
        let (value, certain) = (&fault.event.value, fault.certain());
        if value.outcome != Some(FaultOutcome::Confirmed)
            || certain.start > during.start
            || certain.end <= during.end
        {
            continue;
        }
        let has = |node, from: u64, is_it: fn(&Event) -> bool| {
            record
                .of_node(node)
                .any(|it| (from..=during.end).contains(&it.time) && is_it(&it.event))
        };
        // Another fault may have started it again, and at another address.
        let is_held = |node| !has(node, value.started, |it| matches!(it, Event::Started {}));
        let is_silent = |node| !has(node, during.start, |it| matches!(it, Event::Status(_)));
        if KILLS.contains(&&*fault.event.f) {
            down.extend(
                value
                    .nodes
                    .iter()
                    .map(String::as_str)
                    .filter(|it| is_held(it) && is_silent(it)),
            );
        }
        let links = value
            .effect
            .iter()
            .filter(|it| !it.intermittent)
            .flat_map(|it| &it.cut);
        cut.extend(
            links
                .map(|it| (&*it.from, &*it.to))
                .filter(|it| is_held(it.0) && is_held(it.1)),
        );
    }
    let mut reached = Nodes::from([from]);
    let running = record
        .header
        .nodes
        .iter()
        .map(String::as_str)
        .filter(|it| !down.contains(it));
    let is_open = |a, b| !cut.contains(&(a, b)) || !cut.contains(&(b, a));
    while let Some(next) = running
        .clone()
        .find(|&it| !reached.contains(it) && reached.iter().any(|other| is_open(it, other)))
    {
        reached.insert(next);
    }
    reached
}

/// Says so if all other nodes have settled on members that contradict the request, before the next request about its node.
fn lost(
    record: &NodeRecord,
    all: &[Request<'_>],
    request: &Request<'_>,
    during: Range<u64>,
) -> Option<String> {
    let is_in = match request.change {
        MemberChange::Voter => true,
        MemberChange::Removed => false,
        // Some systems list learners, and others don't.
        MemberChange::Learner => return None,
    };
    // An earlier request may take effect late.
    let may_undo = |it: &&Request<'_>| {
        it.node == request.node
            && it.change != request.change
            && it.made.is_none_or(|made| made > request.asked)
    };
    let end = all
        .iter()
        .filter(may_undo)
        .map(|it| it.asked)
        .fold(during.end, u64::min);
    let others = Vec::from_iter(
        record
            .header
            .nodes
            .iter()
            .map(String::as_str)
            .filter(|&it| it != request.node),
    );
    let (mut latest, mut stretch) = (BTreeMap::new(), None);
    // etcd lists a new member only once that has announced itself.
    let mut counts = !is_in;
    for entry in record
        .entries
        .iter()
        .filter(|it| (during.start..end).contains(&it.time))
    {
        match &entry.event {
            _ if entry.node == request.node => continue,
            Event::Status(status) => latest.insert(&entry.node, status),
            Event::Silent { .. } | Event::Started {} => latest.remove(&entry.node),
            _ => continue,
        };
        let mut views = latest.values().map(|it| view(it, request.node));
        let first = views.next().flatten().filter(|_| latest.len() == others.len());
        let Some(agreed) = first.filter(|_| views.all(|it| it == first)) else {
            stretch = None;
            continue;
        };
        let committed = latest.values().map(|it| it.commit.max(it.applied)).max()?;
        stretch.take_if(|(view, _, _)| *view != agreed);
        let (_, mark, overtakings) = stretch.get_or_insert((agreed, committed, 0));
        if latest.values().all(|it| it.applied > *mark) {
            (*mark, *overtakings) = (committed, *overtakings + 1);
        }
        if *overtakings >= OVERTAKINGS {
            let (_, leader, lists) = agreed;
            counts |= lists == is_in;
            if counts && lists != is_in {
                let (when, did) = (
                    clock(entry.time, 3),
                    if lists { "still listed" } else { "no longer listed" },
                );
                return Some(format!(
                    "that was lost: at {when}, while they kept applying the entries of {leader}, {} {did} {}",
                    others.join(", "),
                    request.node
                ));
            }
        }
    }
    None
}

/// The term and the leader in a status, and whether it lists the node.
fn view<'a>(status: &'a Sample, node: &str) -> Option<(u64, &'a str, bool)> {
    let members = status
        .members
        .as_ref()
        .filter(|it| status.term > 0 && !it.is_empty())?;
    Some((
        status.term,
        status.leader.as_deref()?,
        members.iter().any(|it| it == node),
    ))
}

#[cfg(test)]
mod tests {
    use partita_stored_run::node_record::Header;
    use serde_json::json;

    use super::*;

    /// The time between two events of a made-up record.
    const STEP: u64 = 200_000_000;

    fn status(applied: u64, members: &str) -> Event {
        Event::Status(Sample {
            term: 2,
            leader: Some("n1".into()),
            commit: applied,
            applied,
            members: Some(members.split(' ').map(str::to_owned).collect()),
            ..Sample::default()
        })
    }

    /// After these events, n1 acknowledges a change of n3.
    fn told(
        before: &[(u8, Event)],
        change: MemberChange,
        after: &[(u8, Event)],
        faults: &[FaultEvent],
    ) -> String {
        let asked = (before.len() as u64 + 1) * STEP;
        let own = [
            (1, status(1, "n1 n2 n3")),
            (3, Event::ChangeAsked(change)),
            (
                3,
                Event::ChangeAcknowledged {
                    asked,
                    by: "n1".into(),
                },
            ),
            (3, Event::ChangeEnded { asked, is_made: true }),
        ];
        let record = NodeRecord::of_events(Header::default(), [before, &own, after].concat());
        check(&record, faults).unwrap().0.told()
    }

    #[test]
    fn only_faults_that_certainly_leave_no_majority_convict() {
        let fault = |f: &str, time: u64, outcome: &str, nodes: &[&str], cut: &[&str]| {
            let cut = Vec::from_iter(cut.iter().map(|it| json!({"from": &it[..2], "to": &it[3..]})));
            let value =
                json!({"phase": "injected", "outcome": outcome, "nodes": nodes, "effect": {"cut": cut}});
            FaultEvent {
                index: 0,
                time,
                f: f.into(),
                value: serde_json::from_value(value).unwrap(),
            }
        };
        let kill = |nodes| fault("kill", 0, "took", nodes, &[]);
        let cut = |links| fault("partition", 0, "took", &[], links);
        let (restart, removal) = (
            [(2, Event::Started {})],
            [(2, Event::ChangeAsked(MemberChange::Removed))],
        );
        for (before, fault, is_wrong) in [
            (&[][..], kill(&["n2", "n3"]), true),
            (&[], cut(&["n1>n2", "n2>n1", "n1>n3", "n3>n1"]), true),
            (&[], kill(&["n2"]), false),
            (&[], kill(&["n3"]), false),
            (&[], cut(&["n1>n2", "n1>n3"]), false),
            (&[], fault("kill", 0, "uncertain", &["n2", "n3"], &[]), false),
            (&[], fault("kill", STEP + 1, "took", &["n2", "n3"], &[]), false),
            (&restart, kill(&["n2", "n3"]), false),
            (&removal, kill(&["n2", "n3"]), false),
        ] {
            let told = told(before, MemberChange::Removed, &[], std::slice::from_ref(&fault));
            let expected = if is_wrong {
                "invalid: n1 acknowledged at 0.400 s that n3 is no member any more, but it had no"
            } else {
                "valid"
            };
            assert!(told.starts_with(expected), "{fault:?}: {told}");
        }
    }

    #[test]
    fn a_change_is_lost_only_if_nodes_that_make_progress_contradict_it() {
        use MemberChange::{Removed, Voter};
        let rounds = |positions: [u64; 4], members| {
            Vec::from_iter(
                positions
                    .into_iter()
                    .flat_map(|it| [1, 2].map(|node| (node, status(it, members)))),
            )
        };
        let (with, without) = (rounds([2, 3, 4, 5], "n1 n2 n3"), rounds([6, 7, 8, 9], "n1 n2"));
        let adding = vec![(3, Event::ChangeAsked(Voter))];
        for (before, change, after, is_lost) in [
            (vec![], Removed, with.clone(), true),
            (vec![], Voter, [with.clone(), without.clone()].concat(), true),
            (vec![], Removed, without.clone(), false),
            (vec![], Removed, rounds([2; 4], "n1 n2 n3"), false),
            (vec![], Removed, [adding.clone(), with.clone()].concat(), false),
            (adding, Removed, with, false),
            (vec![], Voter, without, false),
        ] {
            let told = told(&before, change, &after, &[]);
            assert_eq!(
                told.contains("that was lost"),
                is_lost,
                "{change:?} {after:?}: {told}"
            );
        }
    }
}
