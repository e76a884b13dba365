//! All that a core was given, as bytes. A core is deterministic, so whoever has these can repeat what it did.
//!
//! Only the build that wrote them reads them, while the run goes on. So they have no version.

use crate::codec::{Decode, DecodeError, Encode, Reader, put_bytes, put_optional};
use crate::coded;
use crate::config::{Config, NodeId};
use crate::protocol::{Administration, Input, Proposal, Query, RequestId, WriteId};

/// Steps of one node, whose effects are carried out together.
#[derive(Debug)]
pub struct Steps<M> {
    /// Whose.
    pub node: NodeId,
    /// How it started, if these are the first of a process.
    pub start: Option<Start>,
    /// What it was given then.
    pub inputs: Vec<Input<M>>,
}

/// What [`Protocol::recover`](crate::Protocol::recover) was given.
#[derive(Debug)]
pub struct Start {
    /// What the node was told.
    pub config: Config,
    /// The seed of its randomness.
    pub seed: [u8; 32],
    /// The snapshot on its disk.
    pub snapshot: Option<Vec<u8>>,
    /// The records after that.
    pub records: Vec<Vec<u8>>,
}

impl Start {
    /// Is this a node with an empty disk that waits to become a member?
    pub fn is_new(&self) -> bool {
        self.snapshot.is_none() && self.records.is_empty() && !self.config.members().contains(&self.config.me)
    }
}

impl<M: Encode> Encode for Steps<M> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.node.encode(out);
        self.start.encode(out);
        self.inputs.encode(out);
    }
}

impl<M: Decode> Decode for Steps<M> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (node, (start, inputs)) = Decode::decode(input)?;
        Ok(Steps { node, start, inputs })
    }
}

impl Encode for Start {
    fn encode(&self, out: &mut Vec<u8>) {
        self.config.encode(out);
        put_bytes(out, &self.seed);
        put_optional(out, self.snapshot.as_deref(), put_bytes);
        (self.records.len() as u64).encode(out);
        self.records.iter().for_each(|record| put_bytes(out, record));
    }
}

impl Decode for Start {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let bytes = |input: &mut Reader<'_>| input.bytes("a start", usize::MAX).map(<[u8]>::to_vec);
        Ok(Start {
            config: Config::decode(input)?,
            seed: bytes(input)?
                .try_into()
                .map_err(|_| DecodeError::Truncated("a seed"))?,
            snapshot: input.optional("a snapshot", bytes)?,
            records: input.list("records", usize::MAX, bytes)?,
        })
    }
}

impl<M: Encode> Encode for Input<M> {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Input::Tick => tagged(out, 0, &[]),
            Input::Receive { from, message } => tagged(out, 1, &[from, message]),
            Input::Propose(proposals) => tagged(out, 2, &[proposals]),
            Input::Read(queries) => tagged(out, 3, &[queries]),
            Input::Administer { request, what } => tagged(out, 4, &[request, what]),
            Input::Persisted(write) => tagged(out, 5, &[&write.0]),
            // States are large, and no core looks at more than their length.
            Input::SnapshotTaken { index, state } => tagged(out, 6, &[index, &(state.len() as u64)]),
        }
    }
}

impl<M: Decode> Decode for Input<M> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let what = "an input";
        Ok(match input.byte(what)? {
            0 => Input::Tick,
            1 => Input::Receive {
                from: Decode::decode(input)?,
                message: Decode::decode(input)?,
            },
            2 => Input::Propose(Decode::decode(input)?),
            3 => Input::Read(Decode::decode(input)?),
            4 => Input::Administer {
                request: Decode::decode(input)?,
                what: Decode::decode(input)?,
            },
            5 => Input::Persisted(WriteId(input.word("a write")?)),
            6 => {
                let (index, length): (u64, u64) = Decode::decode(input)?;
                let length = u32::try_from(length)
                    .map_err(|_| DecodeError::Impossible("a state is longer than 4 GiB"))?;
                Input::SnapshotTaken {
                    index,
                    state: vec![0; length as usize].into(),
                }
            }
            tag => return Err(DecodeError::UnknownTag { what, tag }),
        })
    }
}

impl Encode for Administration {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Administration::AddMember(node) => tagged(out, 0, &[node]),
            Administration::RemoveMember(node) => tagged(out, 1, &[node]),
            Administration::Transfer { to } => tagged(out, 2, &[to]),
            Administration::Snapshot => tagged(out, 3, &[]),
        }
    }
}

impl Decode for Administration {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let what = "an operator's request";
        Ok(match input.byte(what)? {
            0 => Administration::AddMember(Decode::decode(input)?),
            1 => Administration::RemoveMember(Decode::decode(input)?),
            2 => Administration::Transfer {
                to: Decode::decode(input)?,
            },
            3 => Administration::Snapshot,
            tag => return Err(DecodeError::UnknownTag { what, tag }),
        })
    }
}

impl Encode for RequestId {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
}

impl Decode for RequestId {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.word("a request").map(RequestId)
    }
}

coded!(Proposal { request, command });
coded!(Query { request, command });

fn tagged(out: &mut Vec<u8>, tag: u8, fields: &[&dyn Encode]) {
    out.push(tag);
    fields.iter().for_each(|field| field.encode(out));
}

#[cfg(test)]
mod tests {
    use super::*;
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
