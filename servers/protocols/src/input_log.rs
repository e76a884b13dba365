//! The recorded inputs of a core. A core is deterministic, so they are enough to replay it.
//!
//! The format has no version, because only the build that wrote it reads it, during the run.

use std::sync::Arc;

use crate::codec::formats::{Bytes, Format, List, Word};
use crate::codec::{DecodeError, Encode, Reader};
use crate::coded;
use crate::config::{Config, NodeId};
use crate::protocol::{Administration, Input, Proposal, Query, RequestId, WriteId};

/// Steps of one node, whose effects are carried out together.
#[derive(Debug)]
pub struct Steps<M> {
    /// The node.
    pub node: NodeId,
    /// How it started, if these are the first steps of a process.
    pub start: Option<Start>,
    /// Its inputs.
    pub inputs: Vec<Input<M>>,
}

/// What [`Protocol::recover`](crate::Protocol::recover) was given.
#[derive(Debug)]
pub struct Start {
    /// Its configuration.
    pub config: Config,
    /// The seed of its randomness.
    pub seed: [u8; 32],
    /// The snapshot on its disk.
    pub snapshot: Option<Vec<u8>>,
    /// The records after that.
    pub records: Vec<Vec<u8>>,
}

impl Start {
    /// Whether this is a node with an empty disk that waits to become a member.
    pub fn is_new(&self) -> bool {
        self.snapshot.is_none() && self.records.is_empty() && !self.config.members().contains(&self.config.me)
    }
}

coded!(Steps<M> { node, start, inputs });
coded!(Start { config, seed as Bytes, snapshot as Option<Bytes>, records as List<{ usize::MAX }, Bytes> });
coded!(Proposal { request, command });
coded!(Query { request, command });
coded!(RequestId { 0 as Word });
coded!(WriteId { 0 as Word });

coded!(enum Input<M>, "an input" {
    0 => Tick,
    1 => Receive { from, message },
    2 => Propose(proposals),
    3 => Read(queries),
    4 => Administer { request, what },
    5 => Persisted(write),
    6 => SnapshotTaken { index, state as LengthOnly },
});

coded!(enum Administration, "an operator's request" {
    0 => AddMember(node),
    1 => RemoveMember(node),
    2 => Transfer { to },
    3 => Snapshot,
});

/// Stores only the length of a state: states are large, and no core looks at their contents.
struct LengthOnly;

impl Format<Arc<[u8]>> for LengthOnly {
    fn put(state: &Arc<[u8]>, out: &mut Vec<u8>) {
        (state.len() as u64).encode(out);
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<Arc<[u8]>, DecodeError> {
        let length = u32::try_from(input.unsigned(what)?)
            .map_err(|_| DecodeError::Impossible("a state is longer than 4 GiB"))?;
        Ok(vec![0; length as usize].into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Decode;
    use crate::defect::UNSYNCED_ACKS;

    #[test]
    fn every_kind_of_step_is_read_back() {
        let [node, from] = ["n1", "n2"].map(|name| NodeId::new(name).unwrap());
        let (request, command) = (RequestId(300), || b"set".as_slice().into());
        let mut inputs = vec![
            Input::Tick,
            Input::Receive { from, message: 7 },
            Input::Propose(vec![Proposal {
                request,
                command: command(),
            }]),
            Input::Read(vec![Query {
                request,
                command: command(),
            }]),
            Input::Persisted(WriteId(4)),
            Input::SnapshotTaken {
                index: 9,
                state: [0; 3].into(),
            },
        ];
        let wanted = [
            Administration::AddMember(from),
            Administration::RemoveMember(node),
            Administration::Transfer { to: Some(from) },
            Administration::Snapshot,
        ];
        inputs.extend(wanted.map(|what| Input::Administer { request, what }));
        let config = Config::new(node, [from], 5, 50).unwrap();
        let start = Some(Start {
            config: config.joining().with_defect(Some(&UNSYNCED_ACKS)),
            seed: [3; 32],
            snapshot: Some(vec![1, 2]),
            records: vec![vec![], vec![5]],
        });
        let steps: Steps<u64> = Steps { node, start, inputs };
        let read = Steps::<u64>::from_bytes(&steps.to_bytes()).unwrap();
        assert_eq!(format!("{read:?}"), format!("{steps:?}"));
    }
}
