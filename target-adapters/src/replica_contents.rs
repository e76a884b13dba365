//! What the adapters share that read the [contents](crate::Observer::contents) of replicas.

use std::hash::{DefaultHasher, Hasher as _};
use std::time::Duration;

/// How long it may take to read all nodes.
pub(crate) const READ_LIMIT: Duration = Duration::from_secs(20);

/// Why a node that went on while it was read is not compared.
pub(crate) const STILL_CHANGING: &str = "it is still changing";

/// So many bytes of a value are shown.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_differ_anywhere_have_different_texts() {
        assert_eq!(abridged(b"7\xfe"), "7\\xfe");
        let [one, other] = ["a", "b"].map(|end| abridged(("x".repeat(5000) + end).as_bytes()));
        assert!(one != other && one.len() < 64, "{one}");
    }
}
