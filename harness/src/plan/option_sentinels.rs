//! Parses the options whose defaults depend on the target. Until the target is known, each holds a sentinel that no run can have.

use crate::units;

/// The value of an option that is left to the target.
pub(super) const USUAL: &str = "usual";

pub(super) const UNSET_TIME: u64 = u64::MAX;
pub(super) const UNSET_CONCURRENCY: u32 = u32::MAX;
pub(super) const UNSET_RATE: f64 = f64::MAX;

/// A time in milliseconds, or `usual`.
pub(super) fn time(text: &str) -> Result<u64, String> {
    match text {
        USUAL => Ok(UNSET_TIME),
        _ => units::milliseconds(text),
    }
}

/// A number of clients, or `usual`.
pub(super) fn concurrency(text: &str) -> Result<u32, std::num::ParseIntError> {
    match text {
        USUAL => Ok(UNSET_CONCURRENCY),
        _ => text
            .parse()
            .map(|clients: u32| clients.min(UNSET_CONCURRENCY - 1)),
    }
}

/// Operations per second, or `usual`.
pub(super) fn rate(text: &str) -> Result<f64, std::num::ParseFloatError> {
    match text {
        USUAL => Ok(UNSET_RATE),
        _ => text.parse(),
    }
}
