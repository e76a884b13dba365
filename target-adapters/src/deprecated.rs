//! Earlier names, which keep working.

#[doc(hidden)]
pub use partita_target::Capability as Matter;
#[expect(deprecated, reason = "they were available here, too")]
pub use partita_target::{Carried, Surroundings};
