//! Finds the notation of a value in a table, which has no types, and hands it to the reader that all formats use for that.

use crate::Value;
use crate::format::byte_reader::ByteReader;
use crate::format::edn;

/// The value that a cell holds. What is in no notation is text.
pub(super) fn read(text: &str) -> Value {
    let value = match text {
        "" | "null" | "NULL" | "nil" | "<nil>" | "None" => Some(Value::Null),
        "true" | "True" | "TRUE" => Some(true.into()),
        "false" | "False" | "FALSE" => Some(false.into()),
        "set()" | "()" => Some(Value::List(Vec::new())),
        _ if text.ends_with(char::is_whitespace) => None,
        _ if text.starts_with('(') => python(text).filter(|_| text.contains(',')),
        _ if text.starts_with(['[', '{']) || text.starts_with("#{") => Value::from_json(text)
            .ok()
            .or_else(|| python(text))
            .or_else(|| whole_edn(text)),
        _ => number(text),
    };
    value.unwrap_or_else(|| text.into())
}

/// `007` and `1e5` are more often ids than numbers: programs print an exponent with a sign, or after a point.
fn number(text: &str) -> Option<Value> {
    match text.strip_prefix('-').unwrap_or(text).as_bytes() {
        [b'0', b'0'..=b'9', ..] | [.., b'.'] => None,
        [b'0'..=b'9', rest @ ..] => text.parse().ok().map(Value::Int).or_else(|| {
            let is_id = text.contains(['e', 'E']) && !rest.iter().any(|it| b".+-".contains(it));
            Value::number(text).filter(|_| !is_id)
        }),
        _ => None,
    }
}

/// The value of a text that is wholly EDN. A list may also be as Go and Java print it: `[a b]`, `[a, b]`.
fn whole_edn(text: &str) -> Option<Value> {
    let mut input = text.as_bytes();
    let mut reader = edn::Reader::new(ByteReader::new(&mut input));
    let value = edn::read_value(&mut reader).ok()?.value;
    reader.skip_blank().ok()?.is_none().then_some(value)
}

/// A list, tuple, set or dictionary as Python prints it. It is rewritten as EDN, which has all of these.
fn python(text: &str) -> Option<Value> {
    let (mut edn, mut letters) = (String::new(), text.chars().peekable());
    // Where each open brace has its `#`, which a colon takes away.
    let mut braces = Vec::new();
    while let Some(letter) = letters.next() {
        match letter {
            '\'' | '"' => {
                edn.push('"');
                loop {
                    match letters.next()? {
                        end if end == letter => break,
                        '"' => edn.push_str("\\\""),
                        '\\' => match letters.next()? {
                            '\'' => edn.push('\''),
                            'x' => edn.push_str("\\u00"),
                            other => edn.extend(['\\', other]),
                        },
                        other => edn.push(other),
                    }
                }
                edn.push('"');
            }
            '{' => {
                braces.push(edn.len());
                edn.push_str(if letters.peek() == Some(&'}') { " {" } else { "#{" });
            }
            '}' => {
                braces.pop()?;
                edn.push('}');
            }
            ':' => {
                let at = *braces.last()?;
                edn.replace_range(at..=at, " ");
                edn.push(' ');
            }
            '[' | ']' | '(' | ')' | ',' | ' ' => edn.push(letter),
            _ => {
                let rest =
                    std::iter::from_fn(|| letters.next_if(|it| it.is_alphanumeric() || ".+-".contains(*it)));
                let word: String = std::iter::once(letter).chain(rest).collect();
                edn.push_str(match word.as_str() {
                    "None" => "nil",
                    "True" => "true",
                    "False" => "false",
                    digits => number(digits).map(|_| digits)?,
                });
            }
        }
    }
    whole_edn(&edn)
}
