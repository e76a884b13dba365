package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// disk is what a node of the host keeps across crashes. It needs no lock, since it changes only while all goroutines wait.
type disk struct {
	values    map[string][]byte
	numbers   map[string]uint64
	log       []raft.Log       // These are sorted by index, and may have gaps.
	snapshots []storedSnapshot // The newest comes first.
}

func newDisk() *disk {
	return &disk{values: map[string][]byte{}, numbers: map[string]uint64{}}
}

// find returns the place in the log at which this index is, or would be.
func (d *disk) find(index uint64) (place int, found bool) {
	return slices.BinarySearchFunc(d.log, index, func(entry raft.Log, index uint64) int { return cmp.Compare(entry.Index, index) })
}

// drive is the way of a process to a disk.
type drive struct {
	disk *disk
	// fails tells whether the next call is to fail.
	fails func() bool
	// sync returns once it has made the change.
	sync func(change func())
}

// hostedStore stands in for Bolt. Like that, it has one atomic write at a time, and refuses writes once it is closed.
type hostedStore struct {
	drive
	stall   func()
	writing chan struct{} // This is a lock. A sync.Mutex must not be held across a write.
	closed  bool
}

var (
	errNotFound = errors.New("not found") // The library knows a missing key by this text.
	errClosed   = errors.New("database not open")
	errDisk     = errors.New("input/output error")
)

func newHostedStore(drive drive, stall func()) *hostedStore {
	return &hostedStore{drive: drive, stall: stall, writing: make(chan struct{}, 1)}
}

// write can fail, which the library survives.
func (s *hostedStore) write(change func()) error {
	if s.fails() {
		return errDisk
	}
	return s.writeWithoutFail(change)
}

func (s *hostedStore) writeWithoutFail(change func()) error {
	s.stall()
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	if s.closed {
		return errClosed
	}
	s.sync(change)
	return nil
}

func (s *hostedStore) Close() error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	s.closed = true
	return nil
}

func (s *hostedStore) Set(key, value []byte) error {
	return s.write(func() { s.disk.values[string(key)] = value })
}

func (s *hostedStore) SetUint64(key []byte, number uint64) error {
	change := func() { s.disk.numbers[string(key)] = number }
	// The library panics by design if it can't store its term.
	if string(key) == "CurrentTerm" {
		return s.writeWithoutFail(change)
	}
	return s.write(change)
}

func (s *hostedStore) Get(key []byte) ([]byte, error) {
	return lookUp(s.disk.values, key)
}

func (s *hostedStore) GetUint64(key []byte) (uint64, error) {
	return lookUp(s.disk.numbers, key)
}

func lookUp[Value any](values map[string]Value, key []byte) (Value, error) {
	value, found := values[string(key)]
	if !found {
		return value, errNotFound
	}
	return value, nil
}

func (s *hostedStore) FirstIndex() (uint64, error) {
	if s.fails() {
		return 0, errDisk
	}
	if len(s.disk.log) == 0 {
		return 0, nil
	}
	return s.disk.log[0].Index, nil
}

func (s *hostedStore) LastIndex() (uint64, error) {
	if s.fails() {
		return 0, errDisk
	}
	if len(s.disk.log) == 0 {
		return 0, nil
	}
	return s.disk.log[len(s.disk.log)-1].Index, nil
}

// GetLog never fails, since the library may then panic by design.
func (s *hostedStore) GetLog(index uint64, entry *raft.Log) error {
	place, found := s.disk.find(index)
	if !found {
		return raft.ErrLogNotFound
	}
	*entry = s.disk.log[place]
	return nil
}

func (s *hostedStore) StoreLog(entry *raft.Log) error {
	return s.StoreLogs([]*raft.Log{entry})
}

func (s *hostedStore) StoreLogs(entries []*raft.Log) error {
	return s.write(func() {
		for _, entry := range entries {
			if place, found := s.disk.find(entry.Index); found {
				s.disk.log[place] = *entry
			} else {
				s.disk.log = slices.Insert(s.disk.log, place, *entry)
			}
		}
	})
}

func (s *hostedStore) DeleteRange(first, last uint64) error {
	return s.write(func() {
		s.disk.log = slices.DeleteFunc(s.disk.log, func(entry raft.Log) bool { return first <= entry.Index && entry.Index <= last })
	})
}

// hostedSnapshots stands in for the library's FileSnapshotStore, and orders its snapshots like that.
type hostedSnapshots struct{ drive }

type storedSnapshot struct {
	meta raft.SnapshotMeta
	data []byte
}

func newestFirst(a, b storedSnapshot) int {
	return cmp.Or(cmp.Compare(b.meta.Term, a.meta.Term), cmp.Compare(b.meta.Index, a.meta.Index), cmp.Compare(b.meta.ID, a.meta.ID))
}

func (s hostedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if s.fails() {
		return nil, errDisk
	}
	id := fmt.Sprintf("%d-%d-%d", term, index, time.Now().UnixMilli())
	meta := raft.SnapshotMeta{Version: version, ID: id, Index: index, Term: term, Configuration: members, ConfigurationIndex: membersIndex}
	return &hostedSink{store: s, meta: meta}, nil
}

func (s hostedSnapshots) List() (all []*raft.SnapshotMeta, err error) {
	if s.fails() {
		return nil, errDisk
	}
	for _, snapshot := range s.disk.snapshots {
		all = append(all, &snapshot.meta)
	}
	return all, nil
}

func (s hostedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if s.fails() {
		return nil, nil, errDisk
	}
	for _, snapshot := range s.disk.snapshots {
		if snapshot.meta.ID == id {
			return &snapshot.meta, io.NopCloser(bytes.NewReader(snapshot.data)), nil
		}
	}
	return nil, nil, errors.New("there is no such snapshot")
}

type hostedSink struct {
	data  bytes.Buffer
	store hostedSnapshots
	meta  raft.SnapshotMeta
	ended bool
}

func (s *hostedSink) ID() string {
	return s.meta.ID
}

func (s *hostedSink) Write(data []byte) (int, error) {
	if s.store.fails() {
		return 0, errDisk
	}
	return s.data.Write(data)
}

func (s *hostedSink) Cancel() error {
	s.ended = true
	return nil
}

func (s *hostedSink) Close() error {
	if s.ended {
		return nil
	}
	s.ended, s.meta.Size = true, int64(s.data.Len())
	if s.store.fails() {
		return errDisk
	}
	s.store.sync(func() {
		all := append(s.store.disk.snapshots, storedSnapshot{s.meta, s.data.Bytes()})
		slices.SortFunc(all, newestFirst)
		s.store.disk.snapshots = all[:min(len(all), keptSnapshots)]
	})
	return nil
}
