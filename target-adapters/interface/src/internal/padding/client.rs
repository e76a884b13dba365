//! Pads the values in a client's requests, and verifies and strips those in its results.

use partita_history::{Value, object};

use super::{Padding, START, elided};
use crate::{BoxFuture, Client, Completion, Request};

/// A longer text in a result is no key or name, but a value whose beginning is damaged.
const NAME_BYTES_MAX: usize = 200;

impl Padding {
    /// A client that does what `client` does, with padded values. Its objects must hold items, not sums or tokens.
    pub fn around(self, client: Box<dyn Client>) -> Box<dyn Client> {
        Box::new(PaddedClient {
            client,
            padding: self,
        })
    }

    fn item(self, value: &Value) -> Value {
        match value {
            Value::Int(value) => Value::Str(self.pad(*value)),
            other => other.clone(),
        }
    }

    /// The argument of `f`, with each value that is to be stored or looked for padded.
    fn argument(self, f: &str, argument: &Value) -> Value {
        let micro_op = |part: &Value| match part.items() {
            [f, key, value] => Value::List(vec![f.clone(), key.clone(), self.item(value)]),
            _ => part.clone(),
        };
        match (f, argument) {
            ("cas", Value::List(pair)) => Value::List(pair.iter().map(|value| self.item(value)).collect()),
            ("txn" | "send", Value::List(parts)) => Value::List(parts.iter().map(micro_op).collect()),
            ("txn" | "put", Value::Map(_)) => self.members(argument),
            ("batch" | "multi-batch" | "load", Value::Map(map)) => {
                // In each write, only the value is a number.
                let write =
                    |write: &Value| Value::List(write.items().iter().map(|it| self.item(it)).collect());
                let writes = Value::List(argument.member("value").items().iter().map(write).collect());
                Value::map(map.entries().iter().cloned().chain([("value".into(), writes)]))
            }
            _ if object::signature(f).takes_item => self.item(argument),
            _ => argument.clone(),
        }
    }

    /// A request to a store with revisions, with every member `value` padded.
    fn members(self, request: &Value) -> Value {
        let member = |(name, value): &(Value, Value)| match name {
            Value::Str(text) if text == "value" => (name.clone(), self.item(value)),
            _ => (name.clone(), self.members(value)),
        };
        match request {
            Value::Map(map) => Value::map(map.entries().iter().map(member)),
            Value::List(steps) => Value::List(steps.iter().map(|step| self.members(step)).collect()),
            other => other.clone(),
        }
    }

    /// A result with integers in place of its padded values, or what is wrong with the first that is not intact.
    fn stripped(self, result: &Value) -> Result<Value, String> {
        if let Some(bytes) = result.as_unreadable().filter(|bytes| bytes.contains(START)) {
            return Err(format!("padded values too damaged to decode: {}", elided(bytes)));
        }
        match result {
            _ if result.as_unreadable().is_some() => Ok(result.clone()),
            Value::Str(text) if text.starts_with(START) || text.len() > NAME_BYTES_MAX => {
                self.strip(text).map(Value::Int)
            }
            Value::List(items) => {
                let items = items.iter().map(|item| self.stripped(item));
                items.collect::<Result<_, _>>().map(Value::List)
            }
            Value::Map(map) => {
                let entry = |(name, value): &(Value, Value)| Ok((name.clone(), self.stripped(value)?));
                let entries: Result<Vec<_>, String> = map.entries().iter().map(entry).collect();
                entries.map(Value::map)
            }
            other => Ok(other.clone()),
        }
    }

    fn completion(self, padded: Completion) -> Completion {
        let observed = padded.observed.as_ref().map(|seen| self.stripped(seen));
        match (self.stripped(&padded.value), observed.transpose()) {
            (Ok(value), Ok(observed)) => Completion {
                value,
                observed,
                error: padded.error.map(|error| elided(&error).into_owned()),
                ..padded
            },
            (Err(damage), _) | (_, Err(damage)) => Completion {
                node: padded.node,
                ..Completion::unreadable(damage)
            },
        }
    }
}

struct PaddedClient {
    client: Box<dyn Client>,
    padding: Padding,
}

impl Client for PaddedClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(async move {
            let value = &self.padding.argument(request.f, request.value);
            let mut completion = self.client.perform(Request { value, ..request }).await;
            if completion.value != *value {
                return self.padding.completion(completion);
            }
            // The argument needs no verifying.
            completion.value = Value::Null;
            let mut completion = self.padding.completion(completion);
            if completion.value.is_null() {
                completion.value = request.value.clone();
            }
            completion
        })
    }

    fn ready(&mut self) -> BoxFuture<'_, ()> {
        self.client.ready()
    }

    fn asks_its_own_node(&self) -> bool {
        self.client.asks_its_own_node()
    }

    fn disable_failover(&mut self) {
        self.client.disable_failover();
    }

    fn await_late_answers(&mut self, limit: std::time::Duration) -> bool {
        self.client.await_late_answers(limit)
    }
}

#[cfg(test)]
mod tests {
    use partita_history::Outcome;

    use super::*;

    fn padding() -> Padding {
        Padding::new(300, 300)
    }

    /// JSON in which `#` is the value 7.
    fn both(json: &str) -> (Value, Value) {
        let with = |seven: &str| Value::from_json(&json.replace('#', seven)).unwrap();
        (with("7"), with(&format!("\"{}\"", padding().pad(7))))
    }

    #[test]
    fn only_what_is_stored_is_padded_and_all_of_it_is_stripped() {
        for (f, json) in [
            ("write", "#"),
            ("contains", "#"),
            ("read", "null"),
            ("cas", "[null,#]"),
            ("cas", "[#,#]"),
            ("txn", r#"[["r",7,null],["append",7,#],["if","x",#],["poll"]]"#),
            ("send", r#"[["send","7",#]]"#),
            ("put", r#"{"key":"a","value":#,"lease":7}"#),
            (
                "txn",
                r#"{"if":[{"key":"a","mod":7}],"then":[{"put":{"key":"a","value":#}}]}"#,
            ),
            ("compact", r#"{"revision":7}"#),
            ("batch", r#"{"space":"s1","value":[["a",#],["b",null]]}"#),
        ] {
            let (plain, padded) = both(json);
            assert_eq!(padding().argument(f, &plain), padded, "{f} {json}");
            assert_eq!(padding().stripped(&padded), Ok(plain));
        }
    }

    #[test]
    fn damage_in_a_result_or_in_what_a_refusal_saw_is_unreadable() {
        let (text, (plain, padded)) = (padding().pad(7), both("[#,#]"));
        let request = Request {
            f: "cas",
            key: None,
            value: &padded,
        };
        let intact = padding().completion(Completion::not_applied(request, text.as_str().into()));
        assert_eq!(
            (intact.outcome, intact.value, intact.observed),
            (Outcome::Fail, plain, Some(7.into()))
        );
        let error = padding().completion(Completion::unknown(request, format!("lost {text}")));
        assert_eq!(error.error.unwrap(), "lost Pad_....");
        let list = Value::pair(text.as_str().into(), text[..50].into());
        for (damaged, expected) in [
            (Completion::ok(list), "7 with its padding cut short: 50 of 300"),
            (
                Completion::not_applied(request, text[1..].into()),
                "no padded value",
            ),
            (
                Completion::unreadable(format!("\"{text}")),
                "too damaged to decode",
            ),
        ] {
            let told = padding().completion(damaged);
            let why = told.value.as_unreadable().unwrap();
            assert!(why.contains(expected) && why.len() < 100, "{why}");
            assert_eq!(told.outcome, Outcome::Ok);
        }
    }
}
