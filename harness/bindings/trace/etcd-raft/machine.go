package rafttrace

import "go.etcd.io/raft/v3/raftpb"

// Applying reports that an entry is about to be applied to a state which is applied or restored up to appliedIndex.
func (t *Tracer) Applying(entry *raftpb.Entry, appliedIndex uint64) {
	if t != nil {
		t.file.Line("apply").Entry(describe(entry)).Number("after", appliedIndex).Write()
	}
}

type configurable interface {
	ApplyConfChange(raftpb.ConfChangeI) *raftpb.ConfState
}

// ApplyConfChange applies the change from this entry to a Node or a RawNode, also if the Tracer is nil, and reports the new voters.
func (t *Tracer) ApplyConfChange(node configurable, entry *raftpb.Entry, change raftpb.ConfChangeI) *raftpb.ConfState {
	if t == nil {
		return node.ApplyConfChange(change)
	}
	// The lock keeps another goroutine from reporting what the new voters decide before they are reported themselves.
	t.mutex.Lock()
	defer t.mutex.Unlock()
	members := node.ApplyConfChange(change)
	if len(members.GetVoters()) > 0 { // A stopped Node returns none.
		t.file.Line("members").Value("voters", voters(members)).Pair("last", entry.GetIndex(), entry.GetTerm()).Write()
	}
	return members
}

// Captured reports that the state, applied up to appliedIndex, is copied for a snapshot.
func (t *Tracer) Captured(appliedIndex uint64) {
	if t != nil {
		t.file.Line("capture").Number("index", appliedIndex).Write()
	}
}
