//! Says what each call of an ordered map is, so that the rules for all models apply: other names of functions, missing keys,
//! unreadable results, and too little evidence.

use partita_history::ordered_map::{
    BYPASS_LOG, MAINTAIN, REOPEN, RESTART, SPACE, WRITES, parameters, written,
};
use partita_history::{Operation, Outcome, Value};

use crate::history_checker::UNSPECIFIED;
use crate::specification::function_names::{DELETE, WRITE};
use crate::specification::{Facts, Function, NilReads, OpClass, Specification, description_phrases};

const fn own(name: &'static str) -> Function {
    Function::new(name, &[])
}

pub(crate) const FUNCTIONS: &[Function] = &[
    Function::new("put", &[WRITE.name, "set", "store", "update", "w"]),
    Function::new("get", &["read", "fetch", "lookup", "r"]),
    DELETE,
    own("batch"),
    own("load"),
    own("scan"),
    own("range"),
    own("reverse-range"),
    own("delete-range"),
    own("clear"),
    own("snapshot"),
    own("snapshot-get"),
    own("snapshot-scan"),
    own("release"),
    own("create-space"),
    own("drop-space"),
    own("spaces"),
    own("multi-batch"),
    own("sync"),
    own(MAINTAIN),
    own(RESTART),
    own(REOPEN),
];

const READ: &str = "read";

pub(super) fn is_get(f: &str) -> bool {
    matches!(f, "get" | "snapshot-get")
}

pub(super) fn is_read(f: &str) -> bool {
    is_get(f) || matches!(f, "scan" | "range" | "reverse-range" | "snapshot-scan" | "spaces")
}

/// Whether a call is a read whose result says something.
pub(super) fn has_seen(call: &Operation<'_>, nil_reads: NilReads) -> bool {
    let proves_nothing = nil_reads == NilReads::Any && is_get(call.f) && call.output.is_null();
    call.outcome == Outcome::Ok && is_read(call.f) && !proves_nothing
}

/// Classifies and describes calls. It has no states: a scan spans keys, so the map has a search of its own.
pub(super) struct Calls {
    pub(super) nil_reads: NilReads,
}

impl Specification for Calls {
    fn initial(&self) -> Value {
        Value::Null
    }

    fn functions(&self) -> &'static [Function] {
        FUNCTIONS
    }

    fn classify(&self, call: &Operation) -> Result<Option<OpClass>, String> {
        check(call)?;
        let action = match call.f {
            _ if has_seen(call, self.nil_reads) => Some(READ),
            _ if call.outcome == Outcome::Fail => None,
            f => WRITES.into_iter().find(|it| *it == f),
        };
        Ok(action.map(|action| OpClass::new(action, call.input, &Value::Null)))
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        class.action == READ
    }

    fn can_be_wrong(&self, class: &OpClass) -> bool {
        class.action == READ
    }

    fn step(&self, _: &Value, _: &OpClass) -> Option<Value> {
        None
    }

    fn describe(&self, call: &Operation) -> String {
        let end = match is_read(call.f) {
            true => description_phrases::found(call),
            false => description_phrases::known(call).to_owned(),
        };
        written(call.f, call.input) + &end
    }

    fn facts(&self) -> &'static Facts {
        &Facts { model: UNSPECIFIED }
    }
}

/// Whether the argument and the result have the right form.
pub(super) fn check(call: &Operation<'_>) -> Result<(), String> {
    let (f, argument) = (call.f, call.input);
    check_argument(f, argument)?;
    let is_batch = matches!(f, "batch" | "load" | "multi-batch") && call.outcome != Outcome::Fail;
    let lists = call.outcome == Outcome::Ok && is_read(f) && !is_get(f);
    let has_lengths = |list: &Value, length| list.items().iter().all(|it| it.items().len() == length);
    let writes = argument.member("value");
    Err(match (f, writes, call.output) {
        ("multi-batch", Value::List(_), _) if is_batch && !has_lengths(writes, 3) => {
            "expected writes such as [\"s1\", \"a\", 1]".to_owned()
        }
        ("batch" | "load", Value::List(_), _) if is_batch && !has_lengths(writes, 2) => {
            "expected writes such as [\"a\", 1]".to_owned()
        }
        (_, Value::List(_), _) => return Ok(()),
        _ if is_batch => format!("the `value` of `{f}` is a list of writes"),
        (_, _, Value::List(_)) if lists && f != "spaces" && !has_lengths(call.output, 2) => {
            "expected entries such as [\"a\", 1] in its result".to_owned()
        }
        (_, _, Value::List(_)) => return Ok(()),
        (_, _, other) if lists => format!("expected a list as its result, and not {}", other.kind()),
        _ => return Ok(()),
    })
}

/// A member that is passed over could be a bound or a limit, and the verdict would be wrong.
pub(crate) fn check_argument(f: &str, argument: &Value) -> Result<(), String> {
    let names = parameters(f).ok_or_else(|| format!("an ordered map has no function `{f}`"))?;
    let (members, is_map) = match argument {
        Value::Map(map) => (map.entries(), true),
        _ => (&[][..], false),
    };
    let (mut given, mut has_space, mut has_other) = (0, false, !is_map && !argument.is_null());
    for (name, value) in members.iter().filter(|(_, value)| !value.is_null()) {
        match name {
            Value::Str(name) if names.contains(&name.as_str()) => {
                (given, has_space) = (given + 1, has_space || name == SPACE)
            }
            Value::Str(name) if f == RESTART && name == BYPASS_LOG => {
                let is_write = |it: &Value| matches!(it, Value::Str(f) if WRITES.contains(&f.as_str()));
                if !matches!(value, Value::List(calls) if calls.iter().all(is_write)) {
                    return Err(format!(
                        "`{BYPASS_LOG}` is a list of some of {}",
                        WRITES.join(", ")
                    ));
                }
            }
            _ => has_other = true,
        }
    }
    let lacks_only_space = !has_space && names.first() == Some(&SPACE) && !f.ends_with(SPACE);
    match !has_other && given + usize::from(lacks_only_space) == names.len() {
        true => Ok(()),
        false if names.is_empty() => Err(format!("`{f}` takes no argument")),
        false => Err(format!(
            "the argument of `{f}` is a map with the members {}",
            names.join(", ")
        )),
    }
}
