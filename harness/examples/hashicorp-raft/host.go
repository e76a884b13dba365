package main

import (
	"flag"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"partita/host"
)

func runHost() {
	commands := []string{"stop", "voter", "learner", "demote", "remove", "transfer", "snapshot"}
	// The library's backoff is fixed, so the nodes keep the timeouts of the real server.
	host.Main(commands, startHosted, host.ElectionTimeout(electionTimeout))
}

// hostedNode is a server in the host. Its id and its address are both its name, such as "n1".
type hostedNode struct {
	life    *host.Life
	server  *server
	network *hostedNetwork
	disk    *disk
	stalls  bool
	// This is closed once Stop has taken over the node's end.
	stopping chan struct{}
}

func startHosted(life *host.Life) host.Node {
	options := optionsFrom(life.Variables)
	config := options.raftConfig(idOf(life.Number))
	config.Logger = newHostedLogger(life, options.stalls)
	node := &hostedNode{life: life, network: newHostedNetwork(life, options.inFlight), stalls: options.stalls, stopping: make(chan struct{})}
	node.disk = host.Disk(life, newDisk)
	drive := drive{node.disk, func() bool { return failsNow(life) }, life.Write}
	store, snapshots := newHostedStore(drive, node.stallBeforeWrite), hostedSnapshots{drive}
	if life.Number <= life.Voters && !must(raft.HasExistingState(store, store, snapshots)) {
		check(raft.BootstrapCluster(config, store, store, snapshots, node.network, founders(life.Voters)))
	}
	node.server = startServer(options, config, store, snapshots, node.network)
	go func() {
		if node.server.endsItself(node.stopping) {
			life.Exit()
		}
	}()
	return node
}

// failsNow tells whether a call fails at the failure point io-errors. Some succeed, so that any call of a sequence can be the first to fail.
func failsNow(life *host.Life) bool {
	return life.Fails("io-errors") && rand.IntN(2) == 0
}

// optionsFrom sets each flag from the variable of its name.
func optionsFrom(variables map[string]string) *options {
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	options := defineOptions(flags)
	for name, value := range variables {
		check(flags.Set(strings.ReplaceAll(name, "_", "-"), value))
	}
	options.mangle = 0 // The simulator has its own faults for that.
	return options
}

func founders(count int) (members raft.Configuration) {
	for number := 1; number <= count; number++ {
		members.Servers = append(members.Servers, raft.Server{ID: idOf(number), Address: addressOf(number)})
	}
	return members
}

func idOf(number int) raft.ServerID {
	return raft.ServerID("n" + strconv.Itoa(number))
}

func addressOf(number int) raft.ServerAddress {
	return raft.ServerAddress(idOf(number))
}

func numberOf(id raft.ServerID) int {
	return must(strconv.Atoi(string(id[1:])))
}

func (n *hostedNode) Serve(request host.Request) host.Answer {
	switch request.Command {
	case "read":
		list, err := n.server.read(request.Key)
		if err == nil {
			return host.List(list)
		}
		return answerOf(err)
	case "append":
		return answerOf(n.server.append(request.Key, request.Value))
	case "act":
		return answerOf(n.act(request.Action, request.Other))
	default:
		return answerOf(n.server.change(request.Command, idOf(request.Other), addressOf(request.Other)))
	}
}

func (n *hostedNode) act(action string, other int) error {
	switch action {
	case "restore":
		return n.restoreBackup()
	case "recover":
		return n.recoverCopy()
	case "misuse":
		n.life.Always(n.server.refusesMisuse(idOf(other)), "a wrong request is refused")
		return nil
	}
	return n.server.act(action, idOf(other), addressOf(other))
}

func answerOf(err error) host.Answer {
	switch {
	case err == nil:
		return host.OK()
	case hadNoEffect(err):
		return host.Fail(err)
	default:
		return host.Info(err)
	}
}

func (n *hostedNode) Status() host.Status {
	status := host.Status{Term: n.server.node.CurrentTerm()}
	switch n.server.node.State() {
	case raft.Leader:
		status.Role = host.Leader
	case raft.Candidate:
		status.Role = host.Candidate
	}
	status.Position, _ = n.server.machine.progress()
	for _, member := range n.server.members() {
		if member.Suffrage == raft.Voter {
			status.Voters.Add(numberOf(member.ID))
		} else {
			status.Learners.Add(numberOf(member.ID))
		}
	}
	return status
}

func (n *hostedNode) Stop() {
	close(n.stopping)
	n.server.stop()
	if n.stalls {
		// A process does not end at once, and its other goroutines go on meanwhile.
		n.life.Hold()
		time.Sleep(2 * electionTimeout)
	}
}

// stallBeforeWrite lets other goroutines overtake a write. If a stop has begun meanwhile, that gets the time to overtake it too.
func (n *hostedNode) stallBeforeWrite() {
	if !n.stalls {
		return
	}
	n.life.Hold()
	select {
	case <-n.stopping:
		time.Sleep(electionTimeout)
	default:
	}
}

func (n *hostedNode) Release() {
	check(n.server.node.Shutdown().Error())
}

func newHostedLogger(life *host.Life, stalls bool) hclog.Logger {
	logger := hclog.NewNullLogger()
	if life.Logs {
		logger = hclog.New(&hclog.LoggerOptions{Level: hclog.Info, Output: life.LogWriter(), DisableTime: true, Mutex: new(logLock)})
	}
	if stalls {
		return stallingLogger{logger, life}
	}
	return logger
}

// logLock is taken without a stall. Only some runs have logs, and they must go like the others.
type logLock struct{ sync.Mutex }

func (l *logLock) Lock() {
	for !l.TryLock() {
		runtime.Gosched()
	}
}

// stallingLogger holds a goroutine at a message, as a slow log would. Otherwise goroutines only switch where they wait anyway.
type stallingLogger struct {
	hclog.Logger
	life *host.Life
}

func (l stallingLogger) Info(message string, values ...any) {
	l.Logger.Info(message, values...)
	l.life.Hold()
}
