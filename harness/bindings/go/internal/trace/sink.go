package trace

import (
	"io"
	"sync"
	"sync/atomic"
)

// Sink stands in for the trace's file in a host, where all nodes share one process. A node has one Sink for a whole run.
type Sink struct {
	// Name is Partita's name for the node.
	Name string

	lines io.Writer
	mutex sync.Mutex
	kept  []byte
}

// starting is the Sink of the node that a host is starting. This is how a wrapper finds it without an argument.
var starting atomic.Pointer[Sink]

// During calls start. Each File that is opened meanwhile belongs to this Sink, and writes to lines for good.
func (s *Sink) During(lines io.Writer, start func()) {
	s.lines = lines
	starting.Store(s)
	defer starting.Store(nil)
	start()
}

func (s *Sink) keep(line string) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.kept = append(s.kept, line...)
}

func (s *Sink) keptLines() []byte {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.kept
}
