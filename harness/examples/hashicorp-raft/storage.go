package main

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// store ends the process when a write fails. Bolt may show such a write to later reads although it is not durable.
type store struct{ *raftboltdb.BoltStore }

func (s store) Set(key, value []byte) error          { return orExit(s.BoltStore.Set(key, value)) }
func (s store) SetUint64(key []byte, n uint64) error { return orExit(s.BoltStore.SetUint64(key, n)) }
func (s store) StoreLog(entry *raft.Log) error       { return orExit(s.BoltStore.StoreLog(entry)) }
func (s store) StoreLogs(entries []*raft.Log) error  { return orExit(s.BoltStore.StoreLogs(entries)) }
func (s store) DeleteRange(first, last uint64) error {
	return orExit(s.BoltStore.DeleteRange(first, last))
}

func orExit(err error) error {
	check(err)
	return nil
}

// openStore prepares the database under another name, since neither Bolt's first write nor a bootstrap is atomic.
// An existing one is copied, because after a failed sync the page cache may hold data that no later sync will write.
func openStore(directory string, bootstrap func(store)) store {
	path := filepath.Join(directory, "raft.db")
	draft := path + ".new"
	check(os.RemoveAll(draft))
	if content, err := os.ReadFile(path); errors.Is(err, os.ErrNotExist) {
		empty := store{must(raftboltdb.NewBoltStore(draft))}
		bootstrap(empty)
		check(empty.Close())
	} else {
		check(err)
		check(os.WriteFile(draft, content, 0o600))
	}
	syncPath(draft)
	check(os.Rename(draft, path))
	syncPath(directory)
	return store{must(raftboltdb.NewBoltStore(path))}
}

// snapshotStore adds the syncs of directories that the library's store leaves out.
type snapshotStore struct {
	*raft.FileSnapshotStore
	directory string
}

func openSnapshots(directory string, syncDirectories bool) raft.SnapshotStore {
	snapshots := snapshotStore{must(raft.NewFileSnapshotStore(directory, keptSnapshots, os.Stderr)), filepath.Join(directory, "snapshots")}
	if !syncDirectories {
		return snapshots.FileSnapshotStore
	}
	// The previous process may have died between the rename of a snapshot and the sync after it.
	syncPath(snapshots.directory)
	syncPath(directory)
	return snapshots
}

func (s snapshotStore) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, members, membersIndex, transport)
	if err != nil {
		return nil, err
	}
	syncPath(filepath.Join(s.directory, sink.ID()+".tmp"))
	return snapshotSink{sink}, nil
}

// snapshotSink ends the process if Close fails, since the snapshot may then be visible without being durable.
type snapshotSink struct{ raft.SnapshotSink }

func (s snapshotSink) Close() error {
	err := s.SnapshotSink.Close()
	// Two snapshots of one index and millisecond have the same name. The other has then been stored.
	if errors.Is(err, os.ErrNotExist) {
		return err
	}
	return orExit(err)
}

func syncPath(path string) {
	file := must(os.Open(path))
	check(file.Sync())
	check(file.Close())
}
