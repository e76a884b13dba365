// Package rafttrace makes a node of go.etcd.io/raft/v3 write the trace on which Partita checks invariants. That library leaves
// storing, sending and applying to your code, so add a line where you do each. They are the same for Node and RawNode:
//
//	import rafttrace "partita/trace/etcd-raft"
//
//	tracer := rafttrace.Start(config)                      // once config.Storage is loaded
//	tracer.Saved(ready, synced)                            // after you write a Ready
//	tracer.Sending(ready.Messages)                         // before they leave
//	tracer.Applying(entry, appliedIndex)                   // before you apply an entry of any type
//	members := tracer.ApplyConfChange(node, entry, change) // in place of node.ApplyConfChange(change)
//	tracer.Captured(appliedIndex)                          // when you copy the state for a snapshot
//	tracer.SavedSnapshot(snapshot)                         // once that snapshot is durable
//	tracer.Compacted(index)                                // after you cut the log
//	id := tracer.Reading()                                 // before you call ReadIndex
//	tracer.Serving(id, appliedIndex)                       // before you answer that read
//
// With AsyncStorageWrites, call tracer.Appended(message, synced) after you write a MsgStorageAppend, in place of Saved. Then pass its
// responses to Sending.
//
// Then tell Go where Partita's repository is:
//
//	go mod edit -replace partita=PATH/harness/bindings/go
//	go mod edit -replace partita/trace/etcd-raft=PATH/harness/bindings/trace/etcd-raft
//	go mod tidy
//
// A trace holds one Raft group.
package rafttrace

import (
	"errors"
	"math"
	"sync"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"partita/internal/trace"
)

// Tracer reports the events of one node, from any goroutine. It ends the process if a line cannot be written.
// A nil Tracer reports nothing.
type Tracer struct {
	file     *trace.File
	id       uint64
	hasLease bool

	mutex              sync.Mutex
	term, vote, commit uint64
	first, last        uint64 // These are the bounds of the written log.
	terms              terms
	unsynced           []*trace.Line
	hasDeclared        bool
	// The last reported heartbeat had this term and commit index.
	heartbeatTerm, heartbeatCommit uint64
}

// Start reports what config.Storage has, all of which must be durable. Without PARTITA_TRACE it returns nil.
// If you give peers to StartNode or Bootstrap, give them here too.
func Start(config *raft.Config, peers ...raft.Peer) *Tracer {
	return StartInGroup("", config, peers...)
}

// StartInGroup is Start for one of several Raft groups. Give it the name that the group has in the status.
func StartInGroup(group string, config *raft.Config, peers ...raft.Peer) *Tracer {
	file := trace.Open(group, config.ID)
	if file == nil {
		return nil
	}
	storage := config.Storage
	state, members, err := storage.InitialState()
	trace.Check(err)
	t := &Tracer{
		file: file, id: config.ID, hasLease: config.ReadOnlyOption == raft.ReadOnlyLeaseBased,
		term: state.GetTerm(), vote: state.GetVote(), commit: state.GetCommit(),
		first: must(storage.FirstIndex()), last: must(storage.LastIndex()),
	}
	line := withVote(file.Start(), state)
	if config.AsyncStorageWrites {
		// The library then asks for votes while the term is being stored. The other invariants report any harm that comes of it.
		line.Value("allows", []string{"durable-first"})
	}

	snapshot, err := storage.Snapshot()
	if !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) {
		trace.Check(err)
	}
	// A state machine that is durable by itself stands in for a snapshot.
	applied := max(t.first-1, config.Applied)
	switch {
	case !raft.IsEmptySnap(snapshot) && applied <= snapshot.GetMetadata().GetIndex():
		withSnapshot(line, snapshot)
	case applied > 0:
		line.Pair("snapshot", applied, must(storage.Term(applied))).Value("voters", voters(members))
	case len(members.GetVoters()) > 0:
		line.Value("voters", voters(members))
	case len(peers) > 0:
		var ids []uint64
		for _, peer := range peers {
			ids = append(ids, peer.ID)
		}
		line.Value("voters", sorted(ids))
	}

	var entries []*raftpb.Entry
	if t.first <= t.last {
		entries = must(storage.Entries(t.first, t.last+1, math.MaxUint64))
	}
	t.terms.add(entries)
	trace.Entries(line, entries, describe).Write()
	return t
}

func must[T any](value T, err error) T {
	trace.Check(err)
	return value
}
