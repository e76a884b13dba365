package cluster

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// The bootstrap writes entry 1 in term 1. All later entries are of this term.
const term = 2

var (
	header  = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte("a")}
	members = raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}}}
)

// Follower is a node whose leader the caller plays. It prints each request with its outcome.
type Follower struct {
	*raft.Raft
	leader *raft.InmemTransport
}

// StartFollower starts a node that keeps so many entries behind its snapshots, and never stands.
func StartFollower(logs raft.LogStore, trailing uint64) *Follower {
	_, leader := raft.NewInmemTransport("a")
	_, transport := raft.NewInmemTransport("b")
	leader.Connect("b", transport)
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.TrailingLogs = "b", io.Discard, trailing
	config.HeartbeatTimeout, config.ElectionTimeout = time.Minute, time.Minute
	node, err := raft.NewRaft(config, stateless{}, logs, raft.NewInmemStore(), raft.NewInmemSnapshotStore(), transport)
	Check(err)
	Check(node.BootstrapCluster(members).Error())
	return &Follower{node, leader}
}

// SendEntries sends those from first to last, with the leader's commit index.
func (f *Follower) SendEntries(first, last, commit uint64) {
	request := raft.AppendEntriesRequest{
		RPCHeader: header, Term: term, PrevLogEntry: first - 1, PrevLogTerm: min(first-1, term), LeaderCommitIndex: commit,
	}
	for index := first; index <= last; index++ {
		request.Entries = append(request.Entries, &raft.Log{Index: index, Term: term})
	}
	var response raft.AppendEntriesResponse
	Check(f.leader.AppendEntries("b", "b", &request, &response))
	time.Sleep(100 * time.Millisecond)
	fmt.Printf("entries %d to %d: accepted %t, applied %d\n", first, last, response.Success, f.AppliedIndex())
}

// SendSnapshot sends one that ends at this index.
func (f *Follower) SendSnapshot(last uint64) {
	request := raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: term, LastLogIndex: last, LastLogTerm: term,
		Configuration: raft.EncodeConfiguration(members), ConfigurationIndex: 1,
	}
	var response raft.InstallSnapshotResponse
	Check(f.leader.InstallSnapshot("b", "b", &request, &response, strings.NewReader("")))
	fmt.Printf("a snapshot up to %d: accepted %t, applied %d\n", last, response.Success, f.AppliedIndex())
}

type stateless struct{}

func (stateless) Apply(*raft.Log) any                  { return nil }
func (stateless) Snapshot() (raft.FSMSnapshot, error)  { return stateless{}, nil }
func (stateless) Restore(io.ReadCloser) error          { return nil }
func (stateless) Persist(sink raft.SnapshotSink) error { return sink.Close() }
func (stateless) Release()                             {}
