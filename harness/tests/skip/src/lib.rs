//! Keeps tests independent of the machine, and says when that has cost something: a test may skip, wait long, or try again.
//!
//! Rust's test runner can't skip a test at run time, and knows nothing of a second try: both count as a plain pass. So they are
//! listed below the runner's own summary, when the process exits, in lines that begin with `SKIPPED` and `REPEATED`. CI reads those.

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

/// The numbers from 1 to `most`, for a test that leaves the loop once a try has worked. Each try after the first is listed.
#[track_caller]
pub fn tries(most: u32) -> impl Iterator<Item = u32> {
    let place = Location::caller();
    (1..=most).inspect(move |&number| note_try(number, place))
}

/// 1, 2, 4 and so on, until the [`wait_limit`] has passed: factors for a time that a slow machine needs more of. They are listed
/// like [`tries`].
#[track_caller]
pub fn doubling_factors() -> impl Iterator<Item = u32> {
    let (place, deadline) = (Location::caller(), Instant::now() + wait_limit());
    (1..=16)
        .take_while(move |&number| number == 1 || Instant::now() < deadline)
        .inspect(move |&number| note_try(number, place))
        .map(|number| 1 << (number - 1))
}

fn note_try(number: u32, place: &Location<'_>) {
    if number > 1 {
        let thread = std::thread::current();
        let test = thread.name().unwrap_or("a thread of a test");
        list(format!("REPEATED {test}: try {number} at {place}\n"));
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
