//! The operations in the reports of etcd's robustness tests: requests and responses of etcd's API, one operation per
//! record.
//!
//! ```text
//! {"ClientId":0,"Input":{"Type":"range","Range":{"Start":"key2","End":"","Limit":0,"Revision":0},"Txn":null},
//!  "Call":7102,"Output":{"Range":{"KVs":[],"Count":0},"Revision":1,"Error":""},"Return":562040}
//! ```
//! Source: `tests/robustness/model/types.go` and `report/client.go` of <https://github.com/etcd-io/etcd>.
//!
//! Each key is a register. A request on several keys becomes one simultaneous operation per key: if the whole is
//! linearizable, so is each key. Requests that a register can't model are left out, with a note. Leases do matter: once
//! one is revoked, its keys may disappear at any time.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::Records;
use super::event_order::{Details, Row, Rows, Timestamp};
use crate::{Outcome, Value};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Operation {
    client_id: i64,
    input: Request,
    call: i64,
    output: Response,
    #[serde(rename = "Return")]
    end: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Request {
    #[serde(rename = "Type")]
    kind: String,
    #[serde(default)]
    range: Option<Range>,
    #[serde(default)]
    txn: Option<Transaction>,
    #[serde(default)]
    lease_revoke: Option<Lease>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Range {
    start: String,
    end: String,
    revision: i64,
}

#[derive(Deserialize)]
struct Lease {
    #[serde(rename = "LeaseID")]
    id: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Transaction {
    conditions: Option<Vec<serde::de::IgnoredAny>>,
    operations_on_success: Option<Vec<Step>>,
    operations_on_failure: Option<Vec<Step>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Step {
    #[serde(rename = "Type")]
    kind: String,
    #[serde(default)]
    range: Range,
    #[serde(default)]
    put: Put,
    #[serde(default)]
    delete: Delete,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Put {
    #[serde(rename = "Key")]
    key: String,
    #[serde(rename = "Value")]
    value: Text,
    #[serde(rename = "LeaseID")]
    lease: i64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Delete {
    key: String,
}

/// A value, or the hash of a long one.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Text {
    value: String,
    hash: u32,
}

impl Text {
    fn into_value(self) -> Value {
        match self.hash {
            0 => Value::Str(self.value),
            hash => Value::Str(format!("hash {hash}")),
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Response {
    txn: Option<TransactionResponse>,
    range: Option<Found>,
    /// The request is known to have been stored, but not what was answered.
    persisted: bool,
    partial_response: bool,
    client_error: String,
    error: String,
    revision: i64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct TransactionResponse {
    failure: bool,
    results: Option<Vec<Found>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Found {
    #[serde(rename = "KVs")]
    pairs: Option<Vec<Pair>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Pair {
    key: String,
    #[serde(default)]
    value: Text,
    /// The revision of the write that left it.
    #[serde(default)]
    mod_revision: i64,
}

/// Whether this is one of etcd's requests.
pub(super) fn is_request(element: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Probe {
        #[serde(rename = "Input")]
        input: Members,
    }
    #[derive(Deserialize)]
    struct Members {
        #[serde(rename = "Type")]
        _kind: String,
        #[serde(rename = "LeaseGrant")]
        _lease: serde::de::IgnoredAny,
        #[serde(rename = "Txn")]
        _txn: serde::de::IgnoredAny,
    }
    serde_json::from_slice::<Probe>(element).is_ok_and(
        |Probe {
             input: Members { .. },
         }| true,
    )
}

/// What is only known at the end.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) is_any: bool,
    /// The keys that were put with each lease.
    leased: BTreeMap<i64, BTreeSet<String>>,
    /// The first revocation of each lease.
    revoked: BTreeMap<i64, (i64, i64, u64)>,
    /// The revisions that known writes made, how many writes are not known to have made one, and what was found of each.
    written: BTreeSet<i64>,
    unknown_writes: usize,
    found: BTreeMap<(i64, String), Value>,
    /// How many of each kind of request, or part of one, say nothing here.
    left_out: BTreeMap<&'static str, usize>,
}

/// An operation's client, times and outcome.
#[derive(Clone, Copy)]
struct Frame {
    client: i64,
    call: i64,
    end: Option<i64>,
    outcome: Outcome,
    line: u64,
}

/// An operation on one key.
struct Part {
    f: &'static str,
    key: String,
    value: Value,
}

fn push(rows: &mut Rows, frame: Frame, part: Part, error: Option<String>) -> Result<(), String> {
    let when = |time: i64| Timestamp {
        time: super::time::parts(time),
        position: 0,
    };
    let is_read = part.f == "read";
    // A read without an answer says nothing.
    if is_read && frame.outcome != Outcome::Ok {
        return Ok(());
    }
    let row = Row {
        line: frame.line,
        client: rows.clients.number(&frame.client.to_string()),
        f: rows.functions.number(part.f),
        key: Some(Value::Str(part.key)),
        input: part.value,
        output: None,
        start: when(frame.call),
        end: frame.end.map(when),
        outcome: frame.outcome,
        node: None,
        error,
        details: Details::default(),
    };
    rows.push(row).map(|_| ())
}

impl Records<'_> {
    /// Adds one of etcd's requests.
    ///
    /// # Errors
    /// If it ended before it began, or there are too many.
    pub(super) fn add_request(&mut self, operation: Operation, line: u64) -> Result<(), String> {
        let Operation {
            client_id,
            input,
            call,
            output,
            end,
        } = operation;
        if end < call {
            return Err(format!("`Return`, {end}, is before `Call`, {call}"));
        }
        self.etcd.is_any = true;
        self.rows.unit = Some(super::Unit::Nanoseconds);
        let is_known = output.error.is_empty() && !output.persisted && !output.partial_response;
        let frame = Frame {
            client: client_id,
            call,
            end: Some(end),
            outcome: if is_known { Outcome::Ok } else { Outcome::Info },
            line,
        };
        let error = Some(output.error).filter(|error| !error.is_empty());
        let mut parts = Vec::new();
        match (input.kind.as_str(), input.range, input.txn, input.lease_revoke) {
            ("range", Some(range), ..) if output.client_error.is_empty() => {
                self.etcd.read(range, output.range, &mut parts);
            }
            ("txn", _, Some(transaction), _) => {
                self.etcd
                    .transaction(transaction, output.txn, is_known, &mut parts);
            }
            ("leaseRevoke", _, _, Some(lease)) => {
                let revoked = self
                    .etcd
                    .revoked
                    .entry(lease.id)
                    .or_insert((call, client_id, line));
                *revoked = (*revoked).min((call, client_id, line));
            }
            ("leaseGrant", ..) => self.etcd.leave_out("lease grants"),
            ("defragment", ..) => self.etcd.leave_out("defragmentations"),
            ("compact", ..) => self.etcd.leave_out("compactions"),
            _ => self.etcd.leave_out("requests of other types"),
        }
        if parts.iter().any(|part| part.f == "write") {
            if is_known {
                self.etcd.written.insert(output.revision);
            } else {
                self.etcd.unknown_writes += 1;
            }
        }
        for part in parts {
            push(&mut self.rows, frame, part, error.clone())?;
        }
        Ok(())
    }
}

impl Seen {
    fn leave_out(&mut self, what: &'static str) {
        *self.left_out.entry(what).or_default() += 1;
    }

    fn read(&mut self, range: Range, found: Option<Found>, parts: &mut Vec<Part>) {
        if range.revision != 0 {
            return self.leave_out("reads of older revisions");
        }
        let found = found.and_then(|found| found.pairs).unwrap_or_default();
        let found: Vec<(String, Value)> = found
            .into_iter()
            .map(|pair| {
                let value = pair.value.into_value();
                self.found
                    .insert((pair.mod_revision, pair.key.clone()), value.clone());
                (pair.key, value)
            })
            .collect();
        if range.end.is_empty() {
            let value = found.into_iter().next().map_or(Value::Null, |(_, value)| value);
            parts.push(Part {
                f: "read",
                key: range.start,
                value,
            });
            return;
        }
        self.leave_out("keys missing from reads of many");
        parts.extend(found.into_iter().map(|(key, value)| Part {
            f: "read",
            key,
            value,
        }));
    }

    fn transaction(
        &mut self,
        transaction: Transaction,
        response: Option<TransactionResponse>,
        is_known: bool,
        parts: &mut Vec<Part>,
    ) {
        if transaction
            .conditions
            .is_some_and(|conditions| !conditions.is_empty())
        {
            self.leave_out("conditions of transactions");
        }
        let response = response.unwrap_or_default();
        let success = transaction.operations_on_success.unwrap_or_default();
        let failure = transaction.operations_on_failure.unwrap_or_default();
        // Without an answer, either may have happened.
        let steps: Vec<Step> = match (is_known, response.failure) {
            (true, false) => success,
            (true, true) => failure,
            (false, _) => success.into_iter().chain(failure).collect(),
        };
        let mut results = response.results.unwrap_or_default().into_iter();
        for step in steps {
            let result = results.next();
            match step.kind.as_str() {
                "range-operation" => self.read(step.range, result, parts),
                "put-operation" => {
                    if step.put.lease != 0 {
                        let keys = self.leased.entry(step.put.lease).or_default();
                        keys.insert(step.put.key.clone());
                    }
                    parts.push(Part {
                        f: "write",
                        key: step.put.key,
                        value: step.put.value.into_value(),
                    });
                }
                "delete-operation" => parts.push(Part {
                    f: "write",
                    key: step.delete.key,
                    value: Value::Null,
                }),
                _ => self.leave_out("operations of other types"),
            }
        }
    }

    /// Adds what revoked leases may have deleted, and says what was left out.
    ///
    /// # Errors
    /// If there are too many operations.
    pub(super) fn finish(&mut self, rows: &mut Rows) -> Result<(), String> {
        if !self.is_any {
            return Ok(());
        }
        rows.notes.push(
            "requests to etcd: each key counts as a register, a put as a write, and a delete as a write of null"
                .to_owned(),
        );
        for (lease, (call, client, line)) in std::mem::take(&mut self.revoked) {
            let frame = Frame {
                client,
                call,
                end: None,
                outcome: Outcome::Info,
                line,
            };
            for key in self.leased.remove(&lease).unwrap_or_default() {
                let part = Part {
                    f: "write",
                    key,
                    value: Value::Null,
                };
                push(rows, frame, part, Some("its lease was revoked".to_owned()))?;
            }
        }
        self.add_writes_of_others(rows)?;
        let left_out: Vec<String> = self
            .left_out
            .iter()
            .map(|(what, count)| format!("{what} ({count})"))
            .collect();
        let more = if left_out.is_empty() { "" } else { ", " };
        rows.notes
            .push(format!("not checked: revisions{more}{}", left_out.join(", ")));
        Ok(())
    }

    /// Each write makes a revision. If reads found more revisions than the writes here can have made, the files of some
    /// clients are missing; what these wrote was written at some time, and is no value from nowhere.
    fn add_writes_of_others(&mut self, rows: &mut Rows) -> Result<(), String> {
        let others = self
            .found
            .iter()
            .filter(|((revision, _), _)| !self.written.contains(revision));
        let others: Vec<(&(i64, String), &Value)> = others.collect();
        let revisions: BTreeSet<i64> = others.iter().map(|((revision, _), _)| *revision).collect();
        let first = rows
            .rows
            .iter()
            .min_by_key(|row| row.start.time)
            .map(|row| (row.start, row.line));
        let Some((start, line)) = first.filter(|_| revisions.len() > self.unknown_writes) else {
            return Ok(());
        };
        for ((_, key), value) in &others {
            let row = Row {
                details: Details::default(),
                line,
                client: rows.clients.number("a client without a file"),
                f: rows.functions.number("write"),
                key: Some(Value::Str(key.clone())),
                input: (*value).clone(),
                output: None,
                start,
                end: None,
                outcome: Outcome::Info,
                node: None,
                error: Some("its client has no file here".to_owned()),
            };
            rows.push(row)?;
        }
        rows.notes.push(format!(
            "the files of some clients are missing: reads found {} revisions that no request here made; their {} values \
             count as written at an unknown time",
            revisions.len(),
            others.len()
        ));
        Ok(())
    }
}
