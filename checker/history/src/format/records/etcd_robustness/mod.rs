//! Translates the reports of etcd's robustness tests into a history of the object [`MVCC`](crate::object::MVCC).
//!
//! ```text
//! {"ClientId":0,"Input":{"Type":"range","Range":{"Start":"key2","End":"","Limit":0,"Revision":0},"Txn":null},
//!  "Call":7102,"Output":{"Range":{"KVs":[],"Count":0},"Revision":1,"Error":""},"Return":562040}
//! {"Request":{"Key":"key","Revision":2,"WithPrefix":true},"Responses":[{"IsProgressNotify":true,"Revision":3,"Time":9}]}
//! ```
//! A request becomes one operation. A watch becomes a process that opens it, and then polls once for each response.
//!
//! A report may lack clients. A missing client may have done anything at a revision that no request of the
//! report made, except write a value that a request of the report writes.

mod schema;
mod watch_record;

use std::collections::BTreeSet;
use std::io::BufRead;

use rustc_hash::FxHashSet;
use serde::{Deserialize, Deserializer};

use self::schema::{
    Entry, EtcdOperation, Event, EventKind, Kind, Operation, Range, Response, StepResult, Transaction,
    WatchRequest, WatchResponse,
};
use self::watch_record::WatchRecord;
use crate::format::ReadError;
use crate::format::byte_reader::Location;
use crate::format::json::mistake;
use crate::format::json_splitter::first_members;
use crate::{Call, Dialect, History, Value};

/// Whether this is one of etcd's requests.
pub(super) fn is_request(element: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Probe {
        #[serde(rename = "Input")]
        _input: Members,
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
    serde_json::from_slice::<Probe>(element).is_ok()
}

/// Whether a file that begins like this is a `watch.json`.
pub(in crate::format) fn is_watches(first_bytes: &[u8]) -> bool {
    let fields = first_members(first_bytes).unwrap_or_default();
    !fields.is_empty() && (fields.iter()).all(|(name, _)| name == "Request" || name == "Responses")
}

/// All that was read of a report.
#[derive(Default)]
pub(in crate::format) struct Report {
    pub(super) is_any: bool,
    pub(in crate::format) is_damaged: bool,
    pub(in crate::format) has_empty_file: bool,
    calls: Vec<Call>,
    /// The operations of each watch, which get their process once the numbers of all clients are known.
    watches: Vec<Vec<Call>>,
    last_client: u32,
    left_out: usize,
    /// The types of requests that we can't read.
    unknown: Vec<String>,
    /// What tells whether clients are missing: the keys and values that requests put, and those that were found, each with
    /// its revision; the revisions that requests are known to have made, and how many others may have made one.
    put: FxHashSet<(String, Value)>,
    found: FxHashSet<(i64, (String, Value))>,
    acknowledged: FxHashSet<i64>,
    possible_writes: i64,
    last_revision: i64,
}

/// An object of the fields that are not null.
fn object<'a>(fields: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    let present = fields.into_iter().filter(|(_, value)| !value.is_null());
    Value::map(present.map(|(name, value)| (name.into(), value)))
}

/// Go has its zero value where nothing was said, and etcd -1 for a revision that means nothing.
fn positive(number: i64) -> Value {
    if number > 0 { number.into() } else { Value::Null }
}

fn flag(is_set: bool) -> Value {
    if is_set { true.into() } else { Value::Null }
}

fn range_input(range: &Range) -> Value {
    let end = Some(range.end.as_str()).filter(|end| !end.is_empty());
    object([
        ("key", range.start.as_str().into()),
        ("end", end.map_or(Value::Null, Value::from)),
        ("limit", positive(range.limit)),
        ("revision", positive(range.revision)),
    ])
}

/// The first key after all that begin with `prefix`.
fn prefix_end(prefix: &str) -> String {
    let mut end = prefix.to_owned();
    while let Some(last) = end.pop() {
        if let Some(next) = (last..=char::MAX).nth(1) {
            return format!("{end}{next}");
        }
    }
    "\0".to_owned()
}

/// The error of the object `mvcc` for one of etcd's that says something about the store.
fn refusal(error: &str) -> Option<&'static str> {
    let known = [
        ("has been compacted", "compacted"),
        ("future rev", "future revision"),
    ];
    let found = known.into_iter().find(|(theirs, _)| error.contains(theirs));
    found.map(|(_, ours)| ours)
}

type Members = Vec<(&'static str, Value)>;

impl Report {
    /// Adds a record of `operations.json`.
    ///
    /// # Errors
    /// If it ended before it began.
    pub(super) fn add_request(&mut self, operation: Operation) -> Result<(), String> {
        let (request, response) = (operation.input, operation.output);
        let (begin, end) = (operation.call, operation.end);
        if end < begin {
            return Err(format!("`Return`, {end}, is before `Call`, {begin}"));
        }
        self.is_any = true;
        self.last_client = self.last_client.max(operation.client_id);
        self.last_revision = self.last_revision.max(response.revision);
        let mut is_write = false;
        let has_changed = request.txn.as_ref().is_some_and(|it| it.has_changed(&response));
        let lease = |id: i64| object([("lease", id.into())]);
        let (f, input, mut result) = if let Some(range) = &request.range {
            let found = response
                .range
                .as_ref()
                .map(|found| self.range_result(range, found));
            ("range", range_input(range), found.unwrap_or_default())
        } else if let Some(transaction) = &request.txn
            && transaction.kinds().all(|kind| kind != Kind::Unknown)
        {
            is_write = transaction.kinds().any(|kind| kind != Kind::Range);
            self.transaction(transaction, &response)
        } else if let Some(revoked) = request.lease_revoke {
            is_write = true;
            ("revoke", lease(revoked.id), Vec::new())
        } else if let Some(granted) = request.lease_grant.filter(|granted| granted.id != 0) {
            ("grant", lease(granted.id), Vec::new())
        } else if let Some(compact) = request.compact.filter(|compact| compact.revision > 0) {
            (
                "compact",
                object([("revision", compact.revision.into())]),
                Vec::new(),
            )
        } else if matches!(request.kind.as_str(), "defragment" | "leaseGrant" | "compact") {
            self.left_out += 1;
            return Ok(());
        } else {
            self.unknown.push(request.kind);
            return Ok(());
        };
        let mut call = Call::new(operation.client_id.into(), begin..end, f, input);
        if let Some(member) = response.member.filter(|member| member != "0") {
            call = call.via(&member);
        }
        let error = response.client_error + &response.error;
        let is_answered = error.is_empty() && !response.persisted;
        if has_changed && is_answered {
            self.acknowledged.insert(response.revision);
        }
        self.possible_writes += i64::from(is_write && !is_answered || f == "revoke");
        result.push(("revision", positive(response.revision)));
        self.calls.push(match refusal(&error) {
            _ if is_answered => call.returned(object(result)),
            Some(refusal) if !is_write => call.failed().because(refusal),
            _ if f == "range" => call.failed().because(&error),
            // Also `lease not found`: etcd's client repeats some requests, so an earlier attempt may have taken effect.
            _ => call.unknown().because(&error),
        });
        Ok(())
    }

    /// The function, input and result. etcd records a plain put or delete as a transaction too.
    fn transaction(&mut self, request: &Transaction, response: &Response) -> (&'static str, Value, Members) {
        let conditions = request.conditions.as_deref().unwrap_or_default();
        let then = request.operations_on_success.as_deref().unwrap_or_default();
        let otherwise = request.operations_on_failure.as_deref().unwrap_or_default();
        let succeeded = response.txn.as_ref().is_none_or(|txn| !txn.failure);
        let results = response.txn.iter().flat_map(|txn| &txn.results).flatten();
        let branch = if succeeded { then } else { otherwise };
        let mut results: Vec<Members> = (branch.iter().zip(results))
            .map(|(step, result)| match step.kind {
                Kind::Range => self.range_result(&step.range, result),
                Kind::Put | Kind::Unknown => Vec::new(),
                Kind::Delete => vec![("deleted", result.deleted.into())],
            })
            .collect();
        if let ([], [step], true) = (conditions, then, succeeded) {
            let (f, input) = self.step(step);
            return (f, input, results.pop().unwrap_or_default());
        }
        let conditions = conditions.iter().map(|condition| {
            let compared = match condition.expected_version {
                0 => ("mod", condition.expected_revision.into()),
                version => ("version", version.into()),
            };
            object([("key", condition.key.as_str().into()), compared])
        });
        let mut steps =
            |steps: &[EtcdOperation]| Value::List(steps.iter().map(|it| object([self.step(it)])).collect());
        let input = object([
            ("if", Value::List(conditions.collect())),
            ("then", steps(then)),
            ("else", steps(otherwise)),
        ]);
        let results = Value::List(results.into_iter().map(object).collect());
        (
            "txn",
            input,
            vec![("succeeded", succeeded.into()), ("results", results)],
        )
    }

    fn step(&mut self, step: &EtcdOperation) -> (&'static str, Value) {
        match step.kind {
            Kind::Range => ("range", range_input(&step.range)),
            Kind::Unknown => unreachable!("such a transaction is left out"),
            Kind::Delete => ("delete", object([("key", step.delete.key.as_str().into())])),
            Kind::Put => {
                let (key, value) = (step.put.key.as_str(), step.put.value.to_value());
                self.put.insert((key.to_owned(), value.clone()));
                let lease = Some(step.put.lease).filter(|&lease| lease != 0);
                let lease = lease.map_or(Value::Null, Value::Int);
                (
                    "put",
                    object([("key", key.into()), ("value", value), ("lease", lease)]),
                )
            }
        }
    }

    fn range_result(&mut self, range: &Range, found: &StepResult) -> Members {
        let entries = found.entries.iter().flatten();
        let entries = entries.map(|entry| self.entry(&entry.key, entry, !range.keys_only));
        vec![
            ("entries", Value::List(entries.collect())),
            ("count", found.count.into()),
        ]
    }

    fn entry(&mut self, key: &str, entry: &Entry, has_value: bool) -> Value {
        let value = has_value.then(|| self.found(entry.mod_revision, key, entry.value.to_value()));
        object([
            ("key", key.into()),
            ("value", value.unwrap_or_default()),
            ("mod", positive(entry.mod_revision)),
            ("version", positive(entry.version)),
        ])
    }

    fn found(&mut self, revision: i64, key: &str, value: Value) -> Value {
        self.found.insert((revision, (key.to_owned(), value.clone())));
        value
    }

    /// Adds a `watch.json`. A watch is one record however long it lasted, so the limit on the length of operations does not
    /// apply.
    ///
    /// # Errors
    /// If it does not parse. The whole responses before that place have been added.
    pub(in crate::format) fn add_watches(&mut self, input: impl BufRead) -> Result<(), ReadError> {
        self.is_any = true;
        let mut json = serde_json::Deserializer::from_reader(input);
        let located = |error| Location { line: 1, column: 1 }.plus(mistake(error));
        while let Err(more) = json.end() {
            if more.is_io() {
                return Err(located(more));
            }
            let mut record = WatchRecord::default();
            let read = json.deserialize_map(&mut record);
            if let Some(request) = record.request {
                self.add_watch(request, record.responses.0);
            }
            read.map_err(located)?;
        }
        Ok(())
    }

    fn add_watch(&mut self, request: WatchRequest, responses: Vec<WatchResponse>) {
        let id = Value::Int(self.watches.len() as i64 + 1);
        // Operations that touch would count as concurrent, so responses that come at once share a poll.
        let mut polls: Vec<(u64, Vec<Value>)> = Vec::new();
        for response in responses {
            let header = [("watch", id.clone()), ("revision", positive(response.revision))];
            let events = response.events.unwrap_or_default();
            let mut results = Vec::new();
            if !events.is_empty() {
                let events = Value::List(events.iter().map(|event| self.event(event)).collect());
                results.push(object(header.into_iter().chain([("events", events)])));
            } else if response.is_progress_notify {
                results.push(object(header));
            }
            // Not `canceled`: the report lacks the revision of the compaction that would justify it.
            if !response.error.is_empty() {
                results.push(object([("closed", Value::Str(response.error))]));
            }
            match polls.last_mut() {
                Some((time, earlier)) if response.time <= *time => earlier.extend(results),
                _ => polls.push((response.time.max(1), results)),
            }
        }
        let end = request.with_prefix.then(|| Value::Str(prefix_end(&request.key)));
        let input = object([
            ("watch", id),
            ("key", Value::Str(request.key)),
            ("end", end.unwrap_or_default()),
            ("revision", positive(request.revision)),
            ("prev", flag(request.with_previous)),
            ("progress", flag(request.with_progress_notify)),
        ]);
        // All that is known of the request is that it came before the first response.
        let opened = polls.first().map_or(0, |(time, _)| time - 1);
        let polls = (polls.into_iter())
            .map(|(time, results)| Call::new(0, time..time, "poll", ()).returned(Value::List(results)));
        let watch = Call::new(0, 0..opened, "watch", input);
        self.watches.push([watch].into_iter().chain(polls).collect());
    }

    fn event(&mut self, event: &Event) -> Value {
        let is_put = event.kind == EventKind::Put;
        let value = is_put.then(|| self.found(event.revision, &event.key, event.value.to_value()));
        let previous = event
            .prev_value
            .as_ref()
            .map(|entry| self.entry(&event.key, entry, true));
        object([
            ("type", if is_put { "put" } else { "delete" }.into()),
            ("key", event.key.as_str().into()),
            ("value", value.unwrap_or_default()),
            ("mod", event.revision.into()),
            (
                "create",
                positive(if event.is_create { event.revision } else { 0 }),
            ),
            ("prev", previous.unwrap_or_default()),
        ])
    }

    /// What is missing of the report, for the checker and in words.
    fn missing_parts(&self) -> (Dialect, Vec<String>) {
        // A wrong value at the revision of a known write is no sign of another client.
        let foreign: BTreeSet<i64> = (self.found.iter())
            .filter(|(revision, pair)| !self.acknowledged.contains(revision) && !self.put.contains(pair))
            .map(|(revision, _)| *revision)
            .collect();
        // etcd's tests begin with an empty store, at revision 1.
        let explained = 1 + (self.acknowledged.len() + foreign.len()) as i64 + self.possible_writes;
        let has_holes = self.last_revision > explained;
        // A request that we can't read may have written anything, like a client whose file is missing.
        let has_unread = !self.unknown.is_empty();
        // A whole report has a watch on each member, which shows what other clients wrote.
        let lacks_watches = self.watches.is_empty();
        let is_partial = lacks_watches || self.has_empty_file || self.is_damaged;
        let dialect = Dialect {
            is_etcd_report: true,
            lacks_clients: has_unread || !foreign.is_empty() || has_holes && is_partial,
            may_be_whole: !has_unread && !has_holes && !self.has_empty_file,
            is_damaged: self.is_damaged,
            ..Dialect::default()
        };
        let doubts = [
            self.unknown.first().map(|kind| format!(
                "left out, though they may have changed keys: requests that Partita can't read ({}, the first of type {kind:?})",
                self.unknown.len()
            )),
            (has_holes && !has_unread).then(|| format!(
                "the writes here are too few for revision {}, as when the files of some clients are missing",
                self.last_revision
            )),
            foreign.first().map(|revision| format!("no request here wrote what was found at revision {revision}")),
            self.has_empty_file.then(|| "a file is empty, though etcd's tests write no empty ones".to_owned()),
        ];
        (dialect, doubts.into_iter().flatten().collect())
    }

    /// The history of all requests and watches.
    ///
    /// # Errors
    /// If there are too many operations.
    pub(super) fn finish(self) -> Result<History, ReadError> {
        let (dialect, doubts) = self.missing_parts();
        let (first, watches) = (u64::from(self.last_client) + 1, self.watches.len());
        let watching = (self.watches.into_iter().zip(first..))
            .flat_map(|(calls, process)| calls.into_iter().map(move |call| call.by(process)));
        let history = History::from_calls(self.calls.into_iter().chain(watching));
        let mut history = history.map_err(|error| ReadError::at(1, error.to_string()))?;
        (history.dialect, history.doubts) = (dialect, doubts);
        let notes = [
            Some(match watches {
                0 => "a report of etcd's robustness tests; it has no watches, though those tests watch every member".to_owned(),
                _ => format!(
                    "a report of etcd's robustness tests; its watches ({watches}) are numbered in the order of their \
                     files, and watch 1 is client {first}"
                ),
            }),
            (self.left_out > 0).then(|| {
                format!(
                    "left out, as they change nothing: defragmentations, compactions at 0, and grants without an answer ({})",
                    self.left_out
                )
            }),
        ];
        history.notes.extend(notes.into_iter().flatten());
        Ok(history)
    }
}
