//! Keeps tests independent of the machine, and says when that has cost something: a test may skip, wait long, or try again.
//!
//! Rust's test runner can't skip a test at run time, and knows nothing of a second try: both count as a plain pass. So they are
//! listed below the runner's own summary, when the process exits, in lines that begin with `SKIPPED` and `REPEATED`. CI reads those.

use std::fmt;
use std::io::Write as _;
use std::panic::Location;
use std::path::PathBuf;
use std::sync::{Mutex, Once};
use std::time::{Duration, Instant};

/// How long a test waits for something that must happen: `PARTITA_WAIT_LIMIT` seconds, by default 400.
///
/// It only ends a test that hangs, and measures nothing. A test that passes never waits this long.
///
/// # Panics
/// If the variable is not a positive whole number.
pub fn wait_limit() -> Duration {
    let Some(text) = std::env::var_os("PARTITA_WAIT_LIMIT") else {
        return Duration::from_secs(400);
    };
    match text.to_str().and_then(|text| text.parse::<u32>().ok()) {
        Some(seconds @ 1..) => Duration::from_secs(seconds.into()),
        _ => panic!("PARTITA_WAIT_LIMIT is {text:?}: set it to a number of seconds, such as 900"),
    }
}

/// The duration of something that must not end by itself while a test waits for its end, or the test could not fail.
pub fn beyond_wait_limit() -> Duration {
    3 * wait_limit()
}

/// How many random cases a test draws: a tenth of `full`, or all if `PARTITA_FULL_SAMPLES` is set, as in the second tier.
pub fn sample_size(full: u64) -> u64 {
    match std::env::var_os("PARTITA_FULL_SAMPLES") {
        Some(_) => full,
        None => full.div_ceil(10),
    }
}

/// How many random histories a test judges: the [`sample_size`], unless `PARTITA_HISTORIES` asks for another number.
///
/// # Panics
/// If the variable is not a whole number.
pub fn histories(full: u64) -> u64 {
    match std::env::var("PARTITA_HISTORIES") {
        Ok(number) => number.parse().expect("PARTITA_HISTORIES is a number"),
        Err(_) => sample_size(full),
    }
}

/// The only reasons for which a test may try again. Each has the evidence, for people to read.
///
/// A wrong verdict or a wrong explanation is none of them, and must fail the test at once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TooLittle {
    /// The machine was so slow that too few operations were done.
    Operations(String),
    /// A fault took no effect, or did not meet the moment that it is meant for.
    MissedFault(String),
    /// A bug that needs luck was not reached.
    UnreachedBug(String),
}

impl fmt::Display for TooLittle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TooLittle::Operations(evidence) => write!(f, "too few operations: {evidence}"),
            TooLittle::MissedFault(evidence) => write!(f, "a missed fault: {evidence}"),
            TooLittle::UnreachedBug(evidence) => write!(f, "an unreached bug: {evidence}"),
        }
    }
}

/// Counts the tries of a test that loops until it has done enough work, and lists each repeat with its reason.
#[derive(Debug)]
pub struct Tries {
    repeats: u32,
    deadline: Instant,
}

impl Tries {
    /// A machine on which the last try, with 16 times the time, does too little can't run the tests.
    const MOST: u32 = 5;

    /// Begins the first try.
    pub fn first() -> Tries {
        Tries {
            repeats: 0,
            deadline: Instant::now() + wait_limit(),
        }
    }

    /// 1, 2, 4 and so on: this try's factor for a time that a slow machine needs more of.
    pub fn factor(&self) -> u32 {
        1 << self.repeats
    }

    /// Begins the next try.
    ///
    /// # Panics
    /// After five tries, or if the [`wait_limit`] has passed.
    #[track_caller]
    pub fn again(&mut self, why: &TooLittle) {
        self.repeats += 1;
        assert!(
            self.repeats < Self::MOST && Instant::now() < self.deadline,
            "try {} was the last, and it had {why}",
            self.repeats
        );
        let thread = std::thread::current();
        let test = thread.name().unwrap_or("a thread of a test");
        let (number, place) = (self.repeats + 1, Location::caller());
        let why = Vec::from_iter(why.to_string().split_whitespace().map(str::to_owned)).join(" ");
        list(format!(
            "REPEATED {test}: try {number} at {place}, after {why:.400}\n"
        ));
    }
}

/// Whether this test must return because it lacks a program that CI installs.
///
/// # Panics
/// If it is missing although `PARTITA_REQUIRE_TOOLS` is set, as in CI.
pub fn skip_without(what: &str, is_there: bool) -> bool {
    assert!(
        is_there || std::env::var_os("PARTITA_REQUIRE_TOOLS").is_none(),
        "PARTITA_REQUIRE_TOOLS is set, and this machine lacks {what}"
    );
    skip_optional(what, is_there)
}

/// Whether this test must return because it lacks something that CI does not install, such as a feature of the kernel.
pub fn skip_optional(what: &str, is_there: bool) -> bool {
    if !is_there {
        let thread = std::thread::current();
        skip(thread.name().unwrap_or_default(), &format!("needs {what}"));
    }
    !is_there
}

/// The folder that `PARTITA_CORPORA` names, with the repositories `porcupine` and `knossos`. Without them, the test is skipped.
pub fn corpora() -> Option<PathBuf> {
    let has_both = |folder: &PathBuf| {
        ["porcupine/test_data", "knossos/data"]
            .iter()
            .all(|it| folder.join(it).is_dir())
    };
    let folder = std::env::var_os("PARTITA_CORPORA")
        .map(PathBuf::from)
        .filter(has_both);
    skip_optional(
        "the repositories of Porcupine and Knossos in PARTITA_CORPORA",
        folder.is_some(),
    );
    folder
}

/// Lists a test as skipped.
pub fn skip(test: &str, reason: &str) {
    let reason = reason.lines().next().unwrap_or_default();
    list(format!("SKIPPED {test}: {reason}\n"));
}

/// The lines of the summary.
static LISTED: Mutex<Vec<String>> = Mutex::new(Vec::new());

fn list(line: String) {
    static REGISTER: Once = Once::new();
    #[expect(unsafe_code, reason = "the test runner has no hook at its end")]
    REGISTER.call_once(|| {
        unsafe extern "C" {
            safe fn atexit(hook: extern "C" fn()) -> std::ffi::c_int;
        }
        atexit(print_summary);
    });
    if let Ok(mut listed) = LISTED.lock() {
        listed.push(line);
    }
}

extern "C" fn print_summary() {
    let Ok(mut listed) = LISTED.lock() else { return };
    listed.sort();
    // A test may ask twice for the same tool, but each repeat counts.
    listed.dedup_by(|line, before| line == before && line.starts_with("SKIPPED"));
    let skipped = listed.iter().filter(|line| line.starts_with("SKIPPED")).count();
    let (repeated, lines) = (listed.len() - skipped, listed.concat());
    let _ = writeln!(
        std::io::stdout(),
        "test result: {skipped} skipped and {repeated} tried again, which the line above does not show:\n{lines}"
    );
}
