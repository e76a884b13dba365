//! Translates the inputs of the object `mvcc` into etcd's messages, and its responses into results.

use partita_history::Value;
use serde::Deserialize;

use super::grpc_messages::{
    Compare, CreateRequest, DeleteRequest, Event, GrantRequest, Header, KeyValue, PutRequest, RangeRequest,
    RangeResponse, RequestOp, ResponseOp, TxnRequest, WatchResponse,
};
use crate::Reads;
use crate::client_skeleton::{OpError, from_json, to_json};

/// The input of any function, or a part of it.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Input {
    key: String,
    end: Option<String>,
    value: Value,
    pub(super) revision: i64,
    limit: i64,
    pub(super) lease: i64,
    ttl: i64,
    r#if: Vec<Input>,
    r#mod: Option<i64>,
    version: i64,
    then: Vec<TxnStep>,
    r#else: Vec<TxnStep>,
    watch: u32,
    prev: bool,
    progress: bool,
    filter: Option<Filter>,
    pub(super) r#move: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum TxnStep {
    Put(Input),
    Delete(Input),
    Range(Input),
}

/// The type of events that a watch leaves out, with etcd's number for it.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Filter {
    Put = 0,
    Delete = 1,
}

impl Input {
    pub(super) fn parse(value: &Value) -> Result<Input, OpError> {
        serde_json::from_str(&to_json(value))
            .map(Option::unwrap_or_default)
            .map_err(|error| OpError::Definite(format!("malformed input: {error}")))
    }

    /// The id of the watch for etcd, which would choose one itself if it were 0.
    pub(super) fn watch_id(&self) -> i64 {
        i64::from(self.watch) + 1
    }

    /// Whether it is a transaction that writes nothing.
    pub(super) fn only_reads(&self) -> bool {
        self.then
            .iter()
            .chain(&self.r#else)
            .all(|step| matches!(step, TxnStep::Range(_)))
    }

    /// Whether it is a transaction that only compares.
    pub(super) fn has_no_steps(&self) -> bool {
        self.then.is_empty() && self.r#else.is_empty()
    }
}

/// The fields of a result.
pub(super) type Fields = Vec<(&'static str, Value)>;

pub(super) fn object(fields: Fields) -> Value {
    Value::map(fields.into_iter().map(|(name, value)| (name.into(), value)))
}

/// The revision of the store, as a field of a result.
pub(super) fn revision(header: Option<&Header>) -> Result<(&'static str, Value), OpError> {
    let header = header.ok_or_else(|| OpError::unclear("a response without a header"))?;
    Ok(("revision", header.revision.into()))
}

/// The end of a range that has none.
const NO_END: &[u8] = b"\0";

/// Keeps the keys and leases of a history apart from those of others in the same store.
pub(super) struct Namespace {
    prefix: Vec<u8>,
    /// What changes the upper half of the ids of leases.
    lease_mask: i64,
}

impl Namespace {
    pub(super) fn new(key: Option<&Value>) -> Namespace {
        let prefix = key.map_or_else(Vec::new, |key| (to_json(key) + "/").into_bytes());
        let hash = prefix.iter().fold(0_u32, |hash, &byte| {
            hash.wrapping_mul(31).wrapping_add(byte.into())
        });
        Namespace {
            prefix,
            lease_mask: i64::from(hash) << 31,
        }
    }

    /// The id of a lease for etcd, or the other way round. 0 is no lease.
    pub(super) fn lease(&self, id: i64) -> i64 {
        if id == 0 { 0 } else { id ^ self.lease_mask }
    }

    fn key(&self, key: &str) -> Vec<u8> {
        [&self.prefix, key.as_bytes()].concat()
    }

    /// The first key of a selection, and its end.
    fn selection(&self, input: &Input) -> (Vec<u8>, Vec<u8>) {
        let key = self.key(&input.key);
        let end = match (&input.end, self.prefix.split_last()) {
            (None, _) => return (key, Vec::new()),
            (Some(end), Some((slash, name))) if end.as_bytes() == NO_END => [name, &[slash + 1]].concat(),
            (Some(end), _) => self.key(end),
        };
        // etcd refuses the empty key, even as the start of a range.
        (if key.is_empty() { vec![0] } else { key }, end)
    }

    pub(super) fn put(&self, input: &Input) -> PutRequest {
        PutRequest {
            key: self.key(&input.key),
            value: to_json(&input.value).into_bytes(),
            lease: self.lease(input.lease),
        }
    }

    pub(super) fn delete(&self, input: &Input) -> DeleteRequest {
        let (key, range_end) = self.selection(input);
        DeleteRequest { key, range_end }
    }

    pub(super) fn range(&self, input: &Input, reads: Reads) -> RangeRequest {
        let (key, range_end) = self.selection(input);
        RangeRequest {
            key,
            range_end,
            limit: input.limit,
            revision: input.revision,
            serializable: reads == Reads::Local,
        }
    }

    pub(super) fn txn(&self, input: &Input, reads: Reads) -> TxnRequest {
        let compare = |test: &Input| Compare {
            target: if test.r#mod.is_some() {
                Compare::MOD_REVISION
            } else {
                Compare::VERSION
            },
            key: self.key(&test.key),
            version: test.r#mod.is_none().then_some(test.version),
            mod_revision: test.r#mod,
            value: None,
        };
        let step = |step: &TxnStep| {
            let mut op = RequestOp::default();
            match step {
                TxnStep::Put(input) => op.put = Some(self.put(input)),
                TxnStep::Delete(input) => op.delete = Some(self.delete(input)),
                TxnStep::Range(input) => op.range = Some(self.range(input, reads)),
            }
            op
        };
        // Without a linearizable read among its steps, a node answers a transaction from its own state.
        let any_read = input.has_no_steps().then(|| {
            TxnStep::Range(Input {
                key: "\0".into(),
                ..Input::default()
            })
        });
        TxnRequest {
            compare: input.r#if.iter().map(compare).collect(),
            success: input.then.iter().map(step).collect(),
            failure: input.r#else.iter().chain(&any_read).map(step).collect(),
        }
    }

    pub(super) fn grant(&self, input: &Input) -> GrantRequest {
        GrantRequest {
            ttl: input.ttl,
            id: self.lease(input.lease),
        }
    }

    pub(super) fn watch(&self, input: &Input) -> CreateRequest {
        let (key, range_end) = self.selection(input);
        CreateRequest {
            key,
            range_end,
            start_revision: input.revision,
            progress_notify: input.progress,
            filters: input.filter.iter().map(|&filter| filter as i32).collect(),
            prev_kv: input.prev,
            watch_id: input.watch_id(),
        }
    }

    /// All that is known of a deleted key.
    fn tombstone(&self, kv: &KeyValue) -> Fields {
        let key = kv.key.strip_prefix(self.prefix.as_slice()).unwrap_or(&kv.key);
        vec![
            ("key", Value::Str(String::from_utf8_lossy(key).into())),
            ("mod", kv.mod_revision.into()),
        ]
    }

    fn entry(&self, kv: &KeyValue) -> Fields {
        let mut entry = self.tombstone(kv);
        entry.extend([
            // No put has such a value, so the check finds it.
            (
                "value",
                from_json(&kv.value).unwrap_or_else(|bytes| Value::unreadable(&bytes)),
            ),
            ("create", kv.create_revision.into()),
            ("version", kv.version.into()),
            ("lease", self.lease(kv.lease).into()),
        ]);
        entry
    }

    pub(super) fn range_result(&self, range: &RangeResponse) -> Fields {
        let entries = range.kvs.iter().map(|kv| object(self.entry(kv)));
        vec![
            ("entries", Value::List(entries.collect())),
            ("count", range.count.into()),
        ]
    }

    pub(super) fn step_result(&self, step: &ResponseOp) -> Value {
        object(match (&step.range, &step.delete) {
            (Some(range), _) => self.range_result(range),
            (None, Some(delete)) => vec![("deleted", delete.deleted.into())],
            (None, None) => Vec::new(),
        })
    }

    fn event(&self, event: &Event) -> Value {
        let (kind, fields) = match event.is_delete {
            true => ("delete", event.kv.as_ref().map(|kv| self.tombstone(kv))),
            false => ("put", event.kv.as_ref().map(|kv| self.entry(kv))),
        };
        let mut fields = fields.unwrap_or_default();
        fields.push(("type", kind.into()));
        fields.extend(event.prev_kv.as_ref().map(|kv| ("prev", object(self.entry(kv)))));
        object(fields)
    }

    /// The error says why the stream can't go on.
    pub(super) fn watch_response(&self, response: &WatchResponse) -> Result<Value, String> {
        // Such a response does not say which watch it means.
        if response.created && response.canceled {
            return Err(format!("a watch was refused: {}", response.cancel_reason));
        }
        let mut fields = Fields::new();
        let mut add = |name, is_there: bool, value: Value| fields.extend(is_there.then_some((name, value)));
        let events = response.events.iter().map(|event| self.event(event));
        add(
            "watch",
            response.watch_id >= 0,
            response.watch_id.saturating_sub(1).into(),
        );
        add("created", response.created, true.into());
        add("canceled", response.canceled, true.into());
        add(
            "compacted",
            response.compact_revision != 0,
            response.compact_revision.into(),
        );
        add(
            "events",
            !response.events.is_empty(),
            Value::List(events.collect()),
        );
        if !response.canceled {
            fields.push(revision(response.header.as_ref())?);
        }
        Ok(object(fields))
    }
}
