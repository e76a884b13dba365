//! A lane's sessions and tables.

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use partita_history::Value;
use partita_sql_checker::{Answer, Row, SESSIONS, State, TestCase, with_tables};

use crate::forms::{Forms, Meaning};
use crate::spell::TABLES;
use crate::{Failure, Host, Session};

/// On a cluster, each session counts up in its row of this table. Who sees the count has seen what the session did before.
const MARKS: &str = "{t1}_marks";
const LONGEST_LAG: Duration = Duration::from_secs(5);

pub(crate) struct Server {
    pub(crate) host: Arc<dyn Host>,
    pub(crate) forms: Forms,
    /// All or none are connected. A pending statement holds its session.
    pub(crate) sessions: [Option<Box<dyn Session>>; SESSIONS],
    pub(crate) writable: [bool; SESSIONS],
    /// The session that sets up, replays and reads the final rows.
    pub(crate) keeper: usize,
    /// Whether the sessions do without the settings that give up durability.
    durable: bool,
    lane_prefix: String,
    /// How the names of the present tables begin. No name is used twice, so a statement that was given up can't reach a later test case.
    pub(crate) prefix: String,
    generation: u64,
    /// The statements that made the present tables, if those can be used again.
    pub(crate) schema: Option<Vec<String>>,
    tables: usize,
    /// The rows of the present tables, if they are known.
    pub(crate) rows: Option<State>,
    made: Vec<String>,
    /// Tables that a lost session may still lock. They are dropped last.
    abandoned: Vec<String>,
    mark: u64,
    /// How long a read usually takes.
    pub(crate) latency: Duration,
}

/// Reads the reply to `count` statements, and takes the tables' prefix out of an error.
pub(crate) fn answers(
    reply: Result<Value, Failure>,
    count: usize,
    prefix: &str,
) -> Result<Vec<Answer>, Failure> {
    let answer = |result: &Value| match result {
        Value::Int(count) => Some(Answer::Count(*count)),
        Value::List(rows) => {
            let mut rows = rows.iter().map(row).collect::<Option<Vec<_>>>()?;
            rows.sort();
            Some(Answer::Rows(rows))
        }
        _ => None,
    };
    let answers = match reply {
        Ok(Value::List(results)) if results.len() == count => results.iter().map(answer).collect(),
        Ok(_) => None,
        Err(Failure::Error(error)) => {
            return Err(Failure::Error(
                error.lines().next().unwrap_or_default().replace(prefix, ""),
            ));
        }
        Err(broken) => return Err(broken),
    };
    answers.ok_or_else(|| {
        Failure::Broken("the client must return a list of rows or a count for each statement".into())
    })
}

fn row(cells: &Value) -> Option<Row> {
    let Value::List(cells) = cells else {
        return None;
    };
    let mut text = String::with_capacity(16);
    for cell in cells {
        if !text.is_empty() {
            text += ", ";
        }
        match cell {
            Value::Null => text += "NULL",
            Value::Int(number) => write!(text, "{number}").ok()?,
            Value::Str(string) => write!(text, "'{}'", string.replace('\'', "''")).ok()?,
            other => write!(text, "{other}").ok()?,
        }
    }
    Some(text)
}

impl Server {
    pub(crate) fn new(host: Arc<dyn Host>, forms: Forms, prefix: String) -> Self {
        Self {
            host,
            forms,
            sessions: Default::default(),
            writable: [true; SESSIONS],
            keeper: 0,
            durable: false,
            lane_prefix: prefix.clone(),
            prefix,
            generation: 0,
            schema: None,
            tables: 0,
            rows: None,
            made: Vec::new(),
            abandoned: Vec::new(),
            mark: 0,
            latency: Duration::ZERO,
        }
    }

    pub(crate) async fn run(
        &mut self,
        session: usize,
        sql: &[impl AsRef<str>],
    ) -> Result<Vec<Answer>, Failure> {
        if sql.is_empty() {
            return Ok(Vec::new());
        }
        let statements = sql
            .iter()
            .map(|sql| with_tables(sql.as_ref(), &self.prefix))
            .collect();
        let Some(mut open) = self.sessions[session].take() else {
            return Err(Failure::Broken("the connection is closed".into()));
        };
        let reply = answers(open.execute(statements).await, sql.len(), &self.prefix);
        if !matches!(reply, Err(Failure::Broken(_))) {
            self.sessions[session] = Some(open);
        }
        reply
    }

    /// Ends the keeper's transaction after an error, unless the error has.
    pub(crate) async fn roll_back(&mut self) -> Result<(), Failure> {
        match self.run(self.keeper, &["ROLLBACK"]).await {
            Err(Failure::Error(error)) if self.forms.means(&error, Meaning::Conflict) => Ok(()),
            other => other.map(drop),
        }
    }

    pub(crate) async fn connect(&mut self, durable: bool) -> Result<(), Failure> {
        if self.sessions.iter().all(Option::is_some) && self.durable == durable {
            return Ok(());
        }
        (self.sessions, self.schema, self.durable) = (Default::default(), None, durable);
        let mut optional = self.forms.tuning.clone();
        if !durable && !self.forms.cluster {
            optional.extend(self.forms.hurry.clone());
        }
        for session in 0..SESSIONS {
            self.sessions[session] = Some(self.host.connect(session).await?);
            self.run(session, &self.forms.settings()).await?;
            for sql in &optional {
                if let Err(broken @ Failure::Broken(_)) = self.run(session, &[sql]).await {
                    return Err(broken);
                }
            }
        }
        Ok(())
    }

    /// Gives up the sessions and the tables, whose state is unknown.
    pub(crate) fn abandon(&mut self) {
        (self.sessions, self.schema) = (Default::default(), None);
        self.abandoned.append(&mut self.made);
    }

    /// Runs a statement as the keeper. If that one may only read, the next session becomes the keeper.
    async fn write(&mut self, sql: &str) -> Result<(), Failure> {
        for _ in 1..SESSIONS {
            match self.run(self.keeper, &[sql]).await {
                Err(Failure::Error(error)) if self.forms.means(&error, Meaning::ReadOnly) => {
                    self.keeper = (self.keeper + 1) % SESSIONS
                }
                other => return other.map(drop),
            }
        }
        self.run(self.keeper, &[sql]).await.map(drop)
    }

    async fn drop_table(&mut self, table: &str) -> Result<(), Failure> {
        match self.write(&format!("DROP TABLE IF EXISTS {table}")).await {
            // Standard SQL has no `IF EXISTS`.
            Err(Failure::Error(error)) if !self.forms.means(&error, Meaning::Conflict) => {}
            other => return other,
        }
        match self.write(&format!("DROP TABLE {table}")).await {
            Err(Failure::Error(error)) if self.forms.means(&error, Meaning::NoTable) => Ok(()),
            other => other,
        }
    }

    /// Drops the tables, each before the one that it refers to. Returns the last error of those that have to stay.
    pub(crate) async fn drop_tables(&mut self) -> Result<Option<Failure>, Failure> {
        let mut refusal = None;
        while let Some(table) = self.made.last().cloned() {
            match self.drop_table(&table).await {
                Err(error @ Failure::Error(_)) => {
                    self.abandoned.insert(0, table);
                    refusal = Some(error);
                }
                other => other?,
            }
            self.made.pop();
        }
        Ok(refusal)
    }

    pub(crate) async fn close(&mut self) -> Result<(), Failure> {
        self.abandon();
        std::mem::swap(&mut self.made, &mut self.abandoned);
        if self.made.is_empty() {
            return Ok(());
        }
        self.connect(true).await?;
        let dropped = self.drop_tables().await;
        self.abandon();
        dropped?.map_or(Ok(()), Err)
    }

    /// Makes the tables of a test case, unless they are there.
    pub(crate) async fn make_tables(&mut self, test_case: &TestCase) -> Result<(), Failure> {
        if self.schema.as_ref() == Some(&test_case.schema) {
            return Ok(());
        }
        self.schema = None;
        self.drop_tables().await?;
        self.generation += 1;
        self.prefix = format!("{}_{}_", self.lane_prefix, self.generation);
        self.tables = test_case.rows.len();
        self.made.extend(
            TABLES[..self.tables]
                .iter()
                .map(|table| with_tables(table, &self.prefix)),
        );
        for sql in &test_case.schema {
            self.write(sql).await?;
        }
        if self.forms.cluster {
            self.made.push(with_tables(MARKS, &self.prefix));
            self.write(&format!("CREATE TABLE {MARKS} (k int PRIMARY KEY, v int)"))
                .await?;
            for session in 0..SESSIONS {
                self.write(&format!("INSERT INTO {MARKS} VALUES ({session}, 0)"))
                    .await?;
            }
            self.catch_up(self.keeper, &[0, 1, 2, 3]).await?;
            self.find_writers().await?;
        }
        self.schema = Some(test_case.schema.clone());
        self.rows = Some(vec![Vec::new(); self.tables].into());
        Ok(())
    }

    /// Finds out which sessions of a cluster can write, and lets the keeper catch up with each.
    pub(crate) async fn find_writers(&mut self) -> Result<(), Failure> {
        self.write(&format!("DELETE FROM {MARKS} WHERE k < 0")).await?;
        for session in 0..SESSIONS {
            self.writable[session] = match self.catch_up(session, &[self.keeper]).await {
                Err(Failure::Error(error)) if self.forms.means(&error, Meaning::ReadOnly) => false,
                other => other.map(|()| true)?,
            };
        }
        Ok(())
    }

    /// Waits until the readers see what the writer has committed.
    pub(crate) async fn catch_up(&mut self, writer: usize, readers: &[usize]) -> Result<(), Failure> {
        if !self.forms.cluster || readers == [writer] {
            return Ok(());
        }
        self.mark += 1;
        self.run(
            writer,
            &[format!("UPDATE {MARKS} SET v = {} WHERE k = {writer}", self.mark)],
        )
        .await?;
        let (wanted, start) = ([Answer::Rows(vec![self.mark.to_string()])], self.host.now());
        for &reader in readers {
            if reader == writer {
                continue;
            }
            loop {
                match self
                    .run(reader, &[format!("SELECT v FROM {MARKS} WHERE k = {writer}")])
                    .await
                {
                    Ok(seen) if seen == wanted => break,
                    Err(broken @ Failure::Broken(_)) => return Err(broken),
                    _ => {}
                }
                let lag = self.host.now() - start;
                if lag > LONGEST_LAG {
                    return Err(Failure::Broken("a node did not catch up with another".into()));
                }
                self.host.sleep(lag / 2 + Duration::from_millis(1)).await;
            }
        }
        Ok(())
    }

    /// Makes the tables hold these rows, with as few statements as it can.
    pub(crate) async fn load(&mut self, wanted: &State, backwards: bool) -> Result<(), Failure> {
        let known = self.rows.take();
        let (mut sql, mut emptied) = (Vec::new(), false);
        for (at, (table, rows)) in TABLES.iter().zip(wanted.iter()).enumerate() {
            let old = known.as_ref().map(|known| &known[at][..]);
            let mut kept = old.unwrap_or_default();
            let extra: Vec<_> = kept
                .iter()
                .filter(|row| !rows.contains(row))
                .filter_map(|row| row.split(',').next())
                .collect();
            // Rows of the second table may refer to those that leave the first.
            if old.is_none() || (emptied && !kept.is_empty()) || extra.contains(&"NULL") {
                sql.insert(0, format!("DELETE FROM {table}"));
                kept = &[];
            } else if !extra.is_empty() {
                sql.insert(
                    0,
                    format!("DELETE FROM {table} WHERE k IN ({})", extra.join(", ")),
                );
            }
            emptied = !extra.is_empty();
            let stays = |row: &Row| {
                kept.contains(row) && !extra.iter().any(|&key| row.split(',').next() == Some(key))
            };
            let mut new: Vec<_> = rows
                .iter()
                .filter(|row| !stays(row))
                .map(String::as_str)
                .collect();
            if backwards {
                new.reverse();
            }
            for new in new.chunks(if self.forms.inserts_singly { 1 } else { usize::MAX }) {
                sql.push(format!("INSERT INTO {table} VALUES ({})", new.join("), (")));
            }
        }
        self.run(self.keeper, &sql).await?;
        self.rows = Some(wanted.clone());
        Ok(())
    }

    /// The statements that read all rows.
    pub(crate) fn reads(&self) -> &'static [&'static str] {
        &["SELECT * FROM {t1}", "SELECT * FROM {t2}"][..self.tables]
    }

    /// Takes the answers to [`Server::reads`] off the end.
    pub(crate) fn note_rows(&mut self, answers: &mut Vec<Answer>) -> Result<State, Failure> {
        let tables = answers
            .drain(answers.len() - self.tables..)
            .map(|answer| match answer {
                Answer::Rows(rows) => Ok(rows),
                _ => Err(Failure::Broken("the client returned a count for a SELECT".into())),
            });
        let state = State::new(tables.collect::<Result<_, _>>()?);
        self.rows = Some(state.clone());
        Ok(state)
    }

    pub(crate) async fn read(&mut self) -> Result<State, Failure> {
        let start = self.host.now();
        let mut answers = self.run(self.keeper, self.reads()).await?;
        self.latency = (self.latency * 7 + (self.host.now() - start)) / 8;
        self.note_rows(&mut answers)
    }
}
