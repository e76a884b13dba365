package main

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

var changeTypes = map[string]raftpb.ConfChangeType{
	"voter": raftpb.ConfChangeAddNode, "learner": raftpb.ConfChangeAddLearnerNode,
	"demote": raftpb.ConfChangeAddLearnerNode, "remove": raftpb.ConfChangeRemoveNode,
}

// changeMembers returns once the change is applied, and accepts a repeat.
func (n *node) changeMembers(ctx context.Context, action string, id uint64) error {
	// A read through the log keeps a deposed leader from answering by its old members.
	_, err := n.execute(ctx, command{})
	if err != nil {
		return err
	}
	var change *raftpb.ConfChangeV2
	n.locked(func() { change, err = n.changeFor(action, id) })
	if change != nil {
		err = n.raft.ProposeConfChange(ctx, change)
	}
	for err == nil {
		n.mutex.Lock()
		isDone, changed := n.hasChanged(action, id) && len(n.members.GetVotersOutgoing()) == 0, n.membersChanged
		n.mutex.Unlock()
		if isDone {
			return nil
		}
		_, err = awaited(ctx, changed)
	}
	return err
}

func (n *node) announceMembers() {
	close(n.membersChanged)
	n.membersChanged = make(chan struct{})
}

// stopIfRemoved is called at each tick. Like etcd, a removed node works on for a while, so that the others can learn of the commit.
func (n *node) stopIfRemoved() {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if !slices.Contains(n.state.Retired, n.storage.id) || slices.Contains(n.allMembers(), n.storage.id) {
		return
	}
	if n.ticksUntilExit--; n.ticksUntilExit == 0 {
		n.logger.Infof("this node was removed, and exits")
		n.stop()
	}
}

// changeFor returns nil if nothing is left to change.
func (n *node) changeFor(action string, id uint64) (*raftpb.ConfChangeV2, error) {
	if n.hasChanged(action, id) {
		return nil, nil
	}
	if id == n.storage.id && !n.leaderLeaves {
		return nil, fmt.Errorf("%w: the leader must hand over first", errRefused)
	}
	if err := n.objection(changeTypes[action], id); err != nil {
		return nil, err
	}
	change := &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: changeTypes[action].Enum(), NodeId: &id}}}
	if n.joint {
		change.Transition = raftpb.ConfChangeTransitionJointImplicit.Enum()
	}
	return change, nil
}

// objection depends only on the applied entries, so all nodes judge an entry alike.
func (n *node) objection(kind raftpb.ConfChangeType, id uint64) error {
	switch {
	case slices.Contains(n.state.Retired, id):
		return fmt.Errorf("%w: this id was removed", errRefused)
	case kind != raftpb.ConfChangeAddNode && slices.Equal(n.members.GetVoters(), []uint64{id}):
		return fmt.Errorf("%w: the last voter must stay", errRefused)
	}
	return nil
}

func (n *node) hasChanged(action string, id uint64) bool {
	votes, learns := slices.Contains(n.members.GetVoters(), id), slices.Contains(n.members.GetLearners(), id)
	switch action {
	case "voter":
		return votes
	case "learner":
		return votes || learns // A late repeat must not demote a voter.
	case "demote":
		return !votes
	}
	return !votes && !learns
}

// allMembers includes outgoing voters, whose data is needed until joint consensus ends.
func (n *node) allMembers() []uint64 {
	ids := slices.Concat(n.members.GetVoters(), n.members.GetVotersOutgoing(), n.members.GetLearners())
	slices.Sort(ids)
	return slices.Compact(ids)
}
