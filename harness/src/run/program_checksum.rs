//! Which program ran: its path and a checksum of its content.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use partita_nemesis::lab::SearchPath;
use partita_targets::Program;

/// The path and checksum of a program.
pub(super) fn of(program: &Program) -> String {
    // A bare name is looked up on the search path.
    let is_bare = program.path.components().count() == 1;
    let found = program.path.to_str().filter(|_| is_bare);
    let found = found.and_then(|name| SearchPath::from_environment().find(name));
    let path = found.as_deref().unwrap_or(&program.path);
    match sum(path) {
        Ok(sum) => format!("{} (crc32 {sum:08x})", path.display()),
        Err(error) => format!("{} ({error})", path.display()),
    }
}

fn sum(path: &Path) -> io::Result<u32> {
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
