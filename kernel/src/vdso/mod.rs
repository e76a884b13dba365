//! Replaces the functions with which a process reads the clock (x86-64).
//!
//! They are in the vDSO, the code that the kernel maps into every process so that reading the clock needs no system call (vdso(7)).
//!
//! - `image`: where its functions are, and how ours are written there.
//! - `distorted_clocks`: functions that add the offset of a clock fault to the true time.
//! - [`clock_page`]: functions that read the time from memory that a tracer writes.

pub mod clock_page;
mod distorted_clocks;
mod image;
mod machine_code;
#[cfg(test)]
mod tests;

pub use self::image::{Image, VdsoState};
