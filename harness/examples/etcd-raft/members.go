package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// changeMembers returns once the change is applied, and accepts a repeat.
func (n *node) changeMembers(ctx context.Context, kind raftpb.ConfChangeType, id uint64) error {
	// A read through the log keeps a deposed leader from answering by its old members.
	_, err := n.execute(ctx, command{})
	if err != nil {
		return err
	}
	n.do(func() { err = n.proposeChange(kind, id) })
	for ; err == nil; err = ctx.Err() {
		var done bool
		n.do(func() { done = n.hasChanged(kind, id) && len(n.members.GetVotersOutgoing()) == 0 })
		if done {
			return nil
		}
		time.Sleep(tick)
	}
	return err
}

// proposeChange can judge by the applied members, since the library ignores a change while another is not applied yet.
func (n *node) proposeChange(kind raftpb.ConfChangeType, id uint64) error {
	switch {
	case n.hasChanged(kind, id):
		return nil
	case slices.Contains(n.state.Retired, id):
		return fmt.Errorf("%w: the node has no new id yet", errRefused)
	case slices.Equal(n.members.GetVoters(), []uint64{id}):
		return fmt.Errorf("%w: the last voter must stay", errRefused)
	}
	change := &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: &kind, NodeId: &id}}}
	if *joint {
		change.Transition = raftpb.ConfChangeTransitionJointImplicit.Enum()
	}
	return n.raft.ProposeConfChange(change)
}

func (n *node) hasChanged(kind raftpb.ConfChangeType, id uint64) bool {
	votes, learns := slices.Contains(n.members.GetVoters(), id), slices.Contains(n.members.GetLearners(), id)
	switch kind {
	case raftpb.ConfChangeAddNode:
		return votes
	case raftpb.ConfChangeAddLearnerNode:
		return votes || learns // A late repeat must not demote a voter.
	}
	return !votes && !learns
}

// allMembers includes outgoing voters, whose data is needed until joint consensus ends.
func (n *node) allMembers() []uint64 {
	ids := slices.Concat(n.members.GetVoters(), n.members.GetVotersOutgoing(), n.members.GetLearners())
	slices.Sort(ids)
	return slices.Compact(ids)
}
