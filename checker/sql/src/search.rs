//! The search for an order of commits, and a snapshot for each, that explains a test case.
//!
//! It ignores real time, which neither level promises.

use crate::record::{
    Answer, Exception, Kind, Level, Reason, Record, ReplayOutcome, SESSIONS, State, When, cell,
};

/// How far the replays of a record go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The replays at these positions explain the test case.
    Explained(Vec<usize>),
    /// The most promising replay that is missing: its session and its rows.
    Needs(Option<usize>, State),
    /// More replays would not help.
    NotJudged(Reason),
    /// Every order is ruled out.
    Unexplained,
}

/// Tries to explain a test case by the replays that its record has so far.
pub fn progress(record: &Record) -> Progress {
    if let Some(reason) = unfit(record) {
        return Progress::NotJudged(reason);
    }
    if record.lost_table.is_some() {
        return Progress::Unexplained;
    }
    let mut search = Search::new(record);
    if search.extend() {
        Progress::Explained(search.used)
    } else if let Some((session, on)) = search.missing {
        Progress::Needs(session, on)
    } else {
        search
            .doubt
            .or_else(|| unrepeatable(record))
            .map_or(Progress::Unexplained, Progress::NotJudged)
    }
}

fn unfit(record: &Record) -> Option<Reason> {
    if let Some(why) = &record.interrupted {
        return Some(Reason::Interrupted(why.clone()));
    }
    let test_case = &record.life;
    let malformed = |why: &str| Some(Reason::Malformed(why.to_owned()));
    if let Err(why) = test_case.validate() {
        return malformed(&why);
    }
    let steps = test_case.steps.len();
    if record.answers.len() != steps
        || record
            .waits
            .iter()
            .any(|&(step, until)| step > until || until >= steps)
    {
        return malformed("the answers do not fit the steps");
    }
    if record.lost_table.is_some() {
        return if test_case.crash {
            None
        } else {
            malformed("a table is lost without a crash")
        };
    }
    let whole =
        |state: &State| state.len() == test_case.rows.len() && state.iter().all(|rows| rows.is_sorted());
    if !whole(&test_case.rows) || !whole(&record.end) {
        return malformed("each table must have a sorted list of rows");
    }
    for session in record.commits(|answer| !matches!(answer, Answer::Error(_))) {
        let mut body = test_case.steps_of(session).filter(|(_, step)| !step.kind.ends());
        if body.any(|(at, _)| matches!(record.answers[at], Answer::Error(_) | Answer::Unknown)) {
            return malformed("a transaction commits after a statement without a result");
        }
    }
    let lengths: [_; SESSIONS] = std::array::from_fn(|session| test_case.lasting(session).len());
    for replay in &record.replays {
        if let ReplayOutcome::Done(answers, after) = &*replay.gave
            && (!whole(after)
                || replay
                    .session
                    .is_some_and(|session| lengths.get(session) != Some(&answers.len())))
        {
            return malformed("a replay does not fit its transaction");
        }
    }
    None
}

fn unrepeatable(record: &Record) -> Option<Reason> {
    for (at, one) in record.replays.iter().enumerate() {
        for other in record.replays[..at]
            .iter()
            .filter(|other| other.session == one.session && other.on == one.on)
        {
            match (&*one.gave, &*other.gave) {
                (ReplayOutcome::Failed(error), _) => return Some(Reason::ReplayFailed(error.clone())),
                // Which row an error names may depend on their order.
                (ReplayOutcome::Refused(_), ReplayOutcome::Refused(_))
                | (ReplayOutcome::Impossible(_), ReplayOutcome::Impossible(_)) => {}
                (one, other) if one == other => {}
                _ => return Some(Reason::Unrepeatable),
            }
        }
    }
    None
}

/// A transaction's place in an order.
#[derive(Clone, Copy)]
pub(crate) struct Turn {
    pub(crate) session: usize,
    /// How many of the earlier commits its snapshot has.
    pub(crate) sees: usize,
}

/// What rules out the orders that begin in some way.
pub(crate) enum Objection<'a> {
    /// This step would return that.
    Answer(usize, &'a Answer),
    /// The last transaction would break a constraint.
    Refused(&'a str),
    /// The last transaction's snapshot would break a constraint.
    Impossible(&'a str),
    /// The transaction would change a row that has changed since its snapshot.
    Conflict,
    /// The rows that would be left in the end.
    End(State),
    /// The right rows would be left, but they break a constraint.
    BrokenEnd(&'a str),
}

pub(crate) type DeadEnd<'a> = (Vec<Turn>, Objection<'a>);

/// Why each order fails, for a record that is unexplained.
pub(crate) fn dead_ends(record: &Record) -> Vec<DeadEnd<'_>> {
    if record.lost_table.is_some() {
        return Vec::new();
    }
    let mut search = Search::new(record);
    search.extend();
    search.dead_ends
}

/// Makes in `latest` the changes that led from `before` to `after`, unless one of those rows differs there.
pub(crate) fn apply(before: &State, after: &State, latest: &State) -> Option<State> {
    if before == latest {
        return Some(after.clone());
    }
    let mut tables = latest.to_vec();
    for ((before, after), rows) in before.iter().zip(after.iter()).zip(&mut tables) {
        for gone in before.iter().filter(|row| !after.contains(row)) {
            rows.remove(rows.iter().position(|row| row == gone)?);
        }
        for new in after.iter().filter(|row| !before.contains(row)) {
            if rows.iter().any(|row| cell(row, 0) == cell(new, 0)) {
                return None;
            }
            rows.push(new.clone());
        }
        rows.sort();
    }
    Some(tables.into())
}

/// The first step of a session whose answer differs in a replay, with the replay's answer.
pub(crate) fn difference<'a>(
    record: &Record,
    session: usize,
    answers: &'a [Answer],
) -> Option<(usize, &'a Answer)> {
    let mut steps = record.life.lasting(session).into_iter().zip(answers);
    steps.find(|&(at, answer)| record.life.steps[at].kind.touches_rows() && record.answers[at] != *answer)
}

struct Search<'a> {
    record: &'a Record,
    committed: Vec<usize>,
    /// The committed sessions, and those whose commit may go either way.
    candidates: Vec<usize>,
    order: Vec<Turn>,
    /// The rows at the start, and after each turn.
    states: Vec<State>,
    used: Vec<usize>,
    missing: Option<(Option<usize>, State)>,
    doubt: Option<Reason>,
    dead_ends: Vec<DeadEnd<'a>>,
}

impl<'a> Search<'a> {
    fn new(record: &'a Record) -> Self {
        Self {
            record,
            committed: record.committed(),
            candidates: record.commits(|answer| !matches!(answer, Answer::Error(_))),
            order: Vec::new(),
            states: vec![record.life.rows.clone()],
            used: Vec::new(),
            missing: None,
            doubt: None,
            dead_ends: Vec::new(),
        }
    }

    fn has(&self, session: usize) -> bool {
        self.order.iter().any(|turn| turn.session == session)
    }

    /// Whether the order so far can be completed.
    fn extend(&mut self) -> bool {
        if self.committed.iter().all(|&session| self.has(session)) && self.ends_well() {
            return true;
        }
        let (turns, used) = (self.order.len(), self.used.len());
        let oldest = match self.record.level {
            Level::Serializable => turns,
            Level::SnapshotIsolation => 0,
        };
        for session in self.candidates.clone() {
            for sees in oldest..=turns {
                if self.has(session) || self.states[oldest..sees].contains(&self.states[sees]) {
                    continue;
                }
                let turn = Turn { session, sees };
                self.order.push(turn);
                if let Some(state) = self.take(turn) {
                    self.states.push(state);
                    if self.extend() {
                        return true;
                    }
                    self.states.pop();
                }
                self.order.pop();
                self.used.truncate(used);
            }
        }
        false
    }

    fn ends_well(&mut self) -> bool {
        let (record, end) = (self.record, self.states[self.order.len()].clone());
        if end != record.end {
            self.object(Objection::End(end));
            return false;
        }
        let left_by =
            |&at: &usize| matches!(&*record.replays[at].gave, ReplayOutcome::Done(_, after) if *after == end);
        // Changes that are each allowed may together break a unique or a foreign key, which only a form of the schema adds.
        if end == record.life.rows || record.life.schema_forms.is_empty() || self.used.iter().any(left_by) {
            return true;
        }
        match self.replay(None, &end) {
            Some(ReplayOutcome::Done(..)) => return true,
            Some(ReplayOutcome::Impossible(error) | ReplayOutcome::Refused(error)) => {
                self.object(Objection::BrokenEnd(error))
            }
            Some(ReplayOutcome::Failed(_)) | None => {}
        }
        false
    }

    /// The rows after a turn, if it fits the test case.
    fn take(&mut self, turn: Turn) -> Option<State> {
        let snapshot = self.states[turn.sees].clone();
        let outcome = self.replay(Some(turn.session), &snapshot)?;
        if let Some(exception) = self
            .record
            .exceptions
            .iter()
            .find(|it| self.excuses(it, turn, outcome))
        {
            self.doubt
                .get_or_insert_with(|| Reason::Documented(exception.name.clone()));
        }
        let objection = match outcome {
            ReplayOutcome::Failed(_) => return None,
            ReplayOutcome::Refused(error) => Objection::Refused(error),
            ReplayOutcome::Impossible(error) => Objection::Impossible(error),
            ReplayOutcome::Done(answers, after) => match difference(self.record, turn.session, answers) {
                Some((step, answer)) => Objection::Answer(step, answer),
                None => match apply(&snapshot, after, self.states.last()?) {
                    Some(state) => return Some(state),
                    None => Objection::Conflict,
                },
            },
        };
        self.object(objection);
        None
    }

    fn replay(&mut self, session: Option<usize>, on: &State) -> Option<&'a ReplayOutcome> {
        let replays = &self.record.replays;
        let Some(at) = replays
            .iter()
            .position(|replay| replay.session == session && replay.on == *on)
        else {
            self.missing.get_or_insert_with(|| (session, on.clone()));
            return None;
        };
        if let ReplayOutcome::Failed(error) = &*replays[at].gave {
            self.doubt = Some(Reason::ReplayFailed(error.clone()));
        }
        self.used.push(at);
        Some(&replays[at].gave)
    }

    fn object(&mut self, objection: Objection<'a>) {
        self.dead_ends.push((self.order.clone(), objection));
    }

    /// Whether the exception lets the transaction do something else in this turn than it does alone.
    fn excuses(&self, exception: &Exception, turn: Turn, outcome: &ReplayOutcome) -> bool {
        let (test_case, snapshot) = (&self.record.life, &self.states[turn.sees]);
        let freed = |later: &State, table: usize, columns: [usize; 2]| {
            let same = |old: &str, new: &str| columns.iter().all(|&at| cell(old, at) == cell(new, at));
            snapshot[table]
                .iter()
                .any(|old| !later[table].iter().any(|new| same(old, new)))
        };
        let acts = |sql: &String| {
            ["ON DELETE", "ON UPDATE"]
                .iter()
                .any(|it| sql.to_uppercase().contains(it))
        };
        let happened = self.states[turn.sees + 1..]
            .iter()
            .any(|later| match exception.when {
                When::Changed => later != snapshot,
                When::Refused => later != snapshot && matches!(outcome, ReplayOutcome::Refused(_)),
                When::KeyFreed => (0..later.len()).any(|table| freed(later, table, [0, 1])),
                When::ReferenceFreed => {
                    later.len() > 1 && test_case.schema.iter().any(acts) && freed(later, 1, [0, 2])
                }
            });
        if !happened {
            return false;
        }
        let concerned = test_case.lasting(turn.session).into_iter().find(|&at| {
            let (step, texts) = (&test_case.steps[at], &exception.statements);
            matches!(step.kind, Kind::Lock | Kind::Write)
                && (texts.is_empty()
                    || texts
                        .iter()
                        .any(|text| step.sql.to_uppercase().contains(&text.to_uppercase())))
        });
        concerned.is_some_and(|first| match outcome {
            // Up to that statement, the snapshot holds.
            ReplayOutcome::Done(answers, _) => {
                difference(self.record, turn.session, answers).is_none_or(|(at, _)| at >= first)
            }
            ReplayOutcome::Refused(_) => true,
            ReplayOutcome::Impossible(_) | ReplayOutcome::Failed(_) => false,
        })
    }
}
