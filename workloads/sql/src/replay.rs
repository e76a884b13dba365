//! Runs transactions alone, until the judge has what it needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use partita_sql_checker::{
    Progress, Record, Replay, ReplayOutcome, State, TestCase, Verdict, judge, progress,
};

use crate::Failure;
use crate::forms::Meaning;
use crate::server::Server;

type Statements = Vec<Arc<str>>;

/// What transactions did alone on one schema.
#[derive(Default)]
pub(crate) struct Replays {
    schema: Vec<String>,
    known: BTreeMap<Statements, BTreeMap<State, Arc<ReplayOutcome>>>,
}

/// A session's begin and its lasting steps.
fn statements(test_case: &TestCase, session: Option<usize>) -> Statements {
    let steps = session.into_iter().flat_map(|session| {
        test_case
            .steps_of(session)
            .map(|(at, _)| at)
            .take(1)
            .chain(test_case.lasting(session))
    });
    steps.map(|at| test_case.steps[at].sql.clone()).collect()
}

impl Replays {
    /// Adds replays to the record until they decide.
    pub(crate) async fn decide(
        &mut self,
        server: &mut Server,
        record: &mut Record,
    ) -> Result<Verdict, Failure> {
        if self.schema != record.life.schema {
            *self = Self {
                schema: record.life.schema.clone(),
                ..Self::default()
            };
        }
        for session in record.committed().into_iter().map(Some) {
            let known = self
                .known
                .get(&statements(&record.life, session))
                .into_iter()
                .flatten();
            record.replays.extend(known.map(|(on, gave)| Replay {
                session,
                on: on.clone(),
                gave: gave.clone(),
            }));
        }
        loop {
            match progress(record) {
                Progress::Needs(session, on) => {
                    let known = self.known.entry(statements(&record.life, session)).or_default();
                    let gave = match known.get(&on) {
                        Some(gave) => gave.clone(),
                        None => Arc::new(alone(server, &record.life, session, &on, false).await?),
                    };
                    if !matches!(*gave, ReplayOutcome::Failed(_)) {
                        known.insert(on.clone(), gave.clone());
                    }
                    record.replays.push(Replay { session, on, gave });
                }
                Progress::Explained(used) => {
                    record.replays = used.into_iter().map(|at| record.replays[at].clone()).collect();
                    return Ok(Verdict::Valid);
                }
                Progress::NotJudged(_) | Progress::Unexplained => break,
            }
        }
        // Only the replays that this test case's orders ask for stay. The others are on rows of other test cases.
        let all = std::mem::take(&mut record.replays);
        while let Progress::Needs(session, on) = progress(record)
            && let Some(replay) = all
                .iter()
                .find(|replay| replay.session == session && replay.on == on)
        {
            record.replays.push(replay.clone());
        }
        record.exceptions = server.forms.exceptions.clone();
        record.settings = server.forms.settings();
        Ok(judge(record))
    }
}

/// Repeats each replay on new tables, with the rows inserted backwards. That exposes most forms whose results depend on more than
/// the rows, and tables that a bug has damaged.
pub(crate) async fn confirm(server: &mut Server, record: &mut Record) -> Result<Verdict, Failure> {
    server.schema = None;
    for Replay { session, on, .. } in record.replays.clone() {
        server.rows = None;
        let gave = Arc::new(alone(server, &record.life, session, &on, true).await?);
        record.replays.push(Replay { session, on, gave });
    }
    Ok(judge(record))
}

async fn alone(
    server: &mut Server,
    test_case: &TestCase,
    session: Option<usize>,
    on: &State,
    backwards: bool,
) -> Result<ReplayOutcome, Failure> {
    server.make_tables(test_case).await?;
    if server.load(on, backwards).await.is_err() {
        // Only empty tables show that the error is due to these rows.
        if server
            .load(&vec![Vec::new(); on.len()].into(), false)
            .await
            .is_err()
        {
            server.schema = None;
            server.make_tables(test_case).await?;
        }
        match server.load(on, backwards).await {
            Err(Failure::Error(error)) if server.forms.means(&error, Meaning::Constraint) => {
                return Ok(ReplayOutcome::Impossible(error));
            }
            other => other?,
        }
    }
    let mut sql = statements(test_case, session);
    if sql.is_empty() {
        return Ok(ReplayOutcome::Done(Vec::new(), on.clone()));
    }
    let body = 1..sql.len();
    sql.extend(["COMMIT"].iter().chain(server.reads()).map(|&sql| Arc::from(sql)));
    server.rows = None;
    match server.run(server.keeper, &sql).await {
        Ok(mut answers) => {
            let after = server.note_rows(&mut answers)?;
            Ok(ReplayOutcome::Done(answers.drain(body).collect(), after))
        }
        Err(Failure::Error(error)) => {
            server.roll_back().await?;
            if server.forms.means(&error, Meaning::Constraint) {
                return Ok(ReplayOutcome::Refused(error));
            }
            // Its commit may still take effect.
            server.schema = None;
            Ok(ReplayOutcome::Failed(error))
        }
        Err(broken) => Err(broken),
    }
}
