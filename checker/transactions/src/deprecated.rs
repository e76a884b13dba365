//! Earlier names, which keep working.

/// The earlier name of [`ExtraOrder`](crate::ExtraOrder).
pub use crate::anomaly::ExtraOrder as Through;

/// The earlier name of [`LevelResult`](crate::LevelResult).
#[deprecated(note = "renamed to `LevelResult`")]
pub type Rung = crate::LevelResult;
