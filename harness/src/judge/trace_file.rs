//! Reads a [trace](partita_consensus), and quotes the lines of its violations.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use anyhow::Context;
use partita_consensus::{Checker, Report};
use partita_history::format;
use partita_reports::compression;
use partita_reports::run::RunFile;

/// A trace is told from a history by so many of its first lines, and bytes.
const FIRST_LINES: usize = 20;
const FIRST_BYTES: u64 = 1 << 20;
const KINDS: &str = "launch start stored ask grant propose ack commit apply capture members";

pub(crate) struct Trace {
    /// The name of its file.
    pub(crate) name: String,
    pub(crate) report: Report,
    /// The lines that the report names, by their numbers.
    pub(crate) quotes: BTreeMap<u64, String>,
}

impl Trace {
    pub(crate) fn of_run(run: &Path) -> anyhow::Result<Option<Trace>> {
        let trace = compression::find(&RunFile::Trace.of(run))
            .map(|it| Trace::read(&it))
            .transpose()?;
        Ok(trace.map(|it| Trace {
            name: RunFile::Trace.name().into(),
            ..it
        }))
    }

    pub(crate) fn read(path: &Path) -> anyhow::Result<Trace> {
        let (mut checker, mut quotes) = (Checker::default(), BTreeMap::new());
        let cannot = || format!("can't read `{}`", path.display());
        each_line(path, u64::MAX, |_, line| checker.line(line)).with_context(cannot)?;
        let report = checker.report();
        let wanted = BTreeSet::from_iter(report.violations.iter().flat_map(|it| it.lines.clone()));
        let quote = |number, line: &[u8]| {
            quotes.extend(
                wanted
                    .contains(&number)
                    .then(|| (number, String::from_utf8_lossy(line).trim().to_owned())),
            );
        };
        each_line(path, wanted.last().copied().unwrap_or(0), quote).with_context(cannot)?;
        Ok(Trace {
            name: path.display().to_string(),
            report,
            quotes,
        })
    }

    /// Whether this file begins like one.
    pub(crate) fn is_in(path: &Path) -> bool {
        #[derive(serde::Deserialize)]
        struct Line {
            e: String,
        }
        let is_event = |line: String| {
            let line = line.trim_start_matches('\u{feff}').trim_start();
            line.starts_with('{')
                && serde_json::from_str(line).is_ok_and(|it: Line| KINDS.split(' ').any(|kind| kind == it.e))
        };
        // A pipe can be read only once.
        path.is_file()
            && open(path).is_ok_and(|it| {
                it.take(FIRST_BYTES)
                    .lines()
                    .take(FIRST_LINES)
                    .map_while(Result::ok)
                    .any(is_event)
            })
    }
}

/// Nodes may still be writing, so it ends where the file ends now.
fn open(path: &Path) -> io::Result<Box<dyn BufRead>> {
    let file = File::open(path)?;
    let length = file.metadata()?.len();
    format::decompressed(BufReader::new(file.take(length)))
}

fn each_line(path: &Path, last: u64, mut take: impl FnMut(u64, &[u8])) -> io::Result<()> {
    let (mut text, mut line) = (open(path)?, Vec::new());
    for number in 1..=last {
        line.clear();
        if text.read_until(b'\n', &mut line)? == 0 {
            break;
        }
        take(number, &line);
    }
    Ok(())
}
