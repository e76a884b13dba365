//! The kind of a run: what makes its [`Load`], and what makes its time, the [`Clock`]. The two combine freely, but for what
//! [`check`] refuses.

use std::time::Duration;

use anyhow::bail;
use partita_nemesis::crash_points::CrashPoints;
use partita_nemesis::fault::Fault;
use partita_nemesis::sandbox::{NetworkChoice, NetworkKind, SandboxOptions};
use partita_targets::Target;
use partita_workloads::Workload;
use partita_workloads::ordered_map::has_test_cases;

use super::{Placement, Plan, RunRequest, failpoints};
use crate::registry::name_lookup::is_sql;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Load {
    /// Clients work at a rate, while faults follow a schedule.
    Clients,
    /// One client takes an empty store through some steps, again and again. Faults are steps too, so there is no schedule.
    TestCases,
    /// Sessions interleave a few SQL transactions, again and again. A crash may end such a test case.
    Sql,
}

impl Load {
    pub(super) fn of(workload: &dyn Workload) -> Load {
        if has_test_cases(workload) {
            Load::TestCases
        } else if is_sql(workload.name()) {
            Load::Sql
        } else {
            Load::Clients
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    Real,
    /// Virtual time for Maelstrom's nodes: the controller's runtime has a paused clock, and runs the nodes.
    Paused,
    /// Virtual time for servers: a supervisor runs them, and the controller too.
    Supervised,
}

impl Clock {
    pub(super) fn of(request: &RunRequest, target: &dyn Target) -> Clock {
        match (request.virtual_time, target.facts().relays_messages) {
            (false, _) => Clock::Real,
            (true, true) => Clock::Paused,
            (true, false) => Clock::Supervised,
        }
    }

    /// Why a fault is not possible on this clock, if it isn't.
    pub(super) fn why_not(self, fault: &dyn Fault) -> Option<&'static str> {
        match self {
            Clock::Paused if !fault.facts().in_virtual_time => {
                Some("virtual time has only faults of the network, kills, pauses and changes of clocks")
            }
            Clock::Supervised if fault.facts().needs_real_time => {
                Some("it acts in real time, and so has no place in virtual time")
            }
            _ => None,
        }
    }

    /// Whether the clock itself brings a fault about, whatever the machine and its network allow.
    pub(super) fn injects(self, fault: &dyn Fault) -> bool {
        self != Clock::Real && !fault.facts().needs_disks
    }

    /// How many seconds of real time a second of load may take.
    pub(crate) fn slowdown(self) -> u32 {
        match self {
            Clock::Real | Clock::Paused => 2,
            // All servers share one processor, and stop at their system calls.
            Clock::Supervised => 30,
        }
    }

    /// What the start of a process costs beyond the time that passes on this clock. Test cases consist mostly of starts, so they count it
    /// against their time limit.
    pub(crate) fn hidden_start(self) -> Duration {
        match self {
            Clock::Real => Duration::ZERO,
            Clock::Paused | Clock::Supervised => Duration::from_millis(50),
        }
    }

    /// How long it is worth waiting for work that stands still even without a fault, in tenths of the recovery limit.
    pub(crate) fn idle_tenths(self) -> u32 {
        match self {
            Clock::Real => 23,
            // Waiting costs less, but idle programs still poll: a queue takes about a second of the processor for five of waiting.
            Clock::Paused | Clock::Supervised => 103,
        }
    }
}

/// Refuses a load and a clock that make no sense together, or with these nodes.
pub(super) fn check(
    load: Load,
    clock: Clock,
    target: &dyn Target,
    placement: &Placement,
    nodes: usize,
) -> anyhow::Result<()> {
    match (load, clock) {
        (Load::TestCases, Clock::Paused) => bail!(
            "a test case reopens a store on its disk, and Maelstrom's protocol has no such store: choose another workload"
        ),
        (Load::TestCases, _) if nodes != 1 || !placement.is_local() => bail!(
            "workload `short-lives` needs a single node on this machine, since it deletes the node's data after each test case: give \
             --nodes 1, and no --hosts or --attach"
        ),
        (_, Clock::Real) => Ok(()),
        (Load::Sql, _) => {
            bail!("workload `sql` chooses the order of its statements itself: leave out --virtual-time")
        }
        _ if !placement.is_local() => bail!(
            "--virtual-time needs nodes that Partita starts on this machine, since it traces them from their start: leave it out"
        ),
        _ if target.facts().image.is_some() => bail!(
            "nodes from an image can't run in virtual time, whose tracer starts programs only in this machine's file system: leave \
             out --virtual-time, or install the program"
        ),
        _ => Ok(()),
    }
}

impl Plan {
    pub(crate) fn load(&self) -> Load {
        Load::of(self.workload)
    }

    pub(crate) fn clock(&self) -> Clock {
        Clock::of(self, self.target)
    }

    /// Whether calls may outlast the operation timeout. A control has no fault to outlast, and a message that Partita has dropped
    /// gets no answer. In virtual time, a call must not move the requests that come after it.
    pub(crate) fn awaits_late_answers(&self) -> bool {
        self.load() == Load::Clients
            && !self.is_control
            && !self.virtual_time
            && !self.target.facts().relays_messages
    }

    pub(crate) fn has_test_cases(&self) -> bool {
        self.load() == Load::TestCases
    }

    pub(crate) fn has_virtual_servers(&self) -> bool {
        self.clock() == Clock::Supervised
    }

    /// Refuses failpoints on a clock without disks. They are known only once the faults are drawn.
    pub(crate) fn check_disks_fit_clock(&self) -> anyhow::Result<()> {
        match (self.clock(), self.disk_faults().pop_first()) {
            (Clock::Paused, Some(name)) => bail!(
                "fault `{name}` is not possible in virtual time as it is planned, since Maelstrom's nodes have plain folders there: \
                 leave one of the two out"
            ),
            _ => Ok(()),
        }
    }

    /// The network to build.
    pub(crate) fn sandbox_options(&self) -> SandboxOptions {
        // Virtual time carries all traffic itself.
        if self.clock() != Clock::Real {
            return NetworkChoice::Proxy.into();
        }
        let mut faults = self.planned().map(|(fault, _)| fault).chain(self.guided_faults());
        SandboxOptions {
            network: self.network,
            prefer_switch: faults.any(|fault| !fault.facts().networks.contains(&NetworkKind::Netns)),
            tcp: self.tcp,
        }
    }

    /// Lets its search of crash points go on from what other runs have counted.
    pub(crate) fn continue_search(&mut self, earlier: CrashPoints) {
        // A real run names the calls that it has chosen afterwards. A virtual one must choose them again, from its plan alone.
        let searches = self.has_failpoints_in_test_cases() || self.faults.iter().any(failpoints::searches);
        if searches && self.clock() != Clock::Real {
            self.options.crash_points = earlier.clone();
        }
        self.crash_points = earlier;
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{asked, refused};
    use super::*;

    #[test]
    fn what_makes_no_sense_is_refused_with_its_reason() {
        for (line, why) in [
            (
                "maelstrom --virtual-time --workload short-lives",
                "has no such store",
            ),
            (
                "etcd --virtual-time --attach n1=127.0.0.1:2379",
                "traces them from their start",
            ),
        ] {
            let error = refused(line);
            assert!(error.contains(why), "{line}: {error}");
        }
        let target = asked("raft").unwrap().target;
        for clock in [Clock::Real, Clock::Supervised] {
            let fits = |nodes| check(Load::TestCases, clock, target, &Placement::Local, nodes).is_ok();
            assert!(fits(1) && !fits(3));
        }
    }
}
