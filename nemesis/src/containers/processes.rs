//! In an agent: pauses and ends the processes of the container whose PID namespace it has joined.
//!
//! From within a namespace, SIGSTOP and SIGKILL do nothing to its first process. A tracer can stop and kill it (ptrace(2)), and what
//! it has stopped runs again when the tracing thread ends.

use std::collections::BTreeSet;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use parking_lot::Mutex;
use partita_kernel::ptrace::{Options, Tracee};
use serde::{Deserialize, Serialize};

use crate::channel::{Channel, Topic};
use crate::node::poll;
use crate::procfs;

const FIRST: Tracee = Tracee(1);
/// The number of the machine's own PID namespace (`PROC_PID_INIT_INO`).
const HOST_NAMESPACE: u64 = 0xefff_fffc;
/// How long threads may take to stop, or the last tracer to let go of them.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Each is answered with how many threads are stopped, and how many there are.
#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Count,
    Pause,
    Resume,
    Terminate,
    Kill,
}

/// The tracing thread, which ends when its sender is dropped.
type Tracer = (mpsc::Sender<()>, JoinHandle<()>);

pub(crate) fn serve(controller: &Arc<Channel>) -> Result<(), String> {
    let own = std::process::id().cast_signed();
    if procfs::pid_namespace(own) == Some(HOST_NAMESPACE) {
        return Err("it is in the machine's PID namespace".into());
    }
    if procfs::sharing_mounts(1).is_empty() || !processes().contains(&1) {
        return Err("it can't see the container's processes; that needs SYS_PTRACE, and a runtime that shares PID namespaces".into());
    }
    let tracer = Mutex::new(None::<Tracer>);
    controller.serve(Topic::Process, move |request| {
        let mut tracer = tracer.lock();
        if matches!(request, Request::Resume | Request::Kill)
            && let Some((release, thread)) = tracer.take()
        {
            drop(release);
            let _ = thread.join();
        }
        match request {
            Request::Pause if tracer.is_none() => *tracer = Some(pause()?),
            Request::Terminate => kill(FIRST.pid(), Signal::SIGTERM).map_err(|error| error.to_string())?,
            // The kernel then ends the whole namespace, with this agent.
            Request::Kill => {
                let seize = || poll(TIMEOUT, || FIRST.seize(Options::PTRACE_O_EXITKILL).is_ok());
                if !std::thread::spawn(seize).join().unwrap_or(false) {
                    return Err("can't trace it".into());
                }
            }
            _ => {}
        }
        Ok(count())
    });
    Ok(())
}

/// All in the namespace but those of our own container.
fn processes() -> Vec<i32> {
    let own = procfs::sharing_mounts(std::process::id().cast_signed());
    procfs::processes()
        .into_iter()
        .filter(|pid| !own.contains(pid))
        .collect()
}

fn count() -> (usize, usize) {
    let threads = processes().into_iter().flat_map(procfs::thread_stats);
    let states = Vec::from_iter(
        threads
            .filter(|stat| !stat.has_ended())
            .map(procfs::Stat::is_stopped),
    );
    (
        states.iter().filter(|&&is_stopped| is_stopped).count(),
        states.len(),
    )
}

fn pause() -> Result<Tracer, String> {
    let ((release, released), (done, stopped)) = (mpsc::channel(), mpsc::channel());
    let thread = std::thread::spawn(move || {
        let (mut seized, mut error) = (BTreeSet::new(), Errno::ESRCH);
        // A thread that still runs may start another.
        poll(TIMEOUT, || {
            for thread in processes().into_iter().flat_map(procfs::threads).map(Tracee) {
                if !seized.contains(&thread) {
                    match thread.seize(Options::empty()).and_then(|()| thread.interrupt()) {
                        Ok(()) => drop(seized.insert(thread)),
                        Err(refused) => error = refused,
                    }
                }
            }
            matches!(count(), (stopped, all) if stopped == all)
        });
        let _ = done.send(if seized.is_empty() { Err(error) } else { Ok(()) });
        let _ = released.recv();
    });
    let stopped = stopped.recv().unwrap_or(Err(Errno::EIO));
    stopped
        .map(|()| (release, thread))
        .map_err(|error| format!("can't trace it: {error}"))
}
