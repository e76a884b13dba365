//! Earlier names of public items.

use std::ops::Range;

use partita_protocols::Protocol;
pub use partita_protocols::Protocol as Simulated;

pub use crate::{
    ClientEventKind as ClientDid, ClientRequest as Ask, ClientResponse as Ended, EventKind as Happened,
};
use crate::{Failure, Options, Overrides, Scenario, find_failure, find_failure_guided};

/// The earlier name of [`Overrides`].
#[deprecated(note = "renamed to `Overrides`")]
pub type Extras = Overrides;

/// The earlier name of [`find_failure`].
#[deprecated(note = "renamed to `find_failure`")]
pub fn hunt<P: Protocol>(seeds: Range<u64>, options: &Options) -> Option<Failure> {
    find_failure::<P>(seeds, options)
}

/// The earlier name of [`find_failure_guided`].
#[deprecated(note = "renamed to `find_failure_guided`")]
pub fn hunt_guided<P: Protocol>(seeds: Range<u64>, options: &Options) -> Option<Failure> {
    find_failure_guided::<P>(seeds, options)
}

impl Scenario {
    /// The earlier name of [`Scenario::overrides`].
    #[deprecated(note = "renamed to `overrides`")]
    pub fn extras(&self) -> Overrides {
        self.overrides()
    }
}
