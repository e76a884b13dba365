//! `partita send-shard DIR`: what `--on` and `--kubernetes` start on the other machine.

use partita_checker::Verdict;

use super::Failure;
use crate::remote::send_results;
pub(super) use crate::remote::send_results::Arguments;

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    send_results::main(arguments)?;
    Ok(Verdict::Valid)
}
