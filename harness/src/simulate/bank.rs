//! The accounts of the `bank` workload, made of registers as in real runs: a transfer reads two balances, and then writes
//! both on the condition that neither has changed.

use partita_history::{EventType, OpEvent, Value};
use partita_protocols::store::{self, Access, Operation, Part};

/// The type of object.
pub(super) const OBJECT: &str = "accounts";
const ACCOUNTS: [&str; 8] = ["a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8"];
/// The balance of an account that was never written.
const INITIAL: i64 = 10;

/// The first request of an operation: it reads the two accounts of a transfer, or else all.
pub(super) fn read_balances(event: &OpEvent) -> Option<Operation> {
    let accounts = match &event.value {
        Value::List(transfer) => transfer.get(..2)?.iter().map(Value::to_string).collect(),
        _ => ACCOUNTS.map(str::to_owned).to_vec(),
    };
    let read = |key| Part {
        access: Access::Read,
        key,
        value: store::Value::Null,
    };
    Some(Operation::Transaction(accounts.into_iter().map(read).collect()))
}

/// Takes the answer to a request. Returns the next request, or else turns the invocation into its completion.
///
/// # Errors
/// When an account holds no number.
pub(super) fn advance(event: &mut OpEvent, parts: Vec<Part>) -> Result<Option<Operation>, String> {
    let balance = |part: &Part| match &part.value {
        store::Value::Null => Ok(INITIAL),
        store::Value::Int(balance) => Ok(*balance),
        other => Err(format!("the account {} holds {other}", part.key)),
    };
    event.kind = EventType::Ok;
    let Value::List(transfer) = &event.value else {
        let entry = |part: &Part| Ok((part.key.as_str().into(), Value::Int(balance(part)?)));
        event.value = Value::map(parts.iter().map(entry).collect::<Result<Vec<_>, String>>()?);
        return Ok(None);
    };
    // The answer to the second request has four parts, and ends the transfer.
    if let ([from, to], [_, _, Value::Int(amount)]) = (&parts[..], &transfer[..]) {
        let (left, received) = (balance(from)? - amount, balance(to)? + amount);
        if left >= 0 {
            let unchanged = |read: &Part| Part {
                access: Access::If,
                ..read.clone()
            };
            let write = |read: &Part, balance| Part {
                access: Access::Write,
                key: read.key.clone(),
                value: store::Value::Int(balance),
            };
            let parts = vec![
                unchanged(from),
                unchanged(to),
                write(from, left),
                write(to, received),
            ];
            return Ok(Some(Operation::Transaction(parts)));
        }
        event.kind = EventType::Fail;
    }
    Ok(None)
}
