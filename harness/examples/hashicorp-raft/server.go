package main

import (
	"cmp"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	rafttrace "partita/trace/hashicorp-raft"
)

const (
	queueTimeout   = time.Second
	networkTimeout = time.Second
	keptSnapshots  = 2
)

// server drives the library, in a real process and in the host alike.
type server struct {
	options *options
	node    *raft.Raft
	machine *machine
	store   database
	logger  hclog.Logger
	// In this term, the state is known to have all that earlier leaders committed.
	barrierTerm atomic.Uint64
}

type database interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

type transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// withoutFastPath ignores the handler, as a transport may, so that heartbeats queue up with all other requests.
type withoutFastPath struct{ transport }

func (withoutFastPath) SetHeartbeatHandler(func(raft.RPC)) {}

// monotonic asks the library to leave no gaps in the log, as a write-ahead log must.
type monotonic struct{ raft.LogStore }

func (monotonic) IsMonotonic() bool { return true }

func (o *options) logStore(logs raft.LogStore) raft.LogStore {
	if o.monotonic {
		logs = monotonic{logs}
	}
	if o.cache > 0 {
		logs = must(raft.NewLogCache(o.cache, logs))
	}
	return logs
}

func startServer(options *options, config *raft.Config, store database, snapshots raft.SnapshotStore, network transport) *server {
	s := &server{options: options, machine: newMachine(), store: store, logger: cmp.Or(config.Logger, hclog.Default())}
	var fsm raft.FSM = s.machine
	if options.storeMembers {
		fsm = storingMembers{s.machine}
	}
	if options.batchMachine {
		fsm = batching{storingMembers{s.machine}}
	}
	var stable raft.StableStore = store
	if options.atomicVotes {
		stable = &atomicVotes{StableStore: store}
	}
	if !options.fast {
		network = withoutFastPath{network}
	}
	leads := make(chan bool)
	if options.notify {
		config.NotifyCh = leads
	}
	s.node = must(rafttrace.NewRaft(config, fsm, options.logStore(store), stable, snapshots, rafttrace.Mangled(options.mangle, network)))
	if options.notify {
		go s.logLeadership(leads)
	}
	return s
}

// logLeadership returns some time after the library has shut down, since that does not close the channel.
func (s *server) logLeadership(leads <-chan bool) {
	for s.node.State() != raft.Shutdown {
		select {
		case isLeader := <-leads:
			s.logger.Info("leadership", "leads", isLeader)
		case <-time.After(networkTimeout):
		}
	}
}

func (s *server) stop() {
	check(s.node.Shutdown().Error())
	check(s.store.Close())
}

// endsItself returns true when the library has shut down by itself, or false when stopped is closed. With ShutdownOnRemove, the library
// ends a leader that is removed, and also one that is only demoted. A supervisor would restart it.
func (s *server) endsItself(stopped <-chan struct{}) bool {
	for {
		select {
		case <-stopped:
			return false
		case <-time.After(electionTimeout):
			if s.node.State() == raft.Shutdown {
				return true
			}
		}
	}
}

// hadNoEffect tells the errors that promise that nothing happened.
func hadNoEffect(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrNothingNewToSnapshot) ||
		errors.Is(err, errors.ErrUnsupported)
}

func (s *server) append(key string, value int64) error {
	return s.node.Apply(appendCommand(key, value), queueTimeout).Error()
}

func (s *server) read(key string) ([]int64, error) {
	if s.options.reads == "verify" {
		return s.readVerified(key)
	}
	future := s.node.Apply(readCommand(key), queueTimeout)
	if err := future.Error(); err != nil {
		return nil, err
	}
	return future.Response().([]int64), nil
}

// readVerified reads as the library's makers advise: after one barrier in each term, and a verification for each read.
func (s *server) readVerified(key string) ([]int64, error) {
	id, term := rafttrace.Reading(s.node), s.node.CurrentTerm()
	if s.barrierTerm.Load() != term {
		if err := s.node.Barrier(queueTimeout).Error(); err != nil {
			return nil, err
		}
		s.barrierTerm.Store(term)
	}
	if s.node.VerifyLeader().Error() != nil || s.node.CurrentTerm() != term {
		return nil, raft.ErrNotLeader
	}
	list, applied := s.machine.read(key)
	rafttrace.Serving(s.node, id, applied)
	return list, nil
}

func (s *server) change(action string, id raft.ServerID, address raft.ServerAddress) error {
	switch action {
	case "voter":
		return s.node.AddVoter(id, address, 0, queueTimeout).Error()
	case "learner":
		return s.node.AddNonvoter(id, address, 0, queueTimeout).Error()
	case "demote":
		return s.node.DemoteVoter(id, 0, queueTimeout).Error()
	case "remove":
		return s.node.RemoveServer(id, 0, queueTimeout).Error()
	case "transfer":
		return s.transfer(id, address)
	case "snapshot":
		return s.node.Snapshot().Error()
	}
	return errors.New("there is no such action")
}

func (s *server) transfer(id raft.ServerID, address raft.ServerAddress) error {
	err := s.node.LeadershipTransferToServer(id, address).Error()
	if hadNoEffect(err) {
		return err
	}
	// A later refusal says nothing about the first try, so only a success replaces its error.
	for try := 1; try < s.options.transferTries && err != nil; try++ {
		if s.node.LeadershipTransferToServer(id, address).Error() == nil {
			err = nil
		}
	}
	return err
}

func (s *server) members() []raft.Server {
	return s.node.GetConfiguration().Configuration().Servers
}
