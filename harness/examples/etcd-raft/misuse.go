package main

import (
	"context"
	"slices"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// misuse makes calls that the library must refuse, and asserts that it does.
func (n *node) misuse(ctx context.Context) {
	const farIndex = 1 << 40
	_, ofEntries := n.storage.Entries(0, 0, 0)
	_, ofTerm := n.storage.Term(farIndex)
	_, ofSnapshot := n.storage.CreateSnapshot(0, nil, nil)
	n.outside.always(!slices.Contains([]error{ofEntries, ofTerm, ofSnapshot, n.storage.Compact(0)}, nil), "an index outside the log is refused")
	// Node drops a local message without an error.
	_ = n.raft.Step(ctx, &raftpb.Message{Type: raftpb.MsgHup.Enum()})

	var members *raftpb.ConfState
	n.locked(func() { members = n.members })
	if len(members.GetVoters()) > 0 {
		n.outside.always(refusesUnsafeChanges(members), "an unsafe change of members is refused")
	}
}

// refusesUnsafeChanges tries changes on a copy of the members, as an application may before it proposes them.
func refusesUnsafeChanges(members *raftpb.ConfState) bool {
	changer := confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0), LastIndex: 1}
	var err error
	changer.Tracker.Config, changer.Tracker.Progress, err = confchange.Restore(changer, members)
	check(err)
	steps := func(kind raftpb.ConfChangeType, ids ...uint64) (all []*raftpb.ConfChangeSingle) {
		for _, id := range ids {
			all = append(all, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id})
		}
		return all
	}
	const stranger = 1 << 20
	everyone := steps(raftpb.ConfChangeRemoveNode, slices.Concat(changer.Tracker.VoterNodes(), changer.Tracker.LearnerNodes())...)
	_, _, ofTwoVoters := changer.Simple(steps(raftpb.ConfChangeAddNode, stranger, stranger+1)...)
	_, _, ofNoVoter := changer.Simple(everyone...)
	_, _, ofNoJointVoter := changer.EnterJoint(true, everyone...)
	_, _, ofLeaving := changer.LeaveJoint()
	isJoint := len(members.GetVotersOutgoing()) > 0
	return ofTwoVoters != nil && ofNoVoter != nil && ofNoJointVoter != nil && (ofLeaving == nil) == isJoint
}
