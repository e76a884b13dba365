//! Long and binary keys of an ordered map. Steps and histories have a short, printable name, and the store gets the bytes.
//!
//! In a name, `x{500}` stands for so many `x`. A byte below `0` is written as in `%00`, and one above `z` as in `~ff`. With these two
//! signs, names sort as their bytes do, so the checker needs to know nothing of this. Only runs of different lengths at the same
//! place may sort otherwise: lives draw none, and plans are checked for it.

use partita_history::{Outcome, Value, object};

use crate::{BoxFuture, Client, Completion, RECOVER, Request};

/// Every store takes keys of so many bytes.
pub const BYTES_MIN: usize = 8;
/// No key is longer, since two of them in hex must fit into a URL.
pub const BYTES_MAX: usize = 4096;
/// A shorter run of `x` is written out.
const RUN_MIN: usize = 8;
const DIGITS: &[u8; 16] = b"0123456789abcdef";

/// The keys that a store takes besides short words.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Keys {
    /// The most bytes, if the store says.
    pub longest: Option<usize>,
    /// Whether they may have any bytes. All keys then travel in hex.
    pub are_binary: bool,
}

/// The bytes that a name stands for; `None` if it is malformed.
pub fn bytes(name: &str) -> Option<Vec<u8>> {
    let (mut bytes, mut rest) = (Vec::new(), name.as_bytes());
    loop {
        rest = match rest {
            [] => return Some(bytes),
            [b'x', b'{', after @ ..] => {
                let (count, after) = str::from_utf8(after).ok()?.split_once('}')?;
                bytes.extend(b"x".repeat(count.parse::<u16>().ok()?.into()));
                after.as_bytes()
            }
            [b'%' | b'~', high, low, after @ ..] => {
                bytes.push(byte_of(*high, *low)?);
                after
            }
            [byte @ b'0'..=b'z', after @ ..] => {
                bytes.push(*byte);
                after
            }
            _ => return None,
        };
    }
}

/// The one name of these bytes.
pub fn name(mut bytes: &[u8]) -> String {
    let mut name = String::new();
    while let [first, ..] = *bytes {
        let mut after = bytes;
        while let [b'x', rest @ ..] = after {
            after = rest;
        }
        let run = bytes.len() - after.len();
        match first {
            _ if run >= RUN_MIN => name += &format!("x{{{run}}}"),
            b'0'..=b'z' => name.push(first.into()),
            ..b'0' => name += &format!("%{first:02x}"),
            _ => name += &format!("~{first:02x}"),
        }
        bytes = if run >= RUN_MIN { after } else { &bytes[1..] };
    }
    name
}

fn byte_of(high: u8, low: u8) -> Option<u8> {
    let digit = |digit| match digit {
        b'0'..=b'9' => digit - b'0',
        b'a'..=b'f' => digit - b'a' + 10,
        b'A'..=b'F' => digit - b'A' + 10,
        _ => u8::MAX,
    };
    match (digit(high), digit(low)) {
        (high @ ..16, low @ ..16) => Some(high * 16 + low),
        _ => None,
    }
}

/// The argument of a call on an ordered map, with what `change` makes of each key.
pub fn replaced(argument: &Value, mut change: impl FnMut(&str) -> String) -> Value {
    let Value::Map(members) = argument else {
        return argument.clone();
    };
    let mut members = members.entries().to_vec();
    for member in &mut members {
        match member {
            (Value::Str(name), Value::Str(key)) if ["key", "from", "to"].contains(&name.as_str()) => {
                *key = change(key);
            }
            (_, Value::List(writes)) => writes
                .iter_mut()
                .filter_map(key_of)
                .for_each(|key| *key = change(key)),
            _ => {}
        }
    }
    Value::map(members)
}

fn items(list: &mut Value) -> &mut [Value] {
    match list {
        Value::List(items) => items,
        _ => &mut [],
    }
}

/// The key of a write or an entry.
fn key_of(entry: &mut Value) -> Option<&mut String> {
    match items(entry) {
        [.., Value::Str(key), _] => Some(key),
        _ => None,
    }
}

impl Keys {
    /// A client that takes and returns names, around one for this type of object.
    pub fn around(self, object: &str, client: Box<dyn Client>) -> Box<dyn Client> {
        match object == object::ORDERED_MAP.name && self != Keys::default() {
            true => Box::new(NamingClient { client, keys: self }),
            false => client,
        }
    }

    fn sent(self, name: &str) -> String {
        // A script may use any text as a key.
        let mut bytes = bytes(name).unwrap_or_else(|| name.into());
        if self.are_binary {
            let pairs = bytes
                .iter()
                .map(|&it| [DIGITS[it as usize >> 4], DIGITS[it as usize & 15]]);
            bytes = Vec::from_iter(pairs).into_flattened();
        }
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn received(self, key: &str) -> Option<String> {
        if !self.are_binary {
            return Some(name(key.as_bytes()));
        }
        let (mut bytes, mut rest) = (Vec::with_capacity(key.len() / 2), key.as_bytes());
        while let [high, low, after @ ..] = rest {
            bytes.push(byte_of(*high, *low)?);
            rest = after;
        }
        rest.is_empty().then(|| name(&bytes))
    }

    /// Puts names into the result of `f`, or says what is wrong with a key.
    fn name_all(self, f: &str, result: &mut Value) -> Result<(), String> {
        if f == RECOVER {
            let mut spaces = items(result).iter_mut().filter_map(|it| items(it).last_mut());
            return spaces.try_for_each(|entries| self.name_all("scan", entries));
        }
        for key in items(result).iter_mut().filter_map(key_of) {
            *key = self
                .received(key)
                .ok_or_else(|| format!("a key that is not in hex: {key}"))?;
        }
        Ok(())
    }
}

struct NamingClient {
    client: Box<dyn Client>,
    keys: Keys,
}

impl Client for NamingClient {
    fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
        Box::pin(async move {
            let value = &replaced(request.value, |name| self.keys.sent(name));
            let mut completion = self.client.perform(Request { value, ..request }).await;
            if completion.outcome != Outcome::Ok || completion.value == *value {
                completion.value = request.value.clone();
            } else if let Err(wrong) = self.keys.name_all(request.f, &mut completion.value) {
                completion.value = Value::unreadable(wrong.as_bytes());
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
    use super::*;

    const BINARY: Keys = Keys {
        longest: None,
        are_binary: true,
    };

    #[test]
    fn names_sort_as_their_bytes_and_stand_for_them() {
        let all =
            Vec::from_iter((0..=255).flat_map(|it| [vec![it], vec![it, 0], vec![it, b'{'], vec![it, 255]]));
        assert!(all.iter().map(|it| name(it)).is_sorted_by(|a, b| a < b));
        assert!(all.iter().all(|it| bytes(&name(it)).as_ref() == Some(it)));
        assert_eq!(name(b"xxxxxxx\0xxxxxxxx\xff"), "xxxxxxx%00x{8}~ff");
        assert_eq!(
            ["x{8", "%0", "~fg", "x{99999999999}"].map(bytes),
            [None, None, None, None]
        );
    }

    #[test]
    fn only_keys_travel_in_hex() {
        let json = |text: &str| Value::from_json(text).unwrap();
        for (named, sent) in [
            (
                r#"{"space":"s1","key":"a%00","value":"ab"}"#,
                r#"{"space":"s1","key":"6100","value":"ab"}"#,
            ),
            (
                r#"{"from":"x{8}","to":"~ff"}"#,
                r#"{"from":"7878787878787878","to":"ff"}"#,
            ),
            (
                r#"{"value":[["s1","a",null]]}"#,
                r#"{"value":[["s1","61",null]]}"#,
            ),
        ] {
            assert_eq!(replaced(&json(named), |it| BINARY.sent(it)), json(sent));
        }
        let mut recovered = json(r#"[["s1",[["61ff","ab"]]],[null,[]]]"#);
        BINARY.name_all(RECOVER, &mut recovered).unwrap();
        assert_eq!(recovered, json(r#"[["s1",[["a~ff","ab"]]],[null,[]]]"#));
        assert!(BINARY.name_all("scan", &mut json(r#"[["a",1]]"#)).is_err());
    }
}
