// This server replicates lists with github.com/hashicorp/raft. Only its call of rafttrace.NewRaft is there for the trace.
package main

import (
	"flag"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	rafttrace "partita/trace/hashicorp-raft"
)

var (
	name          = flag.String("name", "", "this node's id")
	address       = flag.String("address", "", "where to listen for clients")
	peerAddress   = flag.String("peer-address", "", "where to listen for other nodes")
	data          = flag.String("data", "", "the data directory, which must exist")
	cluster       = flag.String("cluster", "", "the first members, as NAME=ADDRESS,...; empty for a node that waits to be added")
	preVote       = flag.Bool("pre-vote", true, "ask for pre-votes before an election")
	fast          = flag.Bool("fast", true, "handle heartbeats outside the main goroutine")
	batch         = flag.Int("batch", 64, "the most entries in one message")
	snapshotEvery = flag.Uint64("snapshot-every", 100, "the number of entries between snapshots")
)

const electionTimeout = 300 * time.Millisecond

func main() {
	flag.Parse()
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(*name)
	config.LogLevel = "INFO"
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = electionTimeout, electionTimeout, electionTimeout
	config.PreVoteDisabled = !*preVote
	config.MaxAppendEntries = *batch
	config.SnapshotThreshold, config.TrailingLogs = *snapshotEvery, *snapshotEvery/2
	config.SnapshotInterval = 250 * time.Millisecond
	config.ShutdownOnRemove = false

	tcp := must(raft.NewTCPTransport(*peerAddress, nil, 3, time.Second, os.Stderr))
	var transport raft.Transport = tcp
	if !*fast {
		transport = withoutFastPath{tcp}
	}
	snapshots := openSnapshots(*data)
	store := openStore(*data, func(empty store) {
		if *cluster != "" {
			check(raft.BootstrapCluster(config, empty, empty, snapshots, transport, firstMembers()))
		}
	})
	machine := newMachine()
	node := must(rafttrace.NewRaft(config, machine, store, store, snapshots, transport))
	log.Fatal(http.ListenAndServe(*address, server{node, machine}.routes()))
}

func firstMembers() (members raft.Configuration) {
	for _, member := range strings.Split(*cluster, ",") {
		id, address, _ := strings.Cut(member, "=")
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(address)})
	}
	return members
}

// withoutFastPath ignores the handler, as a transport may, so that heartbeats queue up with all other requests.
type withoutFastPath struct{ *raft.NetworkTransport }

func (withoutFastPath) SetHeartbeatHandler(func(raft.RPC)) {}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
