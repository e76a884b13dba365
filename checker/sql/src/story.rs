//! Tells a violation: in sentences, as lines to draw, and as a script to paste.

use partita_history::printable;

use crate::anomaly::Anomaly;
use crate::record::{Answer, Kind, Level, Record, Row, State, with_tables};
use crate::search::{DeadEnd, Objection, dead_ends};

/// Four transactions can fail in hundreds of ways, which nobody reads.
const MOST_ORDERS: usize = 24;

/// A test case that no order explains. All of its text is printable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// What went wrong.
    pub anomaly: Anomaly,
    /// The [forms of the test case](crate::TestCase::forms).
    pub forms: Vec<String>,
    /// What went wrong, in a sentence or two.
    pub story: String,
    /// The statements that make and fill the tables.
    pub setup: Vec<String>,
    /// The names of the sessions, in the order in which they begin.
    pub sessions: Vec<String>,
    /// The steps. Sentences count them from 1.
    pub lines: Vec<Line>,
    /// The final rows, in a sentence.
    pub end: String,
    /// What each order would have given, a sentence for each.
    pub orders: Vec<String>,
    /// All of this as SQL with comments.
    pub script: String,
}

/// A step, for drawing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// A position in [`Violation::sessions`].
    pub column: usize,
    /// The statement.
    pub sql: String,
    /// What it returned.
    pub answer: String,
    /// The position of the last line that was sent while this step was pending, if it was.
    pub pending_until: Option<usize>,
    /// Whether some order gives another answer.
    pub disputed: bool,
}

fn shown(text: &str) -> String {
    printable(&with_tables(text, "").replace('\n', " ")).to_string()
}

fn rows(rows: &[Row]) -> String {
    if rows.is_empty() {
        "no rows".into()
    } else {
        shown(&format!("({})", rows.join("), (")))
    }
}

fn tables(state: &State) -> String {
    let each: Vec<_> = (1..)
        .zip(state.iter())
        .map(|(number, table)| format!("{} in t{number}", rows(table)))
        .collect();
    each.join(" and ")
}

fn answer(kind: Kind, answer: &Answer) -> String {
    match answer {
        Answer::Error(error) => format!("error {}", shown(error)),
        Answer::Unknown => "result unknown".into(),
        _ if !kind.touches_rows() => "ok".into(),
        Answer::Count(1) => "1 row affected".into(),
        Answer::Count(count) => format!("{count} rows affected"),
        Answer::Rows(found) => rows(found),
    }
}

struct Teller<'a> {
    record: &'a Record,
    sessions: Vec<usize>,
}

pub(crate) fn tell(record: &Record) -> Violation {
    let test_case = &record.life;
    let begins = test_case.steps.iter().filter(|step| step.kind == Kind::Begin);
    let teller = Teller {
        record,
        sessions: begins.map(|step| step.session).collect(),
    };
    let dead_ends = dead_ends(record);
    let anomaly = Anomaly::of(record, &dead_ends);
    let mut orders: Vec<_> = dead_ends
        .iter()
        .take(MOST_ORDERS)
        .map(|end| teller.order(end))
        .collect();
    orders.sort();
    if dead_ends.len() > MOST_ORDERS {
        orders.push("The other orders fail too.".into());
    }
    let filled = (1..)
        .zip(test_case.rows.iter())
        .filter(|(_, table)| !table.is_empty());
    let inserts = filled.map(|(number, table)| format!("INSERT INTO t{number} VALUES {}", rows(table)));
    let mut violation = Violation {
        anomaly,
        forms: test_case.forms(),
        story: teller.story(anomaly),
        setup: test_case
            .schema
            .iter()
            .map(|sql| shown(sql))
            .chain(inserts)
            .collect(),
        sessions: teller
            .sessions
            .iter()
            .map(|&session| teller.name(session))
            .collect(),
        lines: (0..test_case.steps.len())
            .map(|at| teller.line(at, &dead_ends))
            .collect(),
        end: match &record.lost_table {
            Some(error) => format!("After the crash, reading the tables fails: {}.", shown(error)),
            None if test_case.crash => format!("The crash leaves {}.", tables(&record.end)),
            None => format!("This leaves {}.", tables(&record.end)),
        },
        orders,
        script: String::new(),
    };
    violation.script = script(record, &violation);
    violation
}

impl Teller<'_> {
    fn column(&self, session: usize) -> usize {
        self.sessions
            .iter()
            .take_while(|&&other| other != session)
            .count()
    }

    fn name(&self, session: usize) -> String {
        char::from(b'A' + self.column(session) as u8).to_string()
    }

    fn line(&self, at: usize, dead_ends: &[DeadEnd]) -> Line {
        let (steps, answers) = (&self.record.life.steps, &self.record.answers);
        let step = &steps[at];
        let mut answer = answer(step.kind, &answers[at]);
        if matches!(answers[..=at], [.., Answer::Unknown, Answer::Error(_)])
            && steps[at - 1].session == step.session
        {
            answer += " (here, or in a step just before that was sent with this one)";
        }
        Line {
            column: self.column(step.session),
            sql: shown(&step.sql),
            answer,
            pending_until: Some(self.record.answered_after(at)).filter(|&until| until > at),
            disputed: dead_ends
                .iter()
                .any(|end| matches!(end.1, Objection::Answer(step, _) if step == at)),
        }
    }

    fn story(&self, anomaly: Anomaly) -> String {
        let steps = &self.record.life.steps;
        let who = |at: usize| self.name(steps[at].session);
        let got = |at: usize| answer(steps[at].kind, &self.record.answers[at]);
        let mut pair: Vec<_> = self
            .record
            .committed()
            .into_iter()
            .map(|session| self.name(session))
            .collect();
        pair.sort();
        let unaware = format!(
            "{} both committed, and each got the results that it gets without the other",
            pair.join(" and ")
        );
        match anomaly {
            Anomaly::DirtyRead(at) => format!(
                "{} read {} in step {}. The initial rows give another result, and no writer had asked to commit.", who(at), got(at), at + 1),
            Anomaly::Phantom(first, second) | Anomaly::NonRepeatableRead(first, second) => format!(
                "{} ran the same query in steps {} and {}, and changed nothing in between. It got {}, and then {}.",
                who(first), first + 1, second + 1, got(first), got(second)),
            Anomaly::ReadSkew(session) => format!("The reads of {} fit different states of the tables.", self.name(session)),
            Anomaly::LostUpdate => format!("{unaware}. Alone, both change the same row. That row ended as if only one of them had run."),
            Anomaly::WriteSkew => format!("{unaware}. They changed different rows, and neither order gives these results and final rows."),
            Anomaly::BrokenConstraint => "The transactions left rows that the tables' constraints forbid.".into(),
            Anomaly::LostTable => "A table that was made before the crash is gone after it.".into(),
            Anomaly::WrongRowsAfterCrash => "No order of the committed transactions gives both their results and the rows after the crash.".into(),
            Anomaly::NoSerialOrder => "No serial order of the committed transactions gives these results and final rows.".into(),
            Anomaly::NoSnapshot => "No order of the commits, with one snapshot for each transaction, gives these results and final rows.".into(),
        }
    }

    fn order(&self, (order, objection): &DeadEnd) -> String {
        let names: Vec<_> = order.iter().map(|turn| self.name(turn.session)).collect();
        let turns: Vec<_> = order
            .iter()
            .enumerate()
            .map(|(at, turn)| match self.record.level {
                _ if at == 0 => format!("{} first", names[at]),
                Level::SnapshotIsolation if turn.sees < at => {
                    format!("{} on a snapshot from before {}", names[at], names[turn.sees])
                }
                _ => names[at].clone(),
            })
            .collect();
        let last = names.last().map_or("", String::as_str);
        let what = match objection {
            Objection::Answer(at, other) => format!(
                "step {} would give {}",
                at + 1,
                answer(self.record.life.steps[*at].kind, other)
            ),
            Objection::Refused(error) => format!("{last} would fail ({})", shown(error)),
            Objection::Impossible(error) => format!(
                "the rows that {last} sees would break a constraint ({})",
                shown(error)
            ),
            Objection::Conflict => format!("{last} would change a row that has changed since its snapshot"),
            Objection::End(state) => format!("there would be {}", tables(state)),
            Objection::BrokenEnd(error) => format!("the final rows break a constraint ({})", shown(error)),
        };
        if turns.is_empty() {
            format!("With no commit, {what}.")
        } else {
            format!("With {}, {what}.", turns.join(", then "))
        }
    }
}

fn script(record: &Record, violation: &Violation) -> String {
    let mut text = vec![
        format!("-- {}", violation.story),
        "\n-- In an empty database:".into(),
    ];
    text.extend(violation.setup.iter().map(|sql| format!("{sql};")));
    if record.cluster {
        text.push("\n-- The sessions were spread over the nodes of a cluster.".into());
    }
    if !record.settings.is_empty() {
        text.push("\n-- In each terminal:".into());
        text.extend(record.settings.iter().map(|sql| format!("{};", shown(sql))));
    }
    let mut terminal = None;
    for (number, line) in (1..).zip(&violation.lines) {
        if terminal.replace(line.column) != Some(line.column) {
            text.push(format!("\n-- Terminal {}:", violation.sessions[line.column]));
        }
        let wait = line
            .pending_until
            .map(|until| format!("pending until step {}, then ", until + 1));
        text.push(format!(
            "{};  -- step {number}: {}{}",
            line.sql,
            wait.unwrap_or_default(),
            line.answer
        ));
    }
    text.push(
        if record.life.crash {
            "\n-- Crash the database, and start it again. Then:"
        } else {
            "\n-- In any terminal:"
        }
        .into(),
    );
    text.extend((1..=record.life.rows.len()).map(|number| format!("SELECT * FROM t{number};")));
    text.extend(
        [&violation.end]
            .into_iter()
            .chain(&violation.orders)
            .map(|sentence| format!("-- {sentence}")),
    );
    text.join("\n") + "\n"
}
