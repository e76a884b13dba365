//! Upgrades, and downgrades if the target supports them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use partita_history::FaultOutcome;
use partita_nemesis::CommandSpec;
use partita_nemesis::fault::{BoxFuture, Change, Changed, ClusterOperator};
use partita_nemesis::schedule::verify_healed;

use crate::fixture::{Fixture, NODES};
use crate::processes::{pids, took};

/// What the nodes run.
fn programs(fixture: &Fixture) -> BTreeSet<PathBuf> {
    let executable = |pid: &i32| std::fs::read_link(format!("/proc/{pid}/exe")).unwrap();
    pids(fixture).iter().map(executable).collect()
}

/// Nodes that can go back do so.
pub(crate) async fn with_downgrade(fixture: &Fixture, run_dir: &Path) {
    println!("  upgrades");
    let none = fixture.inject("upgrade", "all", 70, 1).await;
    assert_eq!(none.outcome, FaultOutcome::Skipped);
    let own = std::env::current_exe().unwrap().canonicalize().unwrap();
    let other = run_dir.canonicalize().unwrap().join("other-release");
    std::fs::copy(&own, &other).unwrap();
    let cluster = fixture.cluster();
    for node in 0..NODES {
        let command = Fixture::command(cluster, node);
        let other = CommandSpec {
            program: other.clone(),
            ..command.clone()
        };
        let other = Some(Box::new(other));
        cluster.set_command(node, CommandSpec { other, ..command });
    }
    let run = || programs(fixture);
    let injected = took(fixture, "upgrade", "all", 71).await;
    assert_eq!(run(), BTreeSet::from([other.clone()]));
    // Any restart keeps this.
    let kill = took(fixture, "kill", "one", 72).await;
    fixture.heal(kill).await;
    assert_eq!(run(), BTreeSet::from([other.clone()]));
    fixture.heal(injected).await;
    assert_eq!(run(), BTreeSet::from([own.clone()]));
    let injected = took(fixture, "upgrade", "minority", 73).await;
    assert_eq!(run(), BTreeSet::from([own.clone(), other]));
    fixture.heal(injected).await;
    // The final healing undoes it too.
    drop(took(fixture, "upgrade", "n1", 74).await);
    let leftovers = verify_healed(cluster).await.unwrap_err();
    assert_eq!(leftovers, ["n1 is started with its other program"]);
    cluster.final_heal().unwrap();
    fixture.wait_until_it_answers(0).await;
    assert_eq!(run(), BTreeSet::from([own]));
    verify_healed(cluster).await.unwrap();
}

/// The operator of a target with restricted upgrades. It has no other calls.
struct Strict {
    can_upgrade: bool,
}

impl ClusterOperator for Strict {
    fn change(&self, _: Change) -> BoxFuture<'_, Changed> {
        unreachable!("no fault asks for it")
    }

    fn settling(&self) -> Duration {
        Duration::ZERO
    }

    fn can_upgrade(&self) -> Result<(), String> {
        self.can_upgrade.then_some(()).ok_or("it skips a release".into())
    }

    fn bears_mixed_programs(&self) -> bool {
        false
    }

    fn allow_downgrade(&self) -> BoxFuture<'_, Result<Option<String>, String>> {
        Box::pin(async { Err("its files are newer now".into()) })
    }

    fn wipe(&self, _: usize) -> BoxFuture<'_, Result<usize, String>> {
        unreachable!("no fault asks for it")
    }

    fn start_anew(&self, _: usize) -> BoxFuture<'_, Result<i32, String>> {
        unreachable!("no fault asks for it")
    }
}

/// Nodes that can't go back keep the other release, and that is no fault that is left. It follows
/// [`with_downgrade`], which has told the nodes of their other program, and comes last.
pub(crate) async fn without_downgrade(fixture: &mut Fixture) {
    println!("  upgrades without a downgrade");
    let own = programs(fixture);
    fixture.context.operator = Some(Arc::new(Strict { can_upgrade: false }));
    let refused = fixture.inject("upgrade", "one", 100, 1).await;
    assert_eq!(refused.outcome, FaultOutcome::Skipped);
    assert_eq!(refused.evidence, "it skips a release");
    assert_eq!(programs(fixture), own);

    fixture.context.operator = Some(Arc::new(Strict { can_upgrade: true }));
    let injected = took(fixture, "upgrade", "one", 101).await;
    assert_eq!(injected.nodes.len(), NODES, "it bears no mixed releases");
    let other = programs(fixture);
    assert!(other.is_disjoint(&own) && other.len() == 1, "{other:?}");
    let before = pids(fixture);
    let healed = injected.heal(&fixture.context).await.unwrap();
    assert_eq!(healed.outcome, FaultOutcome::Confirmed);
    assert_eq!(
        healed.evidence,
        "the nodes can't go back to their own program: its files are newer now; so all keep the other one"
    );
    verify_healed(fixture.cluster()).await.unwrap();
    assert!(fixture.cluster().final_heal().unwrap().is_empty());
    assert_eq!(pids(fixture), before, "nobody starts them again for it");
    let again = fixture.inject("upgrade", "all", 102, 1).await;
    assert_eq!(again.outcome, FaultOutcome::Skipped);
    let kill = took(fixture, "kill", "all", 103).await;
    fixture.heal(kill).await;
    assert_eq!(programs(fixture), other, "a restart keeps the new program");
}
