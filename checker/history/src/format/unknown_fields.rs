//! Fields and columns that a reader does not know. Most are ignored. One that may carry meaning is refused, because
//! ignoring it would check a different history.

use super::key_not_found::{is_no_such_key, words};
use super::{Columns, ReadError};
use super::{canonical_functions, outcome_words};
use crate::{History, Outcome};

/// At most this many names are tracked. An input with more uses names as data.
const NAMES_MAX: usize = 256;
/// How many are named in a note.
const NOTED_MAX: usize = 10;
/// How many bytes of a value are compared.
const COMPARED_MAX: usize = 200;

/// Words in names that say who, where and when, or how large.
const HARMLESS: &[&str] = &[
    "seq",
    "seqno",
    "sequence",
    "client",
    "clerk",
    "process",
    "worker",
    "thread",
    "time",
    "timestamp",
    "ts",
    "at",
    "ms",
    "us",
    "ns",
    "duration",
    "latency",
    "leader",
    "node",
    "server",
    "host",
    "region",
    "term",
    "index",
    "trace",
    "span",
    "attempt",
    "attempts",
    "retry",
    "retries",
    "note",
    "comment",
    "source",
    "final",
    "debug",
    "size",
    "len",
    "length",
    "bytes",
    "op",
    "type",
    "kind",
    "test",
    "run",
    "count",
    "depth",
    "wait",
    "hash",
    "center",
    "api",
    "user",
    "stale",
    "cached",
    "retried",
    "redirected",
    "forwarded",
    "local",
    "slow",
    "sampled",
    "warmup",
    "sync",
];
const KEYS: &[&str] = &[
    "key",
    "k",
    "path",
    "name",
    "slot",
    "cell",
    "field",
    "row",
    "resource",
    "entity",
    "doc",
    "document",
    "reg",
    "register",
    "var",
    "variable",
    "location",
    "account",
    "topic",
    "queue",
    "lock",
    "obj",
    "object",
    "item",
    "bucket",
    "partition",
    "shard",
    "tenant",
    "table",
    "collection",
    "file",
];
const VALUES: &[&str] = &[
    "value", "values", "val", "v", "data", "payload", "content", "body", "item", "element", "input", "arg",
    "args", "output", "out", "result", "ret", "got",
];
const VERSIONS: &[&str] = &["version", "ver", "revision", "rev", "etag", "generation", "match"];
const CONDITIONS: &[&str] = &["expected", "expect", "compare", "condition"];
/// If true, the operation did not end well.
const DOUBTS: &[&str] = &[
    "timeout",
    "timedout",
    "timed",
    "unknown",
    "indeterminate",
    "maybe",
    "ambiguous",
    "uncertain",
    "pending",
    "crashed",
    "lost",
    "dropped",
    "cancelled",
    "canceled",
    "failed",
    "fail",
    "aborted",
    "rejected",
    "refused",
    "conflict",
    "error",
    "err",
];
/// If false, it did not.
const OUTCOMES: &[&str] = &[
    "ok",
    "success",
    "succeeded",
    "successful",
    "applied",
    "swapped",
    "committed",
    "ack",
    "acked",
    "acknowledged",
    "confirmed",
    "done",
    "completed",
    "status",
    "outcome",
    "code",
    "found",
    "exists",
    "result",
];

/// The operation that an unknown field belongs to.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordContext {
    /// The operation is taken to have ended ok.
    pub(super) is_ok: bool,
    /// Neither an argument nor a result was found.
    pub(super) lacks_value: bool,
    pub(super) is_write: bool,
    /// It is a read that is taken to have had no answer.
    pub(super) is_failed_read: bool,
}

/// Whether an operation that ended with this error, or none, has not said that its key is missing.
pub(super) fn lacks_answer(error: Option<&str>) -> bool {
    !error.is_some_and(|error| is_no_such_key(error, ""))
}

#[derive(Default)]
struct Member {
    /// As `--columns` takes it.
    name: String,
    words: Vec<String>,
    /// It is part of an argument or a result, all of which a Porcupine model is given.
    is_inner: bool,
    is_noted: bool,
    /// What its name says, which is asked for each record.
    is_harmless: bool,
    first: Option<String>,
    varies: bool,
    /// It said something where no value was found, and where one was.
    is_instead_of_value: bool,
    is_beside_value: bool,
    /// In an operation that is taken for ok it said yes; it said no, or named an error.
    says_yes: bool,
    says_no: bool,
    says_error: bool,
    /// It was false in a write that is taken for ok; it was true in one.
    in_writes: [bool; 2],
    /// It was true, and is called like a doubt, whatever else is in its name: `client_timeout`.
    is_raised: bool,
    /// It said "no such key" of a read without an answer.
    says_missing: bool,
}

impl Member {
    fn is(&self, kind: &[&str]) -> bool {
        self.words.iter().any(|word| kind.contains(&word.as_str()))
    }

    /// What it may be, and the column in `--columns` that is that.
    fn meaning(&self, has_keys: bool, lacking: Option<&'static str>) -> Option<(&'static str, &'static str)> {
        let is_inner_id = self.is_inner && (self.is(&["id"]) || self.is(KEYS) && has_keys);
        let doubt = ("may say that the outcome of an operation is not known", "unknown");
        if self.says_missing {
            Some(("may say that a read found no such key", "error"))
        } else if self.is_raised {
            Some(doubt)
        } else if self.is_harmless || is_inner_id {
            None
        } else if self.is_instead_of_value
            && (self.is(VALUES) && !self.is(HARMLESS)
                || lacking.is_some() && !self.is_beside_value && !self.is(&["id"]))
        {
            Some((
                "may hold the value of operations that have none",
                lacking.unwrap_or("value"),
            ))
        } else if self.is(HARMLESS) {
            None
        } else if self.is(DOUBTS) && (self.says_yes || self.says_error) {
            Some(doubt)
        } else if self.is(OUTCOMES) && (self.says_no || self.says_error && !self.is(VALUES)) {
            Some(("may say that an operation did not succeed", "status"))
        } else if self.in_writes == [true; 2] {
            Some((
                "sets some writes apart, and may say that their outcome is not known",
                "unknown",
            ))
        // Writes that all require version 0 are what a violation looks like.
        } else if !(self.varies || self.is(VERSIONS) && self.first.as_deref() == Some("0")) {
            None
        } else if self.is(VERSIONS) {
            Some((
                "may be a version, which is checked if it counts the writes to its key",
                "version",
            ))
        } else if self.is(KEYS) && !has_keys {
            Some((
                "may be the key, without which all operations are on one object",
                "key",
            ))
        } else if self.is(CONDITIONS) {
            Some((
                "may be the condition of a compare-and-set (--functions THEIRS=cas)",
                "expected",
            ))
        } else if self.is_inner {
            Some((
                "is part of arguments or results, and nothing says what it means",
                "input",
            ))
        } else {
            None
        }
    }
}

/// The unknown fields seen so far.
pub(super) struct UnknownFields {
    members: Vec<Member>,
    columns: Columns,
}

impl UnknownFields {
    pub(super) fn new(columns: &Columns) -> UnknownFields {
        UnknownFields {
            members: Vec::new(),
            columns: columns.clone(),
        }
    }

    /// A member, with its value as text. `is_noted` if some other note says that it is ignored.
    pub(super) fn add(
        &mut self,
        name: &str,
        is_inner: bool,
        is_noted: bool,
        text: &str,
        beside: RecordContext,
    ) {
        let place = self.members.iter().position(|member| member.name == name);
        if place.is_none() && self.members.len() < NAMES_MAX {
            let own = name.rsplit('.').next().filter(|_| is_inner).unwrap_or(name);
            let mut member = Member {
                name: name.to_owned(),
                words: words(own),
                is_inner,
                is_noted,
                ..Member::default()
            };
            member.is_harmless = member.is(HARMLESS) && !member.is(VALUES);
            self.members.push(member);
        } else if place.is_none() {
            return;
        }
        let place = place.unwrap_or(self.members.len() - 1);
        let member = &mut self.members[place];
        let text = &text[..text.floor_char_boundary(COMPARED_MAX)];
        if matches!(text, "" | "null" | "nil" | "[]" | "{}") {
            return;
        }
        member.varies |= *member.first.get_or_insert_with(|| text.to_owned()) != text;
        member.says_missing |=
            beside.is_failed_read && is_no_such_key(text, "") && (text != "404" || member.is(OUTCOMES));
        if let Some(flag) = text.parse::<bool>().ok().filter(|_| beside.is_ok) {
            member.in_writes[usize::from(flag)] |= beside.is_write;
            member.is_raised |= flag && member.is(DOUBTS);
        }
        if member.is_harmless {
            return;
        }
        // Most are numbers, and only HTTP status codes have a known meaning.
        let is_mute = text.len() != 3 && text.bytes().all(|byte| byte.is_ascii_digit());
        let said = if is_mute { None } else { outcome_words::named(text) };
        let may_matter = said.is_some() || beside.lacks_value && !member.is_instead_of_value;
        let is_remark = said == Some(Outcome::Ok) || may_matter && is_no_such_key(text, "");
        member.is_instead_of_value |= beside.lacks_value && !is_remark;
        member.is_beside_value |= !beside.lacks_value;
        if beside.is_ok && (said.is_some() || text == "1") {
            match text.to_lowercase().as_str() {
                "true" | "yes" | "1" => member.says_yes = true,
                "false" | "no" => member.says_no = true,
                _ if text.parse::<f64>().is_ok() && !member.is(OUTCOMES) => {}
                _ => member.says_error |= said.is_some() && !is_remark,
            }
        }
    }

    /// Notes in the history what was ignored. `can_name` says which columns `--columns` can name in this format.
    ///
    /// # Errors
    /// If any of it may carry meaning.
    pub(super) fn finish(self, history: &mut History, can_name: fn(&str) -> bool) -> Result<(), ReadError> {
        if self.members.is_empty() {
            return Ok(());
        }
        let has_keys =
            history.rows().any(|it| it.key().is_some() || it.f() == "txn") || history.has_keys_in_values();
        let lacking = lacking(history);
        for member in self
            .members
            .iter()
            .filter(|member| !self.columns.ignores(&member.name))
        {
            let Some((what, ours)) = member.meaning(has_keys, lacking) else {
                continue;
            };
            let name = &member.name;
            let to_use = match can_name(ours) {
                true if member.is_inner && ours == "input" => {
                    format!("--columns input={name}, or another of our columns, uses it")
                }
                true => format!("--columns {ours}={name} uses it"),
                false => "put what it says into `:type` or `:value`".to_owned(),
            };
            let message =
                format!("`{name}` {what}: {to_use}; --columns ignore={name} says that it means nothing");
            return Err(ReadError::at(1, message));
        }
        let unnoted = self
            .members
            .iter()
            .filter(|member| !member.is_noted && !member.name.is_empty());
        let mut names: Vec<String> = unnoted.map(|member| format!("`{}`", member.name)).collect();
        if names.len() > NOTED_MAX {
            let more = format!("and {} more", names.len() - NOTED_MAX);
            names.splice(NOTED_MAX.., [more]);
        }
        if !names.is_empty() {
            history.notes.push(format!("ignored {}", names.join(", ")));
        }
        Ok(())
    }
}

/// The column that is lacking if no write has a value, or no read found one.
fn lacking(history: &History) -> Option<&'static str> {
    let names = history.functions();
    let called = |wanted: &[&str]| -> Vec<&str> {
        let names = names.iter().copied();
        names
            .filter(|f| wanted.contains(&canonical_functions::canonical(f)))
            .collect()
    };
    let (writes, reads) = (
        called(&["write", "append", "add", "enqueue"]),
        called(&["read", "dequeue"]),
    );
    let mut written = history.rows().filter(|it| writes.contains(&it.f()));
    let mut found = history.rows().filter(|it| reads.contains(&it.f()));
    let lacks_input = !writes.is_empty() && written.all(|it| it.input().is_null());
    let lacks_output = !writes.is_empty() && found.all(|it| it.output().is_null());
    match (lacks_input, lacks_output) {
        (true, true) => Some("value"),
        (true, false) => Some("input"),
        (false, true) if !reads.is_empty() => Some("output"),
        (false, _) => None,
    }
}
