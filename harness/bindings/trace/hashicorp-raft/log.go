package rafttrace

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"partita/internal/trace"
)

type logStore struct {
	raft.LogStore
	file *trace.File
}

func (s logStore) StoreLog(entry *raft.Log) error {
	err := s.LogStore.StoreLog(entry)
	if err == nil {
		trace.Entries(s.file.Line("stored"), []*raft.Log{entry}, describe).Write()
	}
	return err
}

func (s logStore) StoreLogs(entries []*raft.Log) error {
	err := s.LogStore.StoreLogs(entries)
	if err == nil {
		trace.Entries(s.file.Line("stored"), entries, describe).Write()
	}
	return err
}

func (s logStore) DeleteRange(first, last uint64) error {
	err := s.LogStore.DeleteRange(first, last)
	if err == nil {
		s.file.Line("stored").Pair("delete", first, last).Write()
	}
	return err
}

// IsMonotonic can always be offered, since false means the same to the library as a missing method.
func (s logStore) IsMonotonic() bool {
	store, ok := s.LogStore.(raft.MonotonicLogStore)
	return ok && store.IsMonotonic()
}

func readLog(store raft.LogStore) (entries []*raft.Log, err error) {
	first, firstErr := store.FirstIndex()
	last, lastErr := store.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return nil, err
	}
	for index := max(first, 1); index <= last; index++ {
		entry := new(raft.Log)
		if err := store.GetLog(index, entry); err == nil {
			entries = append(entries, entry)
		} else if !errors.Is(err, raft.ErrLogNotFound) { // An installed snapshot can leave a gap.
			return nil, err
		}
	}
	return entries, nil
}

func describe(entry *raft.Log) trace.Entry {
	described := trace.Entry{Index: entry.Index, Term: entry.Term, IsCommand: entry.Type == raft.LogCommand, Command: entry.Data}
	if entry.Type == raft.LogConfiguration {
		described.Voters = voters(raft.DecodeConfiguration(entry.Data))
	}
	return described
}

func voters(configuration raft.Configuration) []raft.ServerID {
	ids := []raft.ServerID{}
	for _, server := range configuration.Servers {
		if server.Suffrage == raft.Voter {
			ids = append(ids, server.ID)
		}
	}
	// Nodes may bootstrap with the same servers in different orders.
	slices.Sort(ids)
	return ids
}
