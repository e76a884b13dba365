package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3"
)

// The library does not say when a proposal is lost, so the context of every request has this limit.
const requestTimeout = 2 * time.Second

var errRefused = errors.New("refused")

// hadNoEffect says whether a request that failed with this error certainly changes nothing.
func hadNoEffect(err error) bool {
	return errors.Is(err, raft.ErrProposalDropped) || errors.Is(err, errRefused)
}

// call appends to a list or reads it.
func (n *node) call(ctx context.Context, call command) (list string, err error) {
	// The library would drop a read without a word, and let a proposal wait.
	if n.raft.Status().Lead == raft.None {
		return "", fmt.Errorf("%w: no leader is known", errRefused)
	}
	if call.value == "" && n.reads != "log" {
		return n.readByIndex(ctx, call.key)
	}
	return n.execute(ctx, call)
}

func (n *node) execute(ctx context.Context, call command) (list string, err error) {
	call.id = rand.Uint64()
	results := make(chan string, 1)
	n.locked(func() { n.proposals[call.id] = results })
	defer n.locked(func() { delete(n.proposals, call.id) })
	if err := n.raft.Propose(ctx, call.encode()); err != nil {
		return "", err
	}
	return awaited(ctx, results)
}

func (n *node) snapshot(ctx context.Context) error {
	return n.betweenApplies(ctx, func() { n.withStorage(n.takeSnapshot) })
}

// change takes "transfer" or a key of changeTypes.
func (n *node) change(ctx context.Context, action string, id uint64) error {
	if n.raft.Status().RaftState != raft.StateLeader {
		return fmt.Errorf("%w: this node does not lead", errRefused)
	}
	if action == "transfer" {
		n.raft.TransferLeadership(ctx, n.storage.id, id)
		return nil
	}
	if _, ok := changeTypes[action]; !ok {
		return fmt.Errorf("%w: there is no such action", errRefused)
	}
	return n.changeMembers(ctx, action, id)
}

// act makes one of the calls that cluster.toml lists as actions.
func (n *node) act(ctx context.Context, action string, other uint64) error {
	switch action {
	case "campaign":
		return n.raft.Campaign(ctx)
	case "forget-leader":
		return n.raft.ForgetLeader(ctx)
	case "hand-over":
		// A follower forwards it, and the other node may be a learner or no member.
		n.raft.TransferLeadership(ctx, n.raft.Status().Lead, other)
	case "report-unreachable":
		n.raft.ReportUnreachable(other)
	case "misuse":
		n.misuse(ctx)
	case "debug":
		n.debug()
	default:
		return fmt.Errorf("%w: there is no such action", errRefused)
	}
	return nil
}

func awaited[T any](ctx context.Context, results <-chan T) (result T, err error) {
	select {
	case result = <-results:
	case <-ctx.Done():
		err = ctx.Err()
	}
	return result, err
}
