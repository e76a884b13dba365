package main

import (
	"context"
	"sync"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// rawNode calls the library's RawNode under a lock, as a process with many groups does. It has the methods of Node, but its Ready
// never comes: the node takes one when it has changed.
type rawNode struct {
	mutex sync.Mutex
	raw   *raft.RawNode
	// This has a token once a call may have made something ready.
	changed chan struct{}
}

func startRaw(config *raft.Config, peers []raft.Peer) *rawNode {
	r := &rawNode{raw: must(raft.NewRawNode(config)), changed: make(chan struct{}, 1)}
	r.do(func() {
		if len(peers) > 0 {
			check(r.raw.Bootstrap(peers))
		}
	})
	return r
}

func (r *rawNode) do(call func()) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	call()
	if r.raw.HasReady() && len(r.changed) == 0 {
		r.changed <- struct{}{}
	}
}

func (r *rawNode) try(call func() error) (err error) {
	r.do(func() { err = call() })
	return err
}

func (r *rawNode) takeReady() (ready raft.Ready, isThere bool) {
	r.do(func() {
		if isThere = r.raw.HasReady(); isThere {
			ready = r.raw.Ready()
		}
	})
	return ready, isThere
}

func (r *rawNode) Ready() <-chan raft.Ready           { return nil }
func (r *rawNode) Stop()                              {}
func (r *rawNode) Tick()                              { r.do(r.raw.Tick) }
func (r *rawNode) Advance()                           { r.do(func() { r.raw.Advance(raft.Ready{}) }) }
func (r *rawNode) ReportUnreachable(id uint64)        { r.do(func() { r.raw.ReportUnreachable(id) }) }
func (r *rawNode) Campaign(context.Context) error     { return r.try(r.raw.Campaign) }
func (r *rawNode) ForgetLeader(context.Context) error { return r.try(r.raw.ForgetLeader) }

func (r *rawNode) Propose(_ context.Context, data []byte) error {
	return r.try(func() error { return r.raw.Propose(data) })
}

func (r *rawNode) ProposeConfChange(_ context.Context, change raftpb.ConfChangeI) error {
	return r.try(func() error { return r.raw.ProposeConfChange(change) })
}

func (r *rawNode) Step(_ context.Context, message *raftpb.Message) error {
	return r.try(func() error { return r.raw.Step(message) })
}

func (r *rawNode) ApplyConfChange(change raftpb.ConfChangeI) (members *raftpb.ConfState) {
	r.do(func() { members = r.raw.ApplyConfChange(change) })
	return members
}

func (r *rawNode) TransferLeadership(_ context.Context, _, to uint64) {
	r.do(func() { r.raw.TransferLeader(to) })
}

func (r *rawNode) ReadIndex(_ context.Context, id []byte) error {
	r.do(func() { r.raw.ReadIndex(id) })
	return nil
}

func (r *rawNode) ReportSnapshot(id uint64, outcome raft.SnapshotStatus) {
	r.do(func() { r.raw.ReportSnapshot(id, outcome) })
}

func (r *rawNode) Status() (status raft.Status) {
	r.do(func() { status = r.raw.Status() })
	return status
}

// replicas counts the members that the node knows, also as a follower.
func (r *rawNode) replicas() (state raft.BasicStatus, counts map[raft.ProgressType]int) {
	counts = map[raft.ProgressType]int{}
	r.do(func() {
		state = r.raw.BasicStatus()
		r.raw.WithProgress(func(_ uint64, kind raft.ProgressType, _ tracker.Progress) { counts[kind]++ })
	})
	return state, counts
}
