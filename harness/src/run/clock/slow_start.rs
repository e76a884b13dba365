//! Follows the start of servers in real time. Computing takes no virtual time, so the controller can't tell that a start is slow.

use std::time::{Duration, Instant};

use partita_kernel::procfs;

use crate::plan::Plan;
use crate::run::progress::Progress;

const LOOK_EVERY: Duration = Duration::from_millis(250);
const TELL_EVERY: Duration = Duration::from_secs(5);

pub(super) struct SlowStart<'a> {
    progress: &'a Progress,
    /// The limit counts processor time, so that a busy machine does not end a run that an idle one completes.
    limit: Duration,
    remedy: &'static str,
    spent_before: Duration,
    looked: Instant,
    told: Instant,
}

/// The processor time of the whole run, which has a `/proc` of its own.
fn spent() -> Duration {
    procfs::processes()
        .into_iter()
        .filter_map(procfs::processor_time_with_children)
        .sum()
}

impl<'a> SlowStart<'a> {
    pub(super) fn new(progress: &'a Progress, plan: &Plan) -> SlowStart<'a> {
        let facts = plan.target.facts();
        let (limit, remedy) = match facts.definition {
            Some(_) => (facts.start_limit, "raise `start_limit` under [cluster]"),
            // The user can't raise this one, so it must do for a large cluster too.
            None => (
                facts.start_limit.saturating_mul(plan.nodes.len() as u32),
                "use fewer nodes",
            ),
        };
        SlowStart {
            progress,
            limit,
            remedy,
            spent_before: spent(),
            looked: Instant::now(),
            told: Instant::now(),
        }
    }

    /// Call it often, with the virtual time that the start has taken. It fails once the limit is passed.
    pub(super) fn look(&mut self, passed: Duration) -> Result<(), String> {
        if self.looked.elapsed() < LOOK_EVERY {
            return Ok(());
        }
        self.looked = Instant::now();
        let spent = spent().saturating_sub(self.spent_before);
        let state = format!(
            "{:.0} s of the processor and {:.3} s of virtual time",
            spent.as_secs_f64(),
            passed.as_secs_f64()
        );
        if spent > self.limit {
            return Err(format!(
                "the nodes were still starting after {state}, and the limit is {}. In virtual time all nodes share one processor: \
                 {}, or test without --virtual-time",
                humantime::format_duration(self.limit),
                self.remedy
            ));
        }
        if self.told.elapsed() >= TELL_EVERY {
            self.told = self.looked;
            self.progress.for_now(&format!("still starting, after {state}"));
        }
        Ok(())
    }
}
