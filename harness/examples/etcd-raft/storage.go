package main

import (
	"cmp"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// disk keeps a list of records. A crash may take those from its end that are not synced.
type disk interface {
	load() []*record
	append(*record)
	sync()
	// replace leaves only this record, atomically and durably.
	replace(*record)
}

// record borrows the library's message, which has fields for an id, a hard state, a snapshot and entries.
type record = raftpb.Message

// storage backs a MemoryStorage with a disk. The first record has the whole state, and each further one has a Ready.
type storage struct {
	*raft.MemoryStorage
	id      uint64
	disk    disk
	isSplit bool
	// These are the members of a state that was durable by itself, and is newer than the snapshot.
	members *raftpb.ConfState
}

// openStorage gives an empty disk this id. Founders are those of a new cluster, or none for a node that waits to be added.
func openStorage(disk disk, options *options, id uint64, founders []uint64) *storage {
	s := &storage{MemoryStorage: raft.NewMemoryStorage(), id: id, disk: disk, isSplit: options.writes == "split"}
	if records := disk.load(); len(records) > 0 {
		s.replay(records)
	} else if options.founding == "snapshot" && len(founders) > 0 {
		s.bootstrap(founders)
	}
	// This drops a torn tail, and makes durable what the previous process left only in the page cache.
	s.rewrite()
	return s
}

// bootstrap gives a founder the same snapshot as all others, as the library recommends.
func (s *storage) bootstrap(voters []uint64) {
	one := new(uint64(1))
	metadata := &raftpb.SnapshotMetadata{Index: one, Term: one, ConfState: &raftpb.ConfState{Voters: voters}}
	s.remember(&raftpb.HardState{Term: one, Commit: one}, &raftpb.Snapshot{Metadata: metadata, Data: newState().encode()}, nil)
}

func (s *storage) replay(records []*record) {
	for _, saved := range records {
		s.id = saved.GetFrom()
		s.remember(hardStateOf(saved), saved.Snapshot, saved.Entries)
	}
	// With AsyncStorageWrites, a snapshot of the node's own may have come before the write of its commit index.
	state := s.hardState()
	commit := max(state.GetCommit(), must(s.FirstIndex())-1)
	s.remember(&raftpb.HardState{Term: new(state.GetTerm()), Vote: new(state.GetVote()), Commit: &commit}, nil, nil)
}

// InitialState gives the members at the index that the node has applied.
func (s *storage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	state, members, err := s.MemoryStorage.InitialState()
	return state, cmp.Or(s.members, members), err
}

// lazySnapshots is the storage as the library sees it. At the failure point slow-snapshot, its snapshot is still being made.
type lazySnapshots struct {
	*storage
	outside surroundings
}

func (s lazySnapshots) Snapshot() (*raftpb.Snapshot, error) {
	if s.outside.fails("slow-snapshot") {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return s.storage.Snapshot()
}

func hardStateOf(message *raftpb.Message) *raftpb.HardState {
	return &raftpb.HardState{Term: message.Term, Vote: message.Vote, Commit: message.Commit}
}

func (s *storage) hardState() *raftpb.HardState {
	state, _, err := s.InitialState()
	check(err)
	return state
}

func (s *storage) remember(state *raftpb.HardState, snapshot *raftpb.Snapshot, entries []*raftpb.Entry) {
	if !raft.IsEmptyHardState(state) {
		check(s.SetHardState(state))
	}
	if !raft.IsEmptySnap(snapshot) {
		check(s.ApplySnapshot(snapshot))
	}
	check(s.Append(entries))
}

func (s *storage) save(state *raftpb.HardState, snapshot *raftpb.Snapshot, entries []*raftpb.Entry, mustSync bool) (synced bool) {
	if !raft.IsEmptySnap(snapshot) {
		s.remember(state, snapshot, entries)
		s.rewrite()
		return true
	}
	// The README asks for this order, of a storage that cannot write both at once.
	if s.isSplit && len(entries) > 0 && !raft.IsEmptyHardState(state) {
		s.save(nil, nil, entries, true)
		s.save(state, nil, nil, raft.MustSync(state, s.hardState(), 0))
		return true
	}
	s.remember(state, nil, entries)
	if !raft.IsEmptyHardState(state) || len(entries) > 0 {
		s.disk.append(s.record(nil, entries))
	}
	if mustSync {
		s.disk.sync()
	}
	return mustSync
}

// rewrite leaves on the disk only the snapshot and the entries after it.
func (s *storage) rewrite() {
	snapshot := must(s.Snapshot())
	var entries []*raftpb.Entry
	if covered, last := snapshot.GetMetadata().GetIndex(), must(s.LastIndex()); covered < last {
		entries = must(s.Entries(covered+1, last+1, math.MaxUint64))
	}
	s.disk.replace(s.record(snapshot, entries))
}

func (s *storage) record(snapshot *raftpb.Snapshot, entries []*raftpb.Entry) *record {
	state := s.hardState()
	return &record{
		From: new(s.id), Term: new(state.GetTerm()), Vote: new(state.GetVote()), Commit: new(state.GetCommit()),
		Snapshot: snapshot, Entries: entries,
	}
}
