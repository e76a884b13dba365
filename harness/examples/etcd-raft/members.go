package main

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/confchange"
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
	var change raftpb.ConfChangeI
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
func (n *node) changeFor(action string, id uint64) (raftpb.ConfChangeI, error) {
	if n.hasChanged(action, id) {
		return nil, nil
	}
	if id == n.storage.id && !n.leaderLeaves {
		return nil, fmt.Errorf("%w: the leader must hand over first", errRefused)
	}
	change := &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: changeTypes[action].Enum(), NodeId: &id}}}
	if err := n.objection(change.Changes...); err != nil {
		return nil, err
	}
	if n.joint {
		change.Transition = raftpb.ConfChangeTransitionJointImplicit.Enum()
	} else if n.oldChanges {
		return &raftpb.ConfChange{Type: changeTypes[action].Enum(), NodeId: &id, Context: []byte(action)}, nil
	}
	return change, nil
}

// objection depends only on the applied entries, so all nodes judge an entry alike.
func (n *node) objection(steps ...*raftpb.ConfChangeSingle) error {
	voters := slices.Clone(n.members.GetVoters())
	for _, step := range steps {
		if slices.Contains(n.state.Retired, step.GetNodeId()) {
			return fmt.Errorf("%w: this id was removed", errRefused)
		}
		voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == step.GetNodeId() })
		if step.GetType() == raftpb.ConfChangeAddNode {
			voters = append(voters, step.GetNodeId())
		}
	}
	if len(voters) == 0 {
		return fmt.Errorf("%w: the last voter must stay", errRefused)
	}
	return nil
}

// changeSeveral proposes the steps as one change, which the library makes through joint consensus. It does not wait for that.
func (n *node) changeSeveral(ctx context.Context, steps []*raftpb.ConfChangeSingle) error {
	isOwn := func(step *raftpb.ConfChangeSingle) bool { return step.GetNodeId() == n.storage.id }
	if n.raft.Status().RaftState != raft.StateLeader || !n.leaderLeaves && slices.ContainsFunc(steps, isOwn) {
		return fmt.Errorf("%w: this node does not lead, or must hand over first", errRefused)
	}
	n.logger.Infof("proposing %s", confchange.Describe(steps...))
	return n.raft.ProposeConfChange(ctx, &raftpb.ConfChangeV2{Changes: steps})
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
