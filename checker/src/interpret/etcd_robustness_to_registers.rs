//! Reduces a report of etcd's robustness tests to one register for each key, for a user who names a model of registers.
//!
//! A request on several keys becomes one simultaneous operation per key: if the whole is linearizable, so is each key.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::{Call, History, Operation, Outcome, PairingError, Value};

/// The function, input and result of each step that may have been taken.
fn steps<'a>(operation: &Operation<'a>) -> Vec<(&'a str, &'a Value, &'a Value)> {
    let (input, output) = (operation.input, operation.output);
    if operation.f != "txn" {
        return vec![(operation.f, input, output)];
    }
    let branches: &[&str] = match output.member("succeeded") {
        Value::Bool(true) => &["then"],
        Value::Bool(false) => &["else"],
        _ => &["then", "else"],
    };
    let results = output
        .member("results")
        .items()
        .iter()
        .chain(std::iter::repeat(&Value::Null));
    let taken = branches
        .iter()
        .flat_map(|branch| input.member(branch).items())
        .zip(results);
    taken
        .flat_map(|(step, result)| ["put", "delete", "range"].map(|f| (f, step.member(f), result)))
        .filter(|(_, input, _)| !input.is_null())
        .collect()
}

pub(super) fn registers(report: &History) -> Result<History, PairingError> {
    let lacks_clients = report.dialect().lacks_clients;
    let mut calls = Vec::new();
    let (mut written, mut found) = (BTreeSet::new(), BTreeSet::new());
    let mut leased: BTreeMap<&Value, BTreeSet<&Value>> = BTreeMap::new();
    let mut revoked = BTreeMap::new();
    for operation in report.operations().filter(|it| it.outcome != Outcome::Fail) {
        let times = operation.invoked.time..operation.completed.unwrap_or(operation.invoked).time;
        let call = |f, key: &Value, input: &Value, output: &Value| {
            let call = Call::new(operation.process, times.clone(), f, input.clone()).on(key.clone());
            match operation.outcome {
                Outcome::Ok => call.returned(output.clone()),
                _ => call.unknown(),
            }
        };
        for (f, input, result) in steps(&operation) {
            let [key, value, lease] = ["key", "value", "lease"].map(|name| input.member(name));
            match f {
                "put" | "delete" => {
                    written.insert((key, value));
                    leased.entry(lease).or_default().insert(key);
                    calls.push(call("write", key, value, value));
                }
                "range" if operation.outcome == Outcome::Ok && input.member("revision").is_null() => {
                    let entries = result.member("entries").items();
                    // A missing client may have deleted the key.
                    if entries.is_empty() && input.member("end").is_null() && !lacks_clients {
                        calls.push(call("read", key, &Value::Null, &Value::Null));
                    }
                    let pairs = entries.iter().map(|it| (it.member("key"), it.member("value")));
                    for (key, value) in pairs.filter(|(_, value)| !value.is_null()) {
                        found.insert((key, value));
                        calls.push(call("read", key, &Value::Null, value));
                    }
                }
                "revoke" => _ = revoked.entry(lease).or_insert((operation.process, times.clone())),
                _ => {}
            }
        }
    }
    // Once a lease is revoked, its keys may disappear at any time.
    for (lease, (process, times)) in revoked {
        let delete = |key: &Value| {
            Call::new(process, times.clone(), "write", ())
                .on(key.clone())
                .unknown()
        };
        calls.extend(leased.remove(lease).into_iter().flatten().map(delete));
    }
    let mut notes = report.notes.clone();
    notes.push(
        "each key counts as a register, a put as a write, and a delete as a write of null; not checked: revisions, \
         watches, compactions, conditions of transactions, reads of older revisions, and keys missing from reads of many"
            .to_owned(),
    );
    if lacks_clients {
        let other = report.operations().map(|it| it.process + 1).max().unwrap_or(0);
        let write = |&(key, value): &(&Value, &Value)| {
            Call::new(other, 0..0, "write", value.clone())
                .on(key.clone())
                .unknown()
        };
        calls.extend(found.difference(&written).map(write));
        notes.push("values that nobody here wrote count as written at an unknown time, and reads of absent keys are left out".to_owned());
    }
    let mut history = History::from_calls(calls)?;
    history.notes = notes;
    history.doubts.clone_from(&report.doubts);
    Ok(history)
}
