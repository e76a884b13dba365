//! Stands in for `x86_64.rs` on processors for which there is no vDSO patch.

use super::{ClockError, Distortion, Patched, Wanted};

fn not_here<T>() -> Result<T, ClockError> {
    let machine = std::env::consts::ARCH;
    Err(ClockError::Other(format!(
        "there is no vDSO patch for {machine}, only for x86_64"
    )))
}

pub(super) fn patch(_: i32, _: &Wanted) -> Result<Option<Patched>, ClockError> {
    not_here()
}

pub(super) fn patched(_: i32) -> Result<Option<Distortion>, ClockError> {
    Ok(None)
}

pub(super) fn read(_: i32, _: usize) -> Result<i64, ClockError> {
    not_here()
}
