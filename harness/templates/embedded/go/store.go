// YOUR ENGINE GOES HERE. Keep Open and the exported methods, and make them call your engine. The server calls one at a time.
//
// This engine has its entries in memory, and its changes in a log. A line of the log is a checksum and the words of some
// changes, which a crash leaves whole or not at all.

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
)

type Options struct {
	Synced       bool   // whether a write is durable when it returns
	Checksum     string // "crc32" or "crc32c"
	CompactAfter int    // the number of writes between compactions
}

type Entry struct{ Key, Value string }

// A Write with an empty value deletes its key.
type Write struct{ Space, Key, Value string }

// A View has the reads, which the store and its snapshots have in common. It maps spaces to keys to values.
type View map[string]map[string]string

var errNoSpace = errors.New("no such space")

func (v View) Get(space, key string) (value string, isThere bool, err error) {
	if v[space] == nil {
		return "", false, errNoSpace
	}
	value, isThere = v[space][key]
	return value, isThere, nil
}

func (v View) Scan(space string) (entries []Entry, err error) {
	if v[space] == nil {
		return nil, errNoSpace
	}
	for key, value := range v[space] {
		entries = append(entries, Entry{key, value})
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return entries, nil
}

func (v View) Range(space, from, to string, reverse bool) ([]Entry, error) {
	entries, err := v.Scan(space)
	entries = slices.DeleteFunc(entries, func(e Entry) bool { return e.Key < from || e.Key >= to })
	if reverse {
		slices.Reverse(entries)
	}
	return entries, err
}

func (v View) Spaces() (names []string, err error) {
	for name := range v {
		names = append(names, name)
	}
	return names, nil
}

// Release lets a snapshot go, which here is left to the garbage collector.
func (v View) Release() error { return nil }

// Each change is four words: what to do, a space, a key and a value.
func (v View) apply(words []string) {
	for ; len(words) >= 4; words = words[4:] {
		switch action, space, key, value := words[0], words[1], words[2], words[3]; {
		case action == "create" && v[space] == nil:
			v[space] = map[string]string{}
		case action == "drop":
			delete(v, space)
		case action == "write" && value == "":
			delete(v[space], key)
		case action == "write":
			v[space][key] = value
		}
	}
}

type Store struct {
	View
	folder  string
	options Options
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
	s.syncFolder()
	return s, s.Compact()
}

// Write makes all of these writes or none.
func (s *Store) Write(batch ...Write) error {
	var words []string
	for _, w := range batch {
		if s.View[w.Space] == nil {
			return errNoSpace
		}
		words = append(words, "write", w.Space, w.Key, w.Value)
	}
	return s.commit(words...)
}

// Load gets sorted and distinct keys of one space.
func (s *Store) Load(batch ...Write) error { return s.Write(batch...) }

func (s *Store) DeleteRange(space, from, to string) error {
	entries, err := s.Range(space, from, to, false)
	if err != nil {
		return err
	}
	var batch []Write
	for _, e := range entries {
		batch = append(batch, Write{space, e.Key, ""})
	}
	return s.Write(batch...)
}

func (s *Store) Clear(space string) error {
	if s.View[space] == nil {
		return errNoSpace
	}
	return s.commit("drop", space, "", "", "create", space, "", "")
}

func (s *Store) CreateSpace(space string) error { return s.commit("create", space, "", "") }

func (s *Store) DropSpace(space string) error { return s.commit("drop", space, "", "") }

func (s *Store) Snapshot() (View, error) {
	snapshot := View{}
	for space, entries := range s.View {
		snapshot[space] = maps.Clone(entries)
	}
	return snapshot, nil
}

func (s *Store) Sync() error {
	must(s.log.Sync())
	return nil
}

// Compact replaces the log by one that has each entry once.
func (s *Store) Compact() error {
	var words []string
	for space, entries := range s.View {
		words = append(words, "create", space, "", "")
		for key, value := range entries {
			words = append(words, "write", space, key, value)
		}
	}
	path := s.folder + "/log.new"
	os.Remove(path) // a crash may have left one; if it stays, the next call fails
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	must(err)
	_, err = file.WriteString(s.line(words))
	must(err)
	must(file.Sync()) // the content must be durable before the name, and the name before any later write
	must(os.Rename(path, s.folder+"/log"))
	s.syncFolder()
	s.log.Close()
	s.log, s.writes = file, 0
	return nil
}

func (s *Store) Verify() error {
	logged, err := s.replay()
	if err == nil && !reflect.DeepEqual(logged, s.View) {
		return errors.New("the log differs from the memory")
	}
	return err
}

func (s *Store) Close() error { return errors.Join(s.Sync(), s.log.Close()) }

func (s *Store) commit(words ...string) error {
	if strings.ContainsAny(strings.Join(words, ""), "\t\n") {
		return errors.New("the log can't hold a tab or a line break")
	}
	_, err := s.log.WriteString(s.line(words))
	must(err)
	if s.options.Synced {
		must(s.log.Sync())
	}
	s.apply(words)
	if s.writes++; s.writes >= s.options.CompactAfter {
		return s.Compact()
	}
	return nil
}

func (s *Store) line(words []string) string {
	polynomial := uint32(crc32.IEEE)
	if s.options.Checksum == "crc32c" {
		polynomial = crc32.Castagnoli
	}
	text := strings.Join(words, "\t")
	return fmt.Sprintf("%08x\t%s\n", crc32.Checksum([]byte(text), crc32.MakeTable(polynomial)), text)
}

// The log ends at its first damaged line. Later lines may have survived, but no write may outlive an earlier one.
func (s *Store) replay() (View, error) {
	text, err := os.ReadFile(s.folder + "/log")
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	view := View{}
	for _, line := range strings.SplitAfter(string(text), "\n") {
		words := strings.Split(strings.TrimSuffix(line, "\n"), "\t")[1:]
		if line != s.line(words) {
			break
		}
		view.apply(words)
	}
	return view, nil
}

func (s *Store) syncFolder() {
	folder, err := os.Open(s.folder)
	must(err)
	must(folder.Sync())
	folder.Close()
}

// After a failed write or sync, only a recovery can tell what the files hold. So the process ends.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
