//! `partita send-shard DIR`: what `matrix --on` and `matrix --kubernetes` start on the other machine.

use partita_checker::Verdict;

use super::Failure;
use crate::matrix::remote::send;
pub(super) use crate::matrix::remote::send::Arguments;

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    send::main(arguments)?;
    Ok(Verdict::Valid)
}
