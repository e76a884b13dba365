//! Reads stack traces in logs. The line that says why a program failed is seldom its last.

/// A program that has logged more than this many ordinary lines after a trace has survived it.
const LINES_AFTER_MAX: usize = 8;
/// How many of the last traces, and of the ordinary lines after them, explain an exit. One error often causes another.
const QUOTED_MAX: usize = 2;

/// The error of the first stack trace, and where it happened if that is near.
pub fn gist(log: &str) -> Option<String> {
    let lines = Vec::from_iter(log.lines());
    (0..lines.len()).find_map(|start| gist_at(&lines[start..]))
}

/// Whether a line has the level at which loggers end a program.
#[doc(hidden)]
pub fn is_fatal(line: &str) -> bool {
    let mut words = line.split(|it: char| !it.is_alphanumeric() && !"-_".contains(it));
    words.any(|word| ["fatal", "panic"].iter().any(|it| word.eq_ignore_ascii_case(it)))
}

/// If a log ends in stack traces: their gists, and the last ordinary lines after them.
pub fn ending(log: &str) -> Option<String> {
    let lines = Vec::from_iter(log.lines());
    let is_indented = |line: &&str| line.starts_with([' ', '\t']);
    // Go names each function on a line of its own, above its indented file.
    let is_ordinary = |&at: &usize| {
        !(lines[at].is_empty()
            || lines[at].starts_with("goroutine ")
            || lines[at..].iter().take(2).any(is_indented))
    };
    let first = (0..lines.len()).rev().filter(is_ordinary).nth(LINES_AFTER_MAX);
    let traces = (first.unwrap_or(0)..lines.len())
        .rev()
        .filter_map(|at| Some((at, recovered_at(&lines[at..]).or_else(|| gist_at(&lines[at..]))?)));
    let traces = Vec::from_iter(traces.take(QUOTED_MAX));
    let (start, last) = traces.first()?;
    let after = (start + 1..lines.len())
        .rev()
        .filter(is_ordinary)
        .map(|at| lines[at]);
    let mut quoted = Vec::from_iter(after.filter(|line| !last.contains(line)).take(QUOTED_MAX));
    quoted.extend(traces.iter().map(|(_, gist)| gist.as_str()));
    quoted.dedup();
    quoted.reverse();
    Some(quoted.join("\n"))
}

/// What [`ending`] says in place of the gist, if the log begins with a panic that Go has recovered from and raised again.
pub fn recovered(log: &str) -> Option<String> {
    recovered_at(&Vec::from_iter(log.lines()))
}

/// The top of such a trace is the handler. The first panic came from below the last frame `panic`.
fn recovered_at(lines: &[&str]) -> Option<String> {
    let (message, _) = lines
        .first()
        .filter(|it| it.starts_with("panic: "))?
        .split_once(" [recovered")?;
    let goroutine = lines.split(|it| it.is_empty()).nth(1)?;
    let raised = goroutine.iter().rposition(|it| it.starts_with("panic("))?;
    let [call, file] = goroutine[raised..]
        .as_chunks()
        .0
        .iter()
        .find(|[_, file]| !file.contains("runtime/"))?;
    let function = call.rsplit_once('(')?.0.rsplit('.').next()?;
    let place = file.rsplit('/').next()?.split_whitespace().next()?;
    Some(format!("{message} (in {function}, {place})"))
}

/// The gist of the trace that begins with the first of these lines.
fn gist_at(lines: &[&str]) -> Option<String> {
    let (&line, rest) = lines.split_first()?;
    let next = rest.first().copied().unwrap_or_default();
    let frame = next.trim_start();
    let has_frame = frame.len() < next.len() && frame.starts_with("at ") && frame.contains(':');
    if line.ends_with("Traceback (most recent call last):") {
        // Python. The error is the first line that is not indented.
        let error = rest.iter().position(|line| !line.starts_with(' '))?;
        let place = rest[..error]
            .iter()
            .rev()
            .find_map(|frame| frame.trim().strip_prefix("File "));
        let place = place
            .and_then(|place| place.rsplit('/').next())
            .unwrap_or_default();
        Some(format!("{} ({})", rest[error], place.replace('"', "")))
    } else if line.starts_with("thread '") && line.contains(" panicked at ") {
        // Rust.
        Some(format!("{line} {next}"))
    } else if line.starts_with("panic: ") || line.starts_with("fatal error: ") {
        // Go.
        let is_own =
            |file: &&&str| file.starts_with('\t') && file.contains(".go:") && !file.contains("runtime/");
        let place = rest
            .iter()
            .find(is_own)
            .and_then(|file| file.rsplit('/').next()?.split_whitespace().next());
        Some(place.map_or_else(|| line.to_owned(), |place| format!("{line} ({place})")))
    } else if has_frame
        && !line.trim_start().starts_with("at ")
        && (line.contains("Error") || line.contains("Exception"))
    {
        // Java and JavaScript.
        Some(format!("{} {frame}", line.trim()))
    } else {
        ruby_frame(line).map(|start| line[start..].to_owned())
    }
}

/// Where the name of the file begins in a line such as `/a/node.rb:12:in 'run': no luck (RuntimeError)`.
fn ruby_frame(line: &str) -> Option<usize> {
    let (place, _) = line.split_once(":in ")?;
    let (file, number) = place.rsplit_once(':')?;
    (!file.contains(' ') && number.parse::<u32>().is_ok())
        .then(|| file.rfind('/').map_or(0, |slash| slash + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_traces_of_six_languages_are_found_among_other_lines() {
        for (trace, expected) in [
            (
                "Traceback (most recent call last):\n  File \"/a/b.py\", line 3, in run\n    f()\n  File \"/a/n.py\", line 9, in f\n    x[1]\nKeyError: 1",
                "KeyError: 1 (n.py, line 9, in f)",
            ),
            (
                "panic: assignment to entry in nil map\n\ngoroutine 7 [running]:",
                "panic: assignment to entry in nil map",
            ),
            (
                "fatal error: concurrent map writes\n",
                "fatal error: concurrent map writes",
            ),
            (
                "thread 'main' (7) panicked at src/main.rs:4:5:\nno luck",
                "thread 'main' (7) panicked at src/main.rs:4:5: no luck",
            ),
            (
                "TypeError: x is null\n    at f (/a/n.js:3:9)",
                "TypeError: x is null at f (/a/n.js:3:9)",
            ),
            (
                "java.lang.NullPointerException\n\tat Node.run(Node.java:7)",
                "java.lang.NullPointerException at Node.run(Node.java:7)",
            ),
            (
                "/a/n.rb:12:in `run': no luck (RuntimeError)\n\tfrom x",
                "n.rb:12:in `run': no luck (RuntimeError)",
            ),
        ] {
            assert_eq!(
                gist(&format!("Received {{}}\n{trace}\nSent {{}}")).as_deref(),
                Some(expected)
            );
        }
        let harmless = "Error: timed out\nat 12:00 all was well\nstate\n  at n1: leader\nno panic: fine\nat 12:30:in time";
        assert_eq!(gist(harmless), None);
    }

    #[test]
    fn only_a_trace_at_the_end_explains_an_exit() {
        let goroutine = "\ngoroutine 7 [running]:\npanic({0x1})\n\t/go/src/runtime/panic.go:9 +0x1\nmain.f()\n\t/a/n.go:23 +0x4\n\
                         created by main.main in goroutine 1\n\t/a/n.go:20 +0x15b\n";
        let go = format!("Received 1\npanic: no luck\n{}", goroutine.repeat(50));
        assert_eq!(ending(&go).unwrap(), "panic: no luck (n.go:23)");
        let handler = "\n\ngoroutine 7 [running]:\nlog.Panic()\n\t/a/entry.go:196 +0x5";
        let again = format!(
            "panic: no luck [recovered]\n\tpanic: failed{handler}{}",
            goroutine.split_once(':').unwrap().1
        );
        assert_eq!(ending(&again).unwrap(), "panic: no luck (in f, n.go:23)");
        let python = "Traceback (most recent call last):\n  File \"n.py\", line 1\n    x[1]\nKeyError: 1\n";
        assert_eq!(ending(&python.repeat(3)).unwrap(), "KeyError: 1 (n.py, line 1)");
        assert_eq!(
            ending(&format!("{python}giving up")).unwrap(),
            "KeyError: 1 (n.py, line 1)\ngiving up"
        );
        assert_eq!(ending(&format!("{python}{}", "Received 2\n".repeat(20))), None);
        assert_eq!(ending(""), None);
    }
}
