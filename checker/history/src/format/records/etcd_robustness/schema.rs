//! The JSON of etcd's reports since June 2023. Later releases add fields, and leave out those that are zero.
//!
//! Source: `tests/robustness/model` and `report/client.go` of <https://github.com/etcd-io/etcd>.

use serde::Deserialize;

use crate::Value;

/// A record of `operations.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(in crate::format) struct Operation {
    pub(super) client_id: u32,
    pub(super) input: Request,
    pub(super) call: u64,
    pub(super) output: Response,
    #[serde(rename = "Return")]
    pub(super) end: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Request {
    #[serde(rename = "Type")]
    pub(super) kind: String,
    pub(super) range: Option<Range>,
    pub(super) txn: Option<Transaction>,
    pub(super) lease_grant: Option<Lease>,
    pub(super) lease_revoke: Option<Lease>,
    pub(super) compact: Option<Compact>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Range {
    pub(super) start: String,
    pub(super) end: String,
    pub(super) limit: i64,
    pub(super) revision: i64,
    pub(super) keys_only: bool,
}

#[derive(Deserialize)]
pub(super) struct Lease {
    #[serde(rename = "LeaseID")]
    pub(super) id: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Compact {
    pub(super) revision: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Transaction {
    pub(super) conditions: Option<Vec<Condition>>,
    pub(super) operations_on_success: Option<Vec<EtcdOperation>>,
    pub(super) operations_on_failure: Option<Vec<EtcdOperation>>,
}

impl Transaction {
    /// Whether the revision of this response is its own, and not that of an earlier write.
    pub(super) fn has_changed(&self, response: &Response) -> bool {
        let branch = match &response.txn {
            Some(txn) if txn.failure => &self.operations_on_failure,
            _ => &self.operations_on_success,
        };
        let mut results = response.txn.iter().flat_map(|txn| &txn.results).flatten();
        branch.iter().flatten().any(|step| step.kind == Kind::Put) || results.any(|it| it.deleted > 0)
    }

    /// The kinds of the steps of both branches.
    pub(super) fn kinds(&self) -> impl Iterator<Item = Kind> {
        let branches = [&self.operations_on_success, &self.operations_on_failure];
        branches.into_iter().flatten().flatten().map(|step| step.kind)
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Condition {
    pub(super) key: String,
    pub(super) expected_revision: i64,
    pub(super) expected_version: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
pub(super) enum Kind {
    #[serde(rename = "range-operation")]
    Range,
    #[serde(rename = "put-operation")]
    Put,
    #[serde(rename = "delete-operation")]
    Delete,
    #[serde(other)]
    Unknown,
}

#[derive(PartialEq, Eq, Deserialize)]
pub(super) enum EventKind {
    #[serde(rename = "put-operation")]
    Put,
    #[serde(rename = "delete-operation")]
    Delete,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct EtcdOperation {
    #[serde(rename = "Type")]
    pub(super) kind: Kind,
    #[serde(default)]
    pub(super) range: Range,
    #[serde(default)]
    pub(super) put: Write,
    #[serde(default)]
    pub(super) delete: Write,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Write {
    pub(super) key: String,
    pub(super) value: Text,
    #[serde(rename = "LeaseID")]
    pub(super) lease: i64,
}

/// A value, or the hash of a long one.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Text {
    value: String,
    hash: u32,
}

impl Text {
    /// From this length on, results have a value's FNV-1a hash in its place. Transactions still have the value.
    const HASHED_BYTES: usize = 20;

    pub(super) fn to_value(&self) -> Value {
        let add = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        Value::Str(match self.hash {
            0 if self.value.len() < Self::HASHED_BYTES => self.value.clone(),
            0 => format!("hash {}", self.value.bytes().fold(0x811c_9dc5, add)),
            hash => format!("hash {hash}"),
        })
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Response {
    pub(super) txn: Option<TransactionResponse>,
    pub(super) range: Option<StepResult>,
    /// The request is known to have been stored, but not what was answered.
    #[serde(alias = "PartialResponse")]
    pub(super) persisted: bool,
    /// A refusal that etcd's own model expects.
    pub(super) client_error: String,
    pub(super) error: String,
    pub(super) revision: i64,
    #[serde(rename = "member-id")]
    pub(super) member: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TransactionResponse {
    pub(super) failure: bool,
    pub(super) results: Option<Vec<StepResult>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct StepResult {
    #[serde(rename = "KVs")]
    pub(super) entries: Option<Vec<Entry>>,
    pub(super) count: i64,
    pub(super) deleted: i64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Entry {
    pub(super) key: String,
    pub(super) value: Text,
    pub(super) mod_revision: i64,
    pub(super) version: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct WatchRequest {
    pub(super) key: String,
    pub(super) revision: i64,
    pub(super) with_prefix: bool,
    #[serde(default)]
    pub(super) with_progress_notify: bool,
    #[serde(default, rename = "WithPrevKV")]
    pub(super) with_previous: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct WatchResponse {
    pub(super) time: u64,
    pub(super) events: Option<Vec<Event>>,
    #[serde(default)]
    pub(super) is_progress_notify: bool,
    #[serde(default)]
    pub(super) revision: i64,
    #[serde(default)]
    pub(super) error: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Event {
    #[serde(rename = "Type")]
    pub(super) kind: EventKind,
    pub(super) key: String,
    pub(super) revision: i64,
    #[serde(default)]
    pub(super) value: Text,
    #[serde(default)]
    pub(super) is_create: bool,
    pub(super) prev_value: Option<Entry>,
}
