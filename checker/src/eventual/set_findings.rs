//! The entry points of the check of sets, with or without the fate and the arrivals of each element.

use partita_history::History;

use super::evidence::ConvergenceEvidence;
use super::models::{LIST, SET};
use super::propagation_times::Arrivals;
use super::set::find;
use super::set_result::{self, SetResult};
use crate::findings::{Fate, Findings, Item, Series, seconds_between};
use crate::history_checker::CheckContext;
use crate::input_error::InputError;
use crate::specification::Options;

/// Checks a history of `add`, `remove`, `contains` and `read` as the model `eventual-set` does, and says what became of each
/// element.
///
/// # Errors
/// When an operation is none of a set.
pub fn set(history: &History, options: &Options) -> Result<SetResult, InputError> {
    let mut arrivals = Arrivals::default();
    let check = find(
        history,
        &SET,
        &CheckContext::new(options, &|| false),
        Some(&mut arrivals),
    )?
    .conclude();
    Ok(SetResult {
        check,
        elements: arrivals.elements,
        nodes: arrivals.nodes,
    })
}

pub(super) fn find_in_sets<'h>(
    history: &'h History,
    context: &CheckContext<'_>,
) -> Result<ConvergenceEvidence<'h>, InputError> {
    let mut arrivals = context.wants_findings.then(Arrivals::default);
    let mut evidence = find(history, &SET, context, arrivals.as_mut())?;
    evidence.findings = arrivals.map(findings).unwrap_or_default();
    Ok(evidence)
}

pub(super) fn find_in_lists<'h>(
    history: &'h History,
    context: &CheckContext<'_>,
) -> Result<ConvergenceEvidence<'h>, InputError> {
    find(history, &LIST, context, None)
}

fn findings(Arrivals { elements, nodes, .. }: Arrivals) -> Findings {
    let mut findings = Findings::default();
    let mut lanes = vec![Vec::new(); nodes.len()];
    for element in elements {
        if let Some(ns) = element.known_ns {
            for arrival in &element.arrivals {
                lanes[arrival.node].push((ns, seconds_between(ns, arrival.missed_ns.unwrap_or(0))));
            }
        }
        findings.items.push(Item {
            key: element.key,
            value: element.value,
            fate: match element.fate {
                set_result::Fate::Stable => Fate::Ok,
                set_result::Fate::Lost => Fate::Lost,
                set_result::Fate::NeverRead => Fate::Unaccounted,
                set_result::Fate::Removed => Fate::Removed,
                set_result::Fate::Unexpected => Fate::Unexpected,
            },
            added: element.add,
            time_ns: element.known_ns,
            nodes: element
                .missing_on
                .iter()
                .map(|&node| nodes[node].clone())
                .collect(),
            latency_ms: element.latency_ms,
            copies: element.is_duplicated.then_some(element.copies as usize),
            ..Item::default()
        });
    }
    let mut series = Series::of_delays(
        "How long elements took to reach each node",
        "Each bar stands for the elements added at that time, and shows for how long reads at the node still missed them.",
    );
    series.lanes = nodes.into_iter().zip(lanes).collect();
    findings.series.push(series);
    findings
}
