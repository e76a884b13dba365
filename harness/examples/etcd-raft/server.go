package main

import (
	"context"
	"flag"
	"log"
	"maps"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

const (
	tickInterval                  = 30 * time.Millisecond
	electionTicks, heartbeatTicks = 10, 1
)

var (
	ownNumber   = flag.Uint64("number", 0, "this node's number, from 1 to 99")
	address     = flag.String("address", "", "where to listen for clients")
	peerAddress = flag.String("peer-address", "", "where to listen for other nodes")
	data        = flag.String("data", "", "the data directory, which must exist")
	idDirectory = flag.String("ids", "", "a directory in which all nodes publish their ids")
	cluster     = flag.String("cluster", "", "all nodes, as NUMBER=ADDRESS,...")
	join        = flag.Bool("join", false, "without data, take a new id and wait to be added")
)

// server surrounds a node that has a process of its own.
type server struct {
	node     *node
	outboxes map[uint64]chan *raftpb.Message
}

// serve takes flags from the variable OPTIONS, and then from the command line.
func serve() {
	var options options
	options.define(flag.CommandLine)
	check(flag.CommandLine.Parse(append(strings.Fields(os.Getenv("OPTIONS")), os.Args[1:]...)))
	addresses := map[uint64]string{}
	for member := range strings.SplitSeq(*cluster, ",") {
		number, address, _ := strings.Cut(member, "=")
		addresses[must(strconv.ParseUint(number, 10, 64))] = address
	}
	id, founders := *ownNumber, slices.Sorted(maps.Keys(addresses))
	if *join {
		id, founders = publishedID(*ownNumber)+idStep, nil
	}
	storage := openStorage(&file{path: filepath.Join(*data, "log")}, &options, id, founders)
	publishID(storage.id)

	untilSignal, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	config := options.config(electionTicks, heartbeatTicks)
	s := new(server)
	s.node = newNode(untilSignal, &options, storage, s, newLogger(log.Default(), true))
	s.node.start(config, founders)
	s.connect(addresses)
	go func() { log.Fatal(http.ListenAndServe(*peerAddress, s.receiver())) }()
	go func() { log.Fatal(http.ListenAndServe(*address, s.routes())) }()
	go func() {
		for range time.Tick(tickInterval) {
			s.node.tick()
		}
	}()
	s.node.run()
}

func (*server) mayStall() {}

func (*server) fails(string) bool { return false }

func (*server) always(holds bool, name string) {
	if !holds {
		log.Panic("assertion failed: ", name)
	}
}

// keepState does nothing, since only a host has durable_state.
func (*server) keepState(*raftpb.Snapshot) {}
