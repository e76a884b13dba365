//! Starts a core from the contents of its disk.

use std::path::Path;

use anyhow::Context as _;
use partita_protocols::input_log::Start;
use partita_protocols::{Config, Effect, OnDisk, Protocol, Random, RecordSource as _, Records};

use crate::trace::Trace;
use crate::{input_log, wal};

/// A recovered core, and its open log.
pub(crate) struct Recovered<P: Protocol> {
    pub(crate) core: P,
    /// What is to be done first.
    pub(crate) effects: Vec<Effect<P::Message>>,
    pub(crate) log: wal::Opened,
    /// Where its steps are recorded, if they are.
    pub(crate) steps: Option<input_log::Writer<P::Message>>,
    pub(crate) trace: Option<Trace<P>>,
}

/// Recovers from the log in this directory, and makes it if there is none.
pub(crate) fn recover<P: Protocol>(
    directory: &Path,
    config: Config,
    random: Random,
) -> anyhow::Result<Recovered<P>> {
    let mut opening = wal::open(directory, wal::SEGMENT_BYTES)?;
    let mut effects = Vec::new();
    let disk = OnDisk {
        snapshot: opening.snapshot.as_deref(),
        records: Records::new(&mut opening.records),
    };
    let core = P::recover(config, disk, random, &mut effects);
    // If the log is damaged, that is why the core was not given all of it.
    let log = opening.finish()?;
    Ok(Recovered {
        core: core?,
        effects,
        log,
        steps: None,
        trace: None,
    })
}

/// Recovers a core whose steps are recorded in `file`, or traced. A recording and a trace both begin with the disk, so all
/// records are in memory at once.
pub(crate) fn recover_recorded<P: Protocol>(
    directory: &Path,
    config: Config,
    random: Random,
    file: Option<&Path>,
    mut trace: Option<Trace<P>>,
) -> anyhow::Result<Recovered<P>> {
    let mut opening = wal::open(directory, wal::SEGMENT_BYTES)?;
    let mut source = &mut opening.records;
    let start = Start {
        config: config.clone(),
        seed: random.get_seed(),
        records: std::iter::from_fn(|| source.next_record().map(<[u8]>::to_vec)).collect(),
        snapshot: opening.snapshot.clone(),
    };
    let log = opening.finish()?;
    let mut effects = Vec::new();
    let disk = || OnDisk::new(start.snapshot.as_deref(), &start.records);
    let core = P::recover(config, disk(), random, &mut effects)?;
    if let Some(trace) = &mut trace {
        trace.start(disk(), &core, &effects);
    }
    let steps = file.map(|file| {
        input_log::Writer::open(file, start).with_context(|| format!("failed to write {}", file.display()))
    });
    Ok(Recovered {
        core,
        effects,
        log,
        steps: steps.transpose()?,
        trace,
    })
}
