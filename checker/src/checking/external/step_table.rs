//! The steps of an external model on one key, as a [`Specification`].
//!
//! For the search, a state is the number of the model's state. Where the model leaves several possible, it is the list of their
//! numbers. A read may then rule some out, so it is no longer an observer, and the key is searched again without that shortcut.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use partita_history::{Operation, Outcome, Value};
use rustc_hash::FxHashMap;

use super::ExternalModel;
use crate::search::heap_bytes;
use crate::specification::description_phrases::{self, Quoted};
use crate::specification::{EXTERNAL, Facts, OpClass, Specification};
use crate::unreadable_results::shown;

/// After so many new steps an old one is asked for again, to catch a model that is not pure.
const REPEAT_EVERY: usize = 64;
/// How many steps are asked for, on all keys together, to find out what a counterexample can do without.
const TRIES_MAX: u64 = 25_000;
/// What an entry takes in the tables, besides its state or text.
const ENTRY_BYTES: u64 = 96;

/// What all keys have spent.
#[derive(Default)]
pub(super) struct Effort {
    pub(super) steps: AtomicU64,
    pub(super) bytes: AtomicU64,
    /// The steps that no verdict rests on.
    tries: AtomicU64,
    /// Whether one of the `tries` got no answer. A small counterexample would be put in all orders, which such a model can't stand.
    has_broken: AtomicBool,
}

/// Clones share the table.
#[derive(Clone)]
pub(super) struct StepTable(Arc<Shared>);

struct Shared {
    model: Arc<dyn ExternalModel>,
    key: Option<Value>,
    effort: Arc<Effort>,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    states: Numbered<Value>,
    /// The texts of operations, and whether each only reads.
    classes: Numbered<(String, bool)>,
    initial: Option<Box<[u32]>>,
    /// By state and class.
    steps: FxHashMap<(u32, u32), Box<[u32]>>,
    /// The states and classes of `steps`, in the order in which they were asked for.
    asked: Vec<(u32, u32)>,
    /// Whether the search knows that several states may be possible.
    has_choices: bool,
    void: Option<Void>,
}

/// Why what the search is told from now on means nothing. Every new step counts as refused, which ends it soon.
enum Void {
    FirstChoice,
    NoAnswer,
    Contradiction(String),
}

struct Numbered<T> {
    all: Vec<Arc<T>>,
    numbers: FxHashMap<Arc<T>, u32>,
}

impl<T> Default for Numbered<T> {
    fn default() -> Self {
        Numbered {
            all: Vec::new(),
            numbers: FxHashMap::default(),
        }
    }
}

impl<T: Eq + std::hash::Hash> Numbered<T> {
    fn number(&mut self, item: T, bytes: impl FnOnce(&T) -> usize, effort: &Effort) -> u32 {
        if let Some(&number) = self.numbers.get(&item) {
            return number;
        }
        effort.bytes.fetch_add(bytes(&item) as u64 + ENTRY_BYTES, Relaxed);
        let (item, number) = (Arc::new(item), self.all.len() as u32);
        self.all.push(Arc::clone(&item));
        self.numbers.insert(item, number);
        number
    }

    fn get(&self, number: u32) -> &T {
        &self.all[number as usize]
    }
}

fn packed(numbers: &[u32]) -> Value {
    match numbers {
        &[one] => Value::Int(one.into()),
        several => Value::List(several.iter().map(|&it| Value::Int(it.into())).collect()),
    }
}

fn unpacked(state: &Value) -> impl Iterator<Item = u32> {
    let items = match state {
        Value::List(items) => items.as_slice(),
        one => std::slice::from_ref(one),
    };
    items.iter().filter_map(|item| match *item {
        Value::Int(number) => u32::try_from(number).ok(),
        _ => None,
    })
}

fn number_of(class: &OpClass) -> u32 {
    unpacked(&class.argument).next().unwrap_or_default()
}

impl StepTable {
    pub(super) fn new(
        model: &Arc<dyn ExternalModel>,
        key: Option<&Value>,
        effort: &Arc<Effort>,
    ) -> StepTable {
        StepTable(Arc::new(Shared {
            model: Arc::clone(model),
            key: key.cloned(),
            effort: Arc::clone(effort),
            known: Mutex::default(),
        }))
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether some key must be searched again, as its model has turned out to leave several states possible.
    pub(super) fn begin_again(tables: &[StepTable]) -> bool {
        let mut is_needed = false;
        for mut known in tables.iter().map(StepTable::known) {
            if known.void.take_if(|it| matches!(it, Void::FirstChoice)).is_some() {
                (known.has_choices, is_needed) = (true, true);
            }
        }
        is_needed
    }

    /// Whether a step has counted as refused without the model saying so.
    pub(super) fn is_void(&self) -> bool {
        self.known().void.is_some()
    }

    /// How the model has contradicted itself.
    pub(super) fn complaint(&self) -> Option<String> {
        match &self.known().void {
            Some(Void::Contradiction(complaint)) => Some(complaint.clone()),
            _ => None,
        }
    }

    /// Asks for the last steps again.
    pub(super) fn repeat(&self, count: usize) {
        let known = &mut *self.known();
        for at in (0..known.asked.len()).rev().take(count) {
            self.ask_again(known, known.asked[at]);
        }
    }

    /// The model's own states.
    pub(super) fn states(&self, state: &Value) -> Vec<Value> {
        let known = self.known();
        unpacked(state).map(|it| known.states.get(it).clone()).collect()
    }

    /// The model's sentence for why this operation is impossible in this state; none if it has several.
    pub(super) fn refusal(&self, state: &Value, operation: &Operation<'_>) -> Option<String> {
        let (model, states) = (&self.0.model, self.states(state));
        let text = model.text(operation);
        let mut sentences = states.iter().map(|state| model.step(state, &text)?.err());
        let first = sentences.next()??;
        (!first.is_empty() && sentences.all(|other| other.as_ref() == Some(&first))).then_some(first)
    }

    fn numbers(&self, known: &mut Known, states: Option<Vec<Value>>) -> Option<Box<[u32]>> {
        let Some(states) = states else {
            known.void = Some(Void::NoAnswer);
            return None;
        };
        let number = |state| known.states.number(state, heap_bytes, &self.0.effort);
        let mut numbers = Vec::from_iter(states.into_iter().map(number));
        numbers.sort_unstable();
        numbers.dedup();
        Some(numbers.into())
    }

    fn ask(&self, known: &mut Known, (state, class): (u32, u32)) -> Option<Box<[u32]>> {
        if known.void.is_some() {
            return None;
        }
        self.0.effort.steps.fetch_add(1, Relaxed);
        let answer = (self.0.model).step(known.states.get(state), &known.classes.get(class).0);
        self.numbers(known, answer.map(Result::unwrap_or_default))
    }

    fn ask_again(&self, known: &mut Known, step: (u32, u32)) {
        if let Some(again) = self.ask(known, step).filter(|it| *it != known.steps[&step]) {
            let (first, second) = (known.answer(&known.steps[&step]), known.answer(&again));
            known.contradict(
                step,
                "the model is not pure",
                &format!("first {first}, and then {second}"),
            );
        }
    }

    /// Makes sure that a step is in the table, unless the search is void.
    fn learn(&self, known: &mut Known, step: (u32, u32)) -> Option<()> {
        if known.steps.contains_key(&step) {
            return Some(());
        }
        let next = self.ask(known, step)?;
        if known.classes.get(step.1).1 && next.iter().any(|&it| it != step.0) {
            known.contradict(
                step,
                "a function in `read_only` changed the state",
                &known.answer(&next),
            );
            return None;
        }
        if next.len() > 1 && !known.has_choices {
            known.void = Some(Void::FirstChoice);
            return None;
        }
        self.0.effort.bytes.fetch_add(ENTRY_BYTES, Relaxed);
        known.steps.insert(step, next);
        known.asked.push(step);
        if known.asked.len().is_multiple_of(REPEAT_EVERY) {
            self.ask_again(known, known.asked[known.asked.len() / 2]);
        }
        Some(())
    }
}

/// `reserve 2 on lamp = true`.
pub(super) fn describe(operation: &Operation<'_>) -> String {
    let mut text = operation.f.to_owned();
    if !operation.input.is_null() {
        text += &format!(" {}", shown(&Quoted(operation.input).to_string().as_str().into()));
    }
    text.extend(operation.key.map(|key| format!(" on {key}")));
    match operation.outcome {
        Outcome::Ok if operation.output == operation.input && !operation.input.is_null() => text,
        Outcome::Ok => format!("{text} = {}", shown(operation.output)),
        _ => text + description_phrases::known(operation),
    }
}

impl Known {
    fn answer(&self, states: &[u32]) -> String {
        let states = Vec::from_iter(states.iter().map(|&it| shown(self.states.get(it))));
        match states.is_empty() {
            true => "a refusal".to_owned(),
            false => states.join(" or "),
        }
    }

    fn contradict(&mut self, (state, class): (u32, u32), what: &str, answered: &str) {
        let operation = shown(&self.classes.get(class).0.as_str().into());
        let state = shown(self.states.get(state));
        let text =
            format!("{what}: for the state {state} and the operation {operation} it answered {answered}");
        self.void = Some(Void::Contradiction(text));
    }
}

impl Specification for StepTable {
    fn initial(&self) -> Value {
        let known = &mut *self.known();
        if known.initial.is_none() && known.void.is_none() {
            known.initial = self.numbers(known, self.0.model.initial(self.0.key.as_ref()));
        }
        match known.initial.as_deref() {
            Some([_, _, ..]) if !known.has_choices => {
                known.void = Some(Void::FirstChoice);
                packed(&[])
            }
            states => packed(states.unwrap_or_default()),
        }
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        let is_read_only = self.0.model.is_read_only(operation.f);
        if operation.outcome == Outcome::Fail || (operation.outcome == Outcome::Info && is_read_only) {
            return Ok(None);
        }
        let class = (self.0.model.text(operation), is_read_only);
        let number = (self.known().classes).number(class, |it| it.0.len(), &self.0.effort);
        Ok(Some(OpClass::new("", &packed(&[number]), &Value::Null)))
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        self.only_reads(class) && !self.known().has_choices
    }

    fn only_reads(&self, class: &OpClass) -> bool {
        self.known().classes.get(number_of(class)).1
    }

    fn step(&self, state: &Value, class: &OpClass) -> Option<Value> {
        let known = &mut *self.known();
        let mut next = Vec::new();
        for step in unpacked(state).map(|state| (state, number_of(class))) {
            self.learn(known, step)?;
            next.extend_from_slice(&known.steps[&step]);
        }
        next.sort_unstable();
        next.dedup();
        (!next.is_empty()).then(|| packed(&next))
    }

    fn try_step(&self, state: &Value, class: &OpClass) -> Option<Option<Value>> {
        let (Shared { model, effort, .. }, known) = (&*self.0, &mut *self.known());
        if effort.has_broken.load(Relaxed) {
            return None;
        }
        let mut next = Vec::new();
        for step in unpacked(state).map(|state| (state, number_of(class))) {
            if let Some(states) = known.steps.get(&step) {
                next.extend_from_slice(states);
                continue;
            }
            if known.void.is_some() || effort.tries.fetch_add(1, Relaxed) >= TRIES_MAX {
                return None;
            }
            let Some(answer) = model.try_step(known.states.get(step.0), &known.classes.get(step.1).0) else {
                effort.has_broken.store(true, Relaxed);
                return None;
            };
            next.extend(self.numbers(known, Some(answer.unwrap_or_default()))?);
        }
        next.sort_unstable();
        next.dedup();
        Some((!next.is_empty()).then(|| packed(&next)))
    }

    fn describe(&self, operation: &Operation) -> String {
        describe(operation)
    }

    fn describe_state(&self, _: Option<&Value>, state: &Value) -> String {
        const SHOWN_MAX: usize = 3;
        let states = self.states(state);
        let describe = |state| self.0.model.describe(state).unwrap_or_else(|| shown(state));
        let mut words = Vec::from_iter(states.iter().take(SHOWN_MAX).map(describe));
        words.extend((states.len() > SHOWN_MAX).then(|| format!("{} others", states.len() - SHOWN_MAX)));
        format!("the state is {}", words.join(" or "))
    }

    fn facts(&self) -> &'static Facts {
        &Facts { model: EXTERNAL }
    }
}
