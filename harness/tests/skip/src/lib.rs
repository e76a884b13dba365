//! Keeps tests independent of the machine: skips a test when something is missing, and [limits waits](wait_limit).
//!
//! Rust's test runner can't skip a test at run time: one that returns early counts as passed. So the skipped tests are
//! listed below the runner's own summary, when the process exits.

use std::collections::BTreeSet;
use std::io::Write as _;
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

/// 1, 2, 4 and so on, until the [`wait_limit`] has passed: factors for a time that a slow machine needs more of.
pub fn doubling_factors() -> impl Iterator<Item = u32> {
    let deadline = Instant::now() + wait_limit();
    (0..16)
        .map(|power| 1 << power)
        .take_while(move |&factor| factor == 1 || Instant::now() < deadline)
}

/// One line for each skipped test.
static SKIPPED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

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

/// Whether this test must return because it lacks something that CI may lack too, such as a feature of the kernel.
pub fn skip_optional(what: &str, is_there: bool) -> bool {
    if !is_there {
        let thread = std::thread::current();
        skip(thread.name().unwrap_or_default(), &format!("needs {what}"));
    }
    !is_there
}

/// Adds a test to the list.
pub fn skip(test: &str, reason: &str) {
    static REGISTER: Once = Once::new();
    #[expect(unsafe_code, reason = "the test runner has no hook at its end")]
    REGISTER.call_once(|| {
        unsafe extern "C" {
            safe fn atexit(hook: extern "C" fn()) -> std::ffi::c_int;
        }
        atexit(print_summary);
    });
    let reason = reason.lines().next().unwrap_or_default();
    if let Ok(mut skipped) = SKIPPED.lock() {
        skipped.insert(format!("SKIPPED {test}: {reason}\n"));
    }
}

extern "C" fn print_summary() {
    let Ok(skipped) = SKIPPED.lock() else { return };
    let lines: String = skipped.iter().map(String::as_str).collect();
    let count = skipped.len();
    let _ = writeln!(
        std::io::stdout(),
        "test result: {count} skipped, which count as passed above:\n{lines}"
    );
}
