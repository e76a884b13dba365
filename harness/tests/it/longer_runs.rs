//! Gives a slow machine more time: a run in which too little happened is repeated, twice as long each time.
//!
//! Only a result that more operations can change is repeated. A false alarm, a usage error or a failure of the harness fails the
//! test at once. A verdict that never comes fails it when the wait limit has passed.
//!
//! A repeat could hide that bugs have become harder to find. So each is listed, and `.ci/run` fails if there are more than a few.

use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, Output};

use crate::seeds::{pass_seed, with_seed};
use crate::support::{json, partita, printed};

/// Calls `attempt` with a growing factor for its times, until it succeeds. Its error says what was too little.
#[track_caller]
#[expect(
    clippy::print_stderr,
    reason = "nothing else tells why a test has tried again"
)]
pub(crate) fn until_enough<T>(mut attempt: impl FnMut(u32) -> Result<T, String>) -> T {
    let mut last = String::new();
    for factor in partita_skip::doubling_factors() {
        match with_seed(factor, || attempt(factor)) {
            Ok(result) => return result,
            Err(too_little) => {
                // It shows with `--nocapture`, and if the test fails.
                eprintln!("the try with factor {factor} did too little: {too_little}");
                last = too_little;
            }
        }
    }
    panic!("longer runs did not help within PARTITA_WAIT_LIMIT; the last: {last}");
}

/// Whether a longer run may turn this exit code into the expected one: it had no verdict, or has not met the bug yet.
fn may_need_longer(code: Option<i32>, expected: i32) -> bool {
    matches!((code, expected), (Some(2 | 3), 0 | 1) | (Some(0), 1))
}

/// Asserts an exit code, but returns an error if a longer run may give it.
#[track_caller]
pub(crate) fn exited_with(expected: i32, output: Output) -> Result<Output, String> {
    if may_need_longer(output.status.code(), expected) {
        return Err(printed(&output));
    }
    assert_eq!(output.status.code(), Some(expected), "{}", printed(&output));
    Ok(output)
}

/// The same command, with its `--time-limit` multiplied, and the seed of this try.
fn lengthened(command: &Command, factor: u32) -> Command {
    let mut words = Vec::from_iter(command.get_args().map(OsString::from));
    if let Some(at) = words.iter().rposition(|word| word == "--time-limit") {
        let time = words[at + 1].to_str().unwrap();
        let (number, unit) = time.split_at(time.find(char::is_alphabetic).unwrap_or(time.len()));
        words[at + 1] = format!("{}{unit}", number.parse::<u32>().unwrap() * factor).into();
    }
    let mut longer = Command::new(command.get_program());
    longer.args(words);
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => longer.env(name, value),
            None => longer.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        longer.current_dir(folder);
    }
    pass_seed(&mut longer);
    longer
}

pub(crate) trait LongerRuns {
    /// Runs a command, and again if that may give the expected exit code: for longer, if it has a `--time-limit`. The caller checks
    /// the result.
    fn output_for(&self, expected: i32) -> Output;

    /// Runs it for longer if one of these faults never took effect. It must have `--json`.
    fn output_with_faults(&self, faults: &str) -> Output;
}

impl LongerRuns for Command {
    #[track_caller]
    fn output_for(&self, expected: i32) -> Output {
        until_enough(|factor| {
            let output = lengthened(self, factor).output().unwrap();
            match may_need_longer(output.status.code(), expected) {
                true => Err(printed(&output)),
                false => Ok(output),
            }
        })
    }

    #[track_caller]
    fn output_with_faults(&self, faults: &str) -> Output {
        until_enough(|factor| {
            let output = lengthened(self, factor).output().unwrap();
            let took_effect = |fault| json(&output)["faults"][fault]["took"].as_u64() > Some(0);
            match output.status.code() == Some(3) && !faults.split(',').all(took_effect) {
                true => Err(printed(&output)),
                false => Ok(output),
            }
        })
    }
}

/// Like `support::run`, with [`LongerRuns::output_for`].
#[track_caller]
pub(crate) fn run_for(expected: i32, runs: &Path, arguments: &[&str]) -> Output {
    partita(&["run", "--json", "--runs-dir"])
        .arg(runs)
        .args(arguments)
        .output_for(expected)
}

/// `.ci/run` looks for the repeats of this test, to be sure that it would see those of others.
#[test]
fn only_an_inconclusive_run_is_repeated() {
    for (first, expected, last) in [
        (3, 0, "6s"),
        (0, 1, "6s"),
        (0, 0, "3s"),
        (1, 0, "3s"),
        (255, 1, "3s"),
        (0, 3, "3s"),
    ] {
        let script = format!("printf $1; [ $1 = 3s ] && exit {first}; exit {expected}");
        let output = Command::new("sh")
            .args(["-c", &script, "--time-limit", "3s"])
            .output_for(expected);
        assert_eq!(output.stdout, last.as_bytes(), "{first} for {expected}");
    }
}
