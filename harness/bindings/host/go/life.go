package host

import (
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"time"
)

// Tick is the unit of Settings.Election and Settings.Heartbeat.
const Tick = 10 * time.Millisecond

// Life is a node's view of the run, from one start until it crashes or exits. After that, it has no effect.
// Any goroutine may use it.
type Life struct {
	Settings
	// Number is the node's number, from 1 to 9.
	Number int
	// AfterKill tells a host that lists "kill" that the page cache has survived the node's last end. Otherwise only durable writes have.
	AfterKill bool

	run      *run
	node     Node
	status   *Status // This is the one that was written last.
	latest   atomic.Pointer[Status]
	isAsked  atomic.Bool
	started  atomic.Bool
	silenced atomic.Bool
	crashed  chan struct{}
	armed    atomic.Pointer[[]string]
	// This counts how often goroutines have come to each place at which they could stall.
	visits map[uint64]uint64
	// This counts the requests that are being served.
	serving atomic.Int32
}

// Disk returns what the node keeps across crashes, which empty makes at its first start. Change it only through a write.
func Disk[Content any](life *Life, empty func() *Content) *Content {
	slot := &life.run.slots[life.Number]
	if slot.disk == nil {
		slot.disk = empty()
	}
	return slot.disk.(*Content)
}

// Write begins a write, and returns when it is durable. The host calls change at that moment, while all goroutines wait.
// If the node crashes first, the host may still call change, and the goroutine ends as with runtime.Goexit.
func (l *Life) Write(change func()) {
	if !l.started.Load() {
		change()
		return
	}
	stored := make(chan struct{})
	l.beginWrite(write{l, change, func() { close(stored) }})
	select {
	case <-stored:
	case <-l.crashed:
		runtime.Goexit()
	}
}

// BeginWrite is a Write that returns at once. When the write is durable, stored runs in a goroutine of its own.
// Pending writes become durable in any order.
func (l *Life) BeginWrite(change, stored func()) {
	l.beginWrite(write{l, change, func() { l.spawn(stored) }})
}

func (l *Life) beginWrite(w write) {
	if !l.silenced.Load() {
		l.run.output.begin("store").number(l.Number).number(l.run.writes.add(w)).end()
	}
}

// Hold keeps this goroutine waiting for as long as a write takes, so that others can overtake it.
func (l *Life) Hold() {
	l.Write(func() {})
}

// Send sends a message, whose name in a report is the first word of the text. Each time that it arrives, which may be never or twice,
// deliver runs in a goroutine of its own. So deliver needs a copy of all that the sender or a receiver may change.
func (l *Life) Send(to int, text string, deliver func(receiver Node)) {
	if !l.silenced.Load() {
		id := l.run.messages.add(message{to, deliver})
		l.run.output.begin("send").number(l.Number).number(to).number(id).text(text).end()
	}
}

// Exit says that the node has ended as designed, as after its removal.
func (l *Life) Exit() {
	if !l.silenced.Swap(true) {
		l.run.output.begin("exit").number(l.Number).end()
	}
}

// Always reports the assertion with this name as a finding unless it holds. The run goes on.
func (l *Life) Always(holds bool, name string) {
	if !holds && !l.silenced.Load() {
		l.run.output.begin("assertion").number(l.Number).text(name).end()
	}
}

// Crashed is closed when the node crashes, which also follows each exit and the end of the run.
func (l *Life) Crashed() <-chan struct{} {
	return l.crashed
}

// Log adds to the node's log, if this run has logs.
func (l *Life) Log(text string) {
	if l.Logs && !l.silenced.Load() {
		for line := range strings.Lines(text) {
			l.run.output.begin("log").number(l.Number).text(strings.TrimRight(line, "\n")).end()
		}
	}
}

// LogWriter is Log for a logger. Each call of its Write must bring whole lines.
func (l *Life) LogWriter() io.Writer {
	return writer(func(lines []byte) { l.Log(string(lines)) })
}

// TraceWriter takes the events of the trace, for a library without a wrapper. Each call of its Write must bring whole lines.
func (l *Life) TraceWriter() io.Writer {
	return writer(func(lines []byte) {
		if !l.silenced.Load() {
			l.run.output.lines(lines)
		}
	})
}

type writer func([]byte)

func (w writer) Write(lines []byte) (int, error) {
	w(lines)
	return len(lines), nil
}

// spawn gives an input to the node, unless that has exited.
func (l *Life) spawn(work func()) {
	if !l.silenced.Load() {
		go l.blameForPanic(work)
	}
}

// blameForPanic names the node if work panics. It does not recover, since that would spoil the stack trace.
func (l *Life) blameForPanic(work func()) {
	setStall(l.mayStall)
	returned := false
	defer func() {
		if !returned && !l.silenced.Load() {
			l.run.output.begin("panic").number(l.Number).end()
			l.run.output.flush()
		}
	}()
	work()
	returned = true
}

func (l *Life) serve(id int, request Request) {
	l.serving.Add(1)
	answer := l.node.Serve(request)
	l.serving.Add(-1)
	if !l.silenced.Load() {
		l.run.output.begin("answer").number(id).text(answer.outcome).text(answer.text).end()
	}
}

// awaitAnswers gives the requests that a stop has ended some time to return, as a process would before it exits.
func (l *Life) awaitAnswers() {
	for ticks := 0; l.serving.Load() > 0 && ticks < 2*stallElectionsMax*l.Election; ticks++ {
		time.Sleep(l.run.scaled(Tick))
	}
}

// askStatus asks in a goroutine, since Status may wait for a lock that a stall keeps taken. The clock would run on while the host waits.
func (l *Life) askStatus() {
	if !l.silenced.Load() && !l.isAsked.Swap(true) {
		go func() {
			l.latest.Store(new(l.node.Status()))
			l.isAsked.Store(false)
		}()
	}
}

func (l *Life) reportStatus() {
	if l.silenced.Load() || l.latest.Load() == nil {
		return
	}
	if status := *l.latest.Load(); l.status == nil || status != *l.status {
		l.status = new(status)
		l.run.output.begin("status").number(l.Number).text(status.Role.String()).unsigned(status.Term).unsigned(status.Position).
			text(status.Voters.String()).text(status.Learners.String()).end()
	}
}
