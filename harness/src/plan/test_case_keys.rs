//! Checks the keys in the steps of a test case against those that the store takes.

use std::collections::BTreeMap;

use partita_history::Value;
use partita_target::internal::keys::{self, Keys};

/// The keys of the steps so far: their bytes by their names.
#[derive(Default)]
pub(super) struct KeysInSteps(BTreeMap<String, Vec<u8>>);

impl KeysInSteps {
    /// Adds those in the argument of a call on a map.
    pub(super) fn add(&mut self, argument: &Value, taken: Keys) -> Result<(), String> {
        let mut names = Vec::new();
        keys::replaced(argument, |name| {
            names.push(name.to_owned());
            String::new()
        });
        for name in names {
            let is_word = |bytes: &[u8]| bytes.iter().all(u8::is_ascii_alphanumeric);
            if taken == Keys::default() && is_word(name.as_bytes()) {
                continue;
            }
            let bytes =
                keys::bytes(&name).filter(|it| taken.are_binary || taken.longest.is_some() && is_word(it));
            let bytes = bytes.ok_or(
                "a key is a text of letters and digits; with `key_size` it may have a run such as x{100}, and with `binary_keys` \
                 bytes such as %00 and ~ff",
            )?;
            let longest = taken.longest.unwrap_or(keys::BYTES_MAX);
            if !(1..=longest).contains(&bytes.len()) {
                return Err(format!(
                    "the key `{name}` has {} bytes, and may have 1 to {longest}",
                    bytes.len()
                ));
            }
            if keys::name(&bytes) != name {
                return Err(format!("write the key `{name}` as `{}`", keys::name(&bytes)));
            }
            self.0.insert(name, bytes);
        }
        Ok(())
    }

    /// The checker sorts the names, and the store the bytes.
    pub(super) fn check_order(&self) -> Result<(), String> {
        match self.0.iter().zip(self.0.iter().skip(1)).find(|(a, b)| a.1 > b.1) {
            Some(((a, _), (b, _))) => Err(format!(
                "the keys `{a}` and `{b}` sort differently as texts and as bytes: give their runs of `x` the same length"
            )),
            None => Ok(()),
        }
    }
}
