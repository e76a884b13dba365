//! What the output of a process says about why it has ended.

use nix::sys::signal::Signal;
use partita_target::internal::stack_trace::{self, Trace};

use super::log_tail::LONGEST;
use crate::node::Exit;

/// At its exit, a program writes what is still in the buffer of its standard output. In C and Python, that is at most so many bytes.
const BUFFERED: usize = 8 << 10;
/// A line whose form has come so often is about the program's usual work.
const ROUTINE: usize = 3;

/// The gist of the stack traces in which the output ends, with the one that is the cause; or else its last lines.
pub(super) fn last_words(output: &str, lines: usize) -> (String, Option<Trace>) {
    if let Some((words, trace)) = stack_trace::ending(output).filter(|it| it.0.len() as u64 <= LONGEST) {
        return (words, Some(trace));
    }
    let end = &output[output.ceil_char_boundary(output.len().saturating_sub(LONGEST as usize))..];
    let all = Vec::from_iter(end.lines());
    let last = || all[all.len().saturating_sub(lines)..].join("\n");
    (before_flush(&all).map_or_else(last, str::to_owned), None)
}

/// The stack trace that explains an exit although many lines have followed it. A signal other than an abort comes unannounced.
pub(super) fn earlier_trace(exit: Exit, output: &str) -> Option<Trace> {
    let signal = exit.unwrapped().signal();
    signal
        .is_none_or(|it| it == Signal::SIGABRT as i32)
        .then(|| stack_trace::before_farewell(output))?
}

/// A fatal error that only routine output has followed.
fn before_flush<'a>(lines: &[&'a str]) -> Option<&'a str> {
    let form = |line: &str| line.replace(|it: char| it.is_ascii_digit(), "");
    let routine = form(lines.last().filter(|it| !stack_trace::is_fatal(it))?);
    lines.iter().filter(|it| form(it) == routine).nth(ROUTINE - 1)?;
    let mut flushed = 0;
    let recent = lines.windows(2).rev().take_while(|it| {
        flushed += it[1].len();
        flushed <= BUFFERED
    });
    // A full buffer is written wherever it ends, so the error may stand in the middle of a routine line.
    let mut whole = recent.map(|it| {
        let beginning = routine.strip_suffix(&form(it[1])).unwrap_or_default();
        let skip = |rest: &'a str, sign: char| {
            rest.trim_start_matches(|it: char| it.is_ascii_digit())
                .strip_prefix(sign)
        };
        beginning.chars().try_fold(it[0], skip).unwrap_or(it[0])
    });
    whole.find(|it| stack_trace::is_fatal(it))
}

/// Go and the JVM catch the signal, name it, and then end in another way.
pub(super) fn is_segmentation_fault(exit: Exit, output: &str) -> bool {
    let names_it = |line: &str| {
        ["[signal SIGSEGV:", "SIGSEGV: ", "#  SIGSEGV ("]
            .iter()
            .any(|it| line.starts_with(it))
    };
    exit.unwrapped().signal() == Some(Signal::SIGSEGV as i32) || output.lines().any(names_it)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_that_was_flushed_at_the_exit_does_not_hide_the_error() {
        let served = |count| String::from_iter((0..count).map(|it| format!("served request {it}\n")));
        let said = |after: String| last_words(&format!("started\nfatal: the log has a gap\n{after}"), 1).0;
        assert_eq!(said(served(90)), "fatal: the log has a gap");
        assert_eq!(said(served(900)), "served request 899", "it has survived that");
        assert_eq!(said(served(9) + "the disk is gone"), "the disk is gone");
        let torn = format!("served refatal: the log has a gap\nquest 7\n{}", served(9));
        assert_eq!(last_words(&torn, 1).0, "fatal: the log has a gap");
    }

    #[test]
    fn a_segmentation_fault_shows_through_a_shell_and_through_go() {
        let go = "panic: runtime error\n[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x1]\n";
        for (status, output, expected) in [
            (11, "", true),
            (139 << 8, "", true),
            (2 << 8, go, true),
            (2 << 8, "panic: no space left on device", false),
            (1 << 8, "installed a handler for SIGSEGV: ok", false),
        ] {
            assert_eq!(
                is_segmentation_fault(Exit(status), output),
                expected,
                "{status}: {output}"
            );
        }
    }
}
