//! The SQL statements that each operation runs on PostgreSQL, within its transaction.

use partita_history::{Outcome, Value};

use super::connection::{Connection, PostgresError, Row};
use super::schema::{self, RowKind};
use crate::bank_over_registers::{ACCOUNTS, INITIAL};
use crate::{Completion, Request, bank_over_registers, micro_ops};

/// Why an operation stopped early.
enum Abort {
    Error(PostgresError),
    Unreadable(String),
}

impl From<PostgresError> for Abort {
    fn from(error: PostgresError) -> Abort {
        Abort::Error(error)
    }
}

/// Rows that no client could have written.
fn unreadable(rows: &[Row]) -> Abort {
    let row = |row: &Row| {
        let columns = row.iter().map(|column| column.as_deref().unwrap_or("NULL"));
        columns.collect::<Vec<_>>().join(" | ")
    };
    Abort::Unreadable(rows.iter().map(row).collect::<Vec<_>>().join("\n"))
}

/// Runs the statements of an operation. Returns its result, and whether to commit; otherwise it must be rolled back.
pub(super) async fn perform(
    connection: &Connection,
    object: &str,
    request: Request<'_>,
) -> Result<(Completion, bool), PostgresError> {
    match statements(connection, object, request).await {
        Ok(done) if done.outcome == Outcome::Ok => Ok((done, true)),
        Ok(refused) => Ok((refused, false)),
        Err(Abort::Unreadable(text)) => Ok((Completion::unreadable(text), false)),
        Err(Abort::Error(error)) => Err(error),
    }
}

async fn statements(
    connection: &Connection,
    object: &str,
    request: Request<'_>,
) -> Result<Completion, Abort> {
    let key = request.key.map(ToString::to_string).unwrap_or_default();
    let kind = match object {
        "list" | "multi-list" => RowKind::List,
        _ => RowKind::Register,
    };
    match (object, request.f) {
        ("accounts", "read") => balances(connection, &key).await,
        ("accounts", _) => transfer(connection, &key, request).await,
        ("ids", _) => Ok(Completion::ok(read(connection, kind, schema::NEXT_ID).await?)),
        (_, "read") => {
            let value = read(connection, kind, &kind.read(&key)).await?;
            // A list that was never appended to is empty.
            let empty = || Value::List(Vec::new());
            Ok(Completion::ok(match kind {
                RowKind::List if value.is_null() => empty(),
                _ => value,
            }))
        }
        (_, "write" | "append") => {
            connection.run(&kind.write(&key, request.value)).await?;
            Ok(Completion::ok(request.value.clone()))
        }
        (_, "cas") => compare_and_set(connection, &key, request).await,
        (_, "txn") => transaction(connection, kind, request).await,
        (_, other) => Ok(Completion::refused(
            request,
            format!("PostgreSQL has no `{other}` here"),
        )),
    }
}

/// What an object holds; null if it does not exist.
async fn read(connection: &Connection, kind: RowKind, statement: &str) -> Result<Value, Abort> {
    held(kind, &connection.rows(statement).await?)
}

fn held(kind: RowKind, rows: &[Row]) -> Result<Value, Abort> {
    let value = match rows {
        [] => Some(Value::Null),
        [row] => row
            .first()
            .and_then(|text| kind.value(text.as_ref().filter(|text| !text.is_empty())?)),
        _ => None,
    };
    value.ok_or_else(|| unreadable(rows))
}

async fn compare_and_set(
    connection: &Connection,
    key: &str,
    request: Request<'_>,
) -> Result<Completion, Abort> {
    let Some((from, to)) = request.value.as_pair() else {
        return Ok(Completion::refused(request, "a compare-and-set takes [from, to]"));
    };
    let kind = RowKind::Register;
    let seen = read(connection, kind, &kind.read_to_change(key)).await?;
    if seen != *from {
        return Ok(Completion::not_applied(request, seen));
    }
    let write = match seen {
        // There is no row that could be locked.
        Value::Null => kind.create(key, to),
        _ => kind.write(key, to),
    };
    Ok(match connection.run(&write).await? {
        0 => Completion::refused(request, "another client has created it meanwhile"),
        _ => Completion::ok(request.value.clone()),
    })
}

/// The key of a transaction is a group, to which the keys of its parts belong.
async fn transaction(
    connection: &Connection,
    kind: RowKind,
    request: Request<'_>,
) -> Result<Completion, Abort> {
    let group = request.key.map(|group| format!("{group}/")).unwrap_or_default();
    let mut done = Vec::new();
    for part in micro_ops::of(request.value) {
        let [Value::Str(f), key, value] = part else {
            return Ok(Completion::refused(
                request,
                "a part of a transaction is [function, key, value]",
            ));
        };
        let name = format!("{group}{key}");
        let value = match (f.as_str(), kind) {
            ("r", _) => read(connection, kind, &kind.read(&name)).await?,
            ("w", RowKind::Register) | ("append", RowKind::List) => {
                connection.run(&kind.write(&name, value)).await?;
                value.clone()
            }
            _ => {
                return Ok(Completion::refused(
                    request,
                    format!("a transaction has no `{f}` here"),
                ));
            }
        };
        done.push(Value::List(vec![f.as_str().into(), key.clone(), value]));
    }
    Ok(Completion::ok(Value::List(done)))
}

/// All accounts of a bank, with their balances.
async fn balances(connection: &Connection, bank: &str) -> Result<Completion, Abort> {
    let rows = connection.rows(&schema::balances(bank)).await?;
    if let Some(row) = rows
        .iter()
        .find(|row| !ACCOUNTS.iter().any(|account| is_of(row, account)))
    {
        return Err(unreadable(std::slice::from_ref(row)));
    }
    let balances: Result<Vec<_>, Abort> = ACCOUNTS
        .iter()
        .map(|account| Ok(((*account).into(), Value::Int(balance(&rows, account)?))))
        .collect();
    Ok(Completion::ok(Value::map(balances?)))
}

fn is_of(row: &Row, account: &str) -> bool {
    row.first().and_then(Option::as_deref) == Some(account)
}

/// The balance of an account, which has a row once it has been used.
fn balance(rows: &[Row], account: &str) -> Result<i64, Abort> {
    let rows: Vec<Row> = rows.iter().filter(|row| is_of(row, account)).cloned().collect();
    let balance = match &rows[..] {
        [] => Some(INITIAL),
        [row] => row.get(1).and_then(|balance| balance.as_ref()?.parse().ok()),
        _ => None,
    };
    balance.ok_or_else(|| unreadable(&rows))
}

/// Reads both balances and writes the new ones, as many programs do. Only isolation makes that correct.
async fn transfer(connection: &Connection, bank: &str, request: Request<'_>) -> Result<Completion, Abort> {
    let Some((from, to, amount)) = bank_over_registers::transfer(request.value) else {
        return Ok(Completion::refused(request, "a transfer is [from, to, amount]"));
    };
    let [from, to] = [from, to].map(ToString::to_string);
    let mut held = [0; 2];
    for (account, held) in [&from, &to].into_iter().zip(&mut held) {
        let rows = connection.rows(&schema::balance(bank, account)).await?;
        *held = balance(&rows, account)?;
    }
    let [held_from, held_to] = held;
    if held_from < amount {
        return Ok(Completion::refused(
            request,
            format!("{from} has only {held_from}"),
        ));
    }
    let balances = [(&from, held_from - amount), (&to, held_to.saturating_add(amount))];
    for (account, balance) in balances {
        let set = schema::set_balance(bank, account, balance);
        connection.run(&set).await?;
    }
    Ok(Completion::ok(request.value.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(rows: &[&[&str]]) -> Vec<Row> {
        let row = |row: &&[&str]| row.iter().map(|&column| Some(column.to_owned())).collect();
        rows.iter().map(row).collect()
    }

    fn shown<T>(read: Result<T, Abort>) -> Option<String> {
        match read {
            Err(Abort::Unreadable(text)) => Some(text),
            _ => None,
        }
    }

    #[test]
    fn rows_that_no_client_wrote_are_shown() {
        assert_eq!(held(RowKind::List, &rows(&[&["1,2"]])).ok(), Some([1, 2].into()));
        assert_eq!(shown(held(RowKind::List, &rows(&[&["1,?"]]))).unwrap(), "1,?");
        assert_eq!(
            shown(held(RowKind::Register, &rows(&[&["1"], &["2"]]))).unwrap(),
            "1\n2"
        );
        assert_eq!(shown(held(RowKind::List, &[vec![None]])).unwrap(), "NULL");
        let twice = rows(&[&["a1", "3"], &["a2", "5"], &["a1", "4"]]);
        assert_eq!(shown(balance(&twice, "a1")).unwrap(), "a1 | 3\na1 | 4");
        assert_eq!(
            [balance(&twice, "a2").ok(), balance(&twice, "a3").ok()],
            [Some(5), Some(INITIAL)]
        );
    }
}
