package main

import (
	"encoding/binary"

	"github.com/hashicorp/raft"
)

// The library stores a vote under these two keys, the term first.
const (
	voteTermKey  = "LastVoteTerm"
	candidateKey = "LastVoteCand"
)

// atomicVotes keeps the term of a vote back, and stores it in front of the candidate. So no crash can leave half a vote.
// Only the library's main goroutine votes.
type atomicVotes struct {
	raft.StableStore
	comingTerm uint64
}

func (s *atomicVotes) SetUint64(key []byte, number uint64) error {
	if string(key) != voteTermKey {
		return s.StableStore.SetUint64(key, number)
	}
	s.comingTerm = number
	return nil
}

func (s *atomicVotes) Set(key, value []byte) error {
	if string(key) == candidateKey {
		value = append(binary.BigEndian.AppendUint64(nil, s.comingTerm), value...)
	}
	return s.StableStore.Set(key, value)
}

func (s *atomicVotes) GetUint64(key []byte) (uint64, error) {
	if string(key) != voteTermKey {
		return s.StableStore.GetUint64(key)
	}
	vote, err := s.StableStore.Get([]byte(candidateKey))
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(vote), nil
}

func (s *atomicVotes) Get(key []byte) ([]byte, error) {
	value, err := s.StableStore.Get(key)
	if err == nil && string(key) == candidateKey {
		value = value[8:]
	}
	return value, err
}
