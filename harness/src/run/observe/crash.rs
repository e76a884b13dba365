//! Reads from a log why a node has crashed, and in which functions.

use nix::sys::signal::Signal;
use partita_nemesis::UnexpectedExit;
use partita_target::stack_trace::{gist, is_fatal, recovered};

use crate::check::circumstances::Crash;
use crate::text::log_templates::error_template;
use crate::verdict::secrets::Secrets;

/// The signals with which a user or a service manager ends a job.
const ENDING: [Signal; 3] = [Signal::SIGHUP, Signal::SIGINT, Signal::SIGTERM];

/// One function may be a helper that many bugs share. With more, one bug would have a signature for each of its callers.
pub(super) const FUNCTIONS: usize = 2;
const TRACE_LINES: usize = 300;
/// The errors that Rust and Tokio give to whoever joins a thread or task that has panicked, or takes its lock.
const ECHOES: [&str; 3] = ["Any { .. }", "JoinError::Panic", "PoisonError"];
/// How the functions of runtimes and of loggers begin.
const NOT_OWN: &str = "runtime. runtime/ internal/ log. log/slog. go.uber.org/zap github.com/sirupsen/logrus github.com/rs/zerolog \
    k8s.io/klog github.com/golang/glog github.com/coreos/pkg/capnslog core:: std:: alloc:: __rust rust_begin_unwind log:: slog:: \
    tracing:: java. jdk. sun. kotlin. scala. clojure.";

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

pub(crate) fn of_exit(exit: &UnexpectedExit, log: &str, secrets: &Secrets) -> Crash {
    let trace = trace(log, &exit.last_words).map(|it| secrets.hide(&it));
    // What follows a stack trace is often the same for every error.
    let last = exit.last_words.lines().next_back().map(str::to_owned);
    let last_words = gist(trace.as_ref().unwrap_or(&exit.last_words))
        .or(last)
        .map_or_else(|| exit.exit.to_string(), |it| secrets.hide(&it));
    let said = Some(&*last_words).filter(|_| !is_sudden(exit));
    let (message, functions) = trace
        .as_deref()
        .and_then(message_and_functions)
        .unwrap_or_else(|| {
            let message = said
                .and_then(error_template)
                .unwrap_or_else(|| exit.exit.to_string());
            (
                message,
                said.and_then(functions_of_record).unwrap_or_default(),
            )
        });
    Crash {
        node: exit.node.clone(),
        time: None,
        last_words,
        is_reported: false,
        message,
        functions,
    }
}

/// The stack trace in a log that these last words of a node quote last. The node may have crashed again since, in a similar way.
///
/// A panic of Rust that only passes on that of another thread counts only if there is no other.
pub(crate) fn trace(log: &str, last_words: &str) -> Option<String> {
    let lines = Vec::from_iter(log.lines());
    let from = |at: usize, count| lines[at..lines.len().min(at + count)].join("\n");
    // Only Python needs more than two lines to show that a trace begins.
    let begins = |&at: &usize| {
        lines[at].ends_with("(most recent call last):")
            || gist(&from(at, 2)).is_some() && gist(&from(at + 1, 1)).is_none()
    };
    let traces = (0..lines.len()).filter(begins).map(|at| from(at, TRACE_LINES));
    let quoted =
        traces.filter_map(|it| Some((last_words.rfind(&recovered(&it).or_else(|| gist(&it))?)?, it)));
    let is_echo = |trace: &str| gist(trace).is_some_and(|gist| ECHOES.iter().any(|it| gist.contains(it)));
    quoted.max_by_key(|it| (!is_echo(&it.1), it.0)).map(|it| it.1)
}

/// The message of a trace, without what varies, and its top functions, without those of the runtime and the logger.
pub(crate) fn message_and_functions(trace: &str) -> Option<(String, Vec<String>)> {
    let lines = Vec::from_iter(trace.lines());
    let (&first, rest) = lines.split_first()?;
    let indented = || rest.iter().take_while(|it| it.starts_with([' ', '\t']));
    let (message, frames) = if first.ends_with("(most recent call last):") {
        let frames =
            Vec::from_iter(indented().filter_map(|it| it.trim().strip_prefix("File ")?.rsplit_once(", in ")));
        let is_own = |file: &str| !file.contains("/lib/python") || file.contains("-packages/");
        (
            *rest.get(indented().count())?,
            frames
                .iter()
                .rev()
                .filter(|it| is_own(it.0))
                .map(|it| it.1)
                .collect(),
        )
    } else if let Some((_, place)) = first.split_once(" panicked at ") {
        (
            *rest.first()?,
            of_rust(rest).unwrap_or_else(|| vec![place.trim_end_matches(':')]),
        )
    } else if first.starts_with("panic: ") || first.starts_with("fatal error: ") {
        (first.split(" [recovered").next()?, of_go(rest))
    } else {
        // Java and JavaScript.
        let frames = indented()
            .filter(|it| !it.contains("(node:"))
            .filter_map(|it| it.trim().strip_prefix("at ")?.split_once('('));
        (first, frames.map(|it| it.0.trim()).collect())
    };
    Some((error_template(&without_quotes(message))?, top(frames)))
}

/// The top functions of a fatal error that zap has logged as JSON, as etcd's are.
pub(crate) fn functions_of_record(line: &str) -> Option<Vec<String>> {
    let record: serde_json::Value = serde_json::from_str(line).ok()?;
    let lines = record["stacktrace"]
        .as_str()
        .filter(|_| record["level"] == "fatal")?
        .lines();
    Some(top(lines.filter(|it| !it.starts_with('\t')).collect()))
}

fn top(frames: Vec<&str>) -> Vec<String> {
    let names = frames
        .into_iter()
        .filter(|it| is_own(it))
        .map(|it| it.rsplit('/').next().unwrap_or(it).to_owned());
    names.take(FUNCTIONS).collect()
}

pub(super) fn is_own(function: &str) -> bool {
    let last = function.rsplit('.').next().unwrap_or_default();
    // In `<usize as core::slice::SliceIndex>::index`, the trait says whose it is.
    let path = function
        .split([' ', '<'])
        .find(|it| it.contains(['.', ':']))
        .unwrap_or(function);
    !NOT_OWN.split(' ').any(|it| path.starts_with(it))
        && !["Panic", "Panicf", "Fatal", "Fatalf", "<unknown>"].contains(&last)
}

/// None without a backtrace, or without symbols.
fn of_rust<'a>(lines: &[&'a str]) -> Option<Vec<&'a str>> {
    let own = lines.iter().take_while(|it| !it.contains(" panicked at "));
    let frames = own
        .skip_while(|it| **it != "stack backtrace:")
        .filter_map(|it| it.strip_prefix(' ')?.trim_start().split_once(": "));
    let frames = Vec::from_iter(
        frames
            .filter(|it| it.0.parse::<u32>().is_ok() && is_own(it.1))
            .map(|it| it.1),
    );
    (!frames.is_empty()).then_some(frames)
}

/// Above the last frame `panic` are only the handlers that have raised it again.
fn of_go<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let after = lines
        .iter()
        .position(|it| it.starts_with("goroutine "))
        .map_or(&[][..], |at| &lines[at + 1..]);
    let frames = after
        .as_chunks()
        .0
        .iter()
        .take_while(|[call, file]| file.starts_with('\t') && !call.starts_with("created by "));
    let names = Vec::from_iter(frames.filter_map(|[call, _]| Some(call.rsplit_once('(')?.0)));
    names
        .rsplit(|it| *it == "panic")
        .next()
        .unwrap_or_default()
        .to_vec()
}

/// A single word in quotes is mostly a key or a value.
fn without_quotes(message: &str) -> String {
    let is_quoted = |word: &str| word.matches(['\'', '"']).count() == 2;
    Vec::from_iter(message.split(' ').map(|it| if is_quoted(it) { "#" } else { it })).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fatal_record_has_functions_and_a_mere_error_has_none() {
        let fatal = r#"{"level":"fatal","msg":"gap","stacktrace":"x.io/kv.(*Store).get\n\tx.io/kv/a.go:1\nmain.serve\n\ta.go:2\nmain.main"}"#;
        assert_eq!(
            functions_of_record(fatal).unwrap(),
            ["kv.(*Store).get", "main.serve"]
        );
        assert_eq!(functions_of_record(&fatal.replace("fatal", "error")), None);
    }

    #[test]
    fn a_later_crash_does_not_change_the_trace_of_a_chained_exception() {
        let raised = |function, error| {
            format!("Traceback (most recent call last):\n  File \"/a.py\", line 1, in {function}\n{error}\n")
        };
        let chain = |last| {
            raised("decode", "ValueError")
                + "\nDuring handling of the above exception:\n\n"
                + &raised("serve", last)
        };
        let words = partita_target::stack_trace::ending(&chain("IndexError")).unwrap();
        let found = trace(&(chain("IndexError") + &chain("EOFError")), &words).unwrap();
        assert_eq!(
            message_and_functions(&found),
            Some(("IndexError".into(), vec!["serve".into()]))
        );
    }

    #[test]
    fn a_crash_is_named_by_its_message_and_its_own_functions() {
        for (log, message, functions) in [
            (
                "panic: term 7 [recovered]\n\tpanic: again\n\ngoroutine 9 [running]:\nmain.guard()\n\t/a.go:1\npanic({0x1})\n\t/runtime/panic.go:2\n\
                 go.uber.org/zap.(*Logger).check(0x1)\n\t/l.go:3\nx.io/raft.(*log).Panicf(...)\n\t/l.go:4\nx.io/raft.(*node).commit(0x2)\n\t/a.go:5\n\
                 main.step()\n\t/a.go:6\nmain.main()\n\t/a.go:7",
                "panic: term #",
                "raft.(*node).commit main.step",
            ),
            (
                "thread 'w' (7) panicked at src/a.rs:6:4:\nno entry\nstack backtrace:\n   0: __rustc::rust_begin_unwind\n      at /p.rs:1\n   \
                 1: <usize as core::slice::SliceIndex<[T]>>::index\n   2: kv::append\n   3: kv::main",
                "no entry",
                "kv::append kv::main",
            ),
            (
                "thread 'w' panicked at src/a.rs:6:4:\nno entry",
                "no entry",
                "a.rs:6:4",
            ),
            (
                "thread 'w' panicked at src/a.rs:6:4:\nno entry\n\nthread 'main' panicked at src/a.rs:9:1:\nErr value: Any { .. }",
                "no entry",
                "a.rs:6:4",
            ),
            (
                "Traceback (most recent call last):\n  File \"/a.py\", line 1, in serve\n    get()\n  File \"/a.py\", line 2, in get\n  \
                 File \"/usr/lib/python3/os.py\", line 3, in item\nKeyError: 'ab'",
                "KeyError: #",
                "get serve",
            ),
            (
                "java.lang.Error: gap\n\tat java.base/java.util.List.get(List.java:1)\n\tat kv.Log.at(Log.java:2)",
                "java.lang.Error: gap",
                "kv.Log.at",
            ),
        ] {
            let words = partita_target::stack_trace::ending(log).unwrap();
            let found = trace(
                &format!("started\n{log}\n{}", "started again\n".repeat(900)),
                &words,
            )
            .unwrap();
            let told = message_and_functions(&found).unwrap();
            assert_eq!((&*told.0, &*told.1.join(" ")), (message, functions));
        }
    }
}
