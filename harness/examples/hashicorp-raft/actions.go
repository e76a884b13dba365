package main

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/hashicorp/raft"
)

// act makes the calls that cluster.toml lists as actions.
func (s *server) act(action string, other raft.ServerID, address raft.ServerAddress) error {
	switch action {
	case "hand-over":
		// The other node may be a nonvoter, or no member.
		return s.node.LeadershipTransferToServer(other, address).Error()
	case "resign":
		return s.node.LeadershipTransfer().Error()
	case "reload":
		return s.reload()
	case "move":
		return s.move(other, address)
	case "bootstrap":
		// A node that has members refuses it, and one without would found a cluster of its own.
		if members := s.members(); len(members) > 0 {
			return s.node.BootstrapCluster(raft.Configuration{Servers: members}).Error()
		}
	case "describe":
		s.describe()
		return nil
	}
	return errors.ErrUnsupported
}

// reload changes the timeouts, but keeps them above the lease and near those by which faults are timed.
func (s *server) reload() error {
	config := s.node.ReloadableConfig()
	config.HeartbeatTimeout = electionTimeout + rand.N(electionTimeout/2)
	config.ElectionTimeout = config.HeartbeatTimeout + rand.N(electionTimeout/4)
	return s.node.ReloadConfig(config)
}

// move gives a voter another address, or its own again. The host's network goes by ids.
func (s *server) move(id raft.ServerID, address raft.ServerAddress) error {
	if slices.Contains(s.members(), raft.Server{Suffrage: raft.Voter, ID: id, Address: address}) {
		address += "-moved"
	}
	index := s.membersIndex()
	isVoter := func(member raft.Server) bool { return member.ID == id && member.Suffrage == raft.Voter }
	if index == 0 || !slices.ContainsFunc(s.members(), isVoter) {
		return errors.ErrUnsupported
	}
	return s.node.AddVoter(id, address, index, queueTimeout).Error()
}

// membersIndex is the index of the last change of the members in the log, or 0. The library does not tell it.
func (s *server) membersIndex() uint64 {
	var entry raft.Log
	for index := s.node.LastIndex(); s.store.GetLog(index, &entry) == nil; index-- {
		if entry.Type == raft.LogConfiguration {
			return index
		}
	}
	return 0
}

// refusesMisuse makes requests that no node may grant, and tells whether each has failed.
func (s *server) refusesMisuse(other raft.ServerID) bool {
	const newID, newAddress = "stranger", "elsewhere"
	own := raft.ServerAddress(s.options.config.LocalID)
	impatient := s.node.ReloadableConfig()
	impatient.ElectionTimeout = 0
	return !slices.Contains([]error{
		s.node.ReloadConfig(impatient),
		s.node.AddVoter("", newAddress, 0, queueTimeout).Error(),
		s.node.AddNonvoter(newID, "", 0, queueTimeout).Error(),
		s.node.RemoveServer(other, math.MaxUint64, queueTimeout).Error(),
		// These two belong to older versions of the protocol.
		s.node.AddPeer(newAddress).Error(),
		s.node.RemovePeer(raft.ServerAddress(other)).Error(),
		s.node.LeadershipTransferToServer(s.options.config.LocalID, own).Error(),
		s.node.BootstrapCluster(raft.Configuration{}).Error(),
		s.node.Restore(&raft.SnapshotMeta{Version: raft.SnapshotVersionMax + 1}, nil, queueTimeout),
	}, nil)
}

// describe calls all that only looks at the node, as a monitor does.
func (s *server) describe() {
	observer := raft.NewObserver(make(chan raft.Observation, 1), false, nil)
	s.node.RegisterObserver(observer)
	defer s.node.DeregisterObserver(observer)
	s.logger.Debug(s.node.String(), "stats", s.node.Stats(), "leader", s.node.Leader(), "contact", s.node.LastContact(),
		"commit", s.node.CommitIndex(), "applied", s.node.AppliedIndex(), "news", len(s.node.LeaderCh()))
}
