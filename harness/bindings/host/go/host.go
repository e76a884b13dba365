// Package host makes a Go program a host for Partita's simulator, as docs/reference/hosts.md describes it. The library keeps its
// goroutines and timers, which run in a bubble of testing/synctest. You supply the network and the disk. This is a whole host, for a
// "cluster" in which each node keeps its own lists and tells node 1 of each append:
//
//	type disk struct{ lists map[string][]int64 }
//
//	type node struct {
//		life *host.Life
//		disk *disk
//	}
//
//	func main() {
//		host.Main(nil, func(life *host.Life) host.Node {
//			return &node{life, host.Disk(life, func() *disk { return &disk{map[string][]int64{}} })}
//		})
//	}
//
//	func (n *node) Serve(request host.Request) host.Answer {
//		if request.Command == "read" {
//			return host.List(n.disk.lists[request.Key])
//		}
//		n.life.Write(func() { n.disk.lists[request.Key] = append(n.disk.lists[request.Key], request.Value) })
//		n.life.Send(1, "Appended", func(receiver host.Node) { receiver.(*node).life.Log("a peer has appended") })
//		return host.OK()
//	}
//
//	func (n *node) Status() host.Status { return host.Status{Role: host.Follower} }
//	func (n *node) Release()            {}
//
// Tell Go where Partita's repository is, and build the host so that its seeds repeat:
//
//	go mod edit -replace partita=PATH/harness/bindings/go -replace partita/host=PATH/harness/bindings/host/go
//	go mod tidy
//	go run partita/host/build
//
// A wrapper of harness/bindings/trace that is set up while a node starts writes that node's trace. The seed of the run feeds math/rand
// and crypto/rand.
//
// The host goes on when all goroutines wait for a channel, a timer, a sync.Cond or a sync.WaitGroup. A wait for a sync.Mutex counts only
// after partita/host/build, so hold none across Life.Write. Use no file and no socket, and share no channel or timer between runs.
package host

import (
	"encoding/json"
	"os"
	"time"
)

// Node is your node between a start and a crash.
type Node interface {
	// Serve carries out a request, in a goroutine of its own.
	Serve(Request) Answer
	// Status is called after each batch of commands, while all goroutines wait. It must not wait itself.
	Status() Status
	// Release ends the node's goroutines after a crash, to free their memory. Nothing that they do has an effect any more.
	Release()
}

// Ticker is the Node of a host that lists the command "tick".
type Ticker interface {
	// Tick says that 10 ms have passed on the node's clock. It runs in a goroutine of its own.
	Tick()
}

// Stopper is the Node of a host that lists the command "stop".
type Stopper interface {
	// Stop shuts the node down cleanly, in a goroutine of its own. The node exits when Stop returns.
	Stop()
}

// Wanted tells whether this program was started as a host, or to replay a transcript.
func Wanted() bool {
	return os.Getenv("PARTITA_HOST") != "" || os.Getenv(replayVariable) != ""
}

// Main is the host, and returns at the end of its input. The optional commands are those that your nodes understand, out of tick,
// stop, kill, voter, learner, demote, remove, change, transfer and snapshot.
//
// Main calls start for each start of a node. That function must wait neither for time nor for a message, and its writes are durable at once.
//
// If the variable PARTITA_REPLAY names a transcript, Main replays that instead, as for a debugger.
func Main(optionalCommands []string, start func(*Life) Node, options ...Option) {
	if transcript := os.Getenv(replayVariable); transcript != "" {
		check(Replay(transcript, start, options...))
		return
	}
	newProgram(start, options).main(optionalCommands)
}

func newProgram(start func(*Life) Node, options []Option) program {
	p := program{start: start}
	for _, option := range options {
		option(&p)
	}
	return p
}

// program is what the caller of Main has said.
type program struct {
	start           func(*Life) Node
	electionTimeout time.Duration
}

// Option is an optional argument of Main.
type Option func(*program)

// ElectionTimeout lets your nodes keep their usual timeouts. The clock then runs at such a speed that this one lasts Settings.Election ticks.
func ElectionTimeout(shortest time.Duration) Option {
	return func(p *program) { p.electionTimeout = shortest }
}

// Settings are the same for all nodes of a run.
type Settings struct {
	Seed uint64
	// The nodes from 1 to Voters found the cluster.
	Voters int
	// Election is the shortest election timeout, and Heartbeat the time between heartbeats. Both count ticks.
	Election, Heartbeat int
	// Logs tells whether Life.Log has any effect.
	Logs      bool
	Variables map[string]string
}

// Request is what a client or an operator asks of a node.
type Request struct {
	// Command is append, read, voter, learner, demote, remove, change, transfer, snapshot or act.
	Command string
	// Action is what to do for an act: one of the actions of the definition.
	Action string
	// Changes has the parts of a change, each with its Command and its Other.
	Changes []Request
	// Key names the list of an append or a read, and Value is what to append.
	Key   string
	Value int64
	// Other is the node that a change of members or a transfer is about. An action may use it.
	Other int
}

// Answer is the outcome of a request.
type Answer struct{ outcome, text string }

// OK answers a request that has succeeded, and is no read.
func OK() Answer {
	return Answer{outcome: "ok"}
}

// List answers a read. The values must be integers in JSON.
func List[Value any](values []Value) Answer {
	if len(values) == 0 {
		return Answer{"ok", "[]"}
	}
	text, err := json.Marshal(values)
	check(err)
	return Answer{"ok", string(text)}
}

// Fail answers a request that certainly has no effect, now or later.
func Fail(reason error) Answer {
	return Answer{"fail", reason.Error()}
}

// Info answers a request that may or may not have an effect.
func Info(reason error) Answer {
	return Answer{"info", reason.Error()}
}
