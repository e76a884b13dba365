package main

import (
	"context"
	"math"
	"sync"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	rafttrace "partita/trace/etcd-raft"
)

// surroundings is all that differs between a real server and a node in a host, but for the disk.
type surroundings interface {
	// transmit never waits for the peer, so that a slow one cannot stall the node.
	transmit(*raftpb.Message)
	// mayStall marks a place at which a real thread can be held up for any time.
	mayStall()
	fails(point string) bool
	always(holds bool, name string)
	// keepState makes the state durable, apart from the log.
	keepState(*raftpb.Snapshot)
}

// node drives the library's Node, as its README shows.
type node struct {
	*options
	raft raft.Node
	// This is the same node, if it is a RawNode.
	raw     *rawNode
	tracer  *rafttrace.Tracer
	logger  *logger
	outside surroundings
	// This ends when the node stops.
	life context.Context
	stop context.CancelFunc

	ticks chan struct{}
	// Without overlap, the messages of peers wait here until a Ready is done.
	inbox chan *raftpb.Message
	// One goroutine runs all that changes the state: that of run, or with AsyncStorageWrites one of its own.
	applies chan func()

	// This lock is held across writes. It is a channel, since a host cannot tell that a goroutine waits for a sync.Mutex.
	storing chan struct{}
	storage *storage

	mutex                  sync.Mutex
	role                   raft.StateType
	term                   uint64
	state                  *state
	members                *raftpb.ConfState
	applied, snapshotIndex uint64
	hasNewMember           bool
	// This counts down once the node is removed.
	ticksUntilExit int
	// This is closed and replaced whenever the members change.
	membersChanged chan struct{}
	// This maps the id of a command to the channel for its result.
	proposals    map[uint64]chan string
	pendingReads []*read
}

// newNode returns a node that is not started yet.
func newNode(life context.Context, options *options, storage *storage, outside surroundings, logger *logger) *node {
	n := &node{
		options: options, storage: storage, outside: outside, logger: logger, term: storage.hardState().GetTerm(),
		ticks: make(chan struct{}, 1), inbox: make(chan *raftpb.Message), applies: make(chan func(), 256), storing: make(chan struct{}, 1),
		membersChanged: make(chan struct{}), proposals: map[uint64]chan string{},
	}
	n.life, n.stop = context.WithCancel(life)
	n.restore(must(storage.Snapshot()))
	return n
}

// resume takes the state that was durable by itself, if that is newer than the snapshot.
func (n *node) resume(state *raftpb.Snapshot) {
	if snapshotIndex := n.snapshotIndex; state.GetMetadata().GetIndex() > snapshotIndex {
		n.restore(state)
		// The snapshot may lack a member of this state, without which nothing more may be committed.
		n.storage.members, n.snapshotIndex, n.hasNewMember = n.members, snapshotIndex, true
		n.applies <- n.snapshotIfDue
	}
}

// start takes the founders of a new cluster, or none for a node that waits to be added.
func (n *node) start(config *raft.Config, founders []uint64) {
	var peers []raft.Peer
	if must(n.storage.LastIndex()) == 0 {
		for _, id := range founders {
			peers = append(peers, raft.Peer{ID: id})
		}
	}
	config.ID, config.Storage, config.Applied = n.storage.id, lazySnapshots{n.storage, n.outside}, n.applied
	config.Logger, n.ticksUntilExit = n.logger, 2*config.ElectionTick
	n.tracer = rafttrace.Start(config, peers...)
	switch {
	case n.driver == "raw":
		n.raw = startRaw(config, peers)
		n.raft = n.raw
	case len(peers) > 0:
		n.raft = raft.StartNode(config, peers)
	default:
		n.raft = raft.RestartNode(config)
	}
}

// run returns once the node has stopped.
func (n *node) run() {
	defer n.raft.Stop()
	handle, applies := n.handle, n.applies
	if n.writes == "async" {
		handle, applies = n.startThreads(), nil
	}
	take := func(ready raft.Ready) {
		n.logReady(ready)
		n.noteRole(ready)
		n.confirmReads(ready.ReadStates)
		handle(ready)
	}
	var changed chan struct{}
	if n.raw != nil {
		changed = n.raw.changed
	}
	for n.life.Err() == nil {
		select {
		case <-n.ticks:
			n.raft.Tick()
			if n.exitRemoved {
				n.stopIfRemoved()
			}
		case ready := <-n.raft.Ready():
			take(ready)
		case <-changed:
			if ready, isThere := n.raw.takeReady(); isThere {
				take(ready)
			}
		case message := <-n.inbox:
			n.stepInTurn(message)
		case task := <-applies:
			task()
		case <-n.life.Done():
		}
	}
}

// tick drops the ticks that a busy node misses, as a time.Ticker does.
func (n *node) tick() {
	select {
	case n.ticks <- struct{}{}:
	default:
	}
}

func (n *node) noteRole(ready raft.Ready) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if ready.SoftState != nil {
		n.role = ready.RaftState
	}
	n.term = max(n.term, ready.GetTerm())
}

func (n *node) handle(ready raft.Ready) {
	n.withStorage(func() {
		n.tracer.Saved(ready, n.storage.save(ready.HardState, ready.Snapshot, ready.Entries, ready.MustSync))
		n.checkUncommitted()
	})
	n.send(ready.Messages...)
	n.install(ready.Snapshot)
	n.apply(ready.CommittedEntries)
	n.raft.Advance()
	n.snapshotIfDue()
}

// checkUncommitted holds a leader to MaxUncommittedEntriesSize, which only a single proposal may exceed.
func (n *node) checkUncommitted() {
	limit, state := n.library.MaxUncommittedEntriesSize, n.storage.hardState()
	first, last := max(state.GetCommit()+1, must(n.storage.FirstIndex())), must(n.storage.LastIndex())
	if limit == 0 || n.role != raft.StateLeader || first > last {
		return
	}
	var bytes, proposals uint64
	for _, entry := range must(n.storage.Entries(first, last+1, math.MaxUint64)) {
		if entry.GetTerm() == state.GetTerm() && len(entry.GetData()) > 0 {
			bytes, proposals = bytes+uint64(len(entry.GetData())), proposals+1
		}
	}
	n.outside.always(bytes <= limit || proposals == 1, "a leader's uncommitted entries stay within their limit")
}

// startThreads starts the two threads that AsyncStorageWrites asks for, and returns what then handles a Ready.
func (n *node) startThreads() func(raft.Ready) {
	appends := make(chan func(), 256)
	go n.work(appends)
	go n.work(n.applies)
	return func(ready raft.Ready) {
		for _, message := range ready.Messages {
			switch message.GetTo() {
			case raft.LocalAppendThread:
				put(n.life, appends, func() { n.handleAppend(message) })
			case raft.LocalApplyThread:
				put(n.life, n.applies, func() { n.handleApply(message) })
			default:
				n.send(message)
			}
		}
	}
}

// stepInTurn keeps a snapshot from overtaking a change of members that still waits for the apply thread.
func (n *node) stepInTurn(message *raftpb.Message) {
	if n.writes == "async" && message.GetType() == raftpb.MsgSnap && n.betweenApplies(n.life, func() {}) != nil {
		return
	}
	n.step(message)
}

// betweenApplies runs the task on the goroutine that applies, after all that is queued for it, and waits for that.
func (n *node) betweenApplies(ctx context.Context, task func()) error {
	done := make(chan struct{})
	put(ctx, n.applies, func() {
		task()
		close(done)
	})
	_, err := awaited(ctx, done)
	return err
}

func (n *node) work(tasks <-chan func()) {
	for n.life.Err() == nil {
		select {
		case task := <-tasks:
			task()
		case <-n.life.Done():
		}
	}
}

func (n *node) handleAppend(message *raftpb.Message) {
	n.withStorage(func() {
		n.tracer.Appended(message, n.storage.save(hardStateOf(message), message.Snapshot, message.Entries, len(message.Responses) > 0))
		if !n.queueSnapshots {
			n.install(message.Snapshot)
		}
	})
	if n.queueSnapshots && !raft.IsEmptySnap(message.Snapshot) {
		put(n.life, n.applies, func() { n.install(message.Snapshot) })
	}
	n.send(message.Responses...)
}

func (n *node) handleApply(message *raftpb.Message) {
	n.apply(message.Entries)
	n.send(message.Responses...)
	n.snapshotIfDue()
}

func (n *node) withStorage(task func()) {
	n.storing <- struct{}{}
	defer func() { <-n.storing }()
	task()
}

func (n *node) locked(task func()) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	task()
}

// put gives up when the context ends.
func put[T any](ctx context.Context, queue chan<- T, item T) {
	select {
	case queue <- item:
	case <-ctx.Done():
	}
}
