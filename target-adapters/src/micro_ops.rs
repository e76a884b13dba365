//! The micro-operations of transactions: `[["r","x",null],["w","y",1]]`.

use partita_history::{Value, object};

use crate::Request;

/// The micro-operations of a transaction. A malformed one is empty.
pub(crate) fn of(transaction: &Value) -> impl Iterator<Item = &[Value]> {
    let parts: &[Value] = match transaction {
        Value::List(parts) => parts,
        _ => &[],
    };
    parts.iter().map(|part| match part {
        Value::List(part) => part.as_slice(),
        _ => &[],
    })
}

/// Whether an operation changes nothing: a read, or a transaction of reads.
pub(crate) fn is_read_only(request: Request<'_>) -> bool {
    match request.f {
        "txn" => of(request.value).all(|part| matches!(part, [Value::Str(f), ..] if f == "r")),
        f => object::signature(f).is_read_only,
    }
}

/// The micro-operations, with the transaction's key as a prefix of each key: systems know nothing of such groups.
pub(crate) fn in_group(request: Request<'_>) -> Value {
    let group = request.key.map(|key| format!("{key}/")).unwrap_or_default();
    let in_group = |part: &[Value]| match part {
        [f, key, value] => {
            let key = format!("{group}{key}");
            Value::List(vec![f.clone(), key.as_str().into(), value.clone()])
        }
        other => Value::List(other.to_vec()),
    };
    Value::List(of(request.value).map(in_group).collect())
}

/// The requested micro-operations, with the values read from the response; `None` if the response does not match.
pub(crate) fn with_reads(request: Request<'_>, answer: &Value) -> Option<Value> {
    if of(answer).count() != of(request.value).count() {
        return None;
    }
    let with_read = |(asked, answered): (&[Value], &[Value])| match (asked, answered) {
        ([f, key, argument], [same, _, read]) if f == same => {
            let value = if *f == "r".into() { read } else { argument };
            Some(Value::List(vec![f.clone(), key.clone(), value.clone()]))
        }
        _ => None,
    };
    let parts: Option<Vec<_>> = of(request.value).zip(of(answer)).map(with_read).collect();
    parts.map(Value::List)
}
