//! What each operation does within its transaction.

use partita_history::Value;

use super::connection::{Connection, Row, Trouble};
use super::schema::{self, Kind};
use crate::bank_client::{ACCOUNTS, INITIAL};
use crate::{Request, bank_client, micro_ops};

pub(super) fn functions(object: &str) -> &'static [&'static str] {
    match object {
        "register" => &["read", "write", "cas"],
        "list" => &["append", "read"],
        "multi-register" | "multi-list" => &["txn"],
        bank_client::OBJECT => bank_client::FUNCTIONS,
        "ids" => &["generate"],
        _ => &[],
    }
}

/// How the statements of an operation went.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Done {
    /// Its result, once the transaction is committed.
    Value(Value),
    /// The state did not allow it: what was observed. The transaction is to be undone.
    NotApplied(Value),
    /// It can't be done, for this reason. The transaction is to be undone.
    Refused(String),
    /// It has read this, which no client could have written. The transaction is to be undone.
    Unreadable(String),
}

/// Why the statements of an operation were not carried out to their end.
enum Stop {
    Trouble(Trouble),
    Unreadable(String),
}

impl From<Trouble> for Stop {
    fn from(trouble: Trouble) -> Stop {
        Stop::Trouble(trouble)
    }
}

/// Rows that no client could have written.
fn foreign(rows: &[Row]) -> Stop {
    let row = |row: &Row| {
        let columns = row.iter().map(|column| column.as_deref().unwrap_or("NULL"));
        columns.collect::<Vec<_>>().join(" | ")
    };
    Stop::Unreadable(rows.iter().map(row).collect::<Vec<_>>().join("\n"))
}

/// Carries out the statements of an operation.
pub(super) async fn work(
    connection: &Connection,
    object: &str,
    request: Request<'_>,
) -> Result<Done, Trouble> {
    match statements(connection, object, request).await {
        Ok(done) => Ok(done),
        Err(Stop::Unreadable(text)) => Ok(Done::Unreadable(text)),
        Err(Stop::Trouble(trouble)) => Err(trouble),
    }
}

async fn statements(connection: &Connection, object: &str, request: Request<'_>) -> Result<Done, Stop> {
    let key = request.key.map(ToString::to_string).unwrap_or_default();
    let kind = match object {
        "list" | "multi-list" => Kind::List,
        _ => Kind::Register,
    };
    match (object, request.f) {
        (bank_client::OBJECT, "read") => balances(connection, &key).await,
        (bank_client::OBJECT, _) => transfer(connection, &key, request.value).await,
        ("ids", _) => {
            let id = read(connection, kind, schema::NEXT_ID).await?;
            Ok(Done::Value(id))
        }
        (_, "read") => {
            let value = read(connection, kind, &kind.read(&key)).await?;
            // A list that was never appended to is empty.
            let empty = || Value::List(Vec::new());
            Ok(Done::Value(match kind {
                Kind::List if value.is_null() => empty(),
                _ => value,
            }))
        }
        (_, "write" | "append") => {
            connection.run(&kind.write(&key, request.value)).await?;
            Ok(Done::Value(request.value.clone()))
        }
        (_, "cas") => compare_and_set(connection, &key, request.value).await,
        (_, "txn") => transaction(connection, kind, request).await,
        (_, other) => Ok(Done::Refused(format!("PostgreSQL has no `{other}` here"))),
    }
}

/// What an object holds; null if it does not exist.
async fn read(connection: &Connection, kind: Kind, statement: &str) -> Result<Value, Stop> {
    held(kind, &connection.rows(statement).await?)
}

fn held(kind: Kind, rows: &[Row]) -> Result<Value, Stop> {
    let value = match rows {
        [] => Some(Value::Null),
        [row] => row
            .first()
            .and_then(|text| kind.value(text.as_ref().filter(|text| !text.is_empty())?)),
        _ => None,
    };
    value.ok_or_else(|| foreign(rows))
}

async fn compare_and_set(connection: &Connection, key: &str, value: &Value) -> Result<Done, Stop> {
    let Some((from, to)) = value.as_pair() else {
        return Ok(Done::Refused("a compare-and-set takes [from, to]".into()));
    };
    let kind = Kind::Register;
    let seen = read(connection, kind, &kind.read_to_change(key)).await?;
    if seen != *from {
        return Ok(Done::NotApplied(seen));
    }
    let write = match seen {
        // There is no row that could be locked.
        Value::Null => kind.create(key, to),
        _ => kind.write(key, to),
    };
    Ok(match connection.run(&write).await? {
        0 => Done::Refused("another client has created it meanwhile".into()),
        _ => Done::Value(value.clone()),
    })
}

/// The key of a transaction is a group, to which the keys of its parts belong.
async fn transaction(connection: &Connection, kind: Kind, request: Request<'_>) -> Result<Done, Stop> {
    let group = request.key.map(|group| format!("{group}/")).unwrap_or_default();
    let mut done = Vec::new();
    for part in micro_ops::of(request.value) {
        let [Value::Str(f), key, value] = part else {
            return Ok(Done::Refused(
                "a part of a transaction is [function, key, value]".into(),
            ));
        };
        let name = format!("{group}{key}");
        let value = match (f.as_str(), kind) {
            ("r", _) => read(connection, kind, &kind.read(&name)).await?,
            ("w", Kind::Register) | ("append", Kind::List) => {
                connection.run(&kind.write(&name, value)).await?;
                value.clone()
            }
            _ => return Ok(Done::Refused(format!("a transaction has no `{f}` here"))),
        };
        done.push(Value::List(vec![f.as_str().into(), key.clone(), value]));
    }
    Ok(Done::Value(Value::List(done)))
}

/// All accounts of a bank, with their balances.
async fn balances(connection: &Connection, bank: &str) -> Result<Done, Stop> {
    let rows = connection.rows(&schema::balances(bank)).await?;
    if let Some(row) = rows
        .iter()
        .find(|row| !ACCOUNTS.iter().any(|account| is_of(row, account)))
    {
        return Err(foreign(std::slice::from_ref(row)));
    }
    let balances: Result<Vec<_>, Stop> = ACCOUNTS
        .iter()
        .map(|account| Ok(((*account).into(), Value::Int(balance(&rows, account)?))))
        .collect();
    Ok(Done::Value(Value::map(balances?)))
}

fn is_of(row: &Row, account: &str) -> bool {
    row.first().and_then(Option::as_deref) == Some(account)
}

/// The balance of an account, which has a row once it has been used.
fn balance(rows: &[Row], account: &str) -> Result<i64, Stop> {
    let rows: Vec<Row> = rows.iter().filter(|row| is_of(row, account)).cloned().collect();
    let balance = match &rows[..] {
        [] => Some(INITIAL),
        [row] => row.get(1).and_then(|balance| balance.as_ref()?.parse().ok()),
        _ => None,
    };
    balance.ok_or_else(|| foreign(&rows))
}

/// Reads both balances, and writes what they then are, as many programs do: only isolation makes that right.
async fn transfer(connection: &Connection, bank: &str, value: &Value) -> Result<Done, Stop> {
    let Some((from, to, amount)) = bank_client::transfer(value) else {
        return Ok(Done::Refused("a transfer is [from, to, amount]".into()));
    };
    let [from, to] = [from, to].map(ToString::to_string);
    let mut held = [0; 2];
    for (account, held) in [&from, &to].into_iter().zip(&mut held) {
        let rows = connection.rows(&schema::balance(bank, account)).await?;
        *held = balance(&rows, account)?;
    }
    let [held_from, held_to] = held;
    if held_from < amount {
        return Ok(Done::Refused(format!("{from} has only {held_from}")));
    }
    let balances = [(&from, held_from - amount), (&to, held_to.saturating_add(amount))];
    for (account, balance) in balances {
        let set = schema::set_balance(bank, account, balance);
        connection.run(&set).await?;
    }
    Ok(Done::Value(value.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(rows: &[&[&str]]) -> Vec<Row> {
        let row = |row: &&[&str]| row.iter().map(|&column| Some(column.to_owned())).collect();
        rows.iter().map(row).collect()
    }

    fn shown<T>(read: Result<T, Stop>) -> Option<String> {
        match read {
            Err(Stop::Unreadable(text)) => Some(text),
            _ => None,
        }
    }

    #[test]
    fn rows_that_no_client_wrote_are_shown() {
        assert_eq!(held(Kind::List, &rows(&[&["1,2"]])).ok(), Some([1, 2].into()));
        assert_eq!(shown(held(Kind::List, &rows(&[&["1,?"]]))).unwrap(), "1,?");
        assert_eq!(
            shown(held(Kind::Register, &rows(&[&["1"], &["2"]]))).unwrap(),
            "1\n2"
        );
        assert_eq!(shown(held(Kind::List, &[vec![None]])).unwrap(), "NULL");
        let twice = rows(&[&["a1", "3"], &["a2", "5"], &["a1", "4"]]);
        assert_eq!(shown(balance(&twice, "a1")).unwrap(), "a1 | 3\na1 | 4");
        assert_eq!(
            [balance(&twice, "a2").ok(), balance(&twice, "a3").ok()],
            [Some(5), Some(INITIAL)]
        );
    }
}
