//! The store under faults. The tests run at the same time.

use std::process::Command;
use std::time::Duration;

use own_store::OwnStore;

const STORE: &OwnStore = &OwnStore {
    server: env!("CARGO_BIN_EXE_own-store-server"),
};

#[test]
fn stays_linearizable_under_partitions() {
    let run = partita::test(STORE)
        .nodes(3)
        .nemesis("partition,kill")
        .time_limit(Duration::from_secs(20))
        .seed(1)
        .run();
    assert!(run.is_valid(), "{run}");
}

#[test]
fn reads_from_a_cache_may_be_old() {
    let run = partita::test(STORE)
        .nodes(3)
        .nemesis("none")
        .time_limit(Duration::from_secs(10))
        .option("reads", "local")
        .seed(1)
        .run();
    assert!(run.is_invalid(), "{run}");
}

#[test]
fn the_program_is_a_whole_partita() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_own-store"));
    command.args("run raft --nodes 3 --nemesis none --rate 50 --time-limit 10s --seed 1".split(' '));
    let folder = env!("CARGO_TARGET_TMPDIR");
    let output = command
        .current_dir(folder)
        .env("XDG_STATE_HOME", folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
