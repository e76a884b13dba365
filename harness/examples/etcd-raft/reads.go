package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"go.etcd.io/raft/v3"
)

// read waits for the leader to confirm an index, and then for the state to reach it.
type read struct {
	// The id is random, since the answer to a read of the node's previous process may still arrive.
	id          []byte
	key         string
	traceID     uint64
	isConfirmed bool
	index       uint64
	results     chan string
}

func (n *node) readByIndex(ctx context.Context, key string) (list string, err error) {
	pending := &read{id: binary.BigEndian.AppendUint64(nil, rand.Uint64()), key: key, traceID: n.tracer.Reading(), results: make(chan string, 1)}
	n.locked(func() { n.pendingReads = append(n.pendingReads, pending) })
	defer n.locked(func() {
		n.pendingReads = slices.DeleteFunc(n.pendingReads, func(other *read) bool { return other == pending })
	})
	if err := n.raft.ReadIndex(ctx, pending.id); err != nil {
		return "", err
	}
	return awaited(ctx, pending.results)
}

func (n *node) confirmReads(confirmed []raft.ReadState) {
	if len(confirmed) == 0 {
		return
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	for _, state := range confirmed {
		for _, pending := range n.pendingReads {
			if !pending.isConfirmed && bytes.Equal(pending.id, state.RequestCtx) {
				pending.isConfirmed, pending.index = true, state.Index
			}
		}
	}
	n.answerReads()
}

func (n *node) answerReads() {
	waiting := n.pendingReads[:0]
	for _, pending := range n.pendingReads {
		if pending.isConfirmed && pending.index <= n.applied {
			n.tracer.Serving(pending.traceID, n.applied)
			pending.results <- n.state.read(pending.key)
		} else {
			waiting = append(waiting, pending)
		}
	}
	n.pendingReads = waiting
}
