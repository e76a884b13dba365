package main

import (
	"bytes"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Restore and RecoverCluster overrule consensus, and are meant for a cluster that is lost. So a node rehearses them beside itself.

const (
	// A spare node is alone, so it need not wait for long before it leads.
	spareTimeout = 10 * time.Millisecond
	// One call in so many fails on its disk.
	spareFailsOneIn = 20
)

// spareStores write at once, since the simulator knows only the node's own disk.
func spareStores(disk *disk) (*hostedStore, raft.SnapshotStore) {
	drive := drive{disk, func() bool { return rand.IntN(spareFailsOneIn) == 0 }, func(change func()) { change() }}
	return newHostedStore(drive, func() {}), alwaysOpens{hostedSnapshots{drive}}
}

// spareConfig is that of a node which is the only member of its cluster.
func (n *hostedNode) spareConfig() (*raft.Config, raft.Transport, raft.Configuration) {
	config := *n.server.options.config
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = spareTimeout, spareTimeout, spareTimeout
	config.LocalID, config.NotifyCh = "spare", nil
	config.Logger = config.Logger.Named("spare")
	address, network := raft.NewInmemTransport("spare")
	return &config, network, raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: address}}}
}

// slowRestore takes as long as a large backup would.
type slowRestore struct{ *machine }

func (m slowRestore) Restore(backup io.ReadCloser) error {
	time.Sleep(electionTimeout)
	return m.machine.Restore(backup)
}

// alwaysOpens never fails to open a snapshot, since the library would then panic or take an older one, both by design.
type alwaysOpens struct{ hostedSnapshots }

func (s alwaysOpens) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.fails = func() bool { return false }
	return s.hostedSnapshots.Open(id)
}

// restoreBackup takes a backup of this node, and restores it into a fresh cluster. That ends when this node stops.
func (n *hostedNode) restoreBackup() error {
	snapshot := n.server.node.Snapshot()
	if err := snapshot.Error(); err != nil {
		return err
	}
	meta, reader, err := snapshot.Open()
	if err != nil {
		return err
	}
	backup := must(io.ReadAll(reader))

	config, network, members := n.spareConfig()
	store, snapshots := spareStores(newDisk())
	restored := newMachine()
	spare, err := raft.NewRaft(config, slowRestore{restored}, n.server.options.logStore(store), store, snapshots, network)
	if err != nil {
		return err
	}
	defer spare.Shutdown()
	if err := spare.BootstrapCluster(members).Error(); err != nil {
		return err
	}
	<-spare.LeaderCh()
	ended := make(chan error, 1)
	go func() { ended <- spare.Restore(meta, bytes.NewReader(backup), networkTimeout) }()
	select {
	case err = <-ended:
	case <-n.stopping:
		return spare.Shutdown().Error()
	}
	n.life.Always(err != nil || bytes.Equal(restored.encode(), backup), "a restored cluster has the state of its backup")
	return err
}

// recoverCopy makes a cluster of one out of a copy of this node's disk.
func (n *hostedNode) recoverCopy() error {
	own := n.disk
	copied := &disk{maps.Clone(own.values), maps.Clone(own.numbers), slices.Clone(own.log), slices.Clone(own.snapshots)}
	store, snapshots := spareStores(copied)
	// Two snapshots of one index differ in their names only by the millisecond.
	time.Sleep(time.Millisecond)
	config, network, members := n.spareConfig()
	if err := raft.RecoverCluster(config, newMachine(), store, store, snapshots, network, members); err != nil {
		return err
	}
	recovered, err := raft.GetConfiguration(config, newMachine(), store, store, snapshots, network)
	n.life.Always(err != nil || slices.Equal(recovered.Servers, members.Servers), "a recovered cluster has the members that it was given")
	return err
}
