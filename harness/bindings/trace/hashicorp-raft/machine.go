package rafttrace

import (
	"io"

	"github.com/hashicorp/raft"

	"partita/internal/trace"
)

// machine needs no lock, since the library makes one call to a state machine at a time.
type machine struct {
	raft.FSM
	file      *trace.File
	snapshots *snapshotStore
	applied   uint64
}

type batchingMachine struct{ *machine }

type configurationStorer interface {
	StoreConfiguration(index uint64, configuration raft.Configuration)
}

// withOptionalMethods offers just what the user's state machine does, since the library acts on the mere presence of these methods.
func (m *machine) withOptionalMethods() raft.FSM {
	_, batches := m.FSM.(raft.BatchingFSM)
	storer, stores := m.FSM.(raft.ConfigurationStore)
	switch {
	case batches && stores:
		return struct {
			batchingMachine
			configurationStorer
		}{batchingMachine{m}, storer}
	case batches:
		return batchingMachine{m}
	case stores:
		return struct {
			*machine
			configurationStorer
		}{m, storer}
	}
	return m
}

func (m *machine) Apply(entry *raft.Log) any {
	m.report(entry)
	return m.FSM.Apply(entry)
}

func (m batchingMachine) ApplyBatch(entries []*raft.Log) []any {
	for _, entry := range entries {
		m.report(entry)
	}
	return m.FSM.(raft.BatchingFSM).ApplyBatch(entries)
}

// report covers only commands, since they are all that every kind of state machine gets.
func (m *machine) report(entry *raft.Log) {
	if entry.Type == raft.LogCommand {
		m.file.Line("apply").Entry(describe(entry)).Number("after", m.applied).Write()
		m.applied = entry.Index
	}
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	snapshot, err := m.FSM.Snapshot()
	if err == nil {
		m.file.Line("capture").Number("index", m.applied).Write()
	}
	return snapshot, err
}

func (m *machine) Restore(reader io.ReadCloser) error {
	index := m.snapshots.indexOf(reader)
	err := m.FSM.Restore(reader)
	if err == nil {
		m.applied = index
	}
	return err
}
