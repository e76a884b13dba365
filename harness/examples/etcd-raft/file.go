package main

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"log"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"
)

// file is the disk of a real server. Any error ends the process, since nobody knows what the disk has after it.
type file struct {
	path   string
	handle *os.File
}

// A record's header has its length and its checksum.
const headerSize = 8

// load stops at the first damaged record, since a crash damages only what was not synced.
func (f *file) load() (records []*record) {
	content, err := os.ReadFile(f.path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	check(err)
	for len(content) >= headerSize {
		size, checksum, rest := int(binary.BigEndian.Uint32(content)), binary.BigEndian.Uint32(content[4:]), content[headerSize:]
		if size == 0 || size > len(rest) || crc32.ChecksumIEEE(rest[:size]) != checksum {
			break
		}
		saved := new(record)
		check(proto.Unmarshal(rest[:size], saved))
		records, content = append(records, saved), rest[size:]
	}
	if len(records) == 0 {
		log.Fatalf("the first record of %s is corrupt", f.path)
	}
	return records
}

func (f *file) append(saved *record) {
	body := must(proto.Marshal(saved))
	header := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
	header = binary.BigEndian.AppendUint32(header, crc32.ChecksumIEEE(body))
	must(f.handle.Write(append(header, body...)))
}

func (f *file) sync() {
	check(f.handle.Sync())
}

func (f *file) replace(saved *record) {
	if f.handle != nil {
		check(f.handle.Close())
	}
	draft := f.path + ".new"
	check(os.RemoveAll(draft))
	f.handle = must(os.Create(draft))
	f.append(saved)
	f.sync()
	check(os.Rename(draft, f.path))
	directory := must(os.Open(filepath.Dir(f.path)))
	check(directory.Sync())
	check(directory.Close())
}
