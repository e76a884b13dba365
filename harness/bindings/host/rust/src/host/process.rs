//! One life of a simulated node, from its start to its crash.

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
        }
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

    pub fn take(&self) -> Option<Effect> {
        self.effects.lock().unwrap().pop_front()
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

/// Notices even a panic that an async runtime catches. Only the first is printed, since the others follow from it.
pub(super) fn notice_panics() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        if !HAS_PANICKED.swap(true, Ordering::Relaxed) {
            print(panic);
        }
    }));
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
