package main

import (
	"context"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// The library takes no forwarded proposal while it knows no leader, and the messages behind that proposal must not wait for long.
const forwardTimeout = 30 * time.Millisecond

func (n *node) send(messages ...*raftpb.Message) {
	n.tracer.Sending(messages)
	for _, message := range messages {
		if message.GetTo() == n.storage.id {
			n.step(message)
		} else {
			n.outside.transmit(message)
		}
	}
}

// reportDelivery matters most for a snapshot, since the leader sends no entries until it learns what became of it.
func (n *node) reportDelivery(message *raftpb.Message, arrived bool) {
	outcome := raft.SnapshotFinish
	if !arrived {
		outcome = raft.SnapshotFailure
		n.raft.ReportUnreachable(message.GetTo())
	}
	if message.GetType() == raftpb.MsgSnap {
		n.raft.ReportSnapshot(message.GetTo(), outcome)
	}
}

func (n *node) receive(message *raftpb.Message) {
	switch {
	case message.GetTo() != n.storage.id:
		// The message is meant for an earlier node at this address, and the library does not check that.
	case n.overlap:
		n.step(message)
	default:
		put(n.life, n.inbox, message)
	}
}

func (n *node) step(message *raftpb.Message) {
	ctx := context.Background()
	if message.GetType() == raftpb.MsgProp {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, forwardTimeout)
		defer cancel()
	}
	// An error means only that the message is lost.
	_ = n.raft.Step(ctx, message)
}
