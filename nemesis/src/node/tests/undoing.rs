//! The faults that undo data. None does so once its run is cut short.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use partita_generator::possible_fault::ONE_REQUEST;
use partita_generator::settings::Value;
use partita_target::{ProcedureStep, StepCommand};
use tokio::time::Instant;

use super::*;
use crate::fault::{Change, Changed, ClusterOperator, Rewinder};

/// An operator that counts the steps that undo data. Its first removal gets no answer.
#[derive(Default)]
struct Operator {
    undone: AtomicUsize,
    removals: AtomicUsize,
    /// How many a wipe finds.
    files: AtomicUsize,
}

impl Operator {
    fn undo<T: Send + 'static>(&self, result: T) -> BoxFuture<'_, Result<T, String>> {
        self.undone.fetch_add(1, Relaxed);
        Box::pin(async { Ok(result) })
    }
}

impl ClusterOperator for Operator {
    fn change(&self, change: Change) -> BoxFuture<'_, Changed> {
        Box::pin(async move {
            match change {
                Change::Remove(_) if self.removals.fetch_add(1, Relaxed) == 0 => {
                    Changed::Unknown("timed out".into())
                }
                Change::Add(_) | Change::Remove(_) => Changed::Done,
                _ => unreachable!(),
            }
        })
    }

    fn settling(&self) -> Duration {
        Duration::ZERO
    }

    fn wipe(&self, _: usize) -> BoxFuture<'_, Result<usize, String>> {
        self.undo(self.files.load(Relaxed))
    }

    fn start_anew(&self, _: usize) -> BoxFuture<'_, Result<i32, String>> {
        self.undo(1)
    }

    fn rewinder(&self) -> Option<&dyn Rewinder> {
        Some(self)
    }
}

impl Rewinder for Operator {
    fn restores_online(&self) -> bool {
        true
    }

    fn commands(&self, _: ProcedureStep, _: usize) -> Result<Vec<StepCommand>, String> {
        Ok(Vec::new())
    }

    fn member_command(&self, _: usize, _: bool) -> Result<CommandSpec, String> {
        unreachable!()
    }

    fn may_begin(&self) -> Result<(), String> {
        Ok(())
    }

    fn begin(&self, _: Instant) {
        self.undone.fetch_add(1, Relaxed);
    }

    fn end(&self, _: &[usize]) {}

    fn fail(&self, why: &str) {
        panic!("{why}")
    }
}

fn running(folder: &Path) -> (Context, Arc<Operator>) {
    let (mut context, operator) = (over_json(folder), Arc::new(Operator::default()));
    context.operator = Some(Arc::<Operator>::clone(&operator));
    for node in 0..3 {
        context.cluster.start(node, spec("sleep", "600")).unwrap();
    }
    (context, operator)
}

#[tokio::test(start_paused = true)]
async fn a_healing_undoes_data_only_if_the_run_goes_as_planned() {
    let once = Settings::from_iter([(ONE_REQUEST.0, Value::Text(ONE_REQUEST.1.into()))]);
    for (name, settings) in [("restore", Settings::default()), ("membership", once)] {
        for is_cut_short in [false, true] {
            let folder = tempfile::tempdir().unwrap();
            let (context, operator) = running(folder.path());
            let injected = inject_with(&context, 1, name, settings.clone()).await;
            if is_cut_short {
                context.cluster.cut_short();
            }
            let healed = injected.heal(&context).await.unwrap();
            assert_eq!(
                operator.undone.load(Relaxed) == 0,
                is_cut_short,
                "{name}: {healed:?}"
            );
            assert_eq!(
                healed.evidence.contains("cut short"),
                is_cut_short,
                "{name}: {healed:?}"
            );
            assert_eq!(
                context.cluster.lacks_member(),
                is_cut_short && name == "membership"
            );
        }
    }
}

#[tokio::test]
async fn an_injection_that_would_undo_data_is_skipped() {
    let folder = tempfile::tempdir().unwrap();
    let (context, operator) = running(folder.path());
    context.cluster.cut_short();
    for name in ["lost-disk", "membership", "bit-rot", "file-damage"] {
        let injected = inject(&context, 1, name).await;
        assert!(
            injected.outcome == FaultOutcome::Skipped && injected.evidence.contains("cut short"),
            "{name}: {injected:?}"
        );
    }
    assert_eq!(operator.undone.load(Relaxed), 0);
}

#[tokio::test]
async fn a_lost_disk_counts_only_if_it_had_files() {
    for (files, outcome) in [(0, FaultOutcome::Uncertain), (1, FaultOutcome::Confirmed)] {
        let folder = tempfile::tempdir().unwrap();
        let (context, operator) = running(folder.path());
        operator.files.store(files, Relaxed);
        assert_eq!(inject(&context, 1, "lost-disk").await.outcome, outcome);
    }
}
