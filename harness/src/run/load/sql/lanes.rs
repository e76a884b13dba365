//! Plays test cases in several lanes, shrinks those that fail, and now and then lets one end in a crash.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context;
use futures_util::stream::{FuturesOrdered, StreamExt};
use partita_checker::sql::{Shrinking, TestCase};
use partita_generator::random;
use partita_sql_workload::{Failure, Forms, Host, Lane, Options, Played, WrongAlone};
use rand::RngExt;

use super::host::{Database, PAUSE};
use super::ledger::{Found, Ledger};
use crate::plan::{OnViolation, Plan};
use crate::run::cluster::startup::LiveCluster;
use crate::run::lock;
use crate::run::progress::Progress;

const SHRINK_LIMIT: Duration = Duration::from_secs(20);
/// The least time between crashes, and how many times as long as a crash it is at least.
const BETWEEN_CRASHES: Duration = Duration::from_secs(15);
const CRASHES_SHARE: u32 = 20;
/// How often the test case of a plan is played until it fails, and a test case with a crash until it gets that far.
const TRIES: usize = 5;

pub(super) struct Lanes {
    plan: Plan,
    progress: Progress,
    pub(super) database: Arc<Database>,
    pub(super) ledger: Mutex<Ledger>,
    /// How the names of all its tables begin.
    pub(super) prefix: String,
    /// Whether a violation or a failure has ended the load.
    pub(super) is_stopped: AtomicBool,
    /// One lane shrinks at a time, since the others have mostly met the same bug.
    shrinking: tokio::sync::Mutex<()>,
}

impl Lanes {
    pub(super) fn new(plan: &Plan, progress: &Progress, live: &LiveCluster) -> Lanes {
        Lanes {
            plan: plan.clone(),
            progress: progress.clone(),
            database: Arc::new(Database::new(plan, live)),
            ledger: Mutex::new(Ledger::new(Arc::clone(&live.recorder), plan.sql_level())),
            // Some servers allow only 31 characters in a name, and those of indexes begin with this.
            prefix: format!(
                "partita_{:08x}_",
                UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() & 0xffff_ffff
            ),
            is_stopped: AtomicBool::new(false),
            shrinking: tokio::sync::Mutex::new(()),
        }
    }

    /// The whole load. Returns why some tables could not be dropped, if so.
    pub(super) async fn work(self: Arc<Self>) -> anyhow::Result<Option<Failure>> {
        let dialect = self.database.dialect().await.context("can't open a session")?;
        let mut lanes = vec![self.lane(0, self.plan.sql_forms(&dialect)?)];
        let played = match &self.plan.sql_test_case {
            Some(test_case) => self.repeat(&mut lanes[0], test_case).await,
            None => self.search(&mut lanes).await,
        };
        let left = close(&mut lanes).await;
        played.map(|()| left)
    }

    fn lane(&self, number: usize, forms: Forms) -> Lane {
        let options = Options {
            level: self.plan.sql_level(),
            seed: random(self.plan.seed, &format!("lane {number}")).random(),
            prefix: format!("{}{number}", self.prefix),
            cluster: self.database.live.clients.factory.homes.len() > 1,
        };
        Lane::new(Arc::<Database>::clone(&self.database), forms, options)
    }

    fn is_over(&self) -> bool {
        self.is_stopped.load(Relaxed) || self.progress.is_interrupted() || self.database.down.get().is_some()
    }

    async fn repeat(&self, lane: &mut Lane, test_case: &TestCase) -> anyhow::Result<()> {
        for _ in 0..TRIES {
            let played = lane.play(test_case).await;
            if let Err(refusal @ Failure::Error(_)) = played {
                return Err(refusal).context("the database refuses to set up `sql_life`");
            }
            let mut ledger = lock(&self.ledger);
            if let Some(drawn) = ledger.note(played) {
                ledger.found(
                    Found {
                        drawn,
                        shrunk: None,
                        shrinking: Shrinking::Untried,
                    },
                    false,
                    Duration::ZERO,
                );
                break;
            }
            if self.is_over() {
                break;
            }
        }
        Ok(())
    }

    async fn search(&self, lanes: &mut Vec<Lane>) -> anyhow::Result<()> {
        let refused = lanes[0]
            .probe()
            .await
            .context("a statement that every test case needs has failed; if the database spells it otherwise, give --forms (docs/systems/sql.md)")?;
        lock(&self.ledger).tally.refused = refused.into_iter().map(|it| (it.form, it.error)).collect();
        let control = lanes[0].control().await;
        lock(&self.ledger).control = match &control {
            Ok(Some(WrongAlone::Rows(what) | WrongAlone::Transaction(what))) => Some(format!(
                "the client or the database is wrong even with one session and no fault: {what}"
            )),
            Ok(None) => None,
            Err(error) => Some(format!(
                "the statements with known answers could not be tried: {error}"
            )),
        };
        if let Ok(Some(WrongAlone::Rows(_))) = control {
            return Ok(());
        }
        let forms = lanes[0].forms().clone();
        let count = forms.lanes().min(self.plan.concurrency as usize);
        lanes.extend((1..count).map(|number| self.lane(number, forms.clone())));

        let (crashes, limit) = (self.plan.test_case_faults(), self.plan.time_limit());
        let end = self.database.now() + limit;
        let mut until = self.database.now()
            + if crashes.is_empty() {
                limit
            } else {
                BETWEEN_CRASHES.min(limit / 2)
            };
        loop {
            let playing = lanes.drain(..).map(|lane| self.play_until(lane, until, end));
            // `join_all` would poll every lane for each answer.
            let playing = FuturesOrdered::from_iter(playing);
            *lanes = playing.collect().await;
            if until >= end || self.is_over() {
                return Ok(());
            }
            // The crash would break their sessions. What is not dropped now is dropped in the end.
            close(lanes).await;
            let began = self.database.now();
            for fault in &crashes {
                *lock(&self.database.fault) = fault.name();
                self.crash(&mut lanes[0]).await;
            }
            let now = self.database.now();
            until = end.min(now + BETWEEN_CRASHES.max((now - began) * CRASHES_SHARE));
        }
    }

    async fn play_until(&self, mut lane: Lane, until: Duration, end: Duration) -> Lane {
        while self.database.now() < until && !self.is_over() {
            self.play(&mut lane, false, end).await;
        }
        lane
    }

    async fn crash(&self, lane: &mut Lane) {
        let crashes = || self.database.live.recorder.counts().faults_took;
        let before = crashes();
        for _ in 0..TRIES {
            if crashes() == before && !self.is_over() {
                self.play(lane, true, Duration::MAX).await;
            }
        }
    }

    async fn play(&self, lane: &mut Lane, crash: bool, end: Duration) {
        let played = lane.next(crash).await;
        if played.is_err() {
            self.database.sleep(PAUSE).await;
        }
        let failed = lock(&self.ledger).note(played);
        if let Some(drawn) = failed {
            Box::pin(self.shrink(lane, drawn, end)).await;
        }
    }

    async fn shrink(&self, lane: &mut Lane, drawn: Played, end: Duration) {
        let is_passed_over = || {
            let mut ledger = lock(&self.ledger);
            let is_late = self.is_over() || self.database.now() >= end.saturating_add(SHRINK_LIMIT);
            // While all violations are marked, a hunt may pass. So each must be shrunk, to see that it is marked too.
            let is_so = ledger.first.is_some() && (is_late || ledger.looks_like_a_repeat(&drawn.record));
            if is_so {
                ledger.pass_over();
            }
            is_so
        };
        if is_passed_over() {
            return;
        }
        let _turn = self.shrinking.lock().await;
        if is_passed_over() {
            return;
        }
        let began = self.database.now();
        let (shrinking, shrunk) = tokio::select! {
            biased;
            () = self.progress.interrupted() => (Shrinking::Untried, None),
            shrunk = lane.shrink(&drawn.record, SHRINK_LIMIT) => match shrunk {
                Some(_) => (Shrinking::Done, shrunk),
                None => (Shrinking::NotRepeated, None),
            },
        };
        let found = Found {
            drawn,
            shrunk,
            shrinking,
        };
        let case = self.plan.sql_case(&found.smallest().record.life, shrinking);
        let is_known = self.plan.known.iter().any(|mark| mark.matches(&case));
        if !is_known && self.plan.on_violation == OnViolation::Stop {
            self.is_stopped.store(true, Relaxed);
        }
        if let Some(line) = lock(&self.ledger).found(found, is_known, self.database.now() - began) {
            self.progress.line(&line);
        }
    }
}

async fn close(lanes: &mut [Lane]) -> Option<Failure> {
    let mut left = None;
    for lane in lanes {
        left = lane.close().await.err().or(left);
    }
    left
}
