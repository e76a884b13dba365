// Package trace writes the format of docs/reference/traces.md for the wrappers of Raft libraries.
package trace

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"sync/atomic"
)

// File is one node's handle on the trace. Several goroutines may use it at once.
type File struct {
	lines  io.Writer
	name   string // This is Partita's name for the node.
	sink   *Sink  // This is nil in a real process.
	prefix string
	reads  atomic.Uint64
}

// Open opens the trace for the node that its peers know by this text or number. It returns nil if no trace is wanted.
// The group is empty unless the process has several.
func Open(group string, node any) *File {
	f := &File{sink: starting.Load()}
	if f.sink != nil {
		f.lines, f.name = f.sink.lines, f.sink.Name
	} else if path := os.Getenv("PARTITA_TRACE"); path != "" {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
		Check(err)
		f.lines, f.name = file, os.Getenv("PARTITA_NODE")
	} else {
		return nil
	}
	prefix := `{"n":` + string(encode(node))
	if group != "" {
		prefix += `,"group":` + string(encode(group))
	}
	f.prefix = prefix + `,"e":"`
	return f
}

// Check ends the process on an error, since a missing line could convict a correct node. A panic would not do, as it can be recovered.
func Check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "partita: this node exits because it cannot write its trace:", err)
		os.Exit(1)
	}
}

// Line begins an event of this kind.
func (f *File) Line(kind string) *Line {
	line := spareLines.Get().(*Line)
	line.file, line.text = f, line.text[:0]
	return line.raw(f.prefix).raw(kind).raw(`"`)
}

// Start begins the first event of a process.
func (f *File) Start() *Line {
	line := f.Line("start").Number("version", 1)
	if f.name != "" {
		line.Value("node", f.name)
	}
	return line
}

// Read reports that a linearizable read begins, and returns its id.
func (f *File) Read() uint64 {
	id := f.reads.Add(1)
	f.Line("read").Number("id", id).Write()
	return id
}

// Serve begins the event that answers such a read.
func (f *File) Serve(id, appliedIndex, term uint64) *Line {
	return f.Line("serve").Number("id", id).Number("index", appliedIndex).Number("term", term)
}

// Earlier returns the events of this kind that the node has written so far, also in earlier processes.
// In a host, it finds only those that were written with WriteAndKeep.
func Earlier[Event any](f *File, kind string) (events []Event) {
	written := f.reopen()
	defer written.Close()
	prefix := []byte(f.prefix + kind + `"`)
	lines := bufio.NewScanner(written)
	lines.Buffer(nil, math.MaxInt)
	for lines.Scan() {
		if !bytes.HasPrefix(lines.Bytes(), prefix) {
			continue
		}
		// A line that a kill has cut short announced something that never happened.
		var event Event
		if json.Unmarshal(lines.Bytes(), &event) == nil {
			events = append(events, event)
		}
	}
	Check(lines.Err())
	return events
}

func (f *File) reopen() io.ReadCloser {
	if f.sink != nil {
		return io.NopCloser(bytes.NewReader(f.sink.keptLines()))
	}
	file, err := os.Open(f.lines.(*os.File).Name())
	Check(err)
	return file
}
