//! Online check by a sweep. If the sweep turns out not to apply, the breadth-first search replays the events.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::breadth_first::BreadthFirst;
use super::delay_buffer::{Begin, Ready};
use super::{GcPolicy, Halt, Incremental, NEVER, Time};
use crate::monitor::sweep::{Operation, Order};
use crate::monitor::sweep_adapter::OnlineSweep;
use crate::specification::{OpClass, Specification};

/// How many events since the beginning are kept, to begin again by other means.
const REPLAY_MAX: usize = 4096;

/// A sweep, and what it takes to do without it.
pub(super) struct SweepChecker {
    specification: Arc<dyn Specification>,
    gc: GcPolicy,
    by: By,
}

enum By {
    Sweep {
        stream: Box<dyn OnlineSweep>,
        /// What took effect with the latest event; nobody asks.
        order: Order,
        /// By when they end.
        open: BTreeMap<Time, Begin>,
        /// All events; none once they are too many.
        replay: Option<Vec<Ready>>,
    },
    BreadthFirst(Box<BreadthFirst>),
}

impl SweepChecker {
    pub(super) fn new(
        stream: Box<dyn OnlineSweep>,
        specification: &Arc<dyn Specification>,
        gc: GcPolicy,
    ) -> SweepChecker {
        SweepChecker {
            specification: Arc::clone(specification),
            gc,
            by: By::Sweep {
                stream,
                order: Order::default(),
                open: BTreeMap::new(),
                replay: Some(Vec::new()),
            },
        }
    }

    /// Breadth first, from the beginning.
    fn begin_again(&mut self, events: Vec<Ready>) -> Result<(), Halt> {
        let initial = vec![self.specification.initial()];
        let specification = Arc::clone(&self.specification);
        let mut levels = BreadthFirst::new(specification, initial, Vec::new(), self.gc);
        for event in events {
            levels.follow(event)?;
        }
        self.by = By::BreadthFirst(Box::new(levels));
        Ok(())
    }
}

fn operation(begin: &Begin) -> Operation<&OpClass> {
    Operation {
        index: begin.operation,
        step: &begin.class,
        invoked: begin.began,
        deadline: begin.deadline.unwrap_or(NEVER),
    }
}

impl Incremental for SweepChecker {
    fn follow(&mut self, event: Ready) -> Result<(), Halt> {
        let (stream, order, open, replay) = match &mut self.by {
            By::BreadthFirst(levels) => return levels.follow(event),
            By::Sweep {
                stream,
                order,
                open,
                replay,
            } => (stream, order, open, replay),
        };
        drop(order.drain());
        if let Some(events) = replay {
            events.push(event.clone());
            if events.len() > REPLAY_MAX {
                *replay = None;
            }
        }
        let applies = match event {
            // Observers that are pending are not shown.
            Ready::Begin(begin)
                if begin.deadline.is_none() && self.specification.is_observer(&begin.class) =>
            {
                Ok(())
            }
            Ready::Begin(begin) => {
                let applies = stream.begin(&operation(&begin), order);
                if let Some(deadline) = begin.deadline {
                    open.insert(deadline, begin);
                }
                applies
            }
            Ready::End(end) => {
                if let Some(begin) = open.remove(&end.time) {
                    let ended = stream.end(&operation(&begin), order);
                    ended.map_err(|_| Halt::Violation(end))?;
                }
                Ok(())
            }
        };
        match applies.err().or(stream.doubt()) {
            None => Ok(()),
            Some(why) => {
                let replay = replay.take().ok_or(Halt::NotApplicable(why))?;
                self.begin_again(replay)
            }
        }
    }

    fn size(&self) -> usize {
        match &self.by {
            By::Sweep { open, replay, .. } => open.len() + replay.as_ref().map_or(0, Vec::len),
            By::BreadthFirst(levels) => levels.size(),
        }
    }
}
