//! A set whose elements come and go: each element is a switch.
//!
//! An `add` or `remove` that does not say whether it changed the set is either an observer or a change. If the element
//! moves in only one direction, the sweep is still exact. Otherwise a linearization that it finds is valid, and without one
//! a few such operations are tried both ways (`unknown_results`).
//!
//! A set that is only added to, and read as a whole, is judged as a grow-only set. With other operations, a read of
//! the whole set connects the elements: then only violations without it are found.

mod unknown_results;

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::sweep::{self, NEVER, Operation, Order, Sweep, Violation};
use super::sweep_adapter::OnlineSweep;
use super::two_state_sweep::{Switch, SwitchStep};
use super::{Monitor, MonitorResult, grow_only};
use crate::models::set::{ABSENT, ADD, ADDED, FOUND, READ, REMOVE, REMOVED};
use crate::specification::{OpClass, Specification, items_of};
use crate::subhistory::{Classes, Entry, intern};

const WHOLE: &str = "the whole set is read, and not only added to";
const UNKNOWN: &str = "it is not known which additions and removals changed the set";

/// What an operation on an element does; none for a read of the whole set.
fn step(class: &OpClass) -> Option<SwitchStep> {
    match class.action {
        ADDED => Some(SwitchStep::Turn(true)),
        REMOVED => Some(SwitchStep::Turn(false)),
        ADD => Some(SwitchStep::Ensure(true)),
        REMOVE => Some(SwitchStep::Ensure(false)),
        FOUND => Some(SwitchStep::Saw(true)),
        ABSENT => Some(SwitchStep::Saw(false)),
        _ => None,
    }
}

/// The monitor of a set.
pub(crate) fn monitor(classes: &Classes, specification: &dyn Specification) -> Option<Box<dyn Monitor>> {
    if classes.iter().all(|class| matches!(class.action, ADD | READ))
        && classes.iter().any(|class| class.action == READ)
    {
        return grow_only::grow_only_set(classes, specification);
    }
    let mut names: FxHashMap<&Value, u32> = FxHashMap::default();
    let mut name = |element| intern(&mut names, element);
    let steps = classes
        .iter()
        .map(|class| Some((name(&class.argument), step(class)?)))
        .collect();
    let mut initial = vec![false; names.len()];
    for element in items_of(&specification.initial()) {
        if let Some(&name) = names.get(element) {
            initial[name as usize] = true;
        }
    }
    Some(Box::new(Set { steps, initial }))
}

/// The sweep of a set.
pub(crate) fn stream(specification: &dyn Specification) -> Box<dyn OnlineSweep> {
    Box::new(Streamed {
        initial: items_of(&specification.initial()).to_vec(),
        elements: FxHashMap::default(),
        doubt: None,
    })
}

/// The classes as steps of numbered elements.
struct Set {
    steps: Vec<Option<(u32, SwitchStep)>>,
    /// For each element, whether it is there at first.
    initial: Vec<bool>,
}

/// An operation on an element.
type OnElement = Operation<(u32, SwitchStep)>;

impl Monitor for Set {
    fn judge(&self, entries: &[Entry]) -> MonitorResult {
        let is_read = |entry: &Entry| self.steps[entry.class as usize].is_none();
        let has_reads = entries.iter().any(is_read);
        let operations = (0..)
            .zip(entries)
            .filter_map(|(index, entry): (u32, &Entry)| {
                Some(Operation {
                    index,
                    step: self.steps[entry.class as usize]?,
                    invoked: entry.invoked,
                    deadline: entry.deadline.unwrap_or(NEVER),
                })
            })
            .collect();
        match self.judge_elements(operations) {
            MonitorResult::Pass(_) if has_reads => MonitorResult::NotApplicable(WHOLE),
            finding => finding,
        }
    }
}

impl Set {
    fn judge_elements(&self, mut operations: Vec<OnElement>) -> MonitorResult {
        let initial = renumbered(&mut operations, &self.initial);
        let mut sweep = Elements::new(&operations, &initial);
        let swept = sweep::run(&mut sweep, &operations);
        if let Some((_, culprit)) = swept.violation {
            let (element, _) = operations[culprit].step;
            return sweep::judge(
                Switch::new(initial[element as usize]),
                &of_element(&operations, element),
            );
        }
        if sweep.troubled.is_empty() {
            return MonitorResult::Pass(swept.into_sequence());
        }
        let mut is_known = true;
        for &element in &sweep.troubled {
            let of_it = of_element(&operations, element);
            match unknown_results::resolve(initial[element as usize], &of_it) {
                unknown_results::Resolution::Resolved(resolved) => {
                    let mut resolved = resolved.iter();
                    for operation in &mut operations {
                        if operation.step.0 == element
                            && let Some(resolved) = resolved.next()
                        {
                            operation.step.1 = resolved.step;
                        }
                    }
                }
                unknown_results::Resolution::Violation(core) => return MonitorResult::Fail(core),
                unknown_results::Resolution::Unknown => is_known = false,
            }
        }
        if !is_known {
            return MonitorResult::NotApplicable(UNKNOWN);
        }
        let mut sweep = Elements::new(&operations, &initial);
        MonitorResult::Pass(sweep::run(&mut sweep, &operations).into_sequence())
    }
}

/// If few of the elements occur, numbers these only. Returns whether they are there at first.
fn renumbered(operations: &mut [OnElement], initial: &[bool]) -> Vec<bool> {
    if operations.len() >= initial.len() / 16 {
        return initial.to_vec();
    }
    let mut names: FxHashMap<u32, u32> = FxHashMap::default();
    let mut kept = Vec::new();
    for operation in operations {
        let element = &mut operation.step.0;
        let before = *element as usize;
        *element = *names.entry(*element).or_insert_with(|| {
            kept.push(initial[before]);
            kept.len() as u32 - 1
        });
    }
    kept
}

fn of_element(operations: &[OnElement], element: u32) -> Vec<Operation<SwitchStep>> {
    operations
        .iter()
        .filter(|operation| operation.step.0 == element)
        .map(|operation| operation.with(operation.step.1))
        .collect()
}

/// Which kinds of changes an element has. In each pair, index 0 is for off and index 1 for on.
#[derive(Clone, Copy, Debug, Default)]
struct Uses {
    /// Whether some operation may have turned it that way.
    turned: [bool; 2],
    /// Whether some completed operation left it that way without saying if it changed anything.
    ensured: [bool; 2],
}

impl Uses {
    fn add<S>(&mut self, operation: &Operation<S>, step: SwitchStep) {
        let to = usize::from(step.leaves());
        self.turned[to] |= !matches!(step, SwitchStep::Saw(_));
        self.ensured[to] |= matches!(step, SwitchStep::Ensure(_)) && !operation.is_pending();
    }

    /// Whether a violation that the sweep finds may be a false alarm.
    fn is_doubtful(self) -> bool {
        (0..2).any(|to| self.ensured[to] && self.turned[1 - to])
    }
}

/// All elements at once, so that the order of all is known.
struct Elements {
    switches: Vec<Switch>,
    uses: Vec<Uses>,
    /// Doubtful elements on which the sweep got stuck. They are swept no further, and are resolved one by one afterwards.
    troubled: Vec<u32>,
}

impl Elements {
    fn new(operations: &[OnElement], initial: &[bool]) -> Elements {
        let mut uses = vec![Uses::default(); initial.len()];
        for operation in operations {
            let (element, step) = operation.step;
            uses[element as usize].add(operation, step);
        }
        Elements {
            switches: initial.iter().map(|&is_on| Switch::new(is_on)).collect(),
            uses,
            troubled: Vec::new(),
        }
    }
}

impl Sweep for Elements {
    type Step = (u32, SwitchStep);

    fn is_observer((_, step): (u32, SwitchStep)) -> bool {
        Switch::is_observer(step)
    }

    fn begin(&mut self, operation: &OnElement, order: &mut Order) {
        let (element, step) = operation.step;
        self.switches[element as usize].begin(&operation.with(step), order);
    }

    fn end(&mut self, operation: &OnElement, order: &mut Order) -> Result<(), Violation> {
        let (element, step) = operation.step;
        if self.troubled.contains(&element) {
            return Ok(());
        }
        let ended = self.switches[element as usize].end(&operation.with(step), order);
        if ended.is_err() && self.uses[element as usize].is_doubtful() {
            self.troubled.push(element);
            return Ok(());
        }
        ended
    }
}

/// A set during a run: it knows the elements that are there, and those on which operations are open.
struct Streamed {
    initial: Vec<Value>,
    elements: FxHashMap<Value, Element>,
    doubt: Option<&'static str>,
}

/// An element during a run.
struct Element {
    switch: Switch,
    uses: Uses,
    /// How many completed operations on it are open.
    open: u32,
    /// Whether the sweep got stuck on it while it was doubtful, so that its state is unknown.
    is_lost: bool,
}

impl OnlineSweep for Streamed {
    fn begin(&mut self, operation: &Operation<&OpClass>, order: &mut Order) -> Result<(), &'static str> {
        let Some(step) = step(operation.step) else {
            self.doubt = Some(WHOLE);
            return Ok(());
        };
        let name = &operation.step.argument;
        if !self.elements.contains_key(name) {
            let element = Element {
                switch: Switch::new(self.initial.binary_search(name).is_ok()),
                uses: Uses::default(),
                open: 0,
                is_lost: false,
            };
            self.elements.insert(name.clone(), element);
        }
        if let Some(element) = self.elements.get_mut(name) {
            element.uses.add(operation, step);
            element.open += u32::from(!operation.is_pending());
            element.switch.begin(&operation.with(step), order);
        }
        Ok(())
    }

    fn end(&mut self, operation: &Operation<&OpClass>, order: &mut Order) -> Result<(), Violation> {
        let (Some(step), Some(element)) = (
            step(operation.step),
            self.elements.get_mut(&operation.step.argument),
        ) else {
            return Ok(());
        };
        element.open -= 1;
        if !element.is_lost && element.switch.end(&operation.with(step), order).is_err() {
            if !element.uses.is_doubtful() {
                return Err(Violation);
            }
            element.is_lost = true;
            self.doubt = Some(UNKNOWN);
        }
        // A doubtful element may really be in the other state, so it must not be forgotten.
        let is_certain = !element.is_lost && !element.uses.is_doubtful();
        if element.open == 0 && element.switch.is_idle() && is_certain {
            // It is back in its initial state, so forgetting it loses nothing and bounds the memory.
            self.elements.remove(&operation.step.argument);
        }
        Ok(())
    }

    fn doubt(&self) -> Option<&'static str> {
        self.doubt
    }
}
