//! Earlier names, which keep working.

/// The earlier name of [`RecordedMessage`](crate::RecordedMessage).
#[deprecated(note = "renamed to `RecordedMessage`")]
pub type Carried = crate::RecordedMessage;

/// The earlier name of [`ProcessEnv`](crate::ProcessEnv).
#[deprecated(note = "renamed to `ProcessEnv`")]
pub type Surroundings = crate::ProcessEnv;
