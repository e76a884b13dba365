//! Reads the reports of Go's race detector, ThreadSanitizer, AddressSanitizer and UBSan.

use partita_history::printable;
use partita_stored_run::evidence::{LoggedError, RACE};
use partita_target::internal::stack_trace::{FUNCTIONS, is_own};

/// The first line of each report has one of these.
pub(super) const SIGNS: [&str; 3] = ["WARNING: DATA RACE", "Sanitizer: ", UNDEFINED];
pub(super) const UNDEFINED: &str = ": runtime error: ";
const END: &str = "==================";
/// The words with which a sanitizer tells of its own trouble, such as a limit that a fault has set.
const OWN_TROUBLE: [&str; 4] = ["out of memory", "out-of-memory", "failed", "memory layout"];
/// The signals that kill a node anyway, and on which a sanitizer also comments.
pub(super) const SIGNALS: [&str; 5] = ["SEGV", "BUS", "ABRT", "FPE", "ILL"];
/// The frames of the sanitizers themselves and of the C library have one of these.
const RUNTIME: [&str; 11] = [
    "libsanitizer/",
    "compiler-rt/",
    "libtsan.so",
    "libasan.so",
    "libc.so",
    "__interceptor",
    "__asan",
    "__tsan",
    "__libc_",
    " nptl/",
    "/sysdeps/",
];
const SOURCES: [&str; 14] = [
    "c", "h", "cc", "hh", "cpp", "hpp", "cxx", "hxx", "c++", "inc", "inl", "ipp", "tcc", "C",
];
/// How many stacks are quoted, each up to [`FUNCTIONS`] of the program's own functions. A race has two accesses.
const STACKS: usize = 2;

/// Whether a sanitizer has ended the program whose last line in this log was `line`.
pub(crate) fn is_last_line(log: &str, line: &str) -> bool {
    // UBSan ends with a frame, but so do the handlers of crashes that programs have themselves.
    let is_in_report = || {
        let mut above = log.lines().rev().skip_while(|it| !it.contains(line));
        above
            .find(|it| !continues_undefined(it))
            .is_some_and(|it| title(it).is_some())
    };
    line == END
        || line.ends_with("==ABORTING")
        || line.starts_with("SUMMARY: ")
        || title(line).is_some()
        || native_frame(line).is_some() && is_in_report()
}

/// UBSan does not mark the end of a report.
fn continues_undefined(line: &str) -> bool {
    line.starts_with(' ') || line.contains(": note: ")
}

/// If this line begins a report: whose that is, and its kind.
fn title(line: &str) -> Option<(&'static str, String)> {
    if line == SIGNS[0] {
        return Some(("Go's race detector", RACE.into()));
    }
    if let Some((place, what)) = line.split_once(UNDEFINED) {
        // Go and many interpreters use these words too.
        let file = source_file(place)?;
        let is_c = file
            .rsplit_once('.')
            .map_or(place.starts_with('/'), |it| SOURCES.contains(&it.1));
        let words = what.split([':', '\'', ',']).next()?.split_whitespace();
        let words = words.map(|it| {
            if it.contains(|it: char| it.is_ascii_digit()) {
                "#"
            } else {
                it
            }
        });
        return is_c.then(|| ("UBSan", Vec::from_iter(words).join(" ")));
    }
    let line = line.trim_start_matches(|it: char| it == '=' || it.is_ascii_digit());
    let (name, what) = line
        .strip_prefix("WARNING: ")
        .or(line.strip_prefix("ERROR: "))?
        .split_once(": ")?;
    let name = ["ThreadSanitizer", "AddressSanitizer"]
        .into_iter()
        .find(|it| *it == name)?;
    let words = what
        .split([':', '('])
        .next()?
        .split_whitespace()
        .take_while(|it| *it != "on" && !it.starts_with("0x"));
    (!OWN_TROUBLE.iter().any(|it| what.contains(it))).then(|| (name, Vec::from_iter(words).join(" ")))
}

/// `log.c` for `src/log.c:12:3`.
fn source_file(place: &str) -> Option<&str> {
    let mut parts = place.rsplitn(3, ':');
    parts
        .by_ref()
        .take(2)
        .try_for_each(|it| it.parse::<u32>().ok().map(drop))?;
    parts.next()?.rsplit('/').next()
}

/// The function in a line such as `#1 0x55d0 in Log::put(int) log.cc:7`. It is empty if it has no name, or is not the program's own.
fn native_frame(line: &str) -> Option<&str> {
    let (number, frame) = line.trim_start().strip_prefix('#')?.split_once(' ')?;
    number.parse::<u32>().ok()?;
    let named = if frame.starts_with("0x") {
        frame.split_once(" in ").map_or("", |it| it.1)
    } else {
        frame
    };
    let named = named.trim_start_matches("(anonymous namespace)::");
    // Only C++ has parameters, and may have the type of the result first.
    let name = match named.split_once(['(', '<']).filter(|it| !it.0.ends_with(' ')) {
        Some((head, _)) => head.rsplit(' ').next()?,
        None => named.split(' ').next()?,
    };
    // Rust appends a hash, which changes with the build.
    let name = name
        .rsplit_once("::h")
        .filter(|it| it.1.len() == 16 && u64::from_str_radix(it.1, 16).is_ok())
        .map_or(name, |it| it.0);
    Some(if RUNTIME.iter().any(|it| frame.contains(it)) {
        ""
    } else {
        name
    })
}

/// The report with which this text begins, if it does with one.
pub(super) fn report(text: &str) -> Option<LoggedError> {
    let mut lines = text.lines();
    let first = lines.next()?;
    let (sanitizer, message) = title(first)?;
    let is_undefined = first.contains(UNDEFINED);
    let lines = Vec::from_iter(lines.take_while(|it| {
        *it != END && !it.starts_with("SUMMARY: ") && (!is_undefined || continues_undefined(it))
    }));
    let (mut quote, mut stacks) = (vec![first.to_owned()], Vec::new());
    for paragraph in lines.split(|it| it.is_empty()).take(STACKS) {
        let (mut functions, mut is_introduced) = (Vec::new(), false);
        for (at, line) in paragraph.iter().enumerate() {
            let (name, quoted) = match (native_frame(line), line.trim().strip_suffix("()")) {
                (Some(name), _) => (name, line.trim().to_owned()),
                (_, Some(name)) => (
                    name,
                    format!("{name}() {}", paragraph.get(at + 1).unwrap_or(&"").trim()),
                ),
                _ => continue,
            };
            if !std::mem::replace(&mut is_introduced, true) {
                quote.extend(paragraph[..at].last().map(|it| it.trim().to_owned()));
            }
            if !name.is_empty() && is_own(name) && functions.len() < FUNCTIONS {
                functions.push(name.rsplit('/').next()?);
                quote.push(format!("  {quoted}"));
            }
        }
        stacks.push(functions);
    }
    let mut functions = stacks.first().cloned().unwrap_or_default();
    if message.starts_with(RACE) {
        // Either access may come first.
        functions = stacks.iter().filter_map(|it| it.first().copied()).collect();
        functions.sort_unstable();
        functions.dedup();
    } else if functions.is_empty() {
        functions.extend(first.split_once(UNDEFINED).and_then(|it| source_file(it.0)));
    }
    Some(LoggedError {
        sanitizer: Some(sanitizer.into()),
        message: printable(&message).into(),
        functions: functions.into_iter().map(|it| printable(it).into()).collect(),
        quote: quote.join("\n"),
        ..LoggedError::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stack_that_the_program_prints_is_no_end_of_a_report() {
        let (report, frame) = (
            "a.c:1:2: runtime error: division by zero",
            "    #0 0x55d0 in main a.c:7",
        );
        assert!(is_last_line(&format!("{report}\n{frame}\nstarted\n"), frame));
        assert!(!is_last_line(
            &format!("{report}\n{frame}\nassertion failed\n{frame}\n"),
            frame
        ));
    }

    #[test]
    fn a_report_is_named_by_its_kind_and_its_own_top_functions() {
        let go = |one: &str, other: &str| {
            format!(
                "WARNING: DATA RACE\nRead at 0x01 by goroutine 7:\n  runtime.mapaccess1()\n      map.go:1 +0x0\n  {one}()\n      kv.go:3 +0x1\n\nPrevious write at 0x01 by goroutine 8:\n  {other}()\n      kv.go:9 +0x2\n\nGoroutine 7 (running) created at:\n  main.main()\n      kv.go:1 +0x3\n{END}\n"
            )
        };
        for (text, name) in [
            (
                &*go("a.io/kv.(*Log).put", "main.flush"),
                "data race in `kv.(*Log).put` and `main.flush`",
            ),
            (
                &go("main.flush", "a.io/kv.(*Log).put"),
                "data race in `kv.(*Log).put` and `main.flush`",
            ),
            (
                "WARNING: ThreadSanitizer: data race (pid=8)\n  Write of size 4 at 0x55 by thread T1:\n    #0 memcpy x.inc:8 (libtsan.so.2+0x5)\n    #1 put <null> (kv+0x1)\n\n  Previous read:\n    #0 int Log::get<int>(int, char*) kv.cc:2 (kv+0x2)\n",
                "data race in `Log::get` and `put`",
            ),
            (
                "==9==ERROR: AddressSanitizer: heap-use-after-free on address 0x60 at pc 0x7f\nREAD of size 8\n    #0 0x7f in __interceptor_memcpy x.inc:8\n    #1 0x56 in copy kv.c:7\n    #2 0x56 in main kv.c:8\n",
                "heap-use-after-free in `copy`, called from `main`",
            ),
            (
                "src/kv.c:8:90: runtime error: signed integer overflow: 1 + 2147483647 cannot be represented in type 'int'\nserving\n",
                "signed integer overflow in `kv.c`",
            ),
        ] {
            assert_eq!(report(text).unwrap().name(), name);
        }
    }

    #[test]
    fn other_lines_with_such_words_are_no_reports() {
        for line in [
            "panic: runtime error: index out of range",
            "kv.go:12:3: runtime error: index out of range",
            "2027/01/01 10:00:00: runtime error: slice bounds out of range",
            "put k = WARNING: DATA RACE",
            "==7==LeakSanitizer has encountered a fatal error.",
            "==7==ERROR: AddressSanitizer: allocator is out of memory trying to allocate 0x10 bytes",
            "WARNING: ThreadSanitizer: memory layout is incompatible, possibly due to high-entropy ASLR.",
            "ThreadSanitizer: reported 2 warnings",
        ] {
            assert!(report(line).is_none(), "{line}");
        }
    }
}
