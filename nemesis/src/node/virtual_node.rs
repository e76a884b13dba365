//! A node that runs in [virtual time](partita_virtual_time): a [`LocalNode`] whose clocks, threads and connections the supervisor has.
//!
//! No request may wait here, since no time passes meanwhile. A controller asks again instead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use parking_lot::{Mutex, MutexGuard};
use partita_virtual_time::Supervisor;

use super::local::describe_offset;
use super::{LocalNode, Node, ProcessState, Request, Response, Supervised};
use crate::clock::ClockKind;
use crate::disk::{Disk, DiskSupport};
use crate::fault_evidence::FaultEvidence;
use crate::thread_stall::Stalls;

const IMPOSSIBLE: &str = "that is not possible in virtual time";

#[derive(Debug)]
pub(crate) struct VirtualNode {
    name: String,
    local: LocalNode,
    supervised: Supervised,
    /// By fault. Only the latest chooses stalls, or the latest that waits for a function.
    stalls: Mutex<BTreeMap<u64, Arc<Stalls>>>,
}

impl Node for VirtualNode {
    fn handle(&self, request: Request) -> Result<Response, String> {
        // The cluster asks in the moment in which a node has ended, so an exit is recorded with its time.
        self.local.settle();
        let response = self.serve(request);
        self.local.settle();
        response
    }
}

impl VirtualNode {
    pub(crate) fn new(name: &str, local: LocalNode, supervised: Supervised) -> VirtualNode {
        VirtualNode {
            name: name.to_owned(),
            local: local.under(supervised.clone()),
            supervised,
            stalls: Mutex::default(),
        }
    }

    fn supervisor(&self) -> MutexGuard<'_, Supervisor> {
        self.supervised.supervisor.lock()
    }

    fn serve(&self, request: Request) -> Result<Response, String> {
        let (name, index, local) = (&self.name, self.supervised.index, &self.local);
        let clock = self.supervisor().clock();
        let stalls = |fault| self.stalls.lock().get(&fault).cloned();
        Ok(match request {
            Request::catch_at_work { .. } => {
                Response::catch_at_work(clock.is_none() || self.supervisor().catch(index))
            }
            Request::wait_for_exit { pid, .. } => {
                Response::wait_for_exit(Some(local.state()).filter(|state| state.pid() != Some(pid)))
            }
            Request::probe_pause { pid, stopped } => {
                let state = local.state();
                let is_so = (state == ProcessState::Paused { pid }) == stopped;
                Response::probe_pause(FaultEvidence::new(
                    is_so,
                    format!("{name} (pid {pid}) is {state}"),
                ))
            }
            Request::reset_connections { peers } => {
                let count = self
                    .supervisor()
                    .reset_connections(index, |peer| peers.contains(&peer.into()));
                Response::reset_connections(count as u64)
            }

            Request::prepare_clock { .. } => Response::prepare_clock(Ok(Some("virtual time".to_owned()))),
            Request::changeable_clocks {} => Response::changeable_clocks(Ok(ClockKind::ALL.to_vec())),
            Request::change_clocks { fault, changes } => {
                self.supervisor().change_clocks(index, fault, &changes);
                Response::change_clocks(FaultEvidence::new(
                    true,
                    format!("{name} reads its clocks from Partita"),
                ))
            }
            Request::restore_clocks { fault, kinds } => {
                let ahead = self.supervisor().restore_clocks(index, fault);
                let changed = ClockKind::ALL
                    .into_iter()
                    .zip(ahead)
                    .filter(|(kind, _)| kinds.contains(kind));
                let had = |(kind, ahead)| {
                    FaultEvidence::new(true, format!("{name} had its {}", describe_offset(kind, ahead)))
                };
                Response::restore_clocks(changed.map(had).collect())
            }

            Request::begin_stalls { fault, options } => {
                let stalls = Stalls::in_virtual_time(options, clock.ok_or(IMPOSSIBLE)?);
                self.change_stalls(|all| all.insert(fault, Arc::new(stalls)));
                Response::begin_stalls(Ok(()))
            }
            Request::probe_stalls { fault } => {
                Response::probe_stalls(match stalls(fault).and_then(|it| it.record().first) {
                    Some(first) => FaultEvidence::new(true, format!("{name}: {first}")),
                    None => FaultEvidence::uncertain(format!(
                        "no thread of {name} was stalled yet: none made a system call"
                    )),
                })
            }
            Request::stalls_so_far { fault } => {
                Response::stalls_so_far(stalls(fault).map(|it| it.record()).unwrap_or_default())
            }
            Request::raise_stall_rate { fault } => {
                stalls(fault).inspect(|it| it.raise_rate());
                Response::raise_stall_rate(())
            }
            Request::suspend_long_stalls { fault, length } => Response::suspend_long_stalls(
                stalls(fault).map_or(Duration::ZERO, |it| it.suspend_long_stalls(length)),
            ),
            Request::end_stalls { fault } => {
                let ended = self.change_stalls(|all| all.remove(&fault));
                Response::end_stalls(ended.map(|it| it.record()).unwrap_or_default())
            }
            Request::release { fault } => {
                if stalls(fault).is_some() {
                    self.change_stalls(|all| all.remove(&fault));
                }
                Response::release(())
            }

            // The other backend answers syncs by a filter of its own, which would take them from the supervisor.
            Request::possible_disk { has_own_mounts } => Response::possible_disk(
                local
                    .possible_disk(has_own_mounts)
                    .filter(|it| *it == DiskSupport::Everything),
            ),
            Request::mount_disk { .. } => {
                let mounted = local.handle(request)?;
                if let Some(disk) = local.disk() {
                    disk.enter_virtual_time(clock.ok_or(IMPOSSIBLE)?);
                    self.supervisor().set_disk(index, Arc::<Disk>::clone(disk));
                }
                mounted
            }

            Request::heal_all {} => {
                self.change_stalls(BTreeMap::clear);
                let restored = self.supervisor().restore_all_clocks(index);
                let restored = restored.then(|| format!("restored the clocks of {name}"));
                let (done, not_gone) = local.heal_all();
                // A fault may have been cancelled after it had caught the node.
                self.supervisor().signal(index, Signal::SIGCONT, None);
                Response::heal_all((restored.into_iter().chain(done).collect(), not_gone))
            }
            Request::leftovers {} => Response::leftovers(match local.state() {
                ProcessState::Running { .. } => Vec::new(),
                state => vec![format!("{name} does not run: its process is {state}")],
            }),

            Request::thread_states {} | Request::dump_stacks { .. } if clock.is_none() => {
                return Err(IMPOSSIBLE.into());
            }
            // These would act in real time.
            Request::use_root { .. }
            | Request::output_of { .. }
            | Request::run_beside { .. }
            | Request::unsent_bytes { .. }
            | Request::is_idle_towards { .. }
            | Request::throttle_cpu { .. }
            | Request::sample_stopped {}
            | Request::freeze { .. }
            | Request::lower_limit { .. }
            | Request::kill_on_new_file { .. }
            | Request::uptime {}
            | Request::shift_uptime { .. } => return Err(IMPOSSIBLE.into()),
            request => local.handle(request)?,
        })
    }

    fn change_stalls<T>(&self, change: impl FnOnce(&mut BTreeMap<u64, Arc<Stalls>>) -> T) -> T {
        let mut all = self.stalls.lock();
        // Whichever is the latest afterwards sets its own again.
        all.values().for_each(|it| it.remove_breakpoints());
        let changed = change(&mut all);
        let latest = all
            .values()
            .max_by_key(|it| it.awaits_function())
            .map(|stalls| Arc::clone(stalls) as _);
        self.supervisor().set_stalls(self.supervised.index, latest);
        changed
    }
}
