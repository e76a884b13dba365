//! `partita send-shard DIR`: what `--on` and `--kubernetes` start on the other machine.

use partita_checker::Verdict;

use super::Failure;
use crate::remote::send;
pub(super) use crate::remote::send::Arguments;

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    send::main(arguments)?;
    Ok(Verdict::Valid)
}
