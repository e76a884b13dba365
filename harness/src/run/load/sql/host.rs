//! Gives a lane its sessions, the time and crashes.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use partita_history::{Outcome, Value};
use partita_sql_workload::{Failure, Host, Later, Session};
use partita_targets::{Client, Request};
use partita_workloads::sql::{DIALECT, EXECUTE};

use crate::plan::{FaultStep, Plan};
use crate::run::cluster::startup::LiveCluster;
use crate::run::load::test_cases::Running;
use crate::run::lock;

/// How long to wait before the database is asked again.
pub(super) const PAUSE: Duration = Duration::from_millis(50);

pub(super) struct Database {
    pub(super) live: LiveCluster,
    /// The name of the fault that the next crash is.
    pub(super) fault: Mutex<&'static str>,
    /// The last error, if it did not serve again after a crash.
    pub(super) down: OnceLock<Failure>,
    seed: u64,
    recovery_limit: Duration,
    sessions: AtomicU64,
    crashes: AtomicU64,
}

struct Connection(Box<dyn Client>);

impl Connection {
    async fn call(&mut self, f: &'static str, value: Value) -> Result<Value, Failure> {
        let ended = self
            .0
            .perform(Request {
                f,
                key: None,
                value: &value,
            })
            .await;
        match ended.outcome {
            Outcome::Ok => Ok(ended.value),
            Outcome::Fail => Err(Failure::Error(ended.error.unwrap_or_default())),
            Outcome::Info => Err(Failure::Broken(ended.error.unwrap_or_default())),
        }
    }
}

impl Session for Connection {
    fn execute(&mut self, statements: Vec<String>) -> Later<'_, Result<Value, Failure>> {
        Box::pin(self.call(
            EXECUTE,
            Value::List(statements.into_iter().map(Value::Str).collect()),
        ))
    }
}

impl Database {
    pub(super) fn new(plan: &Plan, live: &LiveCluster) -> Database {
        Database {
            live: live.clone(),
            fault: Mutex::new(plan.test_case_faults().first().map_or("", |it| it.name())),
            down: OnceLock::new(),
            seed: plan.seed,
            recovery_limit: plan.target.facts().recovery_limit,
            sessions: AtomicU64::new(0),
            crashes: AtomicU64::new(0),
        }
    }

    /// A connection that has answered, and the dialect.
    async fn open(&self, session: usize) -> Result<(Connection, String), Failure> {
        let factory = &self.live.clients.factory;
        let name = format!("session-{}", self.sessions.fetch_add(1, Relaxed));
        let client = factory.unpadded(session % factory.homes.len(), &name, factory.options);
        let mut connection = Connection(client.map_err(|error| Failure::Broken(error.to_string()))?);
        connection.0.ready().await;
        match connection.call(DIALECT, Value::Null).await {
            Ok(Value::Str(dialect)) => Ok((connection, dialect)),
            Ok(other) => Err(Failure::Broken(format!(
                "`{DIALECT}` must return a name, and returned {other}"
            ))),
            Err(failure) => Err(Failure::Broken(failure.to_string())),
        }
    }

    pub(super) async fn dialect(&self) -> Result<String, Failure> {
        self.open(0).await.map(|(_, dialect)| dialect)
    }

    pub(super) fn has_exited(&self) -> bool {
        !self.live.faults.cluster.unexpected_exits().is_empty()
    }

    /// Waits until a session can be opened, for as long as a recovery may take.
    pub(super) async fn serves(&self) -> Result<(), Failure> {
        let deadline = self.now() + self.recovery_limit;
        loop {
            match self.dialect().await {
                Err(_) if self.now() < deadline && !self.has_exited() => self.sleep(PAUSE).await,
                answer => return answer.map(drop),
            }
        }
    }
}

impl Host for Database {
    fn connect(&self, session: usize) -> Later<'_, Result<Box<dyn Session>, Failure>> {
        Box::pin(async move { Ok(Box::new(self.open(session).await?.0) as Box<dyn Session>) })
    }

    fn sleep(&self, time: Duration) -> Later<'_, ()> {
        Box::pin(tokio::time::sleep(time))
    }

    fn now(&self) -> Duration {
        Duration::from_nanos(self.live.recorder.now())
    }

    fn crash(&self) -> Later<'_, Result<(), Failure>> {
        let (id, fault) = (self.crashes.fetch_add(1, Relaxed), lock(&self.fault).to_string());
        let step = FaultStep {
            fault,
            seed: self.seed ^ id,
            settings: Default::default(),
        };
        Box::pin(async move {
            let healed = Running::begin(&self.live, id, &step).await.end().await;
            healed.map_err(|error| Failure::Broken(format!("{error:#}")))?;
            self.serves()
                .await
                .map_err(|failure| self.down.get_or_init(|| failure).clone())
        })
    }
}
