//! How a node is started.

use std::ffi::OsString;
use std::fs::File;
use std::path::PathBuf;
use std::process::{ChildStdin, ChildStdout};

/// The command of a node.
#[derive(Debug)]
pub struct Launch {
    /// A path, or a name on the search path.
    pub program: PathBuf,
    /// Its arguments, after its own name.
    pub arguments: Vec<String>,
    /// What it gets beside our environment.
    pub variables: Vec<(OsString, OsString)>,
    /// Its working directory.
    pub directory: PathBuf,
    /// Whether it gets pipes as its standard input and output. If not, it has no input, its output goes to the log, and it gets
    /// little of our environment.
    pub is_piped: bool,
    /// Its standard error.
    pub log: File,
}

/// The standard input and output of a node that [is piped](Launch::is_piped).
pub type Pipes = (ChildStdin, ChildStdout);
