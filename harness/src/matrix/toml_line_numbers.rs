//! The text of a matrix file, for errors with line numbers.

use std::ops::Range;
use std::path::Path;

use crate::os::files;
use crate::plan::{ParseOptions, RunRequest};

/// What reads the `options` of a matrix. Only the command line knows their syntax.
#[derive(Clone, Copy)]
pub(crate) struct Parsers {
    pub(crate) run: ParseOptions,
    /// Checks the arguments of a `partita simulate`.
    pub(crate) simulation: fn(&[String]) -> anyhow::Result<()>,
}

/// A file that was read.
pub(super) struct Source<'a> {
    pub(super) path: &'a Path,
    pub(super) text: &'a str,
    pub(super) parsers: Parsers,
}

impl Source<'_> {
    /// What the `options` of the table at `span` ask for. The table itself sets those that are `reserved`.
    pub(super) fn request(
        &self,
        span: Range<usize>,
        options: &str,
        reserved: &[&str],
    ) -> anyhow::Result<RunRequest> {
        let words = Vec::from_iter(options.split_whitespace().map(str::to_owned));
        (self.parsers.run)(&words, reserved).map_err(self.at(span))
    }

    /// Puts the line of `span` before an error and its causes.
    pub(super) fn at(&self, span: Range<usize>) -> impl Fn(anyhow::Error) -> anyhow::Error {
        move |error| self.error(span.clone(), &format!("{error:#}"))
    }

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
            parsers: crate::cli::matrix::PARSERS,
        };
        assert_eq!(source.error(0..1, "bad").to_string(), "a.toml:1: bad");
        assert_eq!(source.error(4..5, "bad").to_string(), "a.toml:3: bad");
        assert_eq!(source.error(99..100, "bad").to_string(), "a.toml:4: bad");
    }
}
