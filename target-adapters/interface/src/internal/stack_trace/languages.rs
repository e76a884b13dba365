//! How each language writes a stack trace. Each function gets the first line of what may be one, and the lines after it.

use super::{Trace, is_own, top};

/// Frames are looked for in so many lines.
const LINES: usize = 300;

/// The trace that begins with the first of these lines.
pub(super) fn trace_at(lines: &[&str]) -> Option<Trace> {
    let (line, rest) = lines.split_first()?;
    [python, rust, go, java_or_javascript, ruby]
        .iter()
        .find_map(|read| read(line, rest))
}

fn indented<'a>(lines: &[&'a str]) -> impl Iterator<Item = &'a str> {
    lines.iter().copied().take_while(|it| it.starts_with([' ', '\t']))
}

fn python(line: &str, rest: &[&str]) -> Option<Trace> {
    if !line.ends_with("Traceback (most recent call last):") {
        return None;
    }
    // The error is the first line that is not indented.
    let error = *rest.get(indented(rest).count())?;
    let frames = Vec::from_iter(indented(rest).filter_map(|it| it.trim().strip_prefix("File ")));
    let place = frames.last().and_then(|it| it.rsplit('/').next());
    let is_own = |file: &str| !file.contains("/lib/python") || file.contains("-packages/");
    let calls = frames.iter().rev().filter_map(|it| it.rsplit_once(", in "));
    Some(Trace {
        gist: format!("{error} ({})", place.unwrap_or_default().replace('"', "")),
        message: error.into(),
        functions: top(calls.filter(|it| is_own(it.0)).map(|it| it.1)),
        // A handler's trace begins at the function that has caught the error.
        is_uncaught: frames
            .first()
            .is_some_and(|it| it.ends_with(", in <module>") || it.ends_with(", in _run_module_as_main")),
        ..Trace::default()
    })
}

fn rust(line: &str, rest: &[&str]) -> Option<Trace> {
    let (_, place) = line.strip_prefix("thread '")?.split_once(" panicked at ")?;
    let message = rest.first().copied().unwrap_or_default();
    let own = rest
        .iter()
        .take(LINES)
        .take_while(|it| !it.contains(" panicked at "));
    let frames = own
        .skip_while(|it| **it != "stack backtrace:")
        .filter_map(|it| it.strip_prefix(' ')?.trim_start().split_once(": "))
        .filter(|(number, name)| number.parse::<u32>().is_ok() && is_own(name));
    let mut functions = top(frames.map(|it| it.1));
    if functions.is_empty() {
        // There is no backtrace, or it has no symbols.
        functions = top([place.trim_end_matches(':')]);
    }
    Some(Trace {
        gist: format!("{line} {message}"),
        message: message.into(),
        functions,
        is_panic: place.contains(".rs:"),
        ..Trace::default()
    })
}

fn go(line: &str, rest: &[&str]) -> Option<Trace> {
    if !line.starts_with("panic: ") && !line.starts_with("fatal error: ") {
        return None;
    }
    let is_own = |file: &&&str| file.starts_with('\t') && file.contains(".go:") && !file.contains("runtime/");
    let place = rest.iter().find(is_own).and_then(|it| place_of(it));
    let goroutine = rest
        .iter()
        .take(LINES)
        .position(|it| it.starts_with("goroutine "));
    // Each frame is a call above its indented file.
    let frames = goroutine
        .map_or(&[][..], |at| rest[at + 1..].as_chunks().0)
        .iter();
    let frames = frames.take_while(|[call, file]| file.starts_with('\t') && !call.starts_with("created by "));
    let frames = Vec::from_iter(frames.filter_map(|[call, file]| Some((call.rsplit_once('(')?.0, *file))));
    // Above the last frame `panic` are only the handlers.
    let raised = frames.iter().rposition(|it| it.0 == "panic");
    let below = &frames[raised.map_or(0, |at| at + 1)..];
    let recovered = line.split_once(" [recovered").map(|it| it.0);
    let origin = recovered.zip(raised).and_then(|(message, _)| {
        let (function, file) = below.iter().find(|it| !it.1.contains("runtime/"))?;
        let function = function.rsplit('.').next()?;
        Some(format!("{message} (in {function}, {})", place_of(file)?))
    });

    // The runtime adds the signal and any later panic, and then an empty line and a stack.
    let is_added = |it: &&&str| it.starts_with('\t') || it.starts_with("[signal ");
    let (added, stacks) = rest.split_at(rest.iter().take_while(is_added).count());
    let has_stack =
        matches!(stacks, ["", next, ..] if next.starts_with("goroutine ") || *next == "runtime stack:");
    // A server that recovers may print the same itself. The stack is then that of its handler, which has not panicked again.
    let is_raised_again = recovered.is_some() || added.iter().any(|it| it.starts_with("\tpanic: "));
    let is_handled = frames.first().is_some_and(|it| it.0 == "runtime/debug.Stack")
        || raised.is_some_and(|at| at > 0) && line.starts_with("panic: ") && !is_raised_again;
    Some(Trace {
        gist: place.map_or_else(|| line.to_owned(), |place| format!("{line} ({place})")),
        message: recovered.unwrap_or(line).into(),
        functions: top(below.iter().map(|it| it.0)),
        origin,
        is_panic: has_stack && !is_handled,
        ..Trace::default()
    })
}

/// `log.go:12` for a line of Go such as `/src/log.go:12 +0x4`.
fn place_of(file: &str) -> Option<&str> {
    file.rsplit('/').next()?.split_whitespace().next()
}

fn java_or_javascript(line: &str, rest: &[&str]) -> Option<Trace> {
    let next = rest.first()?;
    let frame = next.trim_start();
    let has_frame = frame.len() < next.len() && frame.starts_with("at ") && frame.contains(':');
    if !has_frame
        || line.trim_start().starts_with("at ")
        || !["Error", "Exception"].iter().any(|it| line.contains(it))
    {
        return None;
    }
    let frames = indented(rest)
        .filter(|it| !it.contains("(node:"))
        .filter_map(|it| it.trim().strip_prefix("at ")?.split_once('('));
    Some(Trace {
        gist: format!("{} {frame}", line.trim()),
        message: line.into(),
        functions: top(frames.map(|it| it.0.trim())),
        is_uncaught: line.starts_with("Exception in thread \"main\""),
        ..Trace::default()
    })
}

/// Its first line is like `/a/node.rb:12:in 'run': no luck (RuntimeError)`.
fn ruby(line: &str, _: &[&str]) -> Option<Trace> {
    let (place, _) = line.split_once(":in ")?;
    let (file, number) = place.rsplit_once(':')?;
    (!file.contains(' ') && number.parse::<u32>().is_ok()).then(|| Trace {
        gist: line[file.rfind('/').map_or(0, |slash| slash + 1)..].into(),
        message: line.into(),
        ..Trace::default()
    })
}
