//! Heuristics that spot an error, or a missing key, in a response with a success status.
//!
//! They are guesses, so they never make an operation `ok` or `fail`. They only keep an error from being taken for an
//! acknowledgement or a corrupt value. The definition's own rules take precedence.

use partita_target::internal::padding;
use serde_json::Value as Json;

/// Members that hold an error, unless they are empty.
const ERROR_MEMBERS: &[&str] = &[
    "error",
    "errors",
    "err",
    "errmsg",
    "errormessage",
    "errormsg",
    "exception",
];
/// Values of those members that mean "no error".
const NO_ERROR: &[&str] = &["", "ok", "none", "nil", "null", "success", "noerror"];
/// Members that describe the outcome by `true` or `false`.
const FLAGS: &[&str] = &["ok", "success", "succeeded"];
/// Members that describe the outcome in words.
const REMARKS: &[&str] = &["status", "state", "result", "message", "msg", "reason", "detail"];
/// Words that make the outcome uncertain.
const DOUBTS: &[&str] = &[
    "error",
    "exception",
    "timeout",
    "timedout",
    "deadline",
    "pending",
    "unknown",
    "unavailable",
    "noleader",
    "notleader",
    "nottheleader",
    "leadershiplost",
    "noquorum",
    "quorumlost",
    "quorumnot",
    "retry",
    "tryagain",
    "busy",
    "notready",
];
/// Members that hold the number of an error, unless it is 0 or a success of HTTP.
const CODES: &[&str] = &["code", "errcode", "errno", "errorcode", "statuscode"];
/// Parts of the names of members by which a node refuses, besides the doubts.
const REFUSALS: &[&str] = &[
    "wrongleader",
    "redirect",
    "reject",
    "refus",
    "denied",
    "abort",
    "fail",
];
/// Objects that replies have around what they say, or for a success.
const WRAPPERS: &[&str] = &[
    "header",
    "responseheader",
    "meta",
    "metadata",
    "status",
    "result",
    "response",
    "done",
    "ok",
    "success",
];
/// What may stand before the message of an error.
const ERROR_PREFIXES: &[&str] = &["err", "error", "key", "the"];
const NO_SUCH_KEY: &[&str] = &[
    "keynotfound",
    "nosuchkey",
    "errnokey",
    "keydoesnotexist",
    "keynotexist",
    "unknownkey",
];

/// The letters and digits of a text in lower case, so that `Timed out`, `TIMED_OUT` and `timedOut` are the same.
fn letters(text: &str) -> String {
    // A padded value spells no word, and is long.
    if text.starts_with(padding::START) && text.ends_with(padding::END) && !text.contains(' ') {
        return padding::START.to_owned();
    }
    let letters = text.chars().filter(char::is_ascii_alphanumeric);
    letters.map(|letter| letter.to_ascii_lowercase()).collect()
}

fn members<'a>(answer: &'a Json, names: &'static [&str]) -> impl Iterator<Item = &'a Json> {
    let members = answer.as_object().into_iter().flatten();
    members.filter_map(move |(name, value)| names.contains(&letters(name).as_str()).then_some(value))
}

/// Whether it is a string that makes the outcome uncertain.
pub(super) fn is_doubt(text: &Json) -> bool {
    let text = letters(text.as_str().unwrap_or_default());
    !NO_ERROR.contains(&text.as_str()) && DOUBTS.iter().any(|doubt| text.contains(doubt))
}

/// Does the answer hold an error, or is it one?
pub(super) fn is_error(answer: &Json) -> bool {
    let is_set = |error: &Json| match error {
        Json::Null => false,
        Json::Bool(is_set) => *is_set,
        Json::Number(code) => code.as_i64() != Some(0),
        Json::String(text) => !NO_ERROR.contains(&letters(text).as_str()) && text != "0",
        Json::Array(errors) => !errors.is_empty(),
        Json::Object(error) => !error.is_empty(),
    };
    let is_bad = |remark: &Json| {
        let is_page = remark
            .as_str()
            .is_some_and(|text| text.starts_with("<!DOCTYPE") || text.starts_with("<html"));
        is_doubt(remark) || is_page || letters(remark.as_str().unwrap_or_default()).contains("fail")
    };
    // Corrupt JSON is parsed as a string, and the names of its members must not be taken for an error.
    let is_damaged = answer
        .as_str()
        .is_some_and(|text| !text.starts_with('<') && text.contains(['{', '}']));
    members(answer, ERROR_MEMBERS).any(is_set)
        || members(answer, REMARKS).any(is_bad)
        || (!is_damaged && is_bad(answer))
}

/// Whether anything in the answer may be a refusal, at any depth of its objects. `result` is the path of what holds the user's own data.
pub(super) fn has_refusal(answer: &Json, result: &[&str]) -> bool {
    let Json::Object(all) = answer else { return false };
    all.iter().any(|(name, value)| {
        let inner = match result.split_first() {
            Some((first, [])) if first == name => return false,
            Some((first, rest)) if first == name => rest,
            _ => &[],
        };
        let name = letters(name);
        let is_named = || DOUBTS.iter().chain(REFUSALS).any(|it| name.contains(it));
        match value {
            Json::Bool(is_true) => *is_true && is_named(),
            Json::Number(code) => CODES.contains(&&*name) && !matches!(code.as_i64(), Some(0 | 200..=299)),
            Json::Object(members) => {
                let is_empty_error = members.is_empty() && ERROR_MEMBERS.contains(&&*name);
                is_named() && !is_empty_error || is_error(value) || denies(value) || has_refusal(value, inner)
            }
            _ => false,
        }
    })
}

pub(super) fn is_wrapper(name: &str) -> bool {
    WRAPPERS.contains(&letters(name).as_str())
}

/// Whether words of an error, with this text before and after them, are about the key. `not found` is also in `leader not found`, and in
/// `UNAVAILABLE: not found`.
pub(super) fn is_about_key(before: &str, after: &str, key: &str) -> bool {
    // gRPC gives any exception of a server this code.
    let before = before.strip_prefix("UNKNOWN:").unwrap_or(before);
    let (origin, clause) = before.rsplit_once(':').unwrap_or(("", before));
    let is_filler = |word: &str| {
        letters(word).is_empty() || letters(word) == letters(key) || ERROR_PREFIXES.contains(&&*letters(word))
    };
    let is_calm = |text: &str| {
        let said = Json::from(String::from_iter(
            text.split([' ', ':']).filter(|it| !is_filler(it)),
        ));
        !is_doubt(&said) && !letters(text).contains("leader") || is_absence(&text.into())
    };
    clause.split(' ').all(is_filler) && is_calm(origin) && is_calm(after)
}

/// If the answer is a page of HTML, whether it looks like that of an error. The title decides, as any page may have such words in
/// its styles and scripts.
pub(super) fn is_error_page(answer: &Json) -> Option<bool> {
    let page = answer
        .as_str()
        .filter(|it| it.starts_with('<'))?
        .to_ascii_lowercase();
    let title = page
        .split_once("<title>")
        .and_then(|(_, rest)| rest.split('<').next());
    let said = title.unwrap_or(&page);
    let is_error = is_doubt(&said.into())
        || ["fail", "maintenance", "gateway"]
            .iter()
            .any(|it| said.contains(it));
    ["<!doctype html", "<html", "<form"]
        .iter()
        .any(|it| page.contains(it))
        .then_some(is_error)
}

/// Whether it is a text such as `OK`.
pub(super) fn is_no_error(text: &str) -> bool {
    NO_ERROR.contains(&letters(text).as_str())
}

/// Does it say that the operation was done, as `{"ok": true}` does?
pub(super) fn affirms(answer: &Json) -> bool {
    members(answer, FLAGS).any(|flag| *flag == Json::Bool(true))
}

/// Does it deny that the operation was done, as `false` and `{"ok": false}` do?
pub(super) fn denies(answer: &Json) -> bool {
    let mut flags = members(answer, FLAGS).chain([answer]);
    flags.any(|flag| *flag == Json::Bool(false))
}

/// The strings that describe the outcome: the whole response, its error, or its status members.
pub(super) fn words(answer: &Json) -> impl Iterator<Item = &str> {
    let said = members(answer, ERROR_MEMBERS).chain(members(answer, REMARKS));
    said.chain([answer]).filter_map(Json::as_str)
}

/// Does it say that there is no such key?
pub(super) fn is_absence(answer: &Json) -> bool {
    words(answer).map(letters).any(|text| {
        let is_nothing = matches!(text.as_str(), "nil" | "none" | "undefined" | "empty" | "missing");
        text == "notfound"
            || (is_nothing && answer.is_string())
            || NO_SUCH_KEY.iter().any(|words| text.contains(words))
    })
}
