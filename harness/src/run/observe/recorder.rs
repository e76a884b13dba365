//! Writes every event of a run to the history, in the order in which they happened, and what its nodes say to their record.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use anyhow::Context;
use partita_consensus::explain::clock_line;
use partita_history::History;
use partita_history::{Event, EventType, FaultEvent, FaultOutcome, FaultPhase, FaultValue, OpEvent, jsonl};
use partita_nemesis::Cluster;
use partita_secrets::hide;
use partita_stored_run::measures::OutageTracker;
use partita_stored_run::node_record::{self, Entry, Header};
use partita_stored_run::{RunFile, secrets};
use tokio::time::Instant;

use crate::run::lock;
use crate::run::progress::Counts;

/// Records events, and counts them.
///
/// One lock covers the clock and the files. So lines are in the order of events, times never go backwards, and the operating
/// system has an event before anything can follow from it. Nothing is buffered in memory: if the controller is killed,
/// at most part of the last line is lost.
pub(crate) struct Recorder {
    start: Instant,
    directory: PathBuf,
    inner: Mutex<Inner>,
}

struct Inner {
    history: File,
    faults: File,
    nodes: File,
    trace: Option<File>,
    replies: Option<File>,
    line: Vec<u8>,
    index: u64,
    /// How many saved values the run has stored.
    saved: usize,
    counts: Counts,
    outages: OutageTracker,
    broken: Option<String>,
}

impl Recorder {
    /// Records into `directory`, which must exist. The clock starts now.
    pub(crate) fn new(directory: &Path) -> io::Result<Self> {
        let inner = Inner {
            history: RunFile::History.create(directory)?,
            faults: RunFile::Faults.create(directory)?,
            nodes: RunFile::Nodes.create(directory)?,
            trace: None,
            replies: None,
            line: Vec::new(),
            index: 0,
            saved: 0,
            counts: Counts::default(),
            outages: OutageTracker::default(),
            broken: None,
        };
        Ok(Recorder {
            start: Instant::now(),
            directory: directory.to_owned(),
            inner: Mutex::new(inner),
        })
    }

    /// Also writes the time of each event into the nodes' trace. That tells which of its lines came while an operation was under way.
    pub(crate) fn keep_time_in(&self, trace: &Path) -> io::Result<()> {
        lock(&self.inner).trace = Some(File::options().append(true).open(trace)?);
        Ok(())
    }

    /// Nanoseconds since the start of the run.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// The moment `time` nanoseconds after the start of the run.
    pub(crate) fn moment(&self, time: u64) -> Instant {
        self.start + Duration::from_nanos(time)
    }

    /// Begins the record of the nodes. As with faults, a failure to write shows in [`broken`](Self::broken).
    pub(crate) fn cluster(&self, header: &Header) {
        self.write_of_nodes([serde_json::json!({ "cluster": header })]);
    }

    /// Records an event of a node, now.
    pub(crate) fn node(&self, node: &str, event: node_record::Event) {
        self.node_at(self.now(), node, event);
    }

    /// Records several at once, if there are any. A node may have thousands of replicas.
    pub(crate) fn all_of_node(&self, node: &str, events: impl Iterator<Item = node_record::Event>) {
        let mut events = events.peekable();
        if events.peek().is_some() {
            let time = self.now();
            self.write_of_nodes(events.map(|event| Entry {
                time,
                node: node.into(),
                event,
            }));
        }
    }

    pub(crate) fn each_node(&self, nodes: &[String], events: impl Iterator<Item = node_record::Event>) {
        nodes
            .iter()
            .zip(events)
            .for_each(|(node, event)| self.node(node, event));
    }

    pub(crate) fn node_at(&self, time: u64, node: &str, event: node_record::Event) {
        self.write_of_nodes([Entry {
            time,
            node: node.into(),
            event,
        }]);
    }

    fn write_of_nodes(&self, lines: impl IntoIterator<Item = impl serde::Serialize>) {
        let text: io::Result<String> = lines
            .into_iter()
            .map(|it| Ok(serde_json::to_string(&it)? + "\n"))
            .collect();
        let mut inner = lock(&self.inner);
        if let Err(error) = text.and_then(|it| inner.nodes.write_all(hide(&it).as_bytes())) {
            inner
                .broken
                .get_or_insert(format!("{}: {error}", RunFile::Nodes.name()));
        }
        // The statuses keep the time going while all clients wait.
        inner.tell_time(|| self.now());
    }

    /// Records that a client's operation began or ended now. Sets the event's index and time, and returns it.
    pub(crate) fn operation(&self, mut event: OpEvent) -> io::Result<OpEvent> {
        event.error = event.error.map(|it| hide(&it).into_owned());
        let mut inner = lock(&self.inner);
        // A client may log in at any time, and the run may be killed at any time.
        secrets::keep_saved(&self.directory, &mut inner.saved).map_err(io::Error::other)?;
        (event.index, event.time) = (inner.index, self.now());
        inner.tell_time(|| event.time);
        inner.outages.note(&event);
        let event = Event::Op(event);
        inner.write(&event)?;
        match event {
            Event::Op(event) => Ok(event),
            _ => unreachable!("it is an operation's"),
        }
    }

    /// Records the reply with which the event of this index has come.
    pub(crate) fn reply(&self, index: u64, reply: &str) -> io::Result<()> {
        let line = serde_json::to_string(&(index, reply))? + "\n";
        match &mut lock(&self.inner).replies {
            Some(file) => file,
            none => none.insert(RunFile::Replies.create(&self.directory)?),
        }
        .write_all(line.as_bytes())
    }

    /// Records a phase of a fault. The nemesis has to heal the fault even if this fails, so the error is kept for
    /// [`Recorder::broken`]. If the fault has acted on a cluster, that gives its details.
    pub(crate) fn fault(&self, f: &str, mut value: FaultValue, on: Option<&Cluster>) {
        value.evidence = hide(&value.evidence).into_owned();
        if let Some(cluster) = on {
            value.disk_losses = cluster.take_disk_losses(value.id);
            value.spans = cluster.take_spans(value.id, self.start);
        }
        let mut inner = lock(&self.inner);
        let inner = &mut *inner;
        let event = FaultEvent {
            index: inner.index,
            time: self.now(),
            f: f.to_owned(),
            value,
        };
        inner.tell_time(|| event.time);
        let written = inner
            .write(&Event::Fault(event))
            .and_then(|()| inner.faults.write_all(&inner.line));
        if let Err(error) = written {
            inner.broken.get_or_insert(error.to_string());
        }
    }

    /// Why an event could not be recorded; `None` if all were.
    pub(crate) fn broken(&self) -> Option<String> {
        lock(&self.inner).broken.clone()
    }

    /// How many events were recorded so far.
    pub(crate) fn counts(&self) -> Counts {
        lock(&self.inner).counts
    }

    /// How writes were served so far.
    pub(crate) fn outages(&self) -> OutageTracker {
        lock(&self.inner).outages.clone()
    }
}

impl Inner {
    /// Without a trace the clock is not read, since that would be a step of a run in virtual time.
    fn tell_time(&mut self, time: impl FnOnce() -> u64) {
        if let Some(trace) = &mut self.trace
            && let Err(error) = trace.write_all(clock_line(time()).as_bytes())
        {
            self.broken
                .get_or_insert(format!("{}: {error}", RunFile::Trace.name()));
        }
    }

    /// No line may follow one that is incomplete.
    fn write(&mut self, event: &Event) -> io::Result<()> {
        if let Some(broken) = &self.broken {
            return Err(io::Error::other(broken.clone()));
        }
        self.line.clear();
        jsonl::write(&mut self.line, event)?;
        self.index += 1;
        self.counts.count(event);
        self.history
            .write_all(&self.line)
            .inspect_err(|error| self.broken = Some(error.to_string()))
    }
}

impl Counts {
    fn count(&mut self, event: &Event) {
        match event {
            Event::Op(event) => match event.kind {
                EventType::Invoke => self.invoked += 1,
                EventType::Ok => self.ok += 1,
                EventType::Fail => self.fail += 1,
                EventType::Info => self.info += 1,
            },
            Event::Fault(FaultEvent { f, value, .. })
                if f != partita_history::AFTER_LOST_MAJORITY
                    && value.phase == FaultPhase::Injected
                    && value.outcome == Some(FaultOutcome::Confirmed) =>
            {
                self.faults_took += 1;
            }
            _ => {}
        }
    }
}

/// Reads back what has been recorded in this run so far.
pub(crate) fn read_history(run: &Path) -> anyhow::Result<History> {
    let path = RunFile::History.of(run);
    let read = || -> anyhow::Result<History> {
        let file = std::io::BufReader::with_capacity(1 << 20, File::open(&path)?);
        Ok(partita_history::jsonl::read(file, false)?)
    };
    read().with_context(|| format!("`{}` can't be read back", path.display()))
}
