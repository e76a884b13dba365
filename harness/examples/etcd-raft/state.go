package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
)

// command appends its value to a list, or reads the list if it has none. The value is JSON on one line.
type command struct {
	id         uint64
	key, value string
}

func (c command) encode() []byte {
	return append(binary.BigEndian.AppendUint64(nil, c.id), c.value+"\n"+c.key...)
}

func decodeCommand(encoded []byte) command {
	value, key, _ := bytes.Cut(encoded[8:], []byte("\n"))
	return command{id: binary.BigEndian.Uint64(encoded), key: string(key), value: string(value)}
}

type state struct {
	// Each list has its values with commas between them.
	Lists    map[string]string
	Checksum uint32
	// These ids were removed, and must never be members again.
	Retired []uint64
}

func newState() *state {
	return &state{Lists: map[string]string{}}
}

// apply returns the command's id, and the list if the command reads.
func (s *state) apply(encoded []byte) (id uint64, list string) {
	call := decodeCommand(encoded)
	s.Checksum = crc32.Update(s.Checksum, crc32.IEEETable, encoded)
	switch {
	case call.value == "":
		return call.id, s.read(call.key)
	case s.Lists[call.key] == "":
		s.Lists[call.key] = call.value
	default:
		s.Lists[call.key] += "," + call.value
	}
	return call.id, ""
}

// read returns the list as JSON.
func (s *state) read(key string) string {
	return "[" + s.Lists[key] + "]"
}

func (s *state) encode() []byte {
	return must(json.Marshal(s))
}
