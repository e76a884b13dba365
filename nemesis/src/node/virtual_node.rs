//! A node that runs in [virtual time](partita_virtual_time). It serves the requests for its process, its clocks and its log.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::mount::{MsFlags, mount};
use nix::sys::signal::Signal;
use parking_lot::Mutex;
use partita_target::LOG_TIMES;
use partita_virtual_time::{Launch, Supervisor};

use super::local::{LAST_LINES, describe_offset, last_words};
use super::process_spec::Exits;
use super::{
    CommandSpec, Exit, Node, OsError, Pipes, ProcessState, Request, Response, UnexpectedExit, read_from, tail,
};
use crate::clock::ClockKind;
use crate::fault_evidence::Evidence;

#[derive(Debug)]
pub(crate) struct VirtualNode {
    pub(crate) index: usize,
    pub(crate) name: String,
    pub(crate) folder: PathBuf,
    /// Where it sees its directory. The true path differs from run to run.
    pub(crate) seen_at: Option<PathBuf>,
    pub(crate) supervisor: Arc<Mutex<Supervisor>>,
    pub(crate) pipes: Pipes,
    pub(crate) past: Mutex<Past>,
}

/// What is known of a node beyond its present life.
#[derive(Debug, Default)]
pub(crate) struct Past {
    spec: Option<CommandSpec>,
    /// How its last life has ended.
    end: Option<ProcessState>,
    exits: Exits,
}

impl Node for VirtualNode {
    fn handle(&self, request: Request) -> Result<Response, String> {
        let (name, index, log) = (&self.name, self.index, || self.folder.join("node.log"));
        Ok(match request {
            Request::start { spec } => Response::start(self.start(spec).map_err(OsError::from)),
            Request::restart {} => {
                let spec = self.past.lock().spec.clone();
                Response::restart(spec.map_or(Ok(None), |spec| Ok(self.start(spec)?)))
            }
            Request::command {} => Response::command(self.past.lock().spec.clone()),
            Request::fetch_files {} => Response::fetch_files(Ok(())),
            Request::state {} => Response::state(self.state()),
            Request::kill {} => Response::kill(self.kill()),
            Request::wait_for_exit { pid, .. } => {
                Response::wait_for_exit(Some(self.state()).filter(|state| state.pid() != Some(pid)))
            }
            Request::pause {} => Response::pause(self.set_paused(true)),
            Request::resume {} => Response::resume(self.set_paused(false)),
            Request::probe_pause { pid, stopped } => {
                let state = self.state();
                let is_so = (state == ProcessState::Paused { pid }) == stopped;
                Response::probe_pause(Evidence::new(is_so, format!("{name} (pid {pid}) is {state}")))
            }
            Request::exits {} => {
                self.state();
                Response::exits(self.past.lock().exits.clone())
            }
            Request::log_tail { lines } => Response::log_tail(tail(&log(), lines).unwrap_or_default()),
            Request::read_log { from } => Response::read_log(read_from(&log(), from).ok()),
            Request::prepare_clock { .. } => Response::prepare_clock(Ok(Some("virtual time".to_owned()))),
            Request::changeable_clocks {} => Response::changeable_clocks(Ok(ClockKind::ALL.to_vec())),
            Request::change_clocks { fault, changes } => {
                self.supervisor.lock().change_clocks(index, fault, &changes);
                Response::change_clocks(Evidence::new(
                    true,
                    format!("{name} reads its clocks from Partita"),
                ))
            }
            Request::restore_clocks { fault, kinds } => {
                let ahead = self.supervisor.lock().restore_clocks(index, fault);
                let changed = ClockKind::ALL
                    .into_iter()
                    .zip(ahead)
                    .filter(|(kind, _)| kinds.contains(kind));
                let had = |(kind, ahead)| {
                    Evidence::new(true, format!("{name} had its {}", describe_offset(kind, ahead)))
                };
                Response::restore_clocks(changed.map(had).collect())
            }
            Request::heal_all {} => {
                let restored = self.supervisor.lock().restore_all_clocks(index);
                let restored = restored.then(|| format!("restored the clocks of {name}"));
                let resumed = self.set_paused(false).map(|_| format!("resumed {name}"));
                Response::heal_all((restored.into_iter().chain(resumed).collect(), None))
            }
            Request::leftovers {} => Response::leftovers(match self.state() {
                ProcessState::Running { .. } => Vec::new(),
                state => vec![format!("{name} does not run: its process is {state}")],
            }),
            _ => return Err("that is not possible in virtual time".into()),
        })
    }
}

impl VirtualNode {
    fn start(&self, spec: CommandSpec) -> io::Result<Option<i32>> {
        if self.state().pid().is_some() {
            return Ok(None);
        }
        let directory = spec.directory.as_deref().unwrap_or(&self.folder);
        fs::create_dir_all(directory)?;
        let launch = Launch {
            program: spec.program.clone(),
            arguments: spec.args.clone(),
            directory: self.as_seen(directory)?,
            log: OpenOptions::new()
                .create(true)
                .append(true)
                .open(self.folder.join("node.log"))?,
        };
        self.past.lock().spec = Some(spec);
        let started = self
            .supervisor
            .lock()
            .start(self.index, &launch, &self.folder.join(LOG_TIMES));
        let (pid, input, output) = started?;
        (self.pipes.0)(input, output);
        Ok(Some(pid))
    }

    fn as_seen(&self, directory: &Path) -> io::Result<PathBuf> {
        let Some(seen_at) = &self.seen_at else {
            return Ok(directory.to_owned());
        };
        if !seen_at.exists() {
            fs::create_dir(seen_at)?;
            mount(
                Some(directory),
                seen_at,
                None::<&str>,
                MsFlags::MS_BIND,
                None::<&str>,
            )?;
        }
        Ok(seen_at.clone())
    }

    /// Also records an exit. The cluster asks in the moment in which that happens.
    fn state(&self) -> ProcessState {
        let (mut supervisor, mut past) = (self.supervisor.lock(), self.past.lock());
        if let Some((pid, status)) = supervisor.take_exit(self.index) {
            past.end = Some(ProcessState::Exited(Exit(status)));
            past.exits.unexpected.push(UnexpectedExit {
                node: self.name.clone(),
                pid,
                exit: Exit(status),
                is_other: false,
                at: tokio::time::Instant::now().into_std(),
                last_words: last_words(&self.folder.join("node.log"), LAST_LINES).unwrap_or_default(),
            });
        }
        match supervisor.pid(self.index) {
            Some(pid) if supervisor.is_paused(self.index) => ProcessState::Paused { pid },
            Some(pid) => ProcessState::Running { pid },
            None => past.end.unwrap_or(ProcessState::NotStarted),
        }
    }

    fn kill(&self) -> Option<i32> {
        let pid = self.state().pid()?;
        self.supervisor.lock().kill(self.index);
        self.past.lock().end = Some(ProcessState::Killed(Exit(Signal::SIGKILL as i32)));
        Some(pid)
    }

    /// Returns the pid if that changes anything.
    fn set_paused(&self, is_paused: bool) -> Option<i32> {
        let mut supervisor = self.supervisor.lock();
        let pid = supervisor
            .pid(self.index)
            .filter(|_| supervisor.is_paused(self.index) != is_paused)?;
        supervisor.set_paused(self.index, is_paused);
        Some(pid)
    }
}
