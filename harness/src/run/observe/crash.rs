//! Names the crashes of nodes by what does not vary between two of one bug.

use nix::sys::signal::Signal;
use partita_nemesis::UnexpectedExit;
use partita_secrets::hide;
use partita_stored_run::evidence::Crash;
use partita_target::internal::stack_trace::{Trace, functions_of_record, is_fatal};

use crate::text::log_templates::{crash_template, error_template};

/// The signals with which a user or a service manager ends a job.
const ENDING: [Signal; 3] = [Signal::SIGHUP, Signal::SIGINT, Signal::SIGTERM];

/// How many characters of each line of a stack trace are kept.
const STACK_WIDTH: usize = 300;

pub(crate) fn is_ending(signal: i32) -> bool {
    ENDING.iter().any(|&it| it as i32 == signal)
}

/// A program says why it aborts, or why it ends itself. Any other signal comes unannounced, after any line.
pub(crate) fn is_sudden(exit: &UnexpectedExit) -> bool {
    match exit.exit.signal() {
        Some(signal) if is_ending(signal) => !exit.last_words.lines().next_back().is_some_and(is_fatal),
        signal => signal.is_some_and(|it| it != Signal::SIGABRT as i32),
    }
}

/// Whether a bug has ended it. A program that refuses its options, or tires of waiting for others, says so and exits. A port that
/// another program has taken is our own bad luck, even if a stack trace follows.
pub(crate) fn is_unintended(exit: &UnexpectedExit, trace: Option<&Trace>) -> bool {
    let has_signal = exit.exit.unwrapped().signal().is_some_and(|it| !is_ending(it));
    (trace.is_some() || has_signal) && !exit.last_words.to_lowercase().contains("address already in use")
}

/// Secrets are hidden first. The message goes into the summary of a hunt, in a form in which none could be found any more.
pub(crate) fn of_exit(exit: &UnexpectedExit, trace: Option<&Trace>) -> Crash {
    // What follows a stack trace is often the same for every error.
    let last = trace.map(|it| &*it.gist).or(exit.last_words.lines().next_back());
    let last_words = last.map_or_else(|| exit.exit.to_string(), |it| hide(it).into_owned());
    let (message, functions) = trace.and_then(signed).unwrap_or_else(|| {
        let said = Some(&*last_words).filter(|_| !is_sudden(exit));
        let message = said.and_then(error_template);
        (
            message.unwrap_or_else(|| exit.exit.to_string()),
            said.and_then(functions_of_record).unwrap_or_default(),
        )
    });
    let former = trace.filter(|it| it.has_farewell).map(|_| of_exit(exit, None));
    Crash {
        node: exit.node.clone(),
        last_words: quoted(&last_words),
        message,
        functions,
        former_message: former.map(|it| it.message).unwrap_or_default(),
        stack: trace.map(stack).unwrap_or_default(),
        ..Crash::default()
    }
}

/// A panic gets the same signature whether or not its process has ended by it.
pub(crate) fn of_panic(node: &str, time: Option<u64>, trace: &Trace) -> Crash {
    let last_words = hide(&trace.gist).into_owned();
    let (message, functions) =
        signed(trace).unwrap_or_else(|| (error_template(&last_words).unwrap_or_default(), Vec::new()));
    Crash {
        node: node.into(),
        time,
        last_words: quoted(&last_words),
        is_only_logged: true,
        stack: stack(trace),
        message,
        functions,
        ..Crash::default()
    }
}

/// A quote also lacks the secrets that it names itself. A signature keeps their blanks, by which suppressions go.
fn quoted(text: &str) -> String {
    let secrets = partita_secrets::known().with(partita_secrets::find::in_output(text.as_bytes()));
    secrets.hide(text).into_owned()
}

fn stack(trace: &Trace) -> String {
    let text = quoted(&trace.text);
    Vec::from_iter(
        text.lines()
            .map(|it| format!("{:.STACK_WIDTH$}", it.replace('\t', "    "))),
    )
    .join("\n")
}

/// The message and the functions of a signature.
fn signed(trace: &Trace) -> Option<(String, Vec<String>)> {
    let functions = trace.functions.iter().map(|it| hide(it).into_owned());
    Some((crash_template(&hide(&trace.message))?, functions.collect()))
}
