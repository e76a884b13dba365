package rafttrace

import (
	"errors"
	"sync"

	"github.com/hashicorp/raft"

	"partita/internal/trace"
)

// The library does not export these keys, but they are part of its format on disk.
const (
	termKey      = "CurrentTerm"
	voteTermKey  = "LastVoteTerm"
	candidateKey = "LastVoteCand"
)

type stableStore struct {
	raft.StableStore
	file *trace.File
	// The library stores a vote as an address, while the trace needs an id. This maps the one to the other.
	ids sync.Map
	// Heartbeats store terms from other goroutines, and the lines must have the order of the writes.
	// This lock is a channel, because a host hangs while a goroutine waits for a sync.Mutex that is held across a write.
	storingTerm chan struct{}
}

// candidate is an event that only this wrapper reads. After a restart, no stored configuration need have the address of the stored vote.
type candidate struct {
	Address []byte
	ID      string
}

func newStableStore(file *trace.File, store raft.StableStore) *stableStore {
	s := &stableStore{StableStore: store, file: file, storingTerm: make(chan struct{}, 1)}
	for _, known := range trace.Earlier[candidate](file, "candidate") {
		s.ids.Store(string(known.Address), known.ID)
	}
	return s
}

// meet notes the id of a node before it can get a vote.
func (s *stableStore) meet(address []byte, id string) {
	if id != "" && id != s.idAt(address) {
		s.file.Line("candidate").Value("address", address).Value("id", id).WriteAndKeep()
		s.ids.Store(string(address), id)
	}
}

func (s *stableStore) idAt(address []byte) string {
	if id, ok := s.ids.Load(string(address)); ok {
		return id.(string)
	}
	return string(address)
}

func (s *stableStore) SetUint64(key []byte, value uint64) error {
	if string(key) == termKey {
		s.storingTerm <- struct{}{}
		defer func() { <-s.storingTerm }()
	}
	if err := s.StableStore.SetUint64(key, value); err != nil {
		return err
	}
	switch string(key) {
	case termKey:
		s.file.Line("stored").Number("term", value).Write()
	case voteTermKey:
		// The candidate follows in a second write. Until then the disk has a vote for the previous one, which a restart would honour.
		s.reportVote()
	}
	return nil
}

func (s *stableStore) Set(key, value []byte) error {
	err := s.StableStore.Set(key, value)
	if err == nil && string(key) == candidateKey {
		s.reportVote()
	}
	return err
}

func (s *stableStore) reportVote() {
	vote, err := s.readVote()
	trace.Check(err)
	s.file.Line("stored").Value("vote", vote).Write()
}

func (s *stableStore) readVote() ([]any, error) {
	term, termErr := s.GetUint64([]byte(voteTermKey))
	address, addressErr := s.Get([]byte(candidateKey))
	return []any{term, s.idAt(address)}, errors.Join(unlessMissing(termErr), unlessMissing(addressErr))
}

// unlessMissing knows a missing key by the error's text, as the library does.
func unlessMissing(err error) error {
	if err != nil && err.Error() == "not found" {
		return nil
	}
	return err
}
