//! Encodes and decodes the paths and queries of URLs.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986, and the slash.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b'/');

/// Decodes a percent-encoded text; none if it is malformed, or not UTF-8.
pub(super) fn decode(text: &str) -> Option<String> {
    let decoded = percent_decode_str(text).decode_utf8().ok()?;
    // The decoder passes over a malformed escape. Each well-formed one saves two bytes.
    (decoded.len() + 2 * text.matches('%').count() == text.len()).then(|| decoded.into_owned())
}

/// Encodes a text for a path or a query.
pub(super) fn encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}

/// The fields of a form, without those that are empty or malformed.
pub(super) fn form(query: &str) -> BTreeMap<String, String> {
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    pairs
        .filter_map(|(name, value)| Some((decode(name)?, decode(&value.replace('+', " "))?)))
        .filter(|(_, value)| !value.is_empty())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_decoded_once() {
        assert_eq!(decode("a%20b%2f"), Some("a b/".into()));
        assert_eq!(decode("%252e"), Some("%2e".into()));
        for bad in ["%", "%2", "%zz", "%ff"] {
            assert_eq!(decode(bad), None, "{bad}");
        }
        let hostile = "a b/ü<&\"'?#%";
        assert_eq!(decode(&encode(hostile)).as_deref(), Some(hostile));
        let fields = form("q=a+b&verdict=&x=%zz&target=raft");
        assert_eq!(
            fields.into_iter().collect::<Vec<_>>(),
            [
                ("q".to_owned(), "a b".to_owned()),
                ("target".into(), "raft".into())
            ]
        );
    }
}
