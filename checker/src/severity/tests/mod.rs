mod brute_force;
mod causal_across_keys;
mod examples;
mod generate;
mod levels;
mod sizes;

use std::ops::Range;

use crate::tests::histories;

/// A range of `normally` seeds, unless more or fewer are asked for.
fn seeds(from: u64, normally: u64) -> Range<u64> {
    from..from + histories(normally)
}
