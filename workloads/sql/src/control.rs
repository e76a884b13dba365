//! Statements with known answers, from one session. Test cases are judged by replaying them on the same server, which can't show what
//! is also wrong alone.

use crate::Failure;
use crate::forms::{Meaning, Part};
use crate::server::Server;
use crate::spell::Filling;
use partita_sql_checker::Kind;

/// Some servers abort a transaction now and then, even alone.
const TRIES: usize = 3;

/// The rows that each case begins with.
const ROWS: [&str; 2] = ["1, 1, 1, 1", "2, 2, 2, 2"];

/// What a control has found wrong, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WrongAlone {
    /// Rows don't come back as they were written, so no test case can be judged.
    Rows(String),
    /// A transaction has the wrong effect.
    Transaction(String),
}

pub(crate) async fn control(server: &mut Server) -> Result<Option<WrongAlone>, Failure> {
    let forms = &server.forms;
    let delete = |key: u8| format!("DELETE FROM {{t1}} WHERE k = {key}");
    let transaction =
        |steps: &[String], end: &str| [std::slice::from_ref(&forms.begin), steps, &[end.to_owned()]].concat();
    let [first, second] = ROWS;
    let mut cases = vec![
        (transaction(&[delete(1)], "COMMIT"), vec![second]),
        (transaction(&[delete(1)], "ROLLBACK"), vec![first, second]),
    ];
    for (form, sql, rows) in [
        (
            "update",
            "UPDATE {t1} SET v = 3 WHERE k = 2",
            vec![first, "2, 2, 2, 3"],
        ),
        (
            "update-key",
            "UPDATE {t1} SET k = 3 WHERE k = 2",
            vec![first, "3, 2, 2, 2"],
        ),
        (
            "insert",
            "INSERT INTO {t1} VALUES (3, 3, NULL, 3)",
            vec![first, second, "3, 3, NULL, 3"],
        ),
    ] {
        if forms.all.iter().any(|it| &*it.name == form) {
            cases.push((transaction(&[sql.into()], "COMMIT"), rows));
        }
    }
    for form in forms
        .all
        .iter()
        .filter(|it| it.part == Part::Step(Kind::Savepoint) && it.sql.contains("ROLLBACK"))
    {
        if let [set, undo] = &forms.steps(form, forms.plain(Part::Condition), &Filling::PLAIN)[..] {
            cases.push((
                transaction(
                    &[delete(1), set.sql.to_string(), delete(2), undo.sql.to_string()],
                    "COMMIT",
                ),
                vec![second],
            ));
        }
    }
    server.make_tables(&server.forms.schema(1, &[])).await?;
    if let Some(wrong) = attempt(server, &[], &ROWS).await? {
        return Ok(Some(WrongAlone::Rows(format!("after an INSERT, {wrong}"))));
    }
    for (sql, rows) in cases {
        if let Some(wrong) = attempt(server, &sql, &rows).await? {
            return Ok(Some(WrongAlone::Transaction(format!(
                "after `{}`, {wrong}",
                sql.join("; ").replace("{t1}", "t")
            ))));
        }
    }
    Ok(None)
}

/// Runs the statements on [`ROWS`]. Says what came in place of the expected rows.
async fn attempt(server: &mut Server, sql: &[String], expected: &[&str]) -> Result<Option<String>, Failure> {
    let [rows, expected] = [&ROWS, expected].map(|rows| Vec::from_iter(rows.iter().map(|&it| it.to_owned())));
    // A client may write 1 as 1.0.
    let numbers = |rows: &[String]| {
        Vec::from_iter(
            rows.iter()
                .flat_map(|it| it.split(", "))
                .map(|it| it.parse::<f64>().map_err(|_| it.to_owned())),
        )
    };
    let mut refusal = None;
    for _ in 0..TRIES {
        server.rows = None;
        server.load(&vec![rows.clone()].into(), false).await?;
        server.rows = None;
        match server.run(server.keeper, sql).await {
            Err(Failure::Error(error)) if server.forms.means(&error, Meaning::Conflict) => {
                server.roll_back().await?;
                refusal = Some(format!("the answer was always {error}"));
                continue;
            }
            other => other?,
        };
        let read = server.read().await?;
        let is_wrong = numbers(&read[0]) != numbers(&expected);
        return Ok(is_wrong.then(|| {
            format!(
                "`SELECT * FROM t` gave ({}) in place of ({})",
                read[0].join("), ("),
                expected.join("), (")
            )
        }));
    }
    Ok(refusal)
}
