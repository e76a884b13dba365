//! Tells a secret from an ordinary value, by its name and its looks.

use std::path::Path;

use crate::names::{among, is_secret, parts};

/// What stands in the place of a secret.
pub const HIDDEN: &str = "***";
/// A shorter value would match all kinds of things.
const LENGTH_MIN: usize = 6;
/// Few words of a log are longer.
const WORD_MAX: usize = 13;

/// A name that ends with one of these holds a secret, however that looks.
const SURE_ENDS: &str = "password passwords passwd passphrase passcode secret secrets token credential credentials cookie \
    authorization apikey accesskey privatekey signingkey encryptionkey masterkey accountkey subscriptionkey authkey sessionkey \
    secretkey requirepass masterauth";
const SURE_PARTS: &str = "pass pwd pw";
/// A name that ends with one of these is only about a secret, as `session_timeout` and `TOKEN_FILE` are.
const ABOUT: &str = "file path dir directory endpoint address addr host port sock socket manager name user username type kind \
    class mode method mechanism algorithm protocol encryption provider plugin version timeout ttl interval lifetime expiry \
    duration ms seconds size length count limit";

/// A value to mask.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Secret {
    /// It is masked wherever it stands, also if it is escaped or in base64.
    Value(String),
    /// A password such as `postgres` is masked only where a name beside it says what it is.
    Word(String),
    /// A system has printed it under a telling name. There may be thousands, so each is masked only as it was printed.
    Printed(String),
}

impl Secret {
    /// A value that is certainly a secret, unless it is too short to be masked or is masked already.
    pub fn of(value: &str) -> Option<Secret> {
        let is_lowercase = value.chars().all(|it| matches!(it, 'a'..='z' | '-' | '_'));
        // No log has `supersecret` by chance.
        let is_coined = is_secret(value.as_bytes()) && value.len() > "passwords".len();
        let is_word = is_lowercase && value.len() <= WORD_MAX && !is_coined || is_amount(value);
        (value.len() >= LENGTH_MIN && !value.contains(HIDDEN)).then(|| match is_word {
            true => Secret::Word(value.into()),
            false => Secret::Value(value.into()),
        })
    }

    /// As [`Secret::of`], for a value in running text. Prose has words of either case after `token:`.
    pub(crate) fn in_text(value: &str) -> Option<Secret> {
        let is_word = value.len() <= WORD_MAX && value.chars().all(char::is_alphabetic);
        Secret::of(value).map(|it| match is_word && !is_secret(value.as_bytes()) {
            true => Secret::Word(value.into()),
            false => it,
        })
    }

    /// The value itself.
    pub fn text(&self) -> &str {
        let (Secret::Value(text) | Secret::Word(text) | Secret::Printed(text)) = self;
        text
    }
}

/// What a name says about its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Name {
    /// Such as `ring_key`. Most keys are those of a store.
    Key,
    /// Such as `auth` or `session`, which also name modes.
    Likely,
    /// Such as `db_password`.
    Sure,
}

impl Name {
    /// `None` if the name tells of no secret.
    pub(crate) fn of(name: &[u8]) -> Option<Name> {
        let name = &name[..name.iter().rposition(u8::is_ascii_alphabetic)? + 1];
        let last = parts(name).last()?;
        if !is_secret(name) {
            let is_public = parts(name).any(|it| among("public pub idempotency", it));
            return (among("key", last) && !is_public).then_some(Name::Key);
        }
        let letters = Vec::from_iter(parts(name).flatten().map(u8::to_ascii_lowercase));
        let is_sure = SURE_ENDS.split(' ').any(|it| letters.ends_with(it.as_bytes()));
        match is_sure || among(SURE_PARTS, last) {
            true => Some(Name::Sure),
            false => (!among(ABOUT, last)).then_some(Name::Likely),
        }
    }

    /// Whether this value is a secret under such a name.
    pub(crate) fn fits(self, value: &str) -> bool {
        !is_location(value)
            && match self {
                Name::Sure => true,
                Name::Likely => is_random(value),
                Name::Key => is_random(value) && (is_mixed(value) || value.len() >= 16),
            }
    }
}

/// Whether it has capitals, small letters and digits.
fn is_mixed(value: &str) -> bool {
    let kinds = [char::is_uppercase, char::is_lowercase, char::is_numeric];
    kinds.into_iter().all(|it| value.contains(it))
}

/// A number, perhaps with a unit.
fn is_amount(value: &str) -> bool {
    let number = value.trim_end_matches(char::is_alphabetic);
    value.len() < 20 && value.len() - number.len() <= 3 && number.parse::<f64>().is_ok()
}

pub(crate) fn has_letter_and_digit(value: &str) -> bool {
    value.contains(char::is_alphabetic) && value.contains(char::is_numeric) && !is_amount(value)
}

/// Whether it looks drawn at random, unlike `scram-sha-256` or `10000ms`.
pub(crate) fn is_random(value: &str) -> bool {
    let is_odd = |it: &str| it.len() >= 20 || it.len() > LENGTH_MIN && has_letter_and_digit(it);
    let mut pieces = value.split(|it: char| !it.is_alphanumeric());
    !value.contains(char::is_whitespace)
        && (value.len() >= 8 && is_mixed(value) && !is_amount(value) || pieces.any(is_odd))
}

/// Paths, pointers and addresses only say where something is. A password in a URL is found by its shape.
pub(crate) fn is_location(value: &str) -> bool {
    let is_path = |rest: &str| {
        let first = rest.split('/').next().unwrap_or_default();
        !is_mixed(value) || Path::new("/").join(first).exists()
    };
    let has_port = |(host, port): (&str, &str)| host.contains('.') && port.parse::<u16>().is_ok();
    ["./", "../", "~/"].iter().any(|it| value.starts_with(it))
        || value.strip_prefix('/').is_some_and(is_path)
        || value.contains("://")
        || value.rsplit_once(':').is_some_and(has_port)
}
