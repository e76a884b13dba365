//! A container as a node: it can be paused, ended and restarted, and has a log. It refuses all other requests.
//!
//! Engines don't always tell a pid, so the number of its start within the run stands for one.

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::net::IpAddr;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::processes::Request as Signal;
use super::{Access, Addresses, Assignment, Container, Status};
use crate::channel::{self, Agent, Launcher, Topic};
use crate::fault_evidence::FaultEvidence;
use crate::namespaces::NetnsThread;
use crate::network::container_filter::ContainerFilters;
use crate::node::{self, Exit, Node, OsError, ProcessState, Request, Response};

/// Kubernetes waits for up to five minutes before it restarts a container.
const RESTART_TIMEOUT: Duration = Duration::from_secs(360);
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
/// How long after an agent its engine may notice that a container has ended.
const ENGINE_LAG: Duration = Duration::from_secs(5);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(crate) struct ContainerNode {
    name: String,
    index: usize,
    container: Container,
    agent_image: String,
    traces: bool,
    filters: Arc<ContainerFilters>,
    log: PathBuf,
    /// The parent of the processes that follow the log, which end with it.
    thread: NetnsThread,
    /// Held while it is restarted.
    restarting: Mutex<()>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    process: ProcessState,
    /// The container's status as of its last start.
    status: Status,
    starts: i32,
    last_exit: Option<ProcessState>,
    /// Whether we have asked it to end since.
    is_ending: bool,
    /// The agent that ends with the container, and the one that outlives it.
    inner_agent: Option<Arc<Agent>>,
    outer_agent: Option<Arc<Agent>>,
    /// See [`Engine::end`](super::Engine::end).
    restarters: Vec<Child>,
    log_follower: Option<Child>,
    addresses: Option<Addresses>,
    disturbance: Option<String>,
    /// How it has ended, if that was not our doing.
    own_exit: Option<String>,
}

impl ContainerNode {
    /// Starts its agents, and begins to copy its log into the folder.
    pub(crate) fn attach(
        (index, name, folder): (usize, &str, &Path),
        container: &Container,
        agent_image: &str,
        access: &BTreeSet<Access>,
        filters: &Arc<ContainerFilters>,
    ) -> Result<ContainerNode, String> {
        let ends_from_within = access.contains(&Access::Restart) && container.engine.keeps_network();
        std::fs::create_dir_all(folder).map_err(|error| error.to_string())?;
        let node = ContainerNode {
            name: name.to_owned(),
            index,
            container: container.clone(),
            agent_image: agent_image.to_owned(),
            traces: access.contains(&Access::Pause) || ends_from_within,
            filters: Arc::clone(filters),
            log: folder.join("node.log"),
            thread: NetnsThread::open(name, false).map_err(|error| error.to_string())?,
            restarting: Mutex::new(()),
            state: Mutex::new(State {
                process: ProcessState::NotStarted,
                status: Status::default(),
                is_ending: false,
                inner_agent: None,
                outer_agent: None,
                restarters: Vec::new(),
                log_follower: None,
                addresses: None,
                disturbance: None,
                own_exit: None,
                starts: 0,
                last_exit: None,
            }),
        };
        if container.engine.keeps_network() {
            let agent = node.start_agent(true, false)?;
            node.state.lock().outer_agent = Some(agent);
        }
        node.join(container.engine.status()?, false)?;
        Ok(node)
    }

    fn start_agent(&self, serves_network: bool, is_inner: bool) -> Result<Arc<Agent>, String> {
        let traces = is_inner && self.traces;
        let filters = serves_network && self.filters.are_on;
        let wanted = [
            ("NET_ADMIN", filters),
            ("NET_RAW", filters),
            ("SYS_PTRACE", traces),
            ("KILL", traces),
        ];
        let capabilities = Vec::from_iter(
            wanted
                .into_iter()
                .filter_map(|(name, is_wanted)| is_wanted.then_some(name)),
        );
        let assignment = Assignment {
            node: self.index,
            port: self.container.port,
            relays: serves_network,
            filters,
            traces,
        };
        let command = self
            .container
            .engine
            .agent(&self.agent_image, &capabilities, is_inner);
        let started = command.and_then(|command| {
            Agent::start(Launcher::installed(command), Topic::Container, &assignment)
                .map_err(|error| error.to_string())
        });
        let image = &self.agent_image;
        let (agent, addresses): (_, Addresses) = started.map_err(|why| {
            format!(
                "can't start an agent from the image `{image}`: {why}\n\
             `docker build -t partita .` in Partita's repository makes the image, and --agent-image names it"
            )
        })?;
        agent.channel.start();
        if serves_network {
            let v4 = addresses.iter().filter_map(|address| match address {
                IpAddr::V4(address) => Some(*address),
                IpAddr::V6(_) => None,
            });
            self.filters.connect(self.index, &agent.channel, v4.collect())?;
            let mut state = self.state.lock();
            if *state.addresses.get_or_insert(addresses.clone()) != addresses {
                state.disturbance =
                    Some("its engine gave it another address; give the containers fixed ones".into());
            }
        }
        Ok(Arc::new(agent))
    }

    /// Reattaches to the container after a start.
    fn join(&self, status: Status, is_restart: bool) -> Result<(), String> {
        let engine = &self.container.engine;
        let serves_network = !engine.keeps_network();
        let agent = (serves_network || self.traces)
            .then(|| self.start_agent(serves_network, true))
            .transpose()?;
        let mut follow = engine.follow_log(is_restart.then_some(&status));
        let follower = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&self.log)
            .and_then(|log| {
                follow
                    .process_group(0)
                    .stdin(Stdio::null())
                    .stdout(log.try_clone()?)
                    .stderr(log);
                self.thread.run(move || node::tied_to_thread(follow).spawn())
            });
        let follower = follower.map_err(|error| format!("can't follow its log: {error}"))?;
        let mut state = self.state.lock();
        end(state.log_follower.replace(follower));
        if let Some(stall) = state.inner_agent.as_ref().and_then(|agent| agent.channel.stall()) {
            state.disturbance = Some(stall);
        }
        (state.status, state.inner_agent, state.is_ending) = (status, agent, false);
        state.starts += 1;
        state.process = ProcessState::Running { pid: state.starts };
        Ok(())
    }

    fn signal(&self, signal: &Signal) -> Result<(usize, usize), String> {
        let agent = self.state.lock().inner_agent.clone().ok_or("it has no agent")?;
        agent.channel.call(Topic::Process, signal)
    }

    /// Pauses or resumes it. `None` if it is not in the other state.
    fn set_paused(&self, is_paused: bool) -> Option<i32> {
        let mut state = self.state.lock();
        let pid = state.starts;
        let (running, paused) = (ProcessState::Running { pid }, ProcessState::Paused { pid });
        let (from, to, signal) = if is_paused {
            (running, paused, Signal::Pause)
        } else {
            (paused, running, Signal::Resume)
        };
        (state.process == from).then(|| state.process = to)?;
        drop(state);
        // The probe shows whether it took effect.
        if let Err(why) = self.signal(&signal) {
            tracing::warn!("{}: {why}", self.name);
        }
        Some(pid)
    }

    fn probe_pause(&self, is_stopped: bool) -> FaultEvidence {
        let (name, how) = (
            &self.name,
            if is_stopped {
                "stopped by a tracer"
            } else {
                "not stopped"
            },
        );
        let mut evidence = FaultEvidence::default();
        node::poll(PROBE_TIMEOUT, || {
            evidence = match self.signal(&Signal::Count) {
                Ok((stopped, all @ 1..)) => {
                    let matching = if is_stopped { stopped } else { all - stopped };
                    FaultEvidence::new(
                        matching == all,
                        format!("{matching} of {all} threads of {name} are {how}"),
                    )
                }
                _ => FaultEvidence::new(!is_stopped, format!("{name} is gone")),
            };
            evidence.is_certain()
        });
        evidence
    }

    fn end(&self, is_graceful: bool) -> Option<i32> {
        let mut state = self.state.lock();
        let (pid, engine) = (state.process.pid()?, &self.container.engine);
        let was_ending = std::mem::replace(&mut state.is_ending, true);
        let asked = if engine.keeps_network() {
            let agent = state.inner_agent.clone();
            drop(state);
            let asked = self.signal(if is_graceful {
                &Signal::Terminate
            } else {
                &Signal::Kill
            });
            state = self.state.lock();
            // The agent may end before it has answered.
            asked.map(drop).or_else(|why| {
                agent
                    .filter(|agent| !agent.channel.is_open())
                    .map(drop)
                    .ok_or(why)
            })
        } else {
            engine
                .end(Some(is_graceful))
                .map(|janitor| state.restarters.push(janitor))
        };
        if let Err(why) = asked {
            tracing::warn!("{}: {why}", self.name);
            state.is_ending = was_ending;
        }
        Some(pid)
    }

    /// Polls the engine until the condition holds.
    fn wait_for(&self, timeout: Duration, is_so: impl Fn(&Status) -> bool) -> Result<Status, String> {
        let began = Instant::now();
        loop {
            match self.container.engine.status() {
                Ok(status) if is_so(&status) => return Ok(status),
                asked if began.elapsed() >= timeout => {
                    return asked.and(Err(format!(
                        "its engine did not report that within {} s",
                        timeout.as_secs()
                    )));
                }
                _ => std::thread::sleep(POLL),
            }
        }
    }

    fn wait_for_exit(&self, pid: i32, timeout: Duration) -> Option<ProcessState> {
        let state = self.state.lock();
        if state.process.pid() != Some(pid) {
            return state.last_exit;
        }
        let start = state.status.start.clone();
        drop(state);
        let status = self
            .wait_for(timeout, |status| !status.is_running || status.start != start)
            .ok()?;
        let mut state = self.state.lock();
        if state.process.pid() == Some(pid) {
            state.process = ProcessState::Killed(Exit::of_code(status.exit_code.unwrap_or(0)));
            state.last_exit = Some(state.process);
        }
        state.last_exit
    }

    fn restart(&self) -> Result<Option<i32>, String> {
        let _restarting = self.restarting.lock();
        let mut state = self.state.lock();
        if !state.process.has_ended() {
            return Ok(None);
        }
        let (engine, before) = (&self.container.engine, state.status.start.clone());
        let mut restarters = std::mem::take(&mut state.restarters);
        drop(state);
        if restarters.is_empty() && !engine.keeps_network() {
            // An earlier start has failed.
            restarters.push(engine.end(None)?);
        }
        release(restarters);
        let timeout = if engine.keeps_network() {
            RESTART_TIMEOUT
        } else {
            EXIT_TIMEOUT
        };
        let joined = self
            .wait_for(timeout, |status| status.is_running && status.start != before)
            .and_then(|status| self.join(status, true));
        joined.map(|()| self.state.lock().process.pid()).map_err(|why| {
            let crashed = self.wait_for(ENGINE_LAG, |status| !status.is_running && status.start != before);
            crashed.map_or(why, |status| own_exit(status.exit_code))
        })
    }

    fn heal_all(&self) -> (Vec<String>, Option<OsError>) {
        let done = Vec::from_iter(self.set_paused(false).map(|_| format!("resumed {}", self.name)));
        let state = self.state.lock();
        let ending = state.process.pid().filter(|_| state.is_ending);
        drop(state);
        let is_late = ending.is_some_and(|pid| self.wait_for_exit(pid, EXIT_TIMEOUT).is_none());
        (
            done,
            is_late.then(|| OsError::Other("it was asked to end, and still runs".into())),
        )
    }

    /// Asks the engine whether it has ended without us. An agent that outlives it does not show that.
    fn look_for_own_exit(&self, patience: Duration) {
        let state = self.state.lock();
        if state.is_ending || state.own_exit.is_some() {
            return;
        }
        let before = state.status.clone();
        drop(state);
        let Ok(now) = self.wait_for(patience, |now| !now.is_running || now.start != before.start) else {
            return;
        };
        let code = self.container.engine.exit_code(&before, &now);
        let mut state = self.state.lock();
        // A fault may have ended it meanwhile.
        if !state.is_ending && state.status.start == before.start {
            state.own_exit = Some(own_exit(code));
        }
    }

    fn leftovers(&self) -> Vec<String> {
        let process = self.state.lock().process;
        let stopped = self
            .traces
            .then(|| self.probe_pause(false))
            .filter(|probe| !probe.is_certain());
        let down = process
            .pid()
            .is_none()
            .then(|| format!("{} does not run: its process is {process}", self.name));
        down.into_iter()
            .chain(stopped.map(|probe| probe.to_string()))
            .collect()
    }
}

fn own_exit(code: Option<i32>) -> String {
    let code = code.map_or("an unknown exit code".into(), |code| code.to_string());
    format!("the container ended with {code}, and not because of Partita; see its log")
}

/// Makes them start the container, and waits for that. One that takes too long goes on alone.
fn release(restarters: Vec<Child>) {
    for mut janitor in restarters {
        drop(janitor.stdin.take());
        node::poll(2 * EXIT_TIMEOUT, || !matches!(janitor.try_wait(), Ok(None)));
    }
}

fn end(child: Option<Child>) {
    let _ = child.map(|mut child| child.kill().and_then(|()| child.wait()));
}

impl Node for ContainerNode {
    fn word_for_pid(&self) -> &'static str {
        "start"
    }

    fn handle(&self, request: Request) -> Result<Response, String> {
        let may_block = |request| {
            Ok(match request {
                Request::pause {} => Response::pause(self.set_paused(true)),
                Request::resume {} => Response::resume(self.set_paused(false)),
                Request::probe_pause { stopped, .. } => Response::probe_pause(self.probe_pause(stopped)),
                Request::kill {} => Response::kill(self.end(false)),
                Request::terminate {} => Response::terminate(self.end(true)),
                Request::wait_for_exit { pid, timeout } => {
                    Response::wait_for_exit(self.wait_for_exit(pid, timeout))
                }
                Request::restart {} => Response::restart(self.restart().map_err(OsError::Other)),
                Request::heal_all {} => Response::heal_all(self.heal_all()),
                Request::leftovers {} => Response::leftovers(self.leftovers()),
                Request::log_tail { lines } => {
                    Response::log_tail(node::tail(&self.log, lines).unwrap_or_default())
                }
                Request::read_log { from } => Response::read_log(node::read_from(&self.log, from).ok()),
                _ => return Err("that is not possible with a container".to_owned()),
            })
        };
        match request {
            Request::state {} => Ok(Response::state(self.state.lock().process)),
            request => channel::blocking(|| may_block(request)),
        }
    }

    fn is_ours(&self) -> bool {
        false
    }

    fn why_lost(&self) -> Option<String> {
        let agents = self.state.lock().agents();
        let why = agents.iter().find_map(|agent| agent.why_lost());
        why.as_ref().inspect(|_| self.look_for_own_exit(ENGINE_LAG));
        let exit = self.state.lock().own_exit.clone();
        Some(format!("in {}: {}", self.container.name, exit.or(why)?))
    }

    fn disturbance(&self) -> Option<String> {
        let state = self.state.lock();
        let stall = state.agents().iter().find_map(|agent| agent.channel.stall());
        state.disturbance.clone().or(stall)
    }

    fn dismiss(&self) {
        self.look_for_own_exit(Duration::ZERO);
        let mut state = self.state.lock();
        let (agents, restarters, follower) = (
            state.agents(),
            std::mem::take(&mut state.restarters),
            state.log_follower.take(),
        );
        drop(state);
        agents.iter().for_each(|agent| agent.dismiss());
        release(restarters);
        end(follower);
    }
}

impl State {
    /// The agents that should be running.
    fn agents(&self) -> Vec<Arc<Agent>> {
        let inner = self.inner_agent.iter().filter(|_| !self.is_ending);
        inner.chain(&self.outer_agent).cloned().collect()
    }
}
