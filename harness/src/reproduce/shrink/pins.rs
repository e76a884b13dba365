//! The plans in which one event stands for a fault that consists of many, and is pinned to what the system did.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use partita_generator::faults::PlannedFault;
use partita_generator::possible_fault::FaultRole;
use partita_generator::settings::Value;
use partita_nemesis::event::{Event, Kind};
use partita_nemesis::fault::{self, Failpoint, Fault};
use partita_stored_run::hit::{Hit, What};
use partita_targets::Role;

use super::guesses::{BEFORE_MS, FailedPlan};
use super::plan_reductions::{AFTERWARDS_MS, changed, end_at};
use crate::plan::Plan;

/// A fault may have led up to an event, or have shown its harm, if no more than this lies between them, in milliseconds.
const NEAR_MS: u64 = 3_000;

pub(super) fn is_pinned(fault: &PlannedFault) -> bool {
    Event::of(&fault.settings).is_some()
}

/// Whether one event may stand for this fault. To a cluster, a cut or a kill is one event already. To an application, it matters which
/// request they hit.
pub(super) fn has_events(plan: &Plan, (fault, planned): (&dyn Fault, &PlannedFault)) -> bool {
    let (facts, roles) = (fault.facts(), fault::roles(fault));
    let is_one = roles.contains(&FaultRole::Cut) || facts.isolates;
    let fits = roles.contains(&FaultRole::ThreadStall)
        || facts.takes_grudges && !facts.runs_twins
        || fault.name() == "kill";
    fits && (!is_one || plan.target.facts().roles_call_each_other)
        && !is_pinned(planned)
        && Failpoint::of(&planned.settings).is_none()
}

fn ms(us: i64) -> u64 {
    us.max(0).cast_unsigned() / 1_000
}

/// For how long it has held something up.
fn length_ms(hit: &Hit) -> u64 {
    match &hit.what {
        What::Stall(it) => it.us.div_ceil(1_000),
        What::Exchange(it) => {
            let messages = it.reply.iter().chain([&it.request]);
            messages
                .filter_map(|it| Some(ms(it.arrived_us? - it.sent_us)))
                .max()
                .unwrap_or(0)
        }
    }
}

impl<'a> FailedPlan<'a> {
    /// The hits of faults that can be pinned, in the order of time.
    pub(super) fn hits(self) -> impl DoubleEndedIterator<Item = &'a Hit> {
        let faults = BTreeSet::from_iter(
            self.plan
                .planned()
                .filter(|&it| has_events(self.plan, it))
                .map(|it| it.1.id),
        );
        let until = self.sighting.certain_ms.min(self.plan.time_limit_ms);
        self.sighting
            .hits
            .iter()
            .filter(move |it| it.event.is_some() && faults.contains(&it.fault) && ms(it.at_us) <= until)
    }

    /// One hit of each kind, the likeliest cause first.
    pub(super) fn suspects(self) -> Vec<&'a Hit> {
        let longest = self.hits().map(length_ms).max().unwrap_or(0);
        let weight = |hit: &Hit| match &hit.what {
            What::Stall(_) => 2 * u8::from(2 * length_ms(hit) >= longest),
            What::Exchange(it) => {
                let texts = it.reply.iter().chain([&it.request]).map(|it| &it.text);
                let mut words = texts.flat_map(|it| it.split(|c: char| !c.is_alphanumeric() && c != '-'));
                let is_about_it = words.any(|it| self.sighting.data.contains(it));
                // A request that is lost has changed nothing, and an empty reply has handed nothing over.
                let is_lost = it.request.arrived_us.is_some()
                    && it.reply.as_ref().is_none_or(|it| it.arrived_us.is_none());
                2 * u8::from(is_lost)
                    + u8::from(is_about_it)
                    + 2 * u8::from(is_lost && it.reply.as_ref().is_some_and(|it| it.bytes > 32))
            }
        };
        let moment = self.sighting.contradicted_ms.unwrap_or(self.sighting.certain_ms);
        let (mut hits, mut kinds) = (Vec::from_iter(self.hits()), BTreeSet::new());
        hits.sort_by_cached_key(|it| (Reverse(weight(it)), ms(it.at_us).abs_diff(moment)));
        hits.retain(|it| kinds.insert(&it.event));
        hits
    }

    /// The nodes that run the same program as this one. In another build, another of them may lead, or get the job.
    fn peers(self, node: &str) -> Vec<String> {
        let (nodes, roles) = (&self.plan.nodes, self.plan.target.facts().roles);
        let of_roles = (0..roles.len()).map(|role| &nodes[Role::members(roles, role, nodes.len())]);
        let own = of_roles
            .chain([&nodes[..]])
            .find(|it| it.iter().any(|it| it == node));
        own.map_or_else(|| vec![node.to_owned()], <[_]>::to_vec)
    }

    /// A fault that does only what this hit was, and is due just before it.
    fn pinned(self, hit: &Hit) -> Option<PlannedFault> {
        let (entry, planned) = self.plan.planned().find(|it| it.1.id == hit.fault)?;
        let event: Event = hit.event.as_ref()?.parse().ok()?;
        let mut settings = vec![(Event::SETTING, Value::Text(event.to_string()))];
        let (fault, shape, for_ms) = match &hit.what {
            What::Stall(it) => {
                // A longer one outlasts the timeouts of more seeds.
                let length = length_ms(hit)
                    .max(planned.settings.whole("longest_ms").unwrap_or(0))
                    .next_multiple_of(100);
                settings.push(("longest_ms", Value::Whole(length.cast_signed())));
                let are_alike = self.plan.nodes.len() > 1 && self.peers(&it.node) == self.plan.nodes;
                (
                    entry.name(),
                    if are_alike { "all".into() } else { it.node.clone() },
                    length,
                )
            }
            What::Exchange(_) if entry.facts().crash_rank > 0 => {
                (entry.name(), planned.shape.clone(), planned.for_ms)
            }
            What::Exchange(it) => {
                let (from, to) = if event.kind == Kind::Reply {
                    (&it.server, &it.client)
                } else {
                    (&it.client, &it.server)
                };
                let links = self.peers(from).into_iter().map(|from| {
                    let to = Vec::from_iter(self.peers(to).into_iter().filter(|it| *it != from));
                    format!("{from}>{}", to.join("+"))
                });
                let shape = Vec::from_iter(links).join(";");
                match (planned.fault.as_str(), length_ms(hit)) {
                    ("reset" | "reject", _) => ("reset", shape, 0),
                    // Its receiver gave up before it came.
                    (_, ..100) => ("hold", shape, planned.for_ms),
                    (_, late) => ("hold", shape, late.next_multiple_of(100)),
                }
            }
        };
        let at_ms = ms(hit.at_us).saturating_sub(100);
        Some(PlannedFault {
            at_ms,
            for_ms,
            fault: fault.into(),
            shape,
            required: true,
            when: None,
            settings: settings.into_iter().collect(),
            ..planned.clone()
        })
    }

    /// Plans with this hit pinned: alone, after what came just before it, among all that was near, and among all other faults.
    pub(super) fn around(self, hit: &Hit) -> Vec<Plan> {
        let Some(own) = self.pinned(hit) else {
            return Vec::new();
        };
        let (at_ms, end_ms) = (ms(hit.at_us), ms(hit.at_us) + own.for_ms);
        let causes = self.ranked(|_| true);
        let others = self
            .plan
            .faults
            .iter()
            .filter(|it| it.id != hit.fault && causes.contains(&it.id));
        // A stall that has begun keeps a later one waiting.
        let mut others = Vec::from_iter(
            others
                .filter(|it| it.fault != own.fault || is_pinned(it))
                .cloned(),
        );
        let stalls = self.hits().filter(|it| {
            matches!(it.what, What::Stall(_)) && it.at_us < hit.at_us && 2 * length_ms(it) >= own.for_ms
        });
        others.extend(
            stalls
                .rev()
                .take(1)
                .filter(|_| own.fault == "stall")
                .filter_map(|it| self.pinned(it)),
        );
        let mut near = others.clone();
        near.retain(|it| {
            is_pinned(it) && it.id != hit.fault
                || it.at_ms <= end_ms + NEAR_MS && it.at_ms + it.for_ms + NEAR_MS >= at_ms
        });
        let mut before = Vec::from_iter(near.iter().filter(|it| it.at_ms < at_ms).cloned());
        before.sort_by_key(|it| Reverse(it.at_ms));
        let due_ms = before
            .first()
            .filter(|it| it.at_ms + NEAR_MS >= at_ms)
            .map_or(own.at_ms, |it| it.at_ms + 1);
        let mut lists = Vec::from_iter(before.into_iter().take(2).map(|it| (vec![it], true)));
        // Requests come all the time, but a rare log line needs something to bring it about.
        lists.insert(
            if own.fault == "stall" {
                lists.len().min(1)
            } else {
                0
            },
            (Vec::new(), true),
        );
        lists.extend([(near, true), (others, false)]);
        let plan = |(mut faults, is_moved): (Vec<PlannedFault>, bool)| {
            faults.push(PlannedFault {
                at_ms: if faults.is_empty() { own.at_ms } else { due_ms },
                ..own.clone()
            });
            let first = faults
                .iter()
                .map(|it| it.at_ms)
                .min()
                .filter(|_| is_moved)
                .unwrap_or(0);
            let last = faults
                .iter()
                .map(|it| it.at_ms + it.for_ms.min(NEAR_MS))
                .fold(end_ms, u64::max);
            let cut = first.saturating_sub(BEFORE_MS);
            faults.sort_by_key(|it| it.at_ms);
            (0..)
                .zip(&mut faults)
                .for_each(|(id, it)| (it.id, it.at_ms) = (id, it.at_ms - cut));
            changed(self.plan, |plan| {
                (plan.faults, plan.requests, plan.time_limit_ms) = (faults, None, None);
                // In another run the event may come later.
                end_at(plan, (last - cut + 2 * AFTERWARDS_MS).next_multiple_of(100));
            })
        };
        let mut plans = Vec::from_iter(lists.into_iter().filter_map(plan));
        plans.dedup();
        plans
    }

    /// The plan in which no fault does anything new after this hit.
    pub(super) fn until(self, hit: &Hit) -> Option<Plan> {
        let (at_ms, end_ms) = (ms(hit.at_us), ms(hit.at_us) + length_ms(hit));
        changed(self.plan, |plan| {
            plan.faults.retain(|it| it.at_ms <= end_ms);
            for it in plan.faults.iter_mut().filter(|it| it.id == hit.fault) {
                it.for_ms = it.for_ms.min(at_ms.saturating_sub(it.at_ms) + 1);
            }
            end_at(plan, end_ms + AFTERWARDS_MS);
        })
    }
}
