// YOUR ENGINE GOES HERE. Keep Open and the exported methods, and make them call your engine. Many goroutines call them at once.
//
// This engine has its entries in memory, and its changes in a log. A line of the log is a checksum and the words of some
// changes, which a crash leaves whole or not at all. Writers take turns, and readers never wait for the disk.

package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"log"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
)

type Options struct {
	Synced       bool   // whether a write is durable when it returns
	Checksum     string // "crc32" or "crc32c"
	CompactAfter int    // the number of writes between compactions
}

type Entry struct{ Key, Value string }

// A Write with an empty value deletes its key.
type Write struct{ Space, Key, Value string }

// A View has the reads, which the store and its snapshots have in common.
type View struct {
	lock   sync.RWMutex
	spaces map[string]map[string]string
}

func newView() *View { return &View{spaces: map[string]map[string]string{}} }

var errNoSpace = errors.New("no such space")

func (v *View) Get(space, key string) (value string, isThere bool, err error) {
	v.lock.RLock()
	defer v.lock.RUnlock()
	if v.spaces[space] == nil {
		return "", false, errNoSpace
	}
	value, isThere = v.spaces[space][key]
	return value, isThere, nil
}

func (v *View) Scan(space string) (entries []Entry, err error) {
	v.lock.RLock()
	defer v.lock.RUnlock()
	if v.spaces[space] == nil {
		return nil, errNoSpace
	}
	for key, value := range v.spaces[space] {
		entries = append(entries, Entry{key, value})
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return entries, nil
}

func (v *View) Range(space, from, to string, reverse bool) ([]Entry, error) {
	entries, err := v.Scan(space)
	entries = slices.DeleteFunc(entries, func(e Entry) bool { return e.Key < from || e.Key >= to })
	if reverse {
		slices.Reverse(entries)
	}
	return entries, err
}

func (v *View) Spaces() (names []string, err error) {
	v.lock.RLock()
	defer v.lock.RUnlock()
	for name := range v.spaces {
		names = append(names, name)
	}
	return names, nil
}

// Release lets a snapshot go, which here is left to the garbage collector.
func (v *View) Release() error { return nil }

// Each change is four words: what to do, a space, a key and a value.
func (v *View) apply(words []string) {
	v.lock.Lock()
	defer v.lock.Unlock()
	for ; len(words) >= 4; words = words[4:] {
		switch action, space, key, value := words[0], words[1], words[2], words[3]; {
		case action == "create" && v.spaces[space] == nil:
			v.spaces[space] = map[string]string{}
		case action == "drop":
			delete(v.spaces, space)
		case action == "write" && value == "":
			delete(v.spaces[space], key)
		case action == "write":
			v.spaces[space][key] = value
		}
	}
}

type Store struct {
	*View
	folder  string
	options Options
	writer  sync.Mutex // only its holder uses the log, or changes the view
	log     *os.File
	writes  int // since the last compaction
}

// Open opens the store, or recovers it after a crash. Keep all files in this folder: faults strike only there.
func Open(folder string, options Options) (s *Store, err error) {
	s = &Store{folder: folder, options: options}
	if s.View, err = s.replay(); err != nil {
		return nil, err
	}
	// Nobody may read what a power cut can still undo. Syncing the old log would not do: its end may be torn, and what a
	// failed sync has left in the cache is never written. So a new log replaces it.
	if err = s.syncFolder(); err != nil {
		return nil, err
	}
	return s, s.rewrite()
}

// Write makes all of these writes or none.
func (s *Store) Write(batch ...Write) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	var words []string
	for _, w := range batch {
		if s.spaces[w.Space] == nil {
			return errNoSpace
		}
		words = append(words, "write", w.Space, w.Key, w.Value)
	}
	return s.commit(words...)
}

// Load gets sorted and distinct keys of one space.
func (s *Store) Load(batch ...Write) error { return s.Write(batch...) }

func (s *Store) DeleteRange(space, from, to string) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	entries, err := s.Range(space, from, to, false)
	if err != nil {
		return err
	}
	var words []string
	for _, e := range entries {
		words = append(words, "write", space, e.Key, "")
	}
	return s.commit(words...)
}

func (s *Store) Clear(space string) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	if s.spaces[space] == nil {
		return errNoSpace
	}
	return s.commit("drop", space, "", "", "create", space, "", "")
}

func (s *Store) CreateSpace(space string) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	return s.commit("create", space, "", "")
}

func (s *Store) DropSpace(space string) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	return s.commit("drop", space, "", "")
}

func (s *Store) Snapshot() (*View, error) {
	s.lock.RLock()
	defer s.lock.RUnlock()
	snapshot := newView()
	for space, entries := range s.spaces {
		snapshot.spaces[space] = maps.Clone(entries)
	}
	return snapshot, nil
}

func (s *Store) Sync() error {
	s.writer.Lock()
	defer s.writer.Unlock()
	must(s.log.Sync())
	return nil
}

func (s *Store) Compact() error {
	s.writer.Lock()
	defer s.writer.Unlock()
	must(s.rewrite())
	return nil
}

func (s *Store) Verify() error {
	s.writer.Lock()
	defer s.writer.Unlock()
	logged, err := s.replay()
	if err == nil && !reflect.DeepEqual(logged.spaces, s.spaces) {
		return errors.New("the log differs from the memory")
	}
	return err
}

func (s *Store) Close() error { return errors.Join(s.log.Sync(), s.log.Close()) }

func (s *Store) commit(words ...string) error {
	if strings.ContainsAny(strings.Join(words, ""), "\t\n") {
		return errors.New("the log can't hold a tab or a line break")
	}
	must(s.appendLine(s.log, words))
	if s.options.Synced {
		must(s.log.Sync())
	}
	s.apply(words)
	if s.writes++; s.writes >= s.options.CompactAfter {
		must(s.rewrite())
	}
	return nil
}

// Replaces the log by one that has each entry once.
func (s *Store) rewrite() error {
	var words []string
	for space, entries := range s.spaces {
		words = append(words, "create", space, "", "")
		for key, value := range entries {
			words = append(words, "write", space, key, value)
		}
	}
	path := s.folder + "/log.new"
	os.Remove(path) // a crash may have left one; if it stays, the next call fails
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	// The content must be durable before the name, and the name before any later write.
	if err = errors.Join(s.appendLine(file, words), file.Sync()); err == nil {
		err = errors.Join(os.Rename(path, s.folder+"/log"), s.syncFolder())
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	s.log.Close()
	s.log, s.writes = file, 0
	return nil
}

// A line has a break at each end, so that no damaged byte can join two lines.
func (s *Store) appendLine(file *os.File, words []string) error {
	_, err := file.WriteString("\n" + s.line(words) + "\n")
	return err
}

func (s *Store) line(words []string) string {
	polynomial := uint32(crc32.IEEE)
	if s.options.Checksum == "crc32c" {
		polynomial = crc32.Castagnoli
	}
	text := strings.Join(words, "\t")
	return fmt.Sprintf("%08x\t%s", crc32.Checksum([]byte(text), crc32.MakeTable(polynomial)), text)
}

// The log ends at its first bad line, as no write may outlive an earlier one. But a crash tears only what was not synced.
func (s *Store) replay() (*View, error) {
	text, err := os.ReadFile(s.folder + "/log")
	if errors.Is(err, os.ErrNotExist) {
		return newView(), nil
	} else if err != nil {
		return nil, err
	}
	view, hasBegun, hasEnded := newView(), false, false
	for _, line := range strings.Split(string(text), "\n") {
		switch words := strings.Split(line, "\t")[1:]; {
		case line == "":
		case line != s.line(words):
			hasEnded = true
		case !hasEnded:
			view.apply(words)
			hasBegun = true
		case s.options.Synced:
			return nil, errors.New("the log is damaged before its last line")
		}
	}
	if !hasBegun {
		return nil, errors.New("the log is damaged in its first line")
	}
	return view, nil
}

func (s *Store) syncFolder() error {
	folder, err := os.Open(s.folder)
	if err != nil {
		return err
	}
	defer folder.Close()
	return folder.Sync()
}

// After a failed write or sync, only a recovery can tell what the files hold. So the process ends.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
