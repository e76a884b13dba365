//! Reads stack traces in logs. The line that says why a program failed is seldom its last.

mod languages;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use self::languages::trace_at;

/// A trace that no more than this many ordinary lines follow explains an exit, whatever they say.
const LINES_AFTER_MAX: usize = 8;
/// How many lines of a trace are kept.
const TEXT_LINES_MAX: usize = 40;
/// How many of the last traces, and of the ordinary lines after them, explain an exit. One error often causes another.
const QUOTED_MAX: usize = 2;
/// How many functions of a trace name a crash. A single one may be a helper that many bugs share. With more, one bug would have a
/// signature for each of its callers.
pub const FUNCTIONS: usize = 2;
/// The first line of each [`panic()`] begins with one of these.
pub const PANIC_SIGNS: [&str; 3] = ["thread '", "panic: ", "fatal error: "];
/// The errors that Rust and Tokio give to whoever joins a thread or task that has panicked, or takes its lock.
const ECHOES: [&str; 3] = ["Any { .. }", "JoinError::Panic", "PoisonError"];
/// How the functions of runtimes and of loggers begin.
const NOT_OWN: &str = "runtime. runtime/ internal/ log. log/slog. go.uber.org/zap github.com/sirupsen/logrus github.com/rs/zerolog \
    k8s.io/klog github.com/golang/glog github.com/coreos/pkg/capnslog core:: std:: alloc:: __rust rust_begin_unwind log:: slog:: \
    tracing:: java. jdk. sun. kotlin. scala. clojure.";

/// What a stack trace says.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    /// The error, and where it happened if that is near.
    pub gist: String,
    /// The error alone. It is empty if the log ends before it.
    pub message: String,
    /// The top functions, without those of the runtime and the logger.
    pub functions: Vec<String>,
    /// Its lines as they were logged. Of a long one, the middle is left out.
    pub text: String,
    /// Whether it is the cause of an exit [before a farewell](before_farewell).
    pub has_farewell: bool,
    /// Whether the runtime has written it because nothing caught the error.
    is_uncaught: bool,
    /// If Go has recovered from the panic and raised it again: a gist with the place of the first, since the top is the handler.
    origin: Option<String>,
    is_panic: bool,
}

/// The gist of the first stack trace.
pub fn gist(log: &str) -> Option<String> {
    let lines = Vec::from_iter(log.lines());
    (0..lines.len()).find_map(|start| Some(trace_at(&lines[start..])?.gist))
}

/// The panic with which this text begins, if the runtime of Go or Rust has written it. Correct servers log the word, and log the
/// exceptions of other languages that they have caught.
pub fn panic(text: &str) -> Option<Trace> {
    let lines = Vec::from_iter(text.lines());
    Some(trace_at(&lines).filter(|it| it.is_panic)?.with_text(&lines))
}

/// Whether a line has the level at which loggers end a program.
pub fn is_fatal(line: &str) -> bool {
    has_word(line, &["fatal", "panic"])
}

fn has_word(line: &str, wanted: &[&str]) -> bool {
    let mut words = line.split(|it: char| !it.is_alphanumeric() && !"-_".contains(it));
    words.any(|word| wanted.iter().any(|it| word.eq_ignore_ascii_case(it)))
}

/// Whether the first of these lines can't be a frame of a trace. Go names each function on a line of its own, above its indented file.
fn is_ordinary(lines: &[&str]) -> bool {
    let is_indented = |line: &&str| line.starts_with([' ', '\t']);
    !(lines[0].is_empty() || lines[0].starts_with("goroutine ") || lines.iter().take(2).any(is_indented))
}

/// If a log ends in stack traces: their gists with the last ordinary lines after them, and the trace that is the cause.
///
/// That is the last. But a panic of Rust that only passes on that of another thread counts only if there is no other.
pub fn ending(log: &str) -> Option<(String, Trace)> {
    let lines = Vec::from_iter(log.lines());
    let is_ordinary = |&at: &usize| is_ordinary(&lines[at..]);
    let first = (0..lines.len()).rev().filter(is_ordinary).nth(LINES_AFTER_MAX);
    let traces = (first.unwrap_or(0)..lines.len())
        .rev()
        .filter_map(|at| Some((at, trace_at(&lines[at..])?.with_text(&lines[at..]))));
    let traces = Vec::from_iter(traces.take(QUOTED_MAX));
    let (start, last) = traces.first()?;
    let after = (start + 1..lines.len())
        .rev()
        .filter(is_ordinary)
        .map(|at| lines[at]);
    let mut quoted = Vec::from_iter(after.filter(|line| !last.told().contains(line)).take(QUOTED_MAX));
    quoted.extend(traces.iter().map(|(_, trace)| trace.told()));
    quoted.dedup();
    quoted.reverse();
    let is_own = |trace: &&Trace| !ECHOES.iter().any(|it| trace.gist.contains(it));
    let cause = traces.iter().map(|it| &it.1).find(is_own).unwrap_or(last);
    Some((quoted.join("\n"), cause.clone()))
}

/// The last trace of a log, if the program has only shut down since, in however many lines.
///
/// It has survived the trace if it then reports another error. It has also if it goes on with the work that it logged before, unless
/// nothing caught the error: other threads may work until the end.
pub fn before_farewell(log: &str) -> Option<Trace> {
    let lines = Vec::from_iter(log.lines());
    let (start, trace) = (0..lines.len())
        .rev()
        .find_map(|at| Some((at, trace_at(&lines[at..])?)))?;
    let after = &lines[start + trace.length(&lines[start..])..];
    let form = |line: &&str| line.replace(|it: char| it.is_ascii_digit(), "");
    let goes_on = || {
        let work = BTreeSet::from_iter(lines[..start].iter().map(form));
        work.is_empty() || after.iter().any(|it| work.contains(&form(it)))
    };
    let has_survived = after.iter().any(|it| is_fatal(it) || has_word(it, &["error"]))
        || !(trace.is_uncaught || trace.is_panic) && goes_on();
    (!has_survived).then(|| Trace {
        has_farewell: true,
        ..trace.with_text(&lines[start..])
    })
}

impl Trace {
    /// How many of the lines that begin with it belong to it.
    fn length(&self, lines: &[&str]) -> usize {
        let is_own = |&at: &usize| lines[at] == self.message || !is_ordinary(&lines[at..]);
        1 + (1..lines.len()).take_while(is_own).count()
    }

    fn with_text(self, lines: &[&str]) -> Trace {
        // Go goes on with the stacks of all other goroutines.
        let others = (0..self.length(lines)).filter(|&at| lines[at].starts_with("goroutine "));
        let mut own = lines[..others.clone().nth(1).unwrap_or(self.length(lines))].to_vec();
        if own.len() > TEXT_LINES_MAX {
            own.splice(TEXT_LINES_MAX / 2..=own.len() - TEXT_LINES_MAX / 2, ["..."]);
        }
        Trace {
            text: own.join("\n").trim_end().into(),
            ..self
        }
    }

    fn told(&self) -> &str {
        self.origin.as_ref().unwrap_or(&self.gist)
    }
}

/// The top functions of a fatal error that zap has logged as JSON, as etcd's are.
pub fn functions_of_record(line: &str) -> Option<Vec<String>> {
    let record: serde_json::Value = serde_json::from_str(line).ok()?;
    let lines = record["stacktrace"]
        .as_str()
        .filter(|_| record["level"] == "fatal")?
        .lines();
    Some(top(lines.filter(|it| !it.starts_with('\t'))))
}

fn top<'a>(frames: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let names = frames
        .into_iter()
        .filter(|it| is_own(it))
        .map(|it| it.rsplit('/').next().unwrap_or(it).to_owned());
    names.take(FUNCTIONS).collect()
}

/// Whether a function is neither the runtime's nor a logger's.
pub fn is_own(function: &str) -> bool {
    let last = function.rsplit('.').next().unwrap_or_default();
    // In `<usize as core::slice::SliceIndex>::index`, the trait says whose it is.
    let path = function
        .split([' ', '<'])
        .find(|it| it.contains(['.', ':']))
        .unwrap_or(function);
    !NOT_OWN.split(' ').any(|it| path.starts_with(it))
        && !["Panic", "Panicf", "Fatal", "Fatalf", "<unknown>"].contains(&last)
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
        assert_eq!(ending(&go).unwrap().0, "panic: no luck (n.go:23)");
        let handler = "\n\ngoroutine 7 [running]:\nlog.Panic()\n\t/a/entry.go:196 +0x5";
        let again = format!(
            "panic: no luck [recovered]\n\tpanic: failed{handler}{}",
            goroutine.split_once(':').unwrap().1
        );
        assert_eq!(ending(&again).unwrap().0, "panic: no luck (in f, n.go:23)");
        let python = "Traceback (most recent call last):\n  File \"n.py\", line 1\n    x[1]\nKeyError: 1\n";
        assert_eq!(ending(&python.repeat(3)).unwrap().0, "KeyError: 1 (n.py, line 1)");
        assert_eq!(
            ending(&format!("{python}giving up")).unwrap().0,
            "KeyError: 1 (n.py, line 1)\ngiving up"
        );
        assert_eq!(ending(&format!("{python}{}", "Received 2\n".repeat(20))), None);
        assert_eq!(ending(""), None);
    }

    #[test]
    fn a_trace_explains_an_exit_however_long_the_program_shuts_down() {
        let python = |top| {
            format!("Traceback (most recent call last):\n  File \"n.py\", line 1, in {top}\nKeyError: 1")
        };
        let java = "java.lang.IllegalStateException: gap\n\tat Log.append(Log.java:7)".to_owned();
        let (farewell, work) = ("closed 1\n".repeat(500), "served 2\n".repeat(500));
        for (trace, after, is_cause) in [
            (python("<module>"), &*farewell, true),
            (python("<module>"), &work, true),
            (python("<module>"), "FATAL the disk is gone", false),
            (python("handle"), &farewell, true),
            (python("handle"), &work, false),
            (java.clone(), &farewell, true),
            (java.clone(), &work, false),
            (java.clone(), "ERROR no quorum\nclosed 1", false),
            (format!("Exception in thread \"main\" {java}"), &work, true),
        ] {
            let text = before_farewell(&format!("served 1\n{trace}\n{after}")).map(|it| it.text);
            assert_eq!(text.as_ref(), is_cause.then_some(&trace), "{trace} {after:.20}");
        }
    }

    #[test]
    fn the_text_of_a_long_trace_keeps_both_ends_and_no_other_goroutine() {
        let deep = format!(
            "Traceback (most recent call last):\n{}KeyError: 1",
            "  File \"n.py\", line 1, in f\n".repeat(99)
        );
        let text = ending(&deep).unwrap().1.text;
        assert!(
            text.starts_with("Traceback") && text.ends_with("\nKeyError: 1"),
            "{text}"
        );
        assert_eq!(text.lines().count(), TEXT_LINES_MAX);
        let own = "panic: no luck\n\ngoroutine 7 [running]:\nmain.f()\n\t/a/n.go:23 +0x4";
        let go = format!("{own}\n\ngoroutine 8 [sleep]:\nmain.g()\n\t/a/n.go:9 +0x4");
        assert_eq!(ending(&go).unwrap().1.text, own);
    }

    #[test]
    fn the_cause_of_an_exit_is_the_last_trace_that_passes_no_other_on() {
        let panic = |message| format!("thread 'w' panicked at src/a.rs:6:4:\n{message}\n\n");
        let cause = |first, second| ending(&(panic(first) + &panic(second))).unwrap().1.message;
        assert_eq!(cause("no entry", "no term"), "no term");
        assert_eq!(cause("no entry", "Err value: Any { .. }"), "no entry");
    }

    #[test]
    fn only_what_a_runtime_has_written_is_a_panic() {
        let frame = |call| format!("{call}(0x1)\n\t/a/n.go:23 +0x4\n");
        let go = |head, calls: &[&str]| {
            format!(
                "{head}\n\ngoroutine 7 [running]:\n{}",
                String::from_iter(calls.iter().map(|it| frame(it.to_string())))
            )
        };
        for (log, is_panic) in [
            (go("panic: no luck", &["main.f"]), true),
            (
                go(
                    "panic: nil\n[signal SIGSEGV: segmentation violation]",
                    &["panic", "main.f"],
                ),
                true,
            ),
            (go("fatal error: concurrent map writes", &["main.f"]), true),
            (
                go(
                    "panic: a [recovered]\n\tpanic: a",
                    &["main.guard", "panic", "main.f"],
                ),
                true,
            ),
            (
                go("panic: a\n\tpanic: b", &["main.guard", "panic", "main.f"]),
                true,
            ),
            ("thread 'w' (7) panicked at src/a.rs:6:4:\nno entry".into(), true),
            (go("panic: no luck", &["main.guard", "panic", "main.f"]), false),
            (go("panic: no luck", &["runtime/debug.Stack", "main.log"]), false),
            (go("http: panic serving 10.0.0.1:7: no luck", &["main.f"]), false),
            (
                go("panic: mode is off\nSIGQUIT: quit\nPC=0x1 m=0", &["main.f"]),
                false,
            ),
            ("panic: mode is off\nserving".into(), false),
            ("thread 'w' panicked at noon\nand went on".into(), false),
            (
                "Traceback (most recent call last):\n  File \"n.py\", line 1\nKeyError: 1".into(),
                false,
            ),
        ] {
            assert_eq!(panic(&log).is_some(), is_panic, "{log}");
        }
    }
}
