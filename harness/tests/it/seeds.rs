//! No test leaves its seed to chance. Commands start through `tests/seeded`, which adds a seed if they name none: 1 or
//! `PARTITA_TEST_SEED`, which a retry after bad luck multiplies by its factor.

use std::cell::Cell;
use std::fs;
use std::process::Command;

use crate::architecture::sources;
use crate::support::{partita, printed, root};

/// The script. Its arguments are a command line of Partita, with the program.
pub(crate) const SEEDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/seeded");

thread_local! {
    static FACTOR: Cell<u32> = const { Cell::new(1) };
}

pub(crate) fn first_seed() -> u64 {
    std::env::var("PARTITA_TEST_SEED").map_or(1, |it| it.parse().expect("PARTITA_TEST_SEED is a number"))
}

fn seed() -> u64 {
    first_seed() * u64::from(FACTOR.get())
}

/// Gives the seed of the try with this factor to what `attempt` starts on this thread.
pub(crate) fn with_seed<T>(factor: u32, attempt: impl FnOnce() -> T) -> T {
    let outer = FACTOR.replace(factor);
    let result = attempt();
    FACTOR.set(outer);
    result
}

/// Tells the script the seed of this try.
pub(crate) fn pass_seed(command: &mut Command) {
    command.env("TEST_SEED", seed().to_string());
}

/// A run through the library, with the seed of this try.
pub(crate) fn seeded_test(target: &'static dyn partita::target::Target) -> partita::Test {
    partita::test(target).seed(seed())
}

#[test]
fn only_a_command_that_would_draw_a_seed_gets_one() {
    // `+` is where the seed goes.
    for line in [
        "run+",
        "run+ maelstrom --seeds 3",
        "--color never --no-config matrix+ --dry-run",
        "hunt+ --plan plan.toml",
        "maelstrom test+ --bin node -- --seed 5",
        "run raft --seed 5",
        "matrix --seed=5",
        "run --json --plan plan.toml",
        "hunt --resume hunt",
        "maelstrom serve",
        "check run",
    ] {
        let mut command = Command::new(SEEDED);
        command.arg("echo").args(line.replace('+', "").split(' '));
        let output = command.env_remove("TEST_SEED").output().unwrap();
        let started = String::from_utf8_lossy(&output.stdout);
        assert_eq!(started.trim_end(), line.replace('+', " --seed 1"));
    }
}

#[test]
fn a_retry_has_a_seed_of_its_own() {
    let words = ["maelstrom", "test", "--bin", "/bin/cat", "--print-command"];
    let said = || printed(&partita(&words).output().unwrap());
    let (retry, later) = (with_seed(4, said), said());
    assert!(
        retry.contains(&format!(" --seed {}\n", 4 * first_seed())),
        "{retry}"
    );
    assert!(later.contains(&format!(" --seed {}\n", first_seed())), "{later}");
}

#[test]
fn no_test_goes_around_the_seeds() {
    for path in sources(&root()) {
        if path.ends_with("it/seeds.rs") {
            continue;
        }
        let (code, file) = (fs::read_to_string(&path).unwrap(), path.display());
        assert!(
            code.matches("proptest! {").count() <= code.matches("RngSeed::Fixed(").count(),
            "{file}: give each `proptest!` an `rng_seed`"
        );
        if path.starts_with(root().join("harness/tests")) {
            for (unseeded, instead) in [
                (r#"new(env!("CARGO_BIN_EXE_partita"))"#, "support::partita"),
                (r#"command(env!("CARGO_BIN_EXE_partita"))"#, "Bed::partita"),
                ("partita::test(", "seeds::seeded_test"),
            ] {
                assert!(!code.contains(unseeded), "{file}: use `{instead}`");
            }
        }
    }
}
