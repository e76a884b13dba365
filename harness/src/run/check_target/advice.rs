//! Says what to change in a definition, by what was observed.

use partita_history::{Cause, Outcome, Value};
use partita_targets::Completion;

use super::caller::Attempt;

/// For the first operation that has ended wrongly, since the later ones may only follow from it.
pub(super) fn of(tried: &[Attempt]) -> Option<String> {
    let first = tried.iter().find(|it| it.expected.is_some())?;
    let (completion, f) = (&first.completion, first.f);
    let error = completion.error.as_deref().unwrap_or_default();
    let advice = match Cause::of(error) {
        cause if completion.value.as_unreadable().is_some() || cause.is_some_and(Cause::lacks_result) => {
            "an answer holds no value that Partita wrote: say where the value is (`value`, `observed`), or which answer means that there is \
             none, as in null = 404 or null = \"if:/found = false\""
        }
        _ if completion.outcome == Outcome::Ok => {
            "another value is a mistake in the definition, or a bug of the system, and `partita run` can tell more about it"
        }
        _ if completion.outcome == Outcome::Fail => return None,
        Some(Cause::Status(status)) => return Some(of_status(first, status)),
        Some(Cause::Unclear) => {
            "an answer says neither yes nor no: look at `ok`, and if the system leaves out what is false, add missing_is_false = true; for a \
             page, name a text that shows success, as in done = \"Thanks\""
        }
        _ if error.starts_with(Completion::UNLISTED) => {
            let listed = entry_for(error);
            let none = match f {
                "read" => format!(", null = {listed} if the key has no value"),
                _ => String::new(),
            };
            return Some(format!(
                "`{f}` at {} got {error}. Add one of these lines: to the call, done = {listed} if it means success{none}; or to [client], \
                 fail = {listed} if the node has certainly done nothing",
                first.node
            ));
        }
        _ => return Some(format!("`{f}` at {}: {error}", first.node)),
    };
    Some(advice.into())
}

/// What lists the reply that this error shows, as TOML.
fn entry_for(error: &str) -> toml::Value {
    let rest = &error[Completion::UNLISTED.len()..];
    let member = rest
        .strip_prefix(", because of `")
        .and_then(|it| it.split_once('`'));
    match member {
        Some((member, _)) => format!("if:/{member}").into(),
        None => rest.trim_start_matches([':', ' ']).trim_matches('"').into(),
    }
}

fn of_status(attempt: &Attempt, status: u16) -> String {
    let sent = attempt
        .exchanges
        .last()
        .map_or(String::new(), |it| it.0.replace(' ', ""));
    let has_bare_number =
        matches!(attempt.completion.value, Value::Int(it) if sent.contains(&format!("\":{it}")));
    match status {
        202 => "HTTP 202 leaves open whether it happened: if this system has done it by then, add done = 202".into(),
        302 | 303 => "if a redirect means success, say where it leads, as in done = \"location:/orders/\"; if it asks for a login, add [client] login".into(),
        401 | 403 => "the client may need [client] login, or a token against CSRF (docs/reference/definitions.md#sessions)".into(),
        400 | 422 if has_bare_number => format!(
            "HTTP {status} often means that the request is wrong, and its value was sent as a number: if the system takes texts, put it in \
             quotes, as in \"{{value}}\""
        ),
        400 | 404 | 405 | 415 | 422 | 501 => {
            format!("HTTP {status} often means that the request is wrong: compare what was sent with what the system expects")
        }
        500 | 502 | 504 if attempt.f == "read" => format!(
            "if this HTTP {status} means that the key has no value, list its words under `null`; if another node must be asked, under \
             [client] fail"
        ),
        500 | 502 | 504 => format!(
            "HTTP {status} may come after an operation took effect: if words in this answer mean that the node did nothing, list those, as in \
             [client] fail = \"not the leader\", and others are asked"
        ),
        _ => format!("if HTTP {status} means that the node did nothing, list it, as in [client] fail = {status}, and others are asked"),
    }
}

#[cfg(test)]
mod tests {
    use partita_targets::Request;

    use super::*;

    #[test]
    fn advice_fits_the_status_and_what_was_sent() {
        for (body, status, words) in [
            (r#"{"value": 1}"#, 422, "in quotes"),
            (r#"{"value": "1"}"#, 422, "compare what was sent"),
            (r#"{"value": 1}"#, 503, "fail = 503"),
            (r#"{"value": 1}"#, 500, "may come after"),
        ] {
            let request = Request {
                f: "write",
                key: None,
                value: &Value::Int(1),
            };
            let attempt = Attempt {
                object: "register",
                node: "n1".into(),
                f: "write",
                completion: Completion::unknown(request, Cause::Status(status).error("no")),
                exchanges: vec![(format!("PUT /kv/x {body}"), String::new())],
                expected: Some("ok".into()),
            };
            let advice = of(&[attempt]).unwrap();
            assert!(advice.contains(words), "{advice}");
        }
    }
}
