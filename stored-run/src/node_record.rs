//! `nodes.jsonl`: all that a run has learnt from its nodes, without any judgement. Times are on the run's clock.

use std::error::Error;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;

use partita_history::{Value, format};
use partita_target::{Checksum, Replica};
use serde::{Deserialize, Serialize};

use crate::{FORMAT, Metric, RunFile, compression, read_records};

/// The role of a leader in a status.
pub const LEADER: &str = "leader";

/// Why the record could not be read or written.
#[derive(Debug, thiserror::Error)]
#[error("{what}")]
pub struct RecordError {
    what: String,
    source: Cause,
}

type Cause = Box<dyn Error + Send + Sync>;

impl RecordError {
    fn new(what: String, source: impl Into<Cause>) -> RecordError {
        RecordError {
            what,
            source: source.into(),
        }
    }
}

/// The first line: which nodes there are, and what the target says of them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Header {
    pub format: u32,
    pub nodes: Vec<String>,
    pub has_definition: bool,
    pub is_attached: bool,
    /// `None` if the record has no exits.
    pub sees_exits: Option<bool>,
    pub changes_members: bool,
    /// Whether a term has at most one leader by the nodes' statuses, and by their logs.
    pub one_leader_by_status: bool,
    pub one_leader_by_logs: bool,
    /// Whether terms and positions are those of a consensus, and all restarts are known.
    pub follows_statuses: bool,
    /// Whether each status is recorded at the time at which it held, as in a simulation.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_exact_times: bool,
    pub has_monotonic_status: bool,
    pub has_durable_term: bool,
    pub may_forget_term: bool,
    pub writes_trace: bool,
    pub has_atomic_checksums: bool,
    pub may_have_atomic_checksums: bool,
    /// What the checksums stand for, such as "counts and sizes".
    pub checksum_kind: String,
    /// In the [part of a record](NodeRecord::parts) that is about a named group: that name.
    #[serde(skip)]
    pub group: String,
}

/// Any other line.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    pub time: u64,
    pub node: String,
    pub event: Event,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    Started {},
    /// Its data was deleted or damaged.
    Wiped {},
    /// It has ended by itself. Faults before `data_since` have hit other data.
    Exited {
        how: String,
        data_since: u64,
    },
    /// It has logged a panic that nothing excuses, and was not seen to end by it.
    Panicked {
        gist: String,
    },
    /// It has ended because of a fault. As for the next, the time is the end of the load.
    Excused {
        how: String,
    },
    /// It has never ended, but its log says that a signal has killed one of its processes.
    ChildCrashed {
        line: String,
    },
    Status(Sample),
    /// It gave no status.
    Silent {
        error: String,
    },
    /// The checksum of its state.
    Checksum(Checksum),
    /// The checksum of a block of operations, which ends at this position.
    Applied(Checksum),
    /// A write of Partita's own, which was sent to this node, has ended.
    Probe {
        #[serde(default)]
        key: Option<Value>,
        began: u64,
        outcome: ProbeOutcome,
    },
    /// A read of Partita's own has ended, of a key with which the workload has had trouble.
    ReadProbe {
        key: Value,
        began: u64,
        outcome: ProbeOutcome,
    },
    /// An event of its replica of this Raft group. Its own status then has no role, and the sum of their positions.
    InGroup {
        group: String,
        event: Box<Event>,
    },
    /// Its log says that it has won this term.
    Elected {
        term: u64,
        line: String,
        is_guess: bool,
        /// How many had ended before the line.
        #[serde(default)]
        rewinds: usize,
        /// Whether the time is when the line was written, or 0 for one from before the load. If not, it is when the log was read.
        #[serde(default)]
        is_timed: bool,
    },
    /// Its log says, with an exact timestamp, that it has taken this role. A system without terms has 0.
    Role {
        role: String,
        term: u64,
    },
    /// Its log has been read for the last two.
    LogRead {},
    /// A procedure begins that may undo what was acknowledged from `kept_until` on. Like the next, it is about all nodes.
    Rewinding {
        kept_until: u64,
    },
    Rewound {},
    /// The next three are from its trace or its log. The time is when that was read, and 0 if it was written before the load.
    Candidate {
        term: u64,
    },
    Voted {},
    Truncated {},
    /// Its truncations during the load would have been seen.
    ShowsTruncations {},
    /// Partita asks for a change of its membership. The next two name this event by its time.
    ChangeAsked(MemberChange),
    /// The node `by` has answered with a success.
    ChangeAcknowledged {
        asked: u64,
        by: String,
    },
    /// The change is made, or was certainly refused. Without this event it may still take effect.
    ChangeEnded {
        asked: u64,
        is_made: bool,
    },
    /// Its members before the load.
    FirstMembers(Vec<String>),
    /// The next three are from after the load, when the nodes have had time to agree.
    LastMembers(Vec<String>),
    LastChecksum(Result<Checksum, String>),
    /// It is read a second time if the nodes differ.
    Contents {
        item: String,
        left_out: u64,
        replica: Result<Replica, String>,
    },
    /// The contents after a catch-up during the load. They are recorded only if nodes have differed at two looks in a row.
    DifferingContents {
        item: String,
        replica: Result<Replica, String>,
    },
}

/// What a node is to become.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberChange {
    Voter,
    Learner,
    Removed,
}

/// A status. A number that the system does not have is 0.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Sample {
    pub role: String,
    pub term: u64,
    pub leader: Option<String>,
    pub commit: u64,
    pub applied: u64,
    pub members: Option<Vec<String>>,
}

impl Event {
    /// This event as one about a group, unless that is the one without a name.
    pub fn in_group(self, group: &str) -> Event {
        match group {
            "" => self,
            _ => Event::InGroup {
                group: group.into(),
                event: Box::new(self),
            },
        }
    }
}

impl Sample {
    pub fn leads(&self) -> bool {
        self.role == LEADER
    }

    /// The term that the node says it leads, if the system has terms.
    pub fn led_term(&self) -> Option<u64> {
        (self.leads() && self.term > 0).then_some(self.term)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProbeOutcome {
    Ok {},
    Fail { error: String },
    Info { error: String },
}

#[derive(Clone, Debug, Default)]
pub struct NodeRecord {
    pub header: Header,
    /// In the order of their times.
    pub entries: Vec<Entry>,
}

#[derive(Deserialize)]
struct FirstLine {
    cluster: Header,
}

/// An earlier release recorded an exit with a sentence that breaks off, if the node had logged nothing.
fn with_whole_sentence(mut entry: Entry) -> Entry {
    if let Event::Exited { how, .. } = &mut entry.event
        && let Some(exit) = how.strip_suffix("; its log ends: ")
    {
        *how = format!("{exit}; its log is empty");
    }
    entry
}

impl NodeRecord {
    /// Of a run of an earlier release, it has only the statuses in `metrics.jsonl`, and an empty header.
    ///
    /// # Errors
    /// When it can't be read whole. The unfinished last line of a killed run is left out.
    pub fn read(run: &Path) -> Result<NodeRecord, RecordError> {
        if let Some(record) = NodeRecord::stored(run)? {
            return Ok(record);
        }
        let metrics = read_records(&RunFile::Metrics.of(run), &mut Vec::new());
        let metrics = metrics.map_err(|it| RecordError::new("can't read the statuses".into(), it))?;
        Ok(NodeRecord::of_metrics(metrics))
    }

    /// None if the run has no such file.
    pub fn stored(run: &Path) -> Result<Option<NodeRecord>, RecordError> {
        let Some(path) = compression::find(&RunFile::Nodes.of(run)) else {
            return Ok(None);
        };
        let read = || NodeRecord::parse(format::decompressed(BufReader::new(File::open(&path)?))?);
        read().map(Some).map_err(|error| {
            let what = format!(
                "can't read `{}`; to check only the history, name its file",
                path.display()
            );
            RecordError::new(what, error)
        })
    }

    pub fn of_metrics(metrics: Vec<Metric>) -> NodeRecord {
        let mut record = NodeRecord::default();
        record.extend(metrics.into_iter().map(Entry::from));
        record
    }

    /// Keeps the entries in the order of their times.
    pub fn extend(&mut self, entries: impl IntoIterator<Item = Entry>) {
        self.entries.extend(entries);
        self.entries.sort_by_key(|it| it.time);
    }

    /// Adds to the record of a run whose recorder is done.
    pub fn append(run: &Path, entries: &[Entry]) -> Result<(), RecordError> {
        let write = |it| {
            let line = serde_json::to_string(it)? + "\n";
            File::options()
                .append(true)
                .open(RunFile::Nodes.of(run))?
                .write_all(line.as_bytes())
        };
        entries
            .iter()
            .try_for_each(write)
            .map_err(|it| RecordError::new(format!("can't write `{}`", RunFile::Nodes.name()), it))
    }

    fn parse(mut text: impl BufRead) -> Result<NodeRecord, Cause> {
        let (mut record, mut entries, mut line) = (NodeRecord::default(), Vec::new(), Vec::new());
        for number in 1_u64.. {
            line.clear();
            text.read_until(b'\n', &mut line)?;
            let place = |error| RecordError::new(format!("line {number}"), error);
            if !line.ends_with(b"\n") {
                break;
            } else if number == 1 {
                record.header = serde_json::from_slice::<FirstLine>(&line).map_err(place)?.cluster;
                if record.header.format > FORMAT {
                    return Err("its format needs a newer Partita".into());
                }
            } else {
                entries.push(with_whole_sentence(serde_json::from_slice(&line).map_err(place)?));
            }
        }
        record.extend(entries);
        Ok(record)
    }

    pub fn of_node<'a>(&'a self, node: &'a str) -> impl DoubleEndedIterator<Item = &'a Entry> {
        self.entries.iter().filter(move |it| it.node == node)
    }

    /// For each node, what `pick` takes from the first event that it wants; `None` unless every node has one.
    pub fn of_each<'a, T>(&'a self, pick: impl Fn(&'a Event) -> Option<T>) -> Option<Vec<T>> {
        self.header.nodes.first()?;
        let first = |node: &'a String| self.of_node(node).find_map(|it| pick(&it.event));
        self.header.nodes.iter().map(first).collect()
    }
}

impl From<Metric> for Entry {
    fn from(it: Metric) -> Entry {
        let event = match it.up {
            true => Event::Status(Sample {
                role: it.role.unwrap_or_default(),
                term: it.term.unwrap_or(0),
                leader: it.leader,
                commit: it.commit.unwrap_or(0),
                applied: it.applied.unwrap_or(0),
                members: None,
            }),
            false => Event::Silent { error: String::new() },
        };
        Entry {
            time: it.time,
            node: it.node,
            event,
        }
    }
}

impl NodeRecord {
    /// For tests: a record of n1, n2 and n3. Each event has the number of its node, and comes 200 ms after the one before.
    pub fn of_events(header: Header, events: impl IntoIterator<Item = (u8, Event)>) -> NodeRecord {
        let entry = |(at, (node, event)): (u64, _)| Entry {
            time: at * 200_000_000,
            node: format!("n{node}"),
            event,
        };
        NodeRecord {
            header: Header {
                nodes: ["n1", "n2", "n3"].map(String::from).into(),
                ..header
            },
            entries: (0..).zip(events).map(entry).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unfinished_last_line_is_left_out() {
        let start = r#"{"time":0,"node":"n1","event":{"started":{}}}"#;
        let read = |format, rest| {
            let text = format!("{{\"cluster\":{{\"format\":{format}}}}}\n{start}\n{rest}");
            NodeRecord::parse(text.as_bytes())
                .map(|it| it.entries.len())
                .map_err(|it| it.to_string())
        };
        assert_eq!(read(1, "{\"ti"), Ok(1));
        assert_eq!(read(1, "{\"ti\n"), Err("line 3".into()));
        assert_eq!(read(2, ""), Err("its format needs a newer Partita".into()));
    }

    #[test]
    fn an_older_run_has_its_statuses_in_the_metrics() {
        let run = tempfile::tempdir().unwrap();
        std::fs::write(
            run.path().join("metrics.jsonl"),
            "{\"time\":5,\"node\":\"n2\",\"up\":true,\"term\":3}\n",
        )
        .unwrap();
        let entries = NodeRecord::read(run.path()).unwrap().entries;
        assert!(matches!(
            entries[..],
            [Entry {
                time: 5,
                event: Event::Status(Sample { term: 3, .. }),
                ..
            }]
        ));
    }
}
