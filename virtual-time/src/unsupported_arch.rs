//! Stands in for `traced` on other processors than x86-64: no node starts.

use std::io;

use nix::sys::signal::Signal;

use super::choices::Choices;
use super::world::World;
use super::{Launch, Pipes, Refusal, Stuck, Time};

#[derive(Debug)]
pub(crate) enum Traced {}

/// Defines methods that can't be called, as there is no node.
macro_rules! impossible {
    ($($name:ident($($type:ty),*) -> $result:ty;)*) => {
        $(pub(crate) fn $name(&self, $(_: $type),*) -> $result {
            match *self {}
        })*
    };
}

impl Traced {
    pub(crate) fn start(_: &Launch, _: bool, _: Choices, _: Time) -> io::Result<(Traced, Option<Pipes>)> {
        Err(io::Error::other("virtual time needs an x86-64 processor"))
    }

    impossible! {
        pid() -> i32;
        run(Time, &mut World<'_>) -> Result<bool, Stuck>;
        follow_disk(&World<'_>) -> Result<(), Stuck>;
        next_due() -> Option<Time>;
        exit() -> Option<i32>;
        refusals() -> Vec<Refusal>;
        code() -> Vec<std::path::PathBuf>;
        may_have_logged() -> bool;
        is_frozen() -> bool;
        begin_catch(Time) -> ();
        end_catch(Time) -> ();
        begin_anew() -> ();
        signal(Signal, Option<&[i32]>) -> ();
    }
}
