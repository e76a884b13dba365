//! Gives a slow machine more time: a run that did [too little](TooLittle) is repeated, twice as long each time.
//!
//! Any other result stands, so a false alarm, an *unknown* or a wrong explanation fails the test at once. So does a pass after a mock
//! has said that its flaw fired, which it does by creating the file that the variable `FLAW_FIRED` names.
//!
//! A repeat could hide that bugs have become harder to find. So each is listed with its reason, and `.ci/run` fails if there are more
//! than a few.

use std::cell::RefCell;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};

pub(crate) use partita_skip::TooLittle;
use partita_skip::Tries;
use serde_json::Value;

use crate::seeds::{pass_seed, with_seed};
use crate::support::{json, partita, printed};

thread_local! {
    /// The file for `FLAW_FIRED`, during a try.
    static FLAW_FIRED: RefCell<Option<PathBuf>> = const { RefCell::new(None) };
}

/// Tells a command the seed of this try, and its mocks where to say that their flaw fired.
pub(crate) fn pass_try(command: &mut Command) {
    pass_seed(command);
    command.envs(
        FLAW_FIRED
            .with_borrow(Clone::clone)
            .map(|file| ("FLAW_FIRED", file)),
    );
}

/// Calls `attempt` with a growing factor for its times, until it has done enough.
#[track_caller]
pub(crate) fn until_enough<T>(mut attempt: impl FnMut(u32) -> Result<T, TooLittle>) -> T {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let (mut tries, mut seed_factor) = (Tries::first(), 1);
    loop {
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let fired = std::env::temp_dir().join(format!("partita-flaw-{}-{number}", std::process::id()));
        let outer = FLAW_FIRED.replace(Some(fired.clone()));
        let result = with_seed(seed_factor, || attempt(tries.factor()));
        FLAW_FIRED.set(outer);
        let has_fired = std::fs::remove_file(fired).is_ok();
        let why = match result {
            Ok(result) => return result,
            Err(why) => why,
        };
        if let TooLittle::UnreachedBug(evidence) = &why {
            assert!(!has_fired, "the flaw fired, and was not found: {evidence}");
        }
        tries.again(&why);
        // Only bad luck calls for another seed. Otherwise a check that fails for the first seed alone would pass.
        if !matches!(why, TooLittle::Operations(_)) {
            seed_factor = tries.factor();
        }
    }
}

/// The reason that a command gave for its verdict, or else all that it printed, as one line.
pub(crate) fn reason(output: &Output) -> String {
    let told = serde_json::from_slice::<Value>(&output.stdout).unwrap_or_default();
    let text = told["reason"]
        .as_str()
        .map_or_else(|| printed(output), str::to_owned);
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// What a command lacked for a verdict, if it only did too little.
pub(crate) fn shortfall(output: &Output) -> Option<TooLittle> {
    let reason = reason(output);
    let is_unexercised = match output.status.code() {
        Some(3) => true,
        // Maelstrom has one code for this and for *unknown*.
        Some(2) => ["NOT EXERCISED", r#""verdict":"not-exercised""#]
            .iter()
            .any(|it| printed(output).contains(it)),
        _ => false,
    };
    // More work does not mend a definition.
    let blames = ["definition is at fault", "definition probably", "definition's ["];
    if !is_unexercised || blames.iter().any(|it| reason.contains(it)) {
        return None;
    }
    let is_of_fault = ["` took effect", "did not take effect"]
        .iter()
        .any(|it| reason.contains(it));
    Some(match is_of_fault {
        true => TooLittle::MissedFault(reason),
        false => TooLittle::Operations(reason),
    })
}

/// Why a command may have missed the expected exit code, if a longer run can give it.
fn lacking(expected: i32, output: &Output) -> Option<TooLittle> {
    match (expected, output.status.code()) {
        (1, Some(0)) => Some(TooLittle::UnreachedBug(reason(output))),
        (0 | 1, _) => shortfall(output),
        _ => None,
    }
}

/// Asserts an exit code, unless a longer run may give it.
#[track_caller]
pub(crate) fn exited_with(expected: i32, output: Output) -> Result<Output, TooLittle> {
    if let Some(why) = lacking(expected, &output) {
        return Err(why);
    }
    assert_eq!(output.status.code(), Some(expected), "{}", printed(&output));
    Ok(output)
}

/// Asks for another try unless each of these faults took effect. The run must have `--json`.
pub(crate) fn took_effect(faults: &str, output: &Output) -> Result<(), TooLittle> {
    let counts = &json(output)["faults"];
    match faults
        .split(',')
        .find(|fault| counts[fault]["took"].as_u64() <= Some(0))
    {
        Some(fault) => Err(TooLittle::MissedFault(format!(
            "no `{fault}` took effect: {counts}"
        ))),
        None => Ok(()),
    }
}

/// A copy of the command with its `--time-limit` multiplied, and with the seed of this try.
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
    pass_try(&mut longer);
    longer
}

pub(crate) trait LongerRuns {
    /// Runs a command, and again if it did too little for the expected exit code: for longer, if it has a `--time-limit`. The caller
    /// checks the result.
    fn output_for(&self, expected: i32) -> Output;

    /// Runs it for longer if one of these faults never took effect. It must have `--json`.
    fn output_with_faults(&self, faults: &str) -> Output;
}

impl LongerRuns for Command {
    #[track_caller]
    fn output_for(&self, expected: i32) -> Output {
        until_enough(|factor| {
            let output = lengthened(self, factor).output().unwrap();
            lacking(expected, &output).map_or(Ok(output), Err)
        })
    }

    #[track_caller]
    fn output_with_faults(&self, faults: &str) -> Output {
        until_enough(|factor| {
            let output = lengthened(self, factor).output().unwrap();
            if output.status.code() == Some(3) {
                took_effect(faults, &output)?;
            }
            Ok(output)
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

/// A command that prints its time limit and its seed. With the first limit, it then does this.
fn scripted(first: &str, expected: i32) -> String {
    let script =
        format!("printf \"$1 $((TEST_SEED / $2))\"; [ $1 != 3s ] || {{ {first}; }}; exit {expected}");
    let mut command = Command::new("sh");
    command.args([
        "-c",
        &script,
        "--time-limit",
        "3s",
        &crate::seeds::first_seed().to_string(),
    ]);
    String::from_utf8(command.output_for(expected).stdout).unwrap()
}

/// `.ci/run` looks for the repeats of this test, to be sure that it would see those of others.
#[test]
fn only_a_run_that_did_too_little_is_repeated() {
    for (first, expected, last) in [
        ("exit 3", 0, "6s 1"),
        ("echo 'no `kill` took effect' >&2; exit 3", 0, "6s 2"),
        ("echo NOT EXERCISED >&2; exit 2", 0, "6s 1"),
        ("exit 0", 1, "6s 2"),
        ("exit 0", 0, "3s 1"),
        ("exit 1", 0, "3s 1"),
        ("exit 2", 0, "3s 1"),
        ("exit 2", 1, "3s 1"),
        ("echo the definition is at fault >&2; exit 3", 0, "3s 1"),
        ("exit 255", 1, "3s 1"),
        ("exit 0", 3, "3s 1"),
    ] {
        assert_eq!(scripted(first, expected), last, "`{first}` for {expected}");
    }
}

#[test]
#[should_panic(expected = "the flaw fired, and was not found")]
fn a_pass_after_the_flaw_has_fired_is_not_repeated() {
    scripted("touch $FLAW_FIRED; exit 0", 1);
}
