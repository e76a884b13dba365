use std::collections::BTreeSet;

use super::*;
use crate::shape::{Draw, Shapes, links};

#[test]
fn faults_and_shapes_carry_the_facts_that_planners_ask_for() {
    let named = |has: &dyn Fn(&dyn Fault) -> bool| -> Vec<&str> {
        ALL.iter()
            .filter(|fault| has(**fault))
            .map(|fault| fault.name())
            .collect()
    };
    assert_eq!(
        named(&|fault| fault.facts().category == Category::Partition),
        ["partition", "reject"]
    );
    assert_eq!(
        named(&|fault| fault.facts().is_outage),
        ["kill", "pause", "power-cut", "strict-power-cut", "membership"]
    );
    assert_eq!(
        named(&|fault| fault.facts().crash_rank > 0),
        ["kill", "power-cut", "strict-power-cut"]
    );
    for fault in ALL {
        for Shape { name, .. } in fault.shapes().iter().chain(fault.facts().shapes_on_request) {
            // Stored seeds were drawn by these rules.
            let facts = fault.shape_facts(name);
            assert_eq!(facts.hits_leader, name.contains("leader"), "{name}");
            assert_eq!(facts.hits_all, *name == "all", "{name}");
            assert_eq!(
                facts.deposes_leader(),
                facts.hits_leader || *name == "handover",
                "{name}"
            );
        }
    }
}

fn is_kebab_case(name: &str) -> bool {
    !name.is_empty()
        && name
            .split('-')
            .all(|word| !word.is_empty() && word.bytes().all(|b| b.is_ascii_lowercase()))
}

#[test]
fn names_are_unique_and_kebab_case_and_have_summaries() {
    let names: BTreeSet<_> = ALL.iter().map(|fault| fault.name()).collect();
    assert_eq!(names.len(), ALL.len());
    for fault in ALL {
        assert!(
            is_kebab_case(fault.name()) && fault.summary().ends_with('.'),
            "{}",
            fault.name()
        );
        let shapes: BTreeSet<_> = fault.shapes().iter().map(|shape| shape.name).collect();
        assert!(shapes.len() == fault.shapes().len() && !shapes.is_empty());
        for shape in fault.shapes() {
            assert!(
                is_kebab_case(shape.name) && !shape.summary.is_empty(),
                "{}",
                shape.name
            );
        }
        assert_eq!(find(fault.name()).unwrap().name(), fault.name());
    }
}

#[test]
fn shapes_depend_on_cluster_size_and_leader() {
    let shapes = |nodes, has_leader| shapes(find("partition").unwrap(), nodes, has_leader);
    assert!(shapes(5, true).contains(&"majorities-ring".to_owned()));
    assert!(!shapes(3, true).contains(&"majorities-ring".to_owned()));
    assert!(shapes(3, true).contains(&"bridge".to_owned()));
    assert!(shapes(5, false).contains(&"halves".to_owned()));
    assert!(!shapes(5, false).contains(&"isolate-leader".to_owned()));
    let all: Vec<_> = find("partition")
        .unwrap()
        .shapes()
        .iter()
        .map(|shape| shape.name.to_owned())
        .collect();
    assert_eq!(shapes(5, true), all);
}

#[test]
fn a_shape_is_supported_exactly_if_it_can_pick_victims() {
    for nodes in 1..=5 {
        let has_minority = (nodes - 1) / 2 > 0;
        for fault in ALL {
            for shape in fault.shapes() {
                let picks = |shapes: Shapes| {
                    let draw = Draw::new(nodes, &[0], None, 1);
                    shapes.find(shape.name).unwrap().pick(draw).is_ok()
                };
                let can = match fault.name() {
                    "partition" | "reject" => picks(links::CUT),
                    "transfer" => picks(crate::shape::nodes::TRANSFER),
                    "bit-rot" | "file-damage" | "lost-disk" => {
                        has_minority && picks(crate::shape::nodes::PROCESS)
                    }
                    "twins" => nodes >= 3,
                    _ if fault.facts().takes_grudges => picks(links::TRAFFIC),
                    _ => continue,
                };
                let why = why_unsupported_shape(*fault, shape.name, nodes, true);
                let what = format!("{}:{} on {nodes} nodes: {why:?}", fault.name(), shape.name);
                assert_eq!(why.is_none(), can, "{what}");
                assert!(why.is_none_or(|why| why.contains("needs at least ")), "{what}");
            }
            let none = shapes(*fault, nodes, true).is_empty();
            assert_eq!(why_no_shape(*fault, nodes, true).is_some(), none);
        }
    }
    let of_all = |name, nodes| why_no_shape(find(name).unwrap(), nodes, true);
    assert_eq!(
        of_all("lost-disk", 2).unwrap(),
        "it needs at least 3 nodes; there are 2"
    );
    assert_eq!(
        of_all("transfer", 1).unwrap(),
        "it needs at least 2 nodes; there are 1"
    );
    assert_eq!(of_all("delay", 1), None, "clients have links, too");
    let leaderless = why_unsupported_shape(find("kill").unwrap(), "leader", 5, false);
    assert_eq!(leaderless.unwrap(), "leader needs a leader, and there is none");
}
