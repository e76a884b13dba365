//! How the threads and processes of a node begin and end.

use std::collections::BTreeMap;
use std::io;

use nix::libc;
use partita_kernel::procfs;
use partita_kernel::ptrace::{Stop, Tracee};

use super::launch::launch;
use super::open_file::FileChanges;
use super::scheduler::EXECS;
use super::state::{Busy, FIRST_COMPUTED, Process, Thread, Traced, next_stop};
use super::waits::{Awaited, Progress, Wait};
use super::{clock_page, file_times, machine_calls, system_calls};
use crate::choices::Choices;
use crate::{Launch, Pipes, Time};

impl Traced {
    pub(crate) fn start(
        how: &Launch,
        is_server: bool,
        choices: Choices,
        now: Time,
    ) -> io::Result<(Traced, Option<Pipes>)> {
        let mut calls = [system_calls::OF_ALL_NODES, machine_calls::OF_ALL_NODES, EXECS].concat();
        if is_server {
            calls.extend(
                [
                    system_calls::OF_SERVERS,
                    machine_calls::OF_SERVERS,
                    file_times::WATCHED,
                ]
                .concat(),
            );
        }
        calls.sort_unstable();
        calls.dedup();
        let (first, pipes) = launch(how, &calls)?;
        let output = pipes.as_ref().map(|(_, output)| rustix::fs::fstat(output));
        let mut node = Traced {
            first_process: first.0,
            now,
            choices,
            threads: Vec::new(),
            started_threads: 0,
            processes: BTreeMap::new(),
            timers: BTreeMap::new(),
            signal_files: BTreeMap::new(),
            file_changes: FileChanges::default(),
            output: output.transpose()?.map(|status| status.st_ino),
            messages: 0,
            random_requests: BTreeMap::new(),
            may_have_killed: false,
            in_disk: None,
            catch: None,
            exit: None,
            busy: Busy::default(),
            vain_probes: 0,
            has_written: false,
            refused: BTreeMap::new(),
        };
        node.add_thread(first, first.0, now + choices.start_delay())?;
        node.processes.insert(first.0, Process::new(first.0, 0, 0)?);
        node.prepare_program(first)?;
        Ok((node, pipes))
    }

    /// Whether waiting for this child, or for any if it is not positive, returns at once.
    pub(super) fn can_collect(&self, parent: i32, child: i32) -> bool {
        let is_meant = |pid: i32| child <= 0 || pid == child;
        let mut ended = self
            .processes
            .get(&parent)
            .into_iter()
            .flat_map(|it| &it.ended_children);
        ended.any(|&pid| is_meant(pid) && procfs::exists(pid))
            || !self
                .processes
                .iter()
                .any(|(&pid, it)| it.parent == parent && is_meant(pid))
    }

    pub(super) fn add_thread(&mut self, tracee: Tracee, process: i32, from: Time) -> io::Result<()> {
        self.threads.push(Thread {
            tracee,
            process,
            number: self.started_threads,
            wait: Some(Wait::on(Awaited::Turn(None), Some(from))),
            registers: tracee.registers()?,
            idle: 0,
            spins: 0,
            is_signalled: true,
            is_call_admitted: false,
            progress: Progress::default(),
            set_back: None,
            after: None,
            touch: None,
            computed: FIRST_COMPUTED,
        });
        self.started_threads += 1;
        Ok(())
    }

    /// Adds the thread that the one at this position has started. `has_stopped` says whether a wait has reported the new thread's first
    /// stop already. Both then wait for their turn, so the seed decides which goes on first.
    pub(super) fn has_cloned(&mut self, at: usize, event: Stop, has_stopped: bool) -> io::Result<()> {
        let (child, parent) = (self.threads[at].tracee.started()?, self.threads[at].process);
        if !has_stopped {
            next_stop(Some(child));
        }
        let is_thread = procfs::has_thread(parent, child.0);
        self.add_thread(child, if is_thread { parent } else { child.0 }, self.now)?;
        if !is_thread {
            let page = self.processes.get(&parent).map_or(0, |parent| parent.clock_page);
            let mut process = Process::new(child.0, parent, page)?;
            process.descriptors = self
                .processes
                .get(&parent)
                .map(|it| it.descriptors.clone())
                .unwrap_or_default();
            self.processes.insert(child.0, process);
        }
        self.threads[at].wait = Some(match event {
            Stop::Vforked => Wait::on(Awaited::Vfork(child.0), None),
            _ => Wait::turn(None),
        });
        Ok(())
    }

    /// Prepares the program that a process has just started.
    pub(super) fn prepare_program(&mut self, tracee: Tracee) -> io::Result<()> {
        for wait in self.threads.iter_mut().filter_map(|thread| thread.wait.as_mut()) {
            if matches!(wait.on, Awaited::Vfork(child) if child == tracee.0) {
                *wait = Wait::turn(None);
            }
        }
        self.forget_descriptors(tracee.0);
        let page = clock_page::prepare(tracee, &self.random_bytes(16))?;
        if let Some(process) = self.processes.get_mut(&tracee.0) {
            (process.clock_page, process.clock_set) = (page, None);
            process.make_room_for_log();
        }
        Ok(())
    }

    /// The running thread has ended: alone, or with its whole process.
    pub(super) fn has_ended(&mut self, tracee: Tracee, status: i32, is_alone: bool) {
        let Some(process) = self.position(tracee).map(|at| self.threads[at].process) else {
            return;
        };
        self.forget(tracee, status);
        if is_alone {
            // The kernel has cleared the futex on which others wait for this thread's end. They wait with us, so it could not wake them.
            self.wake_changed(|of| of == process);
        } else {
            self.collect(process);
        }
    }

    /// Waits until the processes are gone that the node itself has killed, so that its next step does not depend on how fast they die.
    pub(super) fn collect_killed(&mut self) {
        if self.may_have_killed && self.processes.len() > 1 {
            let is_killed = |pid: &i32| {
                procfs::signals(*pid).is_some_and(|signals| signals.pending & 1 << (libc::SIGKILL - 1) != 0)
            };
            for process in Vec::from_iter(self.processes.keys().copied().filter(is_killed)) {
                self.collect(process);
            }
        }
    }

    /// Waits until a process that is dying is gone.
    fn collect(&mut self, process: i32) {
        // If it was killed from outside, the wait for another node may have taken its end.
        if !procfs::exists(process) {
            self.threads.retain(|thread| thread.process != process);
            self.forget(Tracee(process), libc::SIGKILL);
        }
        while self.processes.contains_key(&process)
            && let Some((tracee, event)) = next_stop(None)
        {
            if let Stop::Ended(status) = event {
                self.forget(tracee, status);
            }
        }
    }

    /// Removes a thread that has ended. The kernel reports the first thread of a process last, so the process is removed with it.
    pub(super) fn forget(&mut self, tracee: Tracee, status: i32) {
        self.threads.retain(|thread| thread.tracee != tracee);
        let Some(process) = self.processes.remove(&tracee.0) else {
            return;
        };
        self.forget_descriptors(tracee.0);
        self.timers.retain(|(of, _), _| *of != tracee.0);
        self.signal_files.retain(|_, file| file.process != tracee.0);
        if let Some(parent) = self.processes.get_mut(&process.parent) {
            parent.ended_children.retain(|&child| procfs::exists(child));
            parent.ended_children.push(tracee.0);
        }
        self.expect_signals(|thread| thread.process == process.parent);
        if tracee.0 == self.first_process {
            self.exit = Some(status);
        }
    }
}
