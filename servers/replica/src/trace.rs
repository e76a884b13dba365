//! Appends the node's events to the file that `PARTITA_TRACE` names (`docs/reference/traces.md`).

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use partita_protocols::trace::{Error, Tracer};
use partita_protocols::{Config, Effect, Input, OnDisk, Protocol};
use tracing::warn;

pub(crate) struct Trace<P: Protocol> {
    tracer: Tracer<P>,
    file: File,
    path: PathBuf,
    /// Nothing is written after it, since a trace with a gap could convict a correct node.
    failure: Option<Error>,
}

impl<P: Protocol> Trace<P> {
    /// Returns `None` if no trace is wanted, or if the format does not cover this protocol.
    pub(crate) fn from_environment(config: &Config) -> anyhow::Result<Option<Self>> {
        let Some(path) = std::env::var_os("PARTITA_TRACE")
            .filter(|it| !it.is_empty())
            .map(PathBuf::from)
        else {
            return Ok(None);
        };
        let Some(tracer) = P::tracer(config) else {
            warn!("{} writes no trace, so PARTITA_TRACE has no effect", P::NAME);
            return Ok(None);
        };
        let tracer = tracer
            .map_err(anyhow::Error::from_boxed)
            .with_context(|| failed(&path))?;
        let file = File::options()
            .append(true)
            .create(true)
            .open(&path)
            .with_context(|| failed(&path))?;
        Ok(Some(Trace {
            tracer,
            file,
            path,
            failure: None,
        }))
    }

    /// Reports the disk from which the core has recovered, and the effects of that.
    pub(crate) fn start(&mut self, disk: OnDisk<'_>, core: &P, effects: &[Effect<P::Message>]) {
        let node = std::env::var("PARTITA_NODE").ok();
        self.write(|it| it.start(node.as_deref(), disk));
        self.write(|it| it.after(core, effects));
    }

    /// Steps the core, and reports that.
    pub(crate) fn step(
        &mut self,
        core: &mut P,
        input: Input<P::Message>,
        effects: &mut Vec<Effect<P::Message>>,
    ) {
        self.write(|it| Ok(it.before(&input)));
        let earlier = effects.len();
        core.step(input, effects);
        self.write(|it| it.after(core, &effects[earlier..]));
    }

    /// Fails if a line is missing. No effect may be carried out then.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        match &self.failure {
            Some(error) => Err(anyhow!("{error}").context(failed(&self.path))),
            None => Ok(()),
        }
    }

    fn write(&mut self, lines: impl FnOnce(&mut Tracer<P>) -> Result<String, Error>) {
        if self.failure.is_none() {
            let written = lines(&mut self.tracer).and_then(|text| {
                text.split_inclusive('\n')
                    .try_for_each(|line| Ok(self.file.write_all(line.as_bytes())?))
            });
            self.failure = written.err();
        }
    }
}

fn failed(path: &Path) -> String {
    format!(
        "failed to write the trace to {}, which PARTITA_TRACE names",
        path.display()
    )
}
