//! Parses what a definition says of a storage engine besides its calls: its keys, its checksums, and whether it offers `recover`.

use partita_history::object::ORDERED_MAP;
use partita_target::RECOVER;
use partita_target::internal::keys::{BYTES_MAX, BYTES_MIN, Keys};
use toml::{Spanned, Value};

use super::Source;
use crate::definition::toml_schema;
use crate::definition::validated::{Functions, Store};

impl Source<'_> {
    /// Takes `recover` out of the functions, as no workload may call it.
    pub(super) fn store(&self, run: &toml_schema::Run, functions: &mut Functions) -> Result<Store, String> {
        let (size, binary) = (run.key_size.as_ref(), run.binary_keys.as_ref());
        let mut recovers = false;
        if let Some((_, offered)) = functions.iter_mut().find(|(name, _)| *name == ORDERED_MAP.name) {
            recovers = offered.contains(&RECOVER);
            *offered = Vec::from_iter(offered.iter().copied().filter(|f| *f != RECOVER)).leak();
        } else if let Some(at) = size.map(Spanned::span).or(binary.map(Spanned::span)) {
            let message =
                "`key_size` and `binary_keys` are about the calls of [ordered-map], and there are none";
            return Err(self.wrong(at, message));
        }
        let checksums = run.checksums.as_ref().map(|it| self.parse(it, patterns));
        Ok(Store {
            recovers,
            checksums: checksums.transpose()?.unwrap_or_default(),
            keys: Keys {
                longest: size.map(|it| self.parse(it, key_bytes)).transpose()?,
                are_binary: binary.is_some_and(|it| *it.get_ref()),
            },
        })
    }
}

fn patterns(checksums: &Value) -> Result<Vec<String>, String> {
    const EXPECTED: &str =
        "`checksums` is true, false, or a list of file patterns, as in [\"*.sst\", \"*.log\"]";
    let pattern = |item: &Value| match item.as_str() {
        None | Some("") => Err(EXPECTED.to_owned()),
        Some(text) if text.starts_with('/') || text.contains("{data}") => Err(format!(
            "`{text}` must name files within the data directory, as in \"*.sst\""
        )),
        Some(text) => Ok(text.to_owned()),
    };
    match checksums {
        Value::Boolean(has) => Ok(Vec::from_iter(has.then(|| "*".to_owned()))),
        Value::Array(items) => items.iter().map(pattern).collect(),
        _ => Err(EXPECTED.into()),
    }
}

fn key_bytes(size: &Value) -> Result<usize, String> {
    let text = size.as_str().map_or_else(|| size.to_string(), str::to_owned);
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let factor = match unit.trim() {
        "" | "B" => Some(1),
        "kB" | "KB" => Some(1_000),
        "KiB" | "K" => Some(1 << 10),
        "MB" | "MiB" | "M" | "GB" | "GiB" | "G" => Some(BYTES_MAX),
        _ => None,
    };
    match number
        .parse::<usize>()
        .ok()
        .zip(factor)
        .map(|(number, factor)| number.saturating_mul(factor))
    {
        None => Err(
            "`key_size` is the size of the longest key that the store takes, as in \"500B\" or \"4KiB\""
                .into(),
        ),
        Some(..BYTES_MIN) => Err(format!(
            "`key_size` must be at least {BYTES_MIN}B, which the usual keys need"
        )),
        Some(bytes) => Ok(bytes.min(BYTES_MAX)),
    }
}
