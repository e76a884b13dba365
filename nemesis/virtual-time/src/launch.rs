//! How a node is started.

use std::fs::File;
use std::path::PathBuf;

/// The command of a node. It gets our environment, and pipes as its standard input and output.
#[derive(Debug)]
pub struct Launch {
    /// A path, or a name on the search path.
    pub program: PathBuf,
    /// Its arguments, after its own name.
    pub arguments: Vec<String>,
    /// Its working directory.
    pub directory: PathBuf,
    /// Its standard error.
    pub log: File,
}
