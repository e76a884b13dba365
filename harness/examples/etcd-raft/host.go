package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"partita/host"
)

var optionalCommands = []string{"tick", "stop", "voter", "learner", "demote", "remove", "change", "transfer", "snapshot"}

// A thread stalls at one in so many of the places where it may.
const stallOneIn = 4

// guest surrounds a node that lives in a host. Its id is its number, since the simulator adds no removed node again.
type guest struct {
	node    *node
	life    *host.Life
	disk    *guestDisk
	stopped chan struct{}
}

func startGuest(life *host.Life) host.Node {
	var options options
	flags := flag.NewFlagSet("variables", flag.ExitOnError)
	options.define(flags)
	for name, value := range life.Variables {
		check(flags.Set(strings.ReplaceAll(name, "_", "-"), value))
	}
	var founders []uint64
	for number := 1; number <= life.Voters && life.Number <= life.Voters; number++ {
		founders = append(founders, uint64(number))
	}
	disk := openGuestDisk(life)
	storage := openStorage(disk, &options, uint64(life.Number), founders)
	config := options.config(life.Election, life.Heartbeat)

	g := &guest{life: life, disk: disk, stopped: make(chan struct{})}
	g.node = newNode(context.Background(), &options, storage, g, newLogger(log.New(life.LogWriter(), "", 0), life.Logs))
	g.node.resume(disk.durable.state)
	g.node.start(config, founders)
	go func() {
		g.node.run()
		// The end of a process loses nothing that it has written.
		g.node.withStorage(disk.sync)
		life.Exit()
		close(g.stopped)
	}()
	return g
}

func (g *guest) Tick() {
	g.node.tick()
}

func (g *guest) Stop() {
	g.node.stop()
	select {
	case <-g.stopped:
	case <-g.life.Crashed():
	}
}

func (g *guest) Release() {
	g.node.stop()
}

func (g *guest) Serve(request host.Request) host.Answer {
	// The children of one context would be cancelled in an order that differs from run to run.
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	var list string
	var err error
	switch request.Command {
	case "append":
		_, err = g.node.call(ctx, command{key: request.Key, value: strconv.FormatInt(request.Value, 10)})
	case "read":
		list, err = g.node.call(ctx, command{key: request.Key})
	case "snapshot":
		err = g.node.snapshot(ctx)
	case "act":
		err = g.node.act(ctx, request.Action, uint64(request.Other))
	case "change":
		var changes []*raftpb.ConfChangeSingle
		for _, part := range request.Changes {
			changes = append(changes, &raftpb.ConfChangeSingle{Type: changeTypes[part.Command].Enum(), NodeId: new(uint64(part.Other))})
		}
		err = g.node.changeSeveral(ctx, changes)
	default:
		err = g.node.change(ctx, request.Command, uint64(request.Other))
	}
	switch {
	case hadNoEffect(err):
		return host.Fail(err)
	case err != nil:
		return host.Info(err)
	case request.Command == "read":
		var values []int64
		check(json.Unmarshal([]byte(list), &values))
		return host.List(values)
	}
	return host.OK()
}

var roles = [...]host.Role{
	raft.StateFollower: host.Follower, raft.StatePreCandidate: host.Candidate, raft.StateCandidate: host.Candidate, raft.StateLeader: host.Leader,
}

func (g *guest) Status() host.Status {
	n := g.node
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return host.Status{
		Role: roles[n.role], Term: n.term, Position: n.applied,
		Voters:   setOf(n.members.GetVoters()) | setOf(n.members.GetVotersOutgoing()),
		Learners: setOf(n.members.GetLearners()),
	}
}

func setOf(ids []uint64) (set host.Members) {
	for _, id := range ids {
		set.Add(int(id))
	}
	return set
}

func (g *guest) mayStall() {
	if rand.IntN(stallOneIn) == 0 {
		g.life.Hold()
	}
}

func (g *guest) fails(point string) bool {
	return g.life.Fails(point)
}

func (g *guest) always(holds bool, name string) {
	g.life.Always(holds, name)
}

func (g *guest) keepState(state *raftpb.Snapshot) {
	g.life.Write(func() { g.disk.durable.state = state })
}

func (g *guest) transmit(message *raftpb.Message) {
	encoded, kind, hasArrived := must(proto.Marshal(message)), message.GetType(), false
	// The sender learns what became of its entries and snapshots, as from an answer or a timeout.
	if kind == raftpb.MsgApp || kind == raftpb.MsgSnap {
		time.AfterFunc(time.Duration(g.life.Election)*host.Tick, func() { g.node.reportDelivery(message, hasArrived) })
	}
	g.life.Send(int(message.GetTo()), raftpb.MessageType_name[int32(kind)], func(receiver host.Node) {
		// A forwarded proposal that came twice would rightly be applied twice.
		if hasArrived && kind == raftpb.MsgProp {
			return
		}
		hasArrived = true
		received := new(raftpb.Message)
		check(proto.Unmarshal(encoded, received))
		receiver.(*guest).node.receive(received)
	})
}
