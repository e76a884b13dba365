//! Runs the commands of a definition: client programs, status queries and changes.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::OnceLock;
use std::sync::mpsc;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

/// Some commands take seconds just to start.
const MIN_TIMEOUT: Duration = Duration::from_secs(5);

/// A command, ready to be run.
#[derive(Clone, Debug, Default)]
pub(super) struct CommandSpec {
    pub(super) words: Vec<String>,
    pub(super) environment: BTreeMap<String, String>,
    pub(super) folder: PathBuf,
}

impl CommandSpec {
    /// The command to run. It gets its own process group, so that its children can be killed with it.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::from(crate::server_launcher_common::process(&self.words));
        command
            .envs(&self.environment)
            .current_dir(&self.folder)
            .stdin(Stdio::null())
            .process_group(0)
            .kill_on_drop(true);
        command
    }

    /// Runs it to completion, and returns its stdout.
    ///
    /// # Errors
    /// When it can't be run, takes too long, or does not end with 0.
    pub(super) async fn run(&self, patience: Duration) -> Result<Vec<u8>, String> {
        let patience = patience.max(MIN_TIMEOUT);
        let name = self.words.join(" ");
        let mut command = self.command();
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = spawn(command).map_err(|error| format!("`{name}` can't be run: {error}"))?;
        let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
        let output = async { tokio::join!(all(stdout), all(stderr), child.wait()) };
        let Ok((stdout, stderr, status)) = tokio::time::timeout(patience, output).await else {
            kill(&mut child);
            return Err(format!("`{name}` took longer than {} ms", patience.as_millis()));
        };
        let status = status.map_err(|error| format!("`{name}`: {error}"))?;
        if status.success() {
            return Ok(stdout);
        }
        let output = [stdout, stderr].concat();
        let output = String::from_utf8_lossy(&output);
        let output = output.trim().lines().last().unwrap_or_default();
        Err(format!("`{name}` ended with {status}: {output}"))
    }
}

/// The most that is read of what a command prints.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;

async fn all(pipe: Option<impl AsyncRead + Unpin>) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        // After an error, what was read so far is kept.
        let _ = pipe.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes).await;
    }
    bytes
}

/// Kills a program with all that it has started, unless it has ended.
pub(super) fn kill(child: &mut Child) {
    if let Some(leader) = child.id() {
        let _ = killpg(Pid::from_raw(leader.cast_signed()), Signal::SIGKILL);
    }
    let _ = child.start_kill();
}

type Job = (Command, Handle, mpsc::SyncSender<io::Result<Child>>);

/// Starts a program that ends with the controller, even if that is killed.
///
/// The kernel kills it when the thread that started it ends. So it is started by a thread that lives as long as the process.
pub(super) fn spawn(mut command: Command) -> io::Result<Child> {
    static STARTER: OnceLock<mpsc::Sender<Job>> = OnceLock::new();
    let starter = STARTER.get_or_init(|| {
        let (jobs, asked) = mpsc::channel::<Job>();
        let work = move || {
            for (mut command, runtime, done) in asked {
                let _inside = runtime.enter();
                let _ = done.send(command.spawn());
            }
        };
        // If the thread can't start, the channel closes, and the caller gets an error.
        let _ = std::thread::Builder::new().name("starter".into()).spawn(work);
        jobs
    });
    partita_kernel::child::tie(command.as_std_mut());
    let (done, started) = mpsc::sync_channel(1);
    let closed = || io::Error::other("the thread that starts programs has ended");
    starter
        .send((command, Handle::current(), done))
        .map_err(|_| closed())?;
    started.recv().map_err(|_| closed())?
}
