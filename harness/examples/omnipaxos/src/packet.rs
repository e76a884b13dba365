//! What the nodes send to each other.

use omnipaxos::messages::Message;
use omnipaxos::messages::ballot_leader_election::HeartbeatMsg;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use partita_host::Io;
use serde::{Deserialize, Serialize};

use crate::command::Command;

#[derive(Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "nearly every packet is the large one")]
pub enum Packet {
    Library(Message<Command>),
    /// Asks the receiver to lead. OmniPaxos has that call only for the successor itself.
    TakeOver,
}

impl Packet {
    pub fn decode(bytes: &[u8]) -> Self {
        postcard::from_bytes(bytes).expect("a peer sends packets")
    }

    pub fn send(&self, io: &Io, to: u64) {
        let bytes = postcard::to_allocvec(self).expect("a packet can be encoded");
        io.send(to, self.kind(), bytes);
    }

    fn kind(&self) -> &'static str {
        match self {
            Self::TakeOver => "TakeOver",
            Self::Library(Message::BLE(message)) => match message.msg {
                HeartbeatMsg::Request(_) => "HeartbeatRequest",
                HeartbeatMsg::Reply(_) => "HeartbeatReply",
            },
            Self::Library(Message::SequencePaxos(message)) => match message.msg {
                PaxosMsg::PrepareReq(_) => "PrepareReq",
                PaxosMsg::Prepare(_) => "Prepare",
                PaxosMsg::Promise(_) => "Promise",
                PaxosMsg::AcceptSync(_) => "AcceptSync",
                PaxosMsg::AcceptDecide(_) => "AcceptDecide",
                PaxosMsg::Accepted(_) => "Accepted",
                PaxosMsg::NotAccepted(_) => "NotAccepted",
                PaxosMsg::Decide(_) => "Decide",
                PaxosMsg::ProposalForward(_) => "ProposalForward",
                PaxosMsg::Compaction(_) => "Compaction",
                PaxosMsg::AcceptStopSign(_) => "AcceptStopSign",
                PaxosMsg::ForwardStopSign(_) => "ForwardStopSign",
            },
        }
    }
}
