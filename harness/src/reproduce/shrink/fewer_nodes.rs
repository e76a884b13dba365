//! Plans with fewer nodes, whose faults are changed to fit: they may name nodes, or have a shape that needs more.

use partita_generator::faults::PlannedFault;
use partita_nemesis::fault::Fault;

use super::plan_reductions::{changed, with_nodes};
use crate::plan::Plan;

/// In a larger cluster, only this many of the first nodes are considered.
const CHOICES_MAX: usize = 9;

/// At most `most` different plans with this many nodes. They differ in the nodes that stay, and the first keep the most faults.
pub(super) fn plans(plan: &Plan, count: usize, most: usize) -> Vec<Plan> {
    let fitted = plan
        .planned()
        .map(|(fault, planned)| fitted(plan, fault, planned, count));
    let faults = Vec::from_iter(fitted.flatten());
    let mut schedules: Vec<Vec<PlannedFault>> = Vec::new();
    let among = plan.nodes.len().min(CHOICES_MAX);
    let choices = (0..1_u32 << among).filter(|it| it.count_ones() as usize == count.min(among));
    for choice in choices {
        let stays = |at: &usize| *at >= among || (choice >> at) & 1 == 1;
        let staying = (0..plan.nodes.len()).filter(stays).take(count);
        let staying = Vec::from_iter(staying.map(|at| plan.nodes[at].as_str()));
        let renamed = faults.iter().filter_map(|fault| {
            let shape = renamed(&fault.shape, &plan.nodes, &staying)?;
            Some(PlannedFault {
                shape,
                ..fault.clone()
            })
        });
        let schedule = renamed.collect();
        if !schedules.contains(&schedule) {
            schedules.push(schedule);
        }
    }
    schedules.sort_by_key(|faults| std::cmp::Reverse(faults.len()));
    let plans = schedules
        .into_iter()
        .filter_map(|faults| with(plan, count, faults));
    plans.take(most).collect()
}

fn with(plan: &Plan, count: usize, faults: Vec<PlannedFault>) -> Option<Plan> {
    changed(plan, |request| {
        with_nodes(request, count);
        request.faults = faults;
    })
}

/// The fault, with the first of its shapes that so few nodes can have if its own needs more.
fn fitted(plan: &Plan, fault: &dyn Fault, planned: &PlannedFault, count: usize) -> Option<PlannedFault> {
    if planned.shape.contains('>') || plan.nodes.contains(&planned.shape) {
        return Some(planned.clone());
    }
    let shapes = std::iter::once(planned.shape.as_str()).chain(fault.shapes().iter().map(|it| it.name));
    let mut faults = shapes.map(|shape| PlannedFault {
        shape: shape.to_owned(),
        ..planned.clone()
    });
    faults.find(|fault| with(plan, count, vec![fault.clone()]).is_some())
}

/// The shape once only these nodes are left, and have taken the first of all names. `None` if it named only others.
fn renamed(shape: &str, names: &[String], staying: &[&str]) -> Option<String> {
    let name = |old: &str| match staying.iter().position(|it| *it == old) {
        Some(at) => Some(names[at].clone()),
        None => names.iter().all(|it| it != old).then(|| old.to_owned()),
    };
    if !shape.contains('>') {
        return name(shape);
    }
    let group = |text: &str| {
        let left = Vec::from_iter(text.split('+').filter_map(|it| name(it.trim())));
        (!left.is_empty()).then(|| left.join("+"))
    };
    let links = shape.split(';').filter_map(|part| {
        let (from, to) = part.split_once('>')?;
        let (from, arrow) = from
            .trim_end()
            .strip_suffix('<')
            .map_or((from, ">"), |from| (from, "<>"));
        Some(format!("{}{arrow}{}", group(from)?, group(to)?))
    });
    Some(Vec::from_iter(links).join(";")).filter(|links| !links.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::node_names;
    use crate::plan::tests::asked;

    #[test]
    fn links_and_nodes_get_the_new_names() {
        let renamed = |shape| renamed(shape, &node_names(5), &["n2", "n4", "n5"]);
        for (old, new) in [
            ("n5+n1+n2<>n3+n4", Some("n3+n1<>n2")),
            ("n1>n2; clients > n4", Some("clients>n2")),
            ("n1+n3<>n2", None),
            ("n4", Some("n2")),
            ("n1", None),
            ("leader", Some("leader")),
        ] {
            assert_eq!(renamed(old).as_deref(), new, "{old}");
        }
    }

    #[test]
    fn faults_that_need_the_last_nodes_or_many_survive() {
        let shapes = |nemesis: &str| {
            let plan = asked(&format!("maelstrom --virtual-time --nodes 5 --nemesis {nemesis}")).unwrap();
            let plan = changed(&plan, |it| it.faults.truncate(1)).unwrap();
            let small = plans(&plan, 2, 1).remove(0);
            assert_eq!(small.nodes.len(), 2);
            Vec::from_iter(small.faults.iter().map(|it| it.shape.clone()))
        };
        assert_eq!(shapes("partition:n4>n5"), ["n1>n2"]);
        let ring = shapes("partition:majorities-ring");
        assert!(ring.len() == 1 && ring[0] != "majorities-ring", "{ring:?}");
    }
}
