//! The programs, the image or the containers that the nodes run, and how the report identifies them.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use partita_nemesis::containers::Container;
use partita_nemesis::image::Image;
use partita_nemesis::sandbox::SearchPath;
use partita_stored_run::Facts;
use partita_targets::{Options, Program};

/// The programs of a plan's nodes.
#[derive(Clone)]
pub(crate) struct Programs {
    /// What the target needs to build their command lines.
    pub(crate) options: Options,
    pub(crate) first: Program,
    /// The program of `--binary-b`, which the fault `upgrade` changes nodes to.
    pub(crate) other: Option<Program>,
    pub(crate) image: Option<Arc<Image>>,
    /// The nodes, if they are attached as containers.
    pub(crate) containers: Vec<(String, Container)>,
}

impl Programs {
    /// The facts that identify the programs in a report.
    pub(crate) fn facts(&self) -> Facts {
        let mut facts = Facts {
            target_version: Some(self.first.version.clone()),
            other_program: (self.other.as_ref()).map(|it| format!("{}, {}", identify(it), it.version)),
            ..Facts::default()
        };
        // The version is enough for a program that the target found by itself.
        if self.options.binary.is_some() || self.other.is_some() {
            facts.note("program", identify(&self.first));
        }
        if !self.containers.is_empty() {
            let each = self
                .containers
                .iter()
                .map(|(node, container)| format!("{node} is {container}"));
            facts.note("containers", Vec::from_iter(each).join(". "));
        }
        facts
    }
}

/// Where a program is. A bare name is looked up on the search path.
pub(crate) fn located(program: &Path) -> PathBuf {
    let name = program.to_str().filter(|_| program.components().count() == 1);
    let found = name.and_then(|name| SearchPath::from_environment().find(name));
    found.unwrap_or_else(|| program.to_owned())
}

/// The path and checksum of a program.
fn identify(program: &Program) -> String {
    let path = located(&program.path);
    match sum(&path) {
        Ok(sum) => format!("{} (crc32 {sum:08x})", path.display()),
        Err(error) => format!("{} ({error})", path.display()),
    }
}

/// The CRC-32 of a file.
pub(crate) fn sum(path: &Path) -> io::Result<u32> {
    let mut hasher = crc32fast::Hasher::new();
    let mut reader = BufReader::with_capacity(1 << 20, File::open(path)?);
    loop {
        let bytes = reader.fill_buf()?;
        if bytes.is_empty() {
            return Ok(hasher.finalize());
        }
        hasher.update(bytes);
        let read = bytes.len();
        reader.consume(read);
    }
}
