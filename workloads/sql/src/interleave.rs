//! Sends the steps of a test case in their order. One that takes long stays pending, and the other sessions go on.
//!
//! The verdict does not depend on that order, so it does no harm to take a slow statement for one that waits for a lock.

use std::future::poll_fn;
use std::ops::Range;
use std::task::Poll;
use std::time::Duration;

use partita_history::Value;
use partita_sql_checker::{Answer, Kind, Record, SESSIONS, SqlStep, with_tables};

use crate::forms::Meaning;
use crate::server::{Server, answers};
use crate::spell::bare;
use crate::{Failure, Later, Session};

/// How a test case is sent.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    /// Neighbouring steps of a session go in one request.
    pub(crate) batches: bool,
    /// Whether a commit also goes in one request with its neighbouring steps. Then an error of unknown meaning leaves its outcome open.
    pub(crate) batches_commits: bool,
    /// The test case ends when errors have left only one transaction.
    pub(crate) gives_up: bool,
    /// The crash does not wait for the answer to the last step.
    pub(crate) crashes_early: bool,
    /// A multiple of the usual time after which a statement counts as pending.
    pub(crate) patience: u32,
}

impl Pace {
    pub(crate) const fn single(patience: u32) -> Self {
        Self {
            batches: false,
            batches_commits: false,
            gives_up: false,
            crashes_early: false,
            patience,
        }
    }
}

type Reply = (Box<dyn Session>, Result<Value, Failure>);

struct Request {
    steps: Range<usize>,
    /// Whether the final rows are read after them.
    reads: bool,
    reply: Later<'static, Reply>,
}

struct Player<'a> {
    server: &'a mut Server,
    record: &'a mut Record,
    pace: Pace,
    unsent: Vec<SqlStep>,
    pending: [Option<Request>; SESSIONS],
    open: [bool; SESSIONS],
    /// How many transactions have had no error.
    unharmed: usize,
}

/// Plays the record's test case on tables that hold its rows. The record gets the steps as they were sent, and their answers.
pub(crate) async fn interleave(server: &mut Server, record: &mut Record, pace: Pace) -> Result<(), Failure> {
    let (host, crash) = (server.host.clone(), record.life.crash);
    let patience =
        (Duration::from_millis(server.forms.patience_ms.into()) + server.latency * 3) * pace.patience;
    server.rows = None;
    let unsent = std::mem::take(&mut record.life.steps);
    let unharmed = unsent.iter().filter(|step| step.kind == Kind::Begin).count();
    let mut player = Player {
        server,
        record,
        pace,
        unsent,
        pending: Default::default(),
        open: [false; SESSIONS],
        unharmed,
    };
    loop {
        if let Some((session, ends)) = player.send() {
            if crash && pace.crashes_early && player.unsent.is_empty() {
                break;
            }
            let alone = (0..SESSIONS).all(|other| other == session || !player.open[other]);
            let mut timer = (!alone).then(|| host.sleep(patience * if ends { 4 } else { 1 }));
            // The end of a transaction frees those that waited for it, and they come before the next step.
            while player.pending[session].is_some() || (ends && player.is_waiting()) {
                match player.wait(&mut timer).await {
                    Ok((session, reply)) => player.receive(session, reply)?,
                    Err(()) => break,
                }
            }
        } else if crash {
            break;
        } else if let Some(session) =
            (0..SESSIONS).find(|&it| player.open[it] && player.pending[it].is_none())
        {
            player.unsent.push(bare(session, Kind::Rollback, "ROLLBACK"));
        } else if !player.is_waiting() {
            return Ok(());
        } else if let Ok((session, reply)) = player.wait::<()>(&mut None).await {
            player.receive(session, reply)?;
        }
    }
    let mut crashing = Some(host.crash());
    loop {
        match player.wait(&mut crashing).await {
            // A failure is the crash's doing, and leaves the answer unknown.
            Ok((session, reply)) => drop(player.receive(session, reply)),
            Err(crashed) => return crashed,
        }
    }
}

impl Player<'_> {
    fn is_waiting(&self) -> bool {
        self.pending.iter().any(Option::is_some)
    }

    /// Sends the first step whose session is free. Returns the session, and whether the request ends its transaction.
    fn send(&mut self) -> Option<(usize, bool)> {
        let from = self
            .unsent
            .iter()
            .position(|step| self.pending[step.session].is_none())?;
        let session = self.unsent[from].session;
        let joins = |step: &&SqlStep| {
            step.session == session
                && match step.kind {
                    Kind::Commit => self.pace.batches_commits,
                    Kind::Rollback => false,
                    _ => self.pace.batches,
                }
        };
        let to = from + self.unsent[from + 1..].iter().take_while(joins).count();
        let last = self.unsent[to].kind;
        self.open[session] = true;
        let sent = &mut self.record.life.steps;
        let first = sent.len();
        sent.extend(self.unsent.drain(from..=to));
        self.record.answers.resize(sent.len(), Answer::Unknown);
        // Not after a commit, since an error of the read would be taken for the commit's.
        let reads = self.pace.batches_commits
            && last == Kind::Rollback
            && self.unsent.is_empty()
            && self.open.iter().filter(|&&open| open).count() == 1;
        let sql = sent[first..]
            .iter()
            .map(|step| &*step.sql)
            .chain(self.server.reads().iter().copied().filter(|_| reads));
        let statements = sql.map(|sql| with_tables(sql, &self.server.prefix)).collect();
        let mut connection = self.server.sessions[session]
            .take()
            .expect("a free session is connected");
        let reply = Box::pin(async move {
            let reply = connection.execute(statements).await;
            (connection, reply)
        });
        self.pending[session] = Some(Request {
            steps: first..sent.len(),
            reads,
            reply,
        });
        Some((session, last.ends()))
    }

    /// The next reply with its session, or else what `other` gives.
    async fn wait<T>(&mut self, other: &mut Option<Later<'_, T>>) -> Result<(usize, Reply), T> {
        poll_fn(|context| {
            for (session, request) in self.pending.iter_mut().enumerate() {
                if let Some(request) = request
                    && let Poll::Ready(reply) = request.reply.as_mut().poll(context)
                {
                    return Poll::Ready(Ok((session, reply)));
                }
            }
            other
                .as_mut()
                .map_or(Poll::Pending, |other| other.as_mut().poll(context).map(Err))
        })
        .await
    }

    fn receive(&mut self, session: usize, (connection, reply): Reply) -> Result<(), Failure> {
        let Request { steps, reads, .. } = self.pending[session].take().expect("it was pending");
        self.server.sessions[session] = Some(connection);
        let (last, latest) = (steps.end - 1, self.record.answers.len() - 1);
        if last < latest {
            self.record.waits.extend(steps.clone().map(|step| (step, latest)));
        }
        let kind = self.record.life.steps[last].kind;
        let count = steps.len() + if reads { self.server.reads().len() } else { 0 };
        match answers(reply, count, &self.server.prefix) {
            Ok(mut answers) => {
                if reads {
                    self.server.note_rows(&mut answers)?;
                }
                self.record.answers[steps].swap_with_slice(&mut answers);
                if kind.ends() {
                    self.open[session] = false;
                    self.unsent.retain(|step| step.session != session);
                }
            }
            Err(Failure::Error(error)) => {
                let means = |meaning| self.server.forms.means(&error, meaning);
                if kind.ends() && !means(Meaning::Conflict) && !means(Meaning::Constraint) {
                    return Err(Failure::Error(error));
                }
                self.record.answers[last] = Answer::Error(error);
                self.unsent.retain(|step| step.session != session);
                if kind == Kind::Rollback {
                    self.open[session] = false;
                    return Ok(());
                }
                self.unharmed -= 1;
                if self.pace.gives_up && self.unharmed < 2 {
                    self.unsent.clear();
                }
                // Databases differ in how much an error undoes.
                self.unsent.insert(0, bare(session, Kind::Rollback, "ROLLBACK"));
            }
            Err(broken) => return Err(broken),
        }
        Ok(())
    }
}
