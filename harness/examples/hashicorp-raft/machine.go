package main

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// A command is one of these bytes, then the eight bytes of the value if it appends, and then the key.
const (
	appends = 'a'
	reads   = 'r'
)

func appendCommand(key string, value int64) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{appends}, uint64(value)), key...)
}

func readCommand(key string) []byte {
	return append([]byte{reads}, key...)
}

type state struct {
	Lists    map[string][]int64
	Applied  uint64
	Checksum uint32
}

type machine struct {
	mutex sync.Mutex
	state state
}

func newMachine() *machine {
	return &machine{state: state{Lists: map[string][]int64{}}}
}

func (m *machine) Apply(entry *raft.Log) any {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.state.Applied = entry.Index
	m.state.Checksum = crc32.Update(m.state.Checksum, crc32.IEEETable, entry.Data)
	if entry.Data[0] == reads {
		return append([]int64{}, m.state.Lists[string(entry.Data[1:])]...)
	}
	value, key := int64(binary.BigEndian.Uint64(entry.Data[1:9])), string(entry.Data[9:])
	m.state.Lists[key] = append(m.state.Lists[key], value)
	return nil
}

func (m *machine) read(key string) (list []int64, applied uint64) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	return append([]int64{}, m.state.Lists[key]...), m.state.Applied
}

// storingMembers only needs to have its method. Without it, the library takes no snapshot between a change of members and the next command.
type storingMembers struct{ *machine }

func (storingMembers) StoreConfiguration(uint64, raft.Configuration) {}

// batching gets the changes of members among the commands.
type batching struct{ storingMembers }

func (b batching) ApplyBatch(entries []*raft.Log) []any {
	results := make([]any, len(entries))
	for place, entry := range entries {
		if entry.Type == raft.LogCommand {
			results[place] = b.Apply(entry)
		}
	}
	return results
}

func (m *machine) progress() (applied uint64, checksum uint32) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	return m.state.Applied, m.state.Checksum
}

func (m *machine) encode() encodedState {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	return must(json.Marshal(m.state))
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	return m.encode(), nil
}

func (m *machine) Restore(reader io.ReadCloser) error {
	var restored state
	if err := json.NewDecoder(reader).Decode(&restored); err != nil {
		return err
	}
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.state = restored
	return nil
}

type encodedState []byte

func (s encodedState) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return err // The library cancels the sink.
	}
	return sink.Close()
}

func (encodedState) Release() {}
