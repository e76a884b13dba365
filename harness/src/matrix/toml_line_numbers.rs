//! The text of a matrix file, for errors with line numbers.

use std::ops::Range;
use std::path::Path;

use crate::files;

/// Checks the arguments of a `partita simulate`.
pub(crate) type CheckSimulation = fn(&[String]) -> anyhow::Result<()>;

/// A file that was read.
pub(super) struct Source<'a> {
    pub(super) path: &'a Path,
    pub(super) text: &'a str,
    /// Only the command line knows the options of a simulation.
    pub(super) check_simulation: CheckSimulation,
}

impl Source<'_> {
    /// A message with the line: `nightly.toml:12: unknown target ...`.
    pub(super) fn error(&self, span: Range<usize>, what: &str) -> anyhow::Error {
        files::error_at(self.path, self.text, span, what)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_counted_from_one() {
        let source = Source {
            path: Path::new("a.toml"),
            text: "x\ny\nz\n",
            check_simulation: |_| Ok(()),
        };
        assert_eq!(source.error(0..1, "bad").to_string(), "a.toml:1: bad");
        assert_eq!(source.error(4..5, "bad").to_string(), "a.toml:3: bad");
        assert_eq!(source.error(99..100, "bad").to_string(), "a.toml:4: bad");
    }
}
