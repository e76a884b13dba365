//! A lane plays one test case after another on tables of its own.

use std::sync::Arc;

use partita_sql_checker::{Kind, Level, Record, SESSIONS, TestCase, Verdict, judge};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::control::{WrongAlone, control};
use crate::draw::{self, Family};
use crate::forms::{Forms, Meaning};
use crate::interleave::{Pace, interleave};
use crate::probe::{Refused, probe, try_set_up};
use crate::replay::{Replays, confirm};
use crate::server::Server;
use crate::{Failure, Host, Later};

/// What a lane is to do.
#[derive(Clone, Debug)]
pub struct Options {
    /// The level that test cases must satisfy.
    pub level: Level,
    /// Decides which test cases are drawn.
    pub seed: u64,
    /// How the names of its tables begin. No other table's name may begin with it and `_`.
    pub prefix: String,
    /// Whether sessions go to different nodes, which may see a commit late.
    pub cluster: bool,
}

/// A test case that was played.
#[derive(Clone, Debug)]
pub struct Played {
    /// What happened.
    pub record: Record,
    /// What [`judge`] says of the record.
    pub verdict: Verdict,
}

/// Four sessions and their tables. After an error, the next call starts anew. After a future was dropped, only `close` may follow.
///
/// The futures are boxed so that they are compiled here, with optimisation, and not in the caller.
pub struct Lane {
    pub(crate) server: Server,
    pub(crate) level: Level,
    pub(crate) family: Family,
    rng: ChaCha8Rng,
    schema: TestCase,
    test_cases_left: usize,
    replays: Replays,
    /// Whether no error of unknown meaning has ended a test case so far.
    knows_errors: bool,
}

impl Lane {
    /// A lane that has not connected yet.
    pub fn new(host: Arc<dyn Host>, mut forms: Forms, options: Options) -> Self {
        forms.cluster |= options.cluster;
        Self {
            server: Server::new(host, forms, options.prefix),
            level: options.level,
            family: Family::default(),
            rng: ChaCha8Rng::seed_from_u64(options.seed),
            schema: TestCase::default(),
            test_cases_left: 0,
            replays: Replays::default(),
            knows_errors: true,
        }
    }

    /// Tries statements whose answers are known.
    pub fn control(&mut self) -> Later<'_, Result<Option<WrongAlone>, Failure>> {
        Box::pin(async {
            control(&mut self.server)
                .await
                .inspect_err(|_| self.server.abandon())
        })
    }

    /// Tries each form, and leaves out those that the server refuses.
    pub fn probe(&mut self) -> Later<'_, Result<Vec<Refused>, Failure>> {
        Box::pin(async {
            probe(&mut self.server)
                .await
                .inspect_err(|_| self.server.abandon())
        })
    }

    /// Its forms. Other lanes can start from them after a probe.
    pub fn forms(&self) -> &Forms {
        &self.server.forms
    }

    /// Draws a test case, plays it and judges it. An error means that no test case began.
    pub fn next(&mut self, crash: bool) -> Later<'_, Result<Played, Failure>> {
        Box::pin(async move {
            let test_case = self.draw(crash).await.inspect_err(|_| self.server.abandon())?;
            let pace = Pace {
                batches: !crash,
                batches_commits: !crash && self.knows_errors && !self.server.forms.cluster,
                // Some go on, since a rollback can harm the transaction that is left.
                gives_up: !crash && self.rng.random_bool(0.9),
                crashes_early: self.rng.random_bool(0.5),
                patience: if crash { 5 } else { 1 },
            };
            self.perform(test_case, pace, true).await
        })
    }

    /// Plays a given test case on new tables, a statement at a time.
    pub fn play(&mut self, test_case: &TestCase) -> Later<'_, Result<Played, Failure>> {
        let mut test_case = test_case.clone();
        Box::pin(async move {
            test_case.validate().map_err(Failure::Error)?;
            self.server
                .connect(test_case.crash)
                .await
                .inspect_err(|_| self.server.abandon())?;
            (self.server.schema, self.replays) = (None, Replays::default());
            let mut ready = self.set_up(&test_case).await;
            // No probe comes before a stored test case.
            if matches!(ready, Err(Failure::Error(_))) && try_set_up(&mut self.server).await.is_ok() {
                ready = self.set_up(&test_case).await;
            }
            ready.inspect_err(|_| self.server.abandon())?;
            // A person may have written the rows in another order or spelling than the server's.
            test_case.rows = self.server.read().await.inspect_err(|_| self.server.abandon())?;
            self.perform(test_case, Pace::single(25), true).await
        })
    }

    /// Drops all tables that the lane has made, and closes its sessions.
    pub fn close(&mut self) -> Later<'_, Result<(), Failure>> {
        Box::pin(self.server.close())
    }

    async fn draw(&mut self, crash: bool) -> Result<TestCase, Failure> {
        self.server.connect(crash).await?;
        let mut refusals = 0;
        while self.test_cases_left == 0 {
            self.schema = draw::schema(&self.server.forms, &mut self.rng);
            (self.family, self.server.schema) = (Family::default(), None);
            match self.server.make_tables(&self.schema).await {
                Ok(()) => self.test_cases_left = self.server.forms.test_cases_per_schema,
                // Forms that work alone may not go together, as partitions and a second unique key.
                Err(Failure::Error(_)) if refusals < 20 => refusals += 1,
                Err(failure) => return Err(failure),
            }
        }
        // A crash needs new tables anyway.
        self.test_cases_left = if crash { 0 } else { self.test_cases_left - 1 };
        let writable = self.server.forms.cluster.then_some(self.server.writable);
        loop {
            if let Some(test_case) = self.family.next(&mut self.rng, writable, crash) {
                return Ok(test_case);
            }
            self.family = Family::new(&self.server.forms, &self.schema, &mut self.rng);
            self.replays = Replays::default();
        }
    }

    pub(crate) async fn perform(
        &mut self,
        test_case: TestCase,
        pace: Pace,
        confirms: bool,
    ) -> Result<Played, Failure> {
        if let Err(failure) = self.set_up(&test_case).await {
            // A user's constraint may refuse the family's rows.
            self.family = Family::default();
            match &failure {
                Failure::Error(error) if self.server.forms.means(error, Meaning::Constraint) => {
                    self.server.schema = None
                }
                _ => self.server.abandon(),
            }
            return Err(failure);
        }
        let mut record = Record::new(self.level, test_case);
        record.cluster = self.server.forms.cluster;
        let verdict = self
            .observe(&mut record, pace, confirms)
            .await
            .unwrap_or_else(|failure| {
                self.knows_errors &= matches!(failure, Failure::Broken(_));
                self.server.abandon();
                record.interrupted = Some(failure.to_string());
                judge(&record)
            });
        Ok(Played { record, verdict })
    }

    async fn set_up(&mut self, test_case: &TestCase) -> Result<(), Failure> {
        let server = &mut self.server;
        server.connect(test_case.crash).await?;
        server.make_tables(test_case).await?;
        if let Err(failure) = server.load(&test_case.rows, false).await {
            if matches!(failure, Failure::Broken(_)) {
                return Err(failure);
            }
            // An earlier test case may have damaged the tables.
            server.schema = None;
            server.make_tables(test_case).await?;
            server.load(&test_case.rows, false).await?;
        }
        let sessions: Vec<_> = (0..SESSIONS)
            .filter(|&session| test_case.steps_of(session).next().is_some())
            .collect();
        server.catch_up(server.keeper, &sessions).await
    }

    async fn observe(&mut self, record: &mut Record, pace: Pace, confirms: bool) -> Result<Verdict, Failure> {
        let server = &mut self.server;
        interleave(server, record, pace).await?;
        if record.life.crash {
            read_after_crash(server, record).await?;
        } else {
            for session in record.committed() {
                if record
                    .life
                    .steps_of(session)
                    .any(|(_, step)| step.kind == Kind::Write)
                {
                    server.catch_up(session, &[server.keeper]).await?;
                }
            }
            record.end = match server.rows.clone() {
                Some(rows) => rows,
                None => server.read().await?,
            };
        }
        match self.replays.decide(server, record).await? {
            Verdict::Invalid(_) if confirms => {
                self.replays = Replays::default();
                confirm(server, record).await
            }
            verdict => Ok(verdict),
        }
    }
}

async fn read_after_crash(server: &mut Server, record: &mut Record) -> Result<(), Failure> {
    server.sessions = Default::default();
    server.connect(true).await?;
    if server.forms.cluster {
        server.find_writers().await?;
    }
    match server.read().await {
        Err(Failure::Error(error)) if server.forms.means(&error, Meaning::NoTable) => {
            record.lost_table = Some(error)
        }
        rows => {
            record.end = rows?;
            // A commit without an answer may take effect between the reads of two tables.
            if server.read().await? != record.end {
                return Err(Failure::Broken("the rows still changed after the crash".into()));
            }
        }
    }
    Ok(())
}
