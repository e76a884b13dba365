//! One life of a simulated node, from its start to its crash.

use std::backtrace::Backtrace;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use super::disk::Files;
use crate::io::{Effect, World};
use crate::{Call, Input, RequestId, Status, WriteId};

pub(super) struct Process<N> {
    pub node: N,
    pub outbox: Arc<Outbox>,
    /// The inputs that wait for the next step.
    pub inputs: Vec<Input>,
    /// The requests that have their own methods, and wait likewise.
    pub orders: Vec<(RequestId, Order)>,
    pub waits_for: Option<WriteId>,
    pub has_exited: bool,
    pub keeps_order: bool,
    pub reported: Option<Status>,
    /// Whether the node has worked since it was last asked for its status.
    pub has_stepped: bool,
    /// The effects that were taken out of the outbox, and are still to come.
    effects: VecDeque<Effect>,
}

pub(super) enum Order {
    Act(String, u64),
    Change(Vec<Call>),
}

impl<N> Process<N> {
    pub fn new(node: N, outbox: Arc<Outbox>) -> Self {
        Self {
            node,
            outbox,
            inputs: Vec::new(),
            orders: Vec::new(),
            waits_for: None,
            has_exited: false,
            keeps_order: false,
            reported: None,
            has_stepped: true,
            effects: VecDeque::new(),
        }
    }

    pub fn next_effect(&mut self) -> Option<Effect> {
        if self.effects.is_empty() {
            self.outbox.move_into(&mut self.effects);
        }
        self.effects.pop_front()
    }
}

/// Collects a node's effects. The cluster takes them out only as far as the node would have come, had it blocked.
pub(super) struct Outbox {
    effects: Mutex<VecDeque<Effect>>,
    variables: Arc<BTreeMap<String, String>>,
    files: Files,
    pub armed: Mutex<BTreeSet<String>>,
}

impl Outbox {
    pub fn new(variables: Arc<BTreeMap<String, String>>, files: Files) -> Self {
        Self {
            effects: Mutex::default(),
            variables,
            files,
            armed: Mutex::default(),
        }
    }

    pub fn move_into(&self, effects: &mut VecDeque<Effect>) {
        effects.append(&mut self.effects.lock().unwrap());
    }
}

impl World for Outbox {
    fn variable(&self, name: &str) -> Option<String> {
        self.variables.get(name).cloned()
    }

    fn records(&self, file: &str) -> Vec<Vec<u8>> {
        self.files.lock().unwrap().get(file).cloned().unwrap_or_default()
    }

    fn carry_out(&self, effect: Effect) {
        self.effects.lock().unwrap().push_back(effect);
    }

    fn is_armed(&self, point: &str) -> bool {
        self.armed.lock().unwrap().contains(point)
    }
}

static HAS_PANICKED: AtomicBool = AtomicBool::new(false);
/// What Rust would have printed for that panic, in a host that outlives it.
static STACK_TRACE: Mutex<String> = Mutex::new(String::new());

/// Notices even a panic that an async runtime catches. Only the first is told, since the others follow from it.
pub(super) fn notice_panics(outlives_them: bool) {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        match HAS_PANICKED.swap(true, Ordering::Relaxed) {
            true => {}
            false if outlives_them => *STACK_TRACE.lock().unwrap() = stack_trace(panic),
            false => print(panic),
        }
    }));
}

/// The frames of the hook and of the runtime around it are left out, as Rust's own hook does.
fn stack_trace(panic: &panic::PanicHookInfo<'_>) -> String {
    let (thread, frames) = (std::thread::current(), Backtrace::force_capture().to_string());
    let own = (frames.lines())
        .skip_while(|it| !it.contains("rust_begin_unwind"))
        .take_while(|it| !it.contains("__rust_begin_short_backtrace"));
    let (name, own) = (
        thread.name().unwrap_or("<unnamed>"),
        Vec::from_iter(own).join("\n"),
    );
    format!(
        "thread '{name}' ({}) {panic}\nstack backtrace:\n{own}",
        std::process::id()
    )
}

/// Drops what a panic has left in an unknown state, and returns its stack trace.
pub(super) fn outlive_panic<T>(cluster: T) -> String {
    let _ = catch_panic(|| drop(cluster));
    HAS_PANICKED.store(false, Ordering::Relaxed);
    std::mem::take(&mut STACK_TRACE.lock().unwrap())
}

/// Runs code of a node.
pub(super) fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, Panicked> {
    match panic::catch_unwind(AssertUnwindSafe(work)) {
        Ok(result) if !HAS_PANICKED.load(Ordering::Relaxed) => Ok(result),
        _ => Err(Panicked),
    }
}

#[derive(Debug)]
pub(super) struct Panicked;

impl fmt::Display for Panicked {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.write_str("a node has panicked")
    }
}

impl std::error::Error for Panicked {}
