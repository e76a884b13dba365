package rafttrace

import (
	"io"
	"reflect"
	"sync"

	"github.com/hashicorp/raft"

	"partita/internal/trace"
)

type snapshotStore struct {
	raft.SnapshotStore
	file *trace.File

	mutex sync.Mutex
	// FSM.Restore gets a reader but no index. Readers are remembered, newest first, and not wrapped, as it may assert their type.
	opened [8]openedSnapshot
}

type openedSnapshot struct {
	reader io.ReadCloser
	index  uint64
}

func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, reader, err := s.SnapshotStore.Open(id)
	if err == nil {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		copy(s.opened[1:], s.opened[:])
		s.opened[0] = openedSnapshot{reader, meta.Index}
	}
	return meta, reader, err
}

// indexOf finds the snapshot that is being restored. It is the one opened last, unless a deposed leader is still sending another.
func (s *snapshotStore) indexOf(reader io.ReadCloser) uint64 {
	if wrapper, ok := reader.(raft.ReadCloserWrapper); ok {
		reader = wrapper.WrappedReadCloser()
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, snapshot := range s.opened {
		if reflect.ValueOf(reader).Comparable() && snapshot.reader == reader {
			return snapshot.index
		}
	}
	return s.opened[0].index
}

func (s *snapshotStore) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, network raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, network)
	if err != nil {
		return nil, err
	}
	return &snapshotSink{sink, s.file.Line("stored").Pair("snapshot", index, term).Value("voters", voters(members))}, nil
}

type snapshotSink struct {
	raft.SnapshotSink
	// This is nil once the sink has ended, because a further Close succeeds even if nothing was stored.
	stored *trace.Line
}

func (s *snapshotSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil && s.stored != nil {
		s.stored.Write()
	}
	s.stored = nil
	return err
}

func (s *snapshotSink) Cancel() error {
	s.stored = nil
	return s.SnapshotSink.Cancel()
}
