//! Writes whole lines to the trace, or ends the process.

use std::fmt::Display;
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::PathBuf;

use crate::json::{self, Fields};

/// Takes one line, without its line break.
pub(crate) type Sink = Box<dyn FnMut(String) + Send>;

pub(crate) struct Output {
    sink: Sink,
    /// The members that every line begins with.
    writer: String,
}

impl Output {
    pub(crate) fn new(sink: Sink, group: &str, node: u64) -> Self {
        let writer = match group {
            "" => format!("\"n\":{node}"),
            _ => format!("\"n\":{node},\"group\":{}", json::text(group)),
        };
        Self { sink, writer }
    }

    pub(crate) fn write(&mut self, kind: &str, fields: Fields) {
        (self.sink)(["{", &self.writer, ",\"e\":\"", kind, "\"", fields.as_str(), "}"].concat());
    }
}

/// Opens the file of the trace, if the environment asks for one.
pub(crate) fn open_file() -> Option<Sink> {
    let path = PathBuf::from(std::env::var_os("PARTITA_TRACE").filter(|path| !path.is_empty())?);
    let file = File::options().create(true).append(true).open(&path);
    let mut file = file.unwrap_or_else(|error| fail(format_args!("{}: {error}", path.display())));
    Some(Box::new(move |line| {
        let (line, path) = (line + "\n", path.display());
        loop {
            match file.write(line.as_bytes()) {
                Ok(written) if written == line.len() => return,
                // The rest could land behind a line of another node.
                Ok(_) => fail(format_args!("{path} took only a part of a line")),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => fail(format_args!("{path}: {error}")),
            }
        }
    }))
}

/// Exits, since a panic might end only one thread and let the node go on without its trace.
pub(crate) fn fail(reason: impl Display) -> ! {
    let _ = writeln!(std::io::stderr(), "partita: can't write the trace: {reason}");
    std::process::exit(1)
}
