//! What the adapters share that read the [contents](crate::Observer::contents) of replicas.

use std::hash::{DefaultHasher, Hasher as _};
use std::time::Duration;

use partita_history::Value;
use partita_target::internal::padding;

/// How long it may take to read all nodes.
pub(crate) const READ_LIMIT: Duration = Duration::from_secs(20);

/// Why a node that went on while it was read is not compared.
pub(crate) const STILL_CHANGING: &str = "it is still changing";
/// Why a node is not read during the load.
pub(crate) const AWAY: &str = "it was away";

/// How many bytes of a value are shown.
const SHOWN_BYTES: usize = 24;

/// A short text that stands for these bytes: themselves, or their beginning and a hash of all.
pub(crate) fn abridged(bytes: &[u8]) -> String {
    if bytes.len() <= SHOWN_BYTES {
        return bytes.escape_ascii().to_string();
    }
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    format!(
        "{}... (hash {:016x})",
        bytes[..SHOWN_BYTES].escape_ascii(),
        hasher.finish()
    )
}

/// A key and a value as the history has them, from the JSON that a client has stored. The beginning of a padded value is enough.
pub(crate) fn written(key: &[u8], value: &[u8]) -> Option<(Value, Value)> {
    let padded = value
        .strip_prefix(b"\"")
        .and_then(|it| it.strip_prefix(padding::START.as_bytes()));
    let value = padded
        .and_then(|it| it.split(|&byte| byte == b'_').next())
        .unwrap_or(value);
    serde_json::from_slice(key)
        .ok()
        .zip(serde_json::from_slice(value).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_padded_value_stands_for_its_number() {
        let padded = format!("\"{}\"", padding::Padding::new(99, 99).pad(17));
        for stored in ["17", &padded] {
            assert_eq!(
                written(b"\"r\"", stored.as_bytes()),
                Some(("r".into(), 17.into()))
            );
        }
        assert_eq!(written(b"\"r\"", b"1\xfe"), None);
    }

    #[test]
    fn values_that_differ_anywhere_have_different_texts() {
        assert_eq!(abridged(b"7\xfe"), "7\\xfe");
        let [one, other] = ["a", "b"].map(|end| abridged(("x".repeat(5000) + end).as_bytes()));
        assert!(one != other && one.len() < 64, "{one}");
    }
}
