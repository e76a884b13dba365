//! Checks sets and lists for eventual consistency, element by element.
//!
//! For each key, [`observed`] collects what the operations say of each element. [`judge`] then compares that with the final
//! reads, and [`claims`] explains the elements that are wrong.

mod claims;
mod judge;
mod observed;

use partita_history::{History, counted};

use self::observed::{ObservedElement, ObservedSet};
use super::evidence::ConvergenceEvidence;
use super::models::{Eventual, LIST};
use super::propagation_times::Arrivals;
use super::set_result::{Element, Fate};
use super::split_by_key::each_object;
use crate::findings::quantile_of;
use crate::history_checker::CheckContext;
use crate::input_error::InputError;

/// Judges every set or list of a history. If `arrivals` is given, each element is also added to it.
pub(super) fn find<'h>(
    history: &'h History,
    model: &Eventual,
    context: &CheckContext<'_>,
    mut arrivals: Option<&mut Arrivals>,
) -> Result<ConvergenceEvidence<'h>, InputError> {
    let is_list = model.model.name == LIST.model.name;
    let mut evidence = ConvergenceEvidence::new(history, context.options);
    let mut totals = Totals::default();
    let judged = each_object(history, model, context, |object| {
        let set = ObservedSet::of(object, is_list)?;
        let fates = set.judge(&mut evidence);
        for (element, &fate) in set.elements.iter().zip(&fates) {
            match fate {
                Fate::Stable => totals.stable_latencies_ms.extend(set.latency_ms(element, fate)),
                Fate::NeverRead if element.acknowledged_copies > 0 => totals.unread += 1,
                Fate::Removed => totals.removed += 1,
                _ => {}
            }
        }
        if let Some(arrivals) = &mut arrivals {
            let elements = set.elements.iter().zip(fates);
            let elements = elements
                .map(|(element, fate)| set.describe(element, fate))
                .collect();
            let reads = set
                .reads
                .iter()
                .map(|read| (object.op(read.id), &read.elements[..]));
            let finals = set
                .finals
                .certain
                .iter()
                .map(|read| (*read, set.elements_in(read)));
            arrivals.add(elements, reads, finals);
        }
        Ok(())
    });
    evidence.after(judged)?;
    if totals.is_mostly_unread() && evidence.is_exercised {
        evidence.doubt(|| format!("most acknowledged elements, {}, were never read", totals.unread));
    }
    evidence.passed = totals.reason_of_pass();
    Ok(evidence)
}

/// What became of the elements of all keys.
#[derive(Default)]
struct Totals {
    /// How long each stable element took to become stable.
    stable_latencies_ms: Vec<u64>,
    /// How many elements were acknowledged, but no read shows whether they are there for good.
    unread: u64,
    removed: u64,
}

impl Totals {
    fn is_mostly_unread(&self) -> bool {
        self.unread > self.stable_latencies_ms.len() as u64 + self.removed
    }

    fn reason_of_pass(mut self) -> String {
        let latencies = &mut self.stable_latencies_ms;
        let mut parts = vec![format!("{} stable", counted(latencies.len() as u64, "element"))];
        let late = latencies.iter().filter(|&&latency| latency > 0).count();
        if late > 0
            && let Some(median) = quantile_of(latencies, 0.5)
            && let Some(most) = quantile_of(latencies, 1.0)
        {
            parts.push(format!(
                "{late} of them late (stable after {median} ms at the median, {most} ms at most)"
            ));
        }
        if self.unread > 0 {
            parts.push(format!("{} acknowledged and never read", self.unread));
        }
        if self.removed > 0 {
            parts.push(format!("{} with removals", self.removed));
        }
        let verb = if self.unread > 0 { "is known to be" } else { "was" };
        format!("Nothing {verb} lost: {}", parts.join(", "))
    }
}

impl ObservedSet<'_, '_> {
    /// The latency of a stable or lost element, as [`Element::latency_ms`] defines it.
    fn latency_ms(&self, element: &ObservedElement<'_>, fate: Fate) -> Option<u64> {
        let last_contrary_read = match fate {
            Fate::Stable => element.last_absent,
            Fate::Lost => element.last_present,
            _ => return None,
        };
        // Jepsen counts up to the nanosecond after the read began.
        let until = last_contrary_read.map_or(0, |read| self.object.op(read).invoked.time.saturating_add(1));
        let since = element.known.map_or(0, |known| known.since.time);
        Some(until.saturating_sub(since) / 1_000_000)
    }

    fn describe(&self, element: &ObservedElement<'_>, fate: Fate) -> Element {
        Element {
            key: self.object.key.cloned(),
            value: element.value.clone(),
            add: element.add,
            fate,
            known_ns: element.known.map(|known| known.since.time),
            latency_ms: self.latency_ms(element, fate),
            is_duplicated: element.read_too_often.is_some(),
            copies: element.most_copies_read,
            missing_on: Vec::new(),
            arrivals: Vec::new(),
        }
    }
}
