//! The user's `docker`, `podman` or `kubectl`.

use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use nix::sys::signal::{SIGKILL, killpg};
use nix::unistd::Pid;

/// How long one command may take.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The program `docker`, `podman` or `kubectl`, with the options that keep it in one context, even if the user switches meanwhile.
#[derive(Clone, Debug)]
pub struct Cli {
    program: String,
    options: Vec<String>,
}

impl Cli {
    /// The program in this context, or in its current one.
    pub fn new(program: &str, context: Option<&str>) -> Cli {
        let context = context
            .map(str::to_owned)
            .or_else(|| Cli::current_context(program));
        let option = if program == "podman" {
            "--connection"
        } else {
            "--context"
        };
        Cli {
            program: program.into(),
            options: Vec::from_iter(context.map(|context| format!("{option}={context}"))),
        }
    }

    /// The context that the program would use. Inside a pod there is none, nor if `DOCKER_HOST` names the engine.
    pub fn current_context(program: &str) -> Option<String> {
        let question = match program {
            "kubectl" => ["config", "current-context"],
            "docker" if std::env::var_os("DOCKER_HOST").is_none() => ["context", "show"],
            _ => return None,
        };
        let plain = Cli {
            program: program.into(),
            options: Vec::new(),
        };
        let printed = plain.output(&question, "").ok()?;
        (printed.trim().lines().count() == 1).then(|| printed.trim().to_owned())
    }

    pub(super) fn is_podman(&self) -> bool {
        self.program == "podman"
    }

    /// The address of the engine, if the environment gives it.
    pub(super) fn host(&self) -> Option<String> {
        let variable = if self.is_podman() {
            "CONTAINER_HOST"
        } else {
            "DOCKER_HOST"
        };
        std::env::var(variable).ok()
    }

    /// Adds an option for all commands.
    #[must_use]
    pub fn with(mut self, option: String) -> Cli {
        self.options.push(option);
        self
    }

    /// The command with these arguments.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.options).args(arguments);
        command
    }

    /// Runs it with this input, and returns what it prints.
    ///
    /// # Errors
    /// When it fails, with what it said.
    pub fn output(&self, arguments: &[&str], input: &str) -> Result<String, String> {
        let mut command = self.command(arguments);
        // Ctrl-C must not reach it: healing needs it.
        command
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let output = command.spawn().and_then(|mut child| {
            // If it ends early, it says why.
            let _ = child
                .stdin
                .take()
                .map(|mut stdin| stdin.write_all(input.as_bytes()));
            let (group, (done, ended)) = (Pid::from_raw(child.id().cast_signed()), mpsc::channel::<()>());
            std::thread::scope(|scope| {
                scope.spawn(move || {
                    ended.recv_timeout(TIMEOUT) == Err(RecvTimeoutError::Timeout)
                        && killpg(group, SIGKILL).is_ok()
                });
                let _done = done;
                child.wait_with_output()
            })
        });
        let output =
            output.map_err(|error| format!("can't run `{}`: {error}; is it installed?", self.program))?;
        let [printed, said] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        match output.status.success() {
            true => Ok(printed.into_owned()),
            false if output.status.code().is_none() => {
                Err(format!("`{}` did not answer in time", self.program))
            }
            false => Err(format!(
                "`{} {}` failed: {}",
                self.program,
                arguments.join(" "),
                said.trim()
            )),
        }
    }

    /// Runs a command that prints JSON, and parses its output.
    ///
    /// # Errors
    /// When it fails, or prints something else.
    pub fn json(&self, arguments: &[&str], input: &str) -> Result<serde_json::Value, String> {
        let printed = self.output(arguments, input)?;
        serde_json::from_str(&printed).map_err(|error| format!("`{}` printed no JSON: {error}", self.program))
    }

    /// A process that runs the command `now`, if there is one, and `later` when its input closes. That also happens if we are killed.
    /// `later` is tried three times. The words of both must need no quotes.
    ///
    /// # Errors
    /// When there is no shell.
    pub fn janitor(&self, now: Option<&str>, later: &str) -> Result<Child, String> {
        let now = now
            .map(|now| format!("\"$@\" {now} </dev/null; "))
            .unwrap_or_default();
        let mut shell = Command::new("sh");
        shell.args([
            "-c",
            &format!("{now}read -r _; for _ in 1 2 3; do \"$@\" {later} && exit; sleep 3; done; exit 1"),
            "sh",
            &self.program,
        ]);
        shell
            .args(&self.options)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null());
        shell
            .spawn()
            .map_err(|error| format!("can't start a shell: {error}"))
    }
}

/// The start of its command lines.
impl std::fmt::Display for Cli {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.program)?;
        self.options.iter().try_for_each(|option| write!(f, " {option}"))
    }
}
