//! What makes the time of a run. All that a run does differently on another [`Clock`] is a method of [`RunClock`].
//!
//! - [`paused`] runs Maelstrom's nodes on the clock of the controller's runtime.
//! - [`supervised`] runs servers, and their controller in a second process. [`slow_start`] limits their start.

mod paused;
mod slow_start;
pub(super) mod supervised;

use std::future::pending;
use std::path::Path;
use std::sync::{Arc, Mutex};

use anyhow::{Context, ensure};
use partita_generator::guided_faults::Change;
use partita_nemesis::Cluster;
use partita_nemesis::sandbox::Sandbox;
use tokio::runtime::Runtime;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::Instant;

use self::paused::PausedClock;
use super::observe::facts::Facts;
use super::observe::phase_timings::Timings;
use super::observe::seen::{Seen, TimeZero};
use super::progress::Progress;
use super::virtual_time::request_times::RequestTimes;
use super::watchers::online_checker::{self, OnlineChecker, Tap};
use super::{directory, lock};
use crate::plan::{Clock, Plan, RunRequest, TestCaseStep};

/// The clock of a plan, as this process has it.
pub(crate) enum RunClock {
    Real,
    Paused(PausedClock),
    /// The two sides of [`Clock::Supervised`].
    Supervisor,
    /// With the steps of the test case that went wrong, which the supervisor stores.
    Controller(Mutex<Option<Vec<TestCaseStep>>>),
}

/// The parts of a run that its clock works with.
#[derive(Clone, Copy)]
pub(crate) struct ClockContext<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) directory: &'a Path,
    pub(crate) sandbox: &'a Sandbox,
    pub(crate) progress: &'a Progress,
    pub(crate) times: &'a Timings,
    pub(crate) facts: &'a Facts,
}

impl RunClock {
    /// For the process that the user has started. `check_real` checks the mechanisms of faults, which virtual time does without.
    ///
    /// # Errors
    /// When this machine can't carry out the plan.
    pub(crate) fn new(
        plan: &Plan,
        sandbox: &Sandbox,
        check_real: fn(&Plan, &Sandbox) -> anyhow::Result<()>,
    ) -> anyhow::Result<RunClock> {
        plan.check_disks_fit_clock()?;
        match plan.clock() {
            Clock::Real => check_real(plan, sandbox).map(|()| RunClock::Real),
            Clock::Paused => PausedClock::new(plan).map(RunClock::Paused),
            Clock::Supervised => {
                ensure!(
                    sandbox.has_own_mounts(),
                    "servers need namespaces to run in virtual time, and there are none here (see `partita doctor`)"
                );
                Ok(RunClock::Supervisor)
            }
        }
    }

    /// The runtime for the phases of the run. Signals are always handled by the `usual` one.
    pub(crate) fn runtime<'a>(&'a self, usual: &'a Runtime) -> &'a Runtime {
        match self {
            RunClock::Paused(clock) => &clock.runtime,
            _ => usual,
        }
    }

    /// The network, as the summary describes it.
    pub(crate) fn network(&self, run: ClockContext<'_>) -> String {
        let why = match self {
            RunClock::Supervisor | RunClock::Controller(_) => {
                return "virtual: Partita carries TCP and UDP in virtual time".to_owned();
            }
            RunClock::Paused(_) => "Partita carries the nodes' messages in virtual time",
            RunClock::Real if run.plan.target.facts().relays_messages => {
                "Partita carries the nodes' messages, and faults act on each"
            }
            RunClock::Real => run.sandbox.why(),
        };
        format!("{}: {why}", run.sandbox.kind())
    }

    /// Brings up the `real` hosts and network, or the clock's own. `programs` are that of the nodes, and ours.
    pub(crate) async fn connect(
        &self,
        run: ClockContext<'_>,
        programs: [&Path; 2],
        real: impl Future<Output = anyhow::Result<Arc<Cluster>>>,
    ) -> anyhow::Result<Arc<Cluster>> {
        let (sandbox, nodes, seed) = (run.sandbox, &run.plan.nodes, run.plan.seed);
        Ok(match self {
            RunClock::Real => real.await?,
            RunClock::Paused(_) => {
                Cluster::in_virtual_time(sandbox, nodes, run.directory, (programs[0], seed))?
            }
            RunClock::Supervisor => Cluster::of_supervisor(sandbox, nodes, run.directory, (&programs, seed))?,
            RunClock::Controller(_) => Cluster::of_controller(sandbox, nodes, run.directory)?,
        })
    }

    /// Lets time pass while the cluster is tested. Returns `None` if that was interrupted before clients began, or was stopped as the
    /// user asked. If another process has made the test, this also says when its load began.
    pub(crate) async fn during(
        &self,
        run: ClockContext<'_>,
        cluster: &Arc<Cluster>,
        test: impl Future<Output = anyhow::Result<Option<Seen>>>,
    ) -> (anyhow::Result<Option<Seen>>, Option<TimeZero>) {
        let mut zero = None;
        let seen = match self {
            RunClock::Real | RunClock::Controller(_) => test.await,
            RunClock::Paused(clock) => {
                let seen = clock.during(cluster, run.progress, test).await;
                if let Some(relay) = cluster.relay().filter(|_| run.plan.until.is_some()) {
                    // Its logs are complete only then.
                    let _ = relay.finish();
                }
                seen
            }
            RunClock::Supervisor => {
                // The controller makes the same test.
                drop(test);
                supervised::supervise(run, cluster, &mut zero)
            }
        };
        (seen, zero)
    }

    /// Starts the online checker. Only in real time does it get a thread, whose alarm may come at any moment.
    pub(crate) fn online_checker(&self, plan: &Plan) -> anyhow::Result<(Tap, OnlineChecker)> {
        if plan.has_rewinds() {
            return Ok(online_checker::idle(
                plan.models[0],
                "a procedure may undo writes",
            ));
        }
        online_checker::start(
            plan.models[0],
            &plan.checking().options(),
            !matches!(self, RunClock::Real),
        )
        .context("can't start the online checker's thread")
    }

    /// The times at which clients begin, if they don't simply share a pace.
    pub(crate) fn request_times(&self, plan: &Plan) -> Option<RequestTimes> {
        (!matches!(self, RunClock::Real))
            .then(|| RequestTimes::new(plan.seed, plan.concurrency, plan.rate, plan.requests.as_deref()))
    }

    /// Says when the load began. A clock that follows each step of the nodes returns the guided faults, as they are drawn.
    pub(crate) fn begin_load(&self, began: Instant) -> Option<UnboundedReceiver<Change>> {
        match self {
            RunClock::Paused(clock) => Some(clock.begin_load(began)),
            _ => None,
        }
    }

    /// Does a long computation, during which virtual time must not pass, and real time must not be held up.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        match self {
            RunClock::Real => tokio::task::spawn_blocking(work).await.ok(),
            _ => Some(work()),
        }
    }

    /// Waits for news from another thread. A paused clock never hears it: it would come at another moment in each run.
    pub(crate) async fn hear(&self, news: impl Future<Output = ()>) {
        match self {
            RunClock::Paused(_) => pending().await,
            _ => news.await,
        }
    }

    /// Waits until time no longer passes for the nodes, so that their silence says nothing about them.
    pub(crate) async fn abandoned(&self) {
        match self {
            RunClock::Paused(clock) => clock.abandoned().await,
            _ => pending().await,
        }
    }

    /// Notes a fact about the real time that this process has used, if it can see that.
    pub(crate) fn note_cost(&self, facts: &Facts, name: &str, cost: String) {
        if !matches!(self, RunClock::Controller(_)) {
            facts.note(name, cost);
        }
    }

    /// Stores what was decided during the run, so that `plan.toml` repeats it.
    pub(crate) fn keep(&self, run: ClockContext<'_>, carried_out: RunRequest) -> anyhow::Result<()> {
        match self {
            RunClock::Real | RunClock::Paused(_) => {
                directory::replace_plan(run.directory, run.plan, carried_out)
            }
            // The same plan decides the same again, and any other would give another run.
            RunClock::Supervisor => Ok(()),
            RunClock::Controller(failed_test_case) => {
                *lock(failed_test_case) = carried_out.steps;
                Ok(())
            }
        }
    }

    /// The steps that a controller was to [keep](Self::keep).
    pub(crate) fn failed_test_case(&self) -> Option<Vec<TestCaseStep>> {
        match self {
            RunClock::Controller(failed_test_case) => lock(failed_test_case).clone(),
            _ => None,
        }
    }
}
