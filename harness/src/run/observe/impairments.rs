//! Says what each fault of a run took from the cluster, and for how long. In doubt it takes more, which can only hide a finding.

use std::collections::BTreeMap;

use partita_generator::possible_fault::FaultRole;
use partita_history::Injection;
use partita_history::{FaultEvent, FaultOutcome, History};
use partita_nemesis::fault::{self, Capability};
use partita_stored_run::evidence::Impairment;

use crate::plan::Plan;

pub(crate) fn of(plan: &Plan, history: &History) -> Vec<Impairment> {
    let shapes = BTreeMap::from_iter(plan.faults.iter().map(|it| (it.id, it.shape.as_str())));
    let of_fault = |it: Injection<'_>| {
        let first = history.fault_spans(it.event).first;
        let began = first.first().map_or(it.possible().start, |first| first.imposed.0);
        of_fault(plan, shapes.get(&it.event.value.id).unwrap_or(&""), began, it)
    };
    Injection::all(&history.faults).flat_map(of_fault).collect()
}

/// `began` is the time of its first step.
fn of_fault(plan: &Plan, shape: &str, began: u64, injection: Injection<'_>) -> Vec<Impairment> {
    let (injected, healed, possible) = (injection.event, injection.healed, injection.possible());
    let (value, fault) = (
        &injected.value,
        fault::find_with(plan.target.facts().faults, &injected.f),
    );
    let facts = fault.map(|it| it.facts()).unwrap_or_default();
    let of_all = |during| Impairment {
        fault: Some(injected.f.clone()),
        during,
        nodes: (0..plan.nodes.len()).collect(),
        ..Impairment::default()
    };
    let has_steps = fault.is_some_and(|it| it.shape_facts(shape).has_steps);
    let mut all = Vec::from_iter(has_steps.then(|| of_all(began..injected.time)));
    if !injection.was_applied() {
        return all;
    }

    // Positions before and after it can't be compared.
    if fault.is_some_and(crate::plan::procedures::rewinds) {
        return vec![of_all(possible.start..u64::MAX)];
    }
    // A node may stay damaged although it runs. And only their own probe can tell that members or a user's fault are restored.
    let changes_members = facts.needs == Some(Capability::Members);
    let is_replaced = fault.is_some_and(|it| crate::plan::procedures::replaces_members(it, plan.target));
    let needs_probe = changes_members || is_replaced || !fault.is_some_and(fault::is_built_in);
    let took = |it: &FaultEvent| it.value.outcome == Some(FaultOutcome::Confirmed);
    // A node that came back empty must not vote until a majority has taught it, and nothing says when that is.
    let stays_empty = !is_replaced && fault.is_some_and(|it| fault::roles(it).contains(&FaultRole::DiskLoss));
    let may_last = facts.is_harsh || facts.breaks_promises || stays_empty;
    let is_over = !may_last && (healed.is_some_and(took) || !needs_probe);
    let mut own = of_all(if is_over {
        possible
    } else {
        possible.start..u64::MAX
    });

    let node = |name: &str| plan.nodes.iter().position(|it| it == name);
    let link = |link: &String| {
        link.split_once('>')
            .and_then(|(from, to)| node(from).zip(node(to)))
    };
    match Option::<Vec<_>>::from_iter(value.links.iter().map(link)) {
        // It is on a link of the clients. No cluster can know that they don't reach its leader.
        None => {}
        Some(links) if !links.is_empty() => (own.nodes, own.links) = (Vec::new(), links),
        Some(_) if value.nodes.is_empty() || facts.needs_connections => {}
        Some(_) => {
            own.nodes = value.nodes.iter().filter_map(|it| node(it)).collect();
            own.nodes_were = value.effect.iter().map(|it| &*it.nodes_were).collect();
        }
    }
    if healed.is_some() && changes_members && took(injected) && !has_steps {
        all.push(Impairment {
            during: injection.certain(),
            are_removed: true,
            ..own.clone()
        });
    }
    // Members change while it is healed, and with them what a majority is.
    all.extend(
        healed
            .filter(|_| is_replaced)
            .map(|it| of_all(it.value.started..own.during.end)),
    );
    all.push(own);
    all
}
