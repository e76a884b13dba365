//! Gives a node a new id whenever it joins, since it has forgotten what it promised under the old one.
//! Node 2 has the id 2 at first, then 1002, then 2002.

use std::path::Path;

use crate::settings::Settings;
use crate::{Result, disk};

const STEP: u64 = 1000;

pub fn number(id: u64) -> u64 {
    id % STEP
}

/// Finds or chooses the id of this node, and publishes it for the leader that will add it.
pub fn claim(settings: &Settings) -> Result<u64> {
    if !settings.joins {
        return Ok(settings.number);
    }
    let own_file = settings.data.join("id");
    let id = match read(&own_file)? {
        Some(id) => id,
        None => published(settings, settings.number)? + STEP,
    };
    // In this order, no crash makes a node forget an id that others have seen.
    for path in [own_file, settings.shared.join(settings.number.to_string())] {
        disk::replace(&path, id.to_string().as_bytes())?;
    }
    Ok(id)
}

pub fn published(settings: &Settings, number: u64) -> Result<u64> {
    Ok(read(&settings.shared.join(number.to_string()))?.unwrap_or(number))
}

fn read(path: &Path) -> Result<Option<u64>> {
    disk::read(path)?
        .map(|bytes| Ok(str::from_utf8(&bytes)?.parse()?))
        .transpose()
}
