//! Gives a node a new id whenever it joins, since it has forgotten what it promised under the old one.
//! Node 2 has the id 2 at first, then 1002, then 2002.

use std::path::Path;

use super::disk;
use crate::Result;

const STEP: u64 = 1000;

pub(super) fn number(id: u64) -> u64 {
    id % STEP
}

/// Finds or chooses the id of a node that joins, and publishes it for the leader that will add it.
pub(super) fn claim(number: u64, data: &Path, shared: &Path) -> Result<u64> {
    let own_file = data.join("partita-id");
    let id = match read(&own_file)? {
        Some(id) => id,
        None => published(number, shared)? + STEP,
    };
    // In this order, no crash makes a node forget an id that others have seen.
    for path in [own_file, shared.join(number.to_string())] {
        disk::replace(&path, id.to_string().as_bytes())?;
    }
    Ok(id)
}

pub(super) fn published(number: u64, shared: &Path) -> Result<u64> {
    Ok(read(&shared.join(number.to_string()))?.unwrap_or(number))
}

fn read(path: &Path) -> Result<Option<u64>> {
    disk::read(path)?
        .map(|bytes| Ok(str::from_utf8(&bytes)?.parse()?))
        .transpose()
}
