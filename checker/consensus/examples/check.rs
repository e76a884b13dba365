//! Checks the trace on standard input. It is for benchmarks, since an optimised build of it takes seconds.

use std::io::{self, BufRead, Write};

fn main() -> io::Result<()> {
    let (mut checker, mut line, mut trace) = (
        partita_consensus::Checker::default(),
        Vec::new(),
        io::stdin().lock(),
    );
    while trace.read_until(b'\n', &mut line)? > 0 {
        checker.line(&line);
        line.clear();
    }
    writeln!(io::stdout(), "{:#?}", checker.report())
}
