//! Starts a script, by the extension of its file.

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use nix::sys::signal::Signal;
use partita_kernel::child::TiedGroup;

/// Lets a script import `partita` although the package is not installed, and show where it hangs.
const PYTHON_START: &str = r#"
import faulthandler, os, runpy, signal, sys
del sys.argv[0]
sys.path[0] = os.path.dirname(sys.argv[0])
faulthandler.register(signal.SIGQUIT)
sources = os.environ.pop("PARTITA_PYTHON").split("\f")
from importlib.util import find_spec
found = find_spec("partita")
if not (found and found.origin):
    module = sys.modules["partita"] = sys.modules["partita.script"] = type(sys)("partita")
    module.__package__ = "partita"
    for source in sources:
        exec(compile(source, "<partita>", "exec"), module.__dict__)
runpy.run_path(sys.argv[0], run_name="__main__")
"#;
/// Links to the package's files, because maturin moves the package elsewhere in a source distribution.
const PYTHON_PACKAGE: &str = concat!(include_str!("script.py"), "\x0c", include_str!("promises.py"));

/// A running script. Dropping it ends the script and its children, and so does our own death.
pub(super) struct Process {
    pub(super) child: Child,
    group: TiedGroup,
    /// Whether SIGQUIT makes it print its stack.
    dumps_stack: bool,
}

impl Process {
    pub(super) fn start(path: &Path) -> io::Result<Process> {
        let extension = path.extension().and_then(OsStr::to_str);
        let mut command = match extension {
            Some("py") => {
                let mut command = Command::new(python());
                command.args(["-B", "-c", PYTHON_START]).arg(path);
                // The order of a set must be the same in every process.
                command
                    .env("PARTITA_PYTHON", PYTHON_PACKAGE)
                    .env("PYTHONHASHSEED", "0");
                command
            }
            Some("js" | "mjs" | "cjs") => {
                let mut command = Command::new("node");
                command.arg(path);
                command
            }
            Some("go") => {
                let mut command = Command::new("go");
                command
                    .arg("run")
                    .arg(path)
                    .current_dir(path.parent().unwrap_or(path));
                command
            }
            _ => Command::new(path),
        };
        // In a group of its own, it outlives the first Ctrl-C, after which a run still has its final reads and its check.
        let group = TiedGroup::start()?;
        group.add(&mut command);
        match command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
        {
            Ok(child) => Ok(Process {
                child,
                group,
                dumps_stack: matches!(extension, Some("py" | "go")),
            }),
            Err(error) => Err(cannot_start(command.get_program(), path, &error)),
        }
    }

    /// Returns whether a stack will follow on its standard error.
    pub(super) fn ask_for_stack(&self) -> bool {
        self.dumps_stack && self.group.signal(Signal::SIGQUIT).is_ok()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.group.signal(Signal::SIGKILL);
        // It may have left the group.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The Python of the virtual environment in which this program is installed, or else the one on the search path.
fn python() -> PathBuf {
    let beside = std::env::current_exe().map(|own| own.with_file_name("python3"));
    let is_of_environment = |python: &PathBuf| {
        let root = python.parent().and_then(Path::parent);
        root.is_some_and(|root| root.join("pyvenv.cfg").exists()) && python.exists()
    };
    beside
        .ok()
        .filter(is_of_environment)
        .unwrap_or_else(|| "python3".into())
}

fn cannot_start(program: &OsStr, path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(match program == path {
        true => format!(
            "it can't be started: {error}. A script must be executable, or its name must end in .py, .js, .mjs or .go"
        ),
        false => format!("`{}` can't be started for it: {error}", program.display()),
    })
}
