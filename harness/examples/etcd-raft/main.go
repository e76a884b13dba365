// This server replicates lists with go.etcd.io/raft/v3. All that it does for the trace is in node.go.
package main

import (
	"flag"
	"log"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

var (
	ownNumber     = flag.Uint64("number", 0, "this node's number, from 1 to 99")
	address       = flag.String("address", "", "where to listen for clients")
	peerAddress   = flag.String("peer-address", "", "where to listen for other nodes")
	data          = flag.String("data", "", "the data directory, which must exist")
	idDirectory   = flag.String("ids", "", "a directory in which all nodes publish their ids")
	cluster       = flag.String("cluster", "", "all nodes, as NUMBER=ADDRESS,...")
	join          = flag.Bool("join", false, "without data, take a new id and wait to be added")
	preVote       = flag.Bool("pre-vote", true, "ask for pre-votes before an election")
	joint         = flag.Bool("joint", false, "change members through joint consensus")
	batch         = flag.Uint64("batch", 65536, "the most bytes of entries in one message")
	snapshotEvery = flag.Uint64("snapshot-every", 100, "the number of entries between snapshots")
)

func main() {
	flag.Parse()
	addresses := map[uint64]string{}
	for member := range strings.SplitSeq(*cluster, ",") {
		number, address, _ := strings.Cut(member, "=")
		addresses[must(strconv.ParseUint(number, 10, 64))] = address
	}
	storage := openStorage(*data, func(empty *storage) {
		if *join {
			empty.id = publishedID(*ownNumber) + idStep
		} else {
			empty.id = *ownNumber
			empty.bootstrap(slices.Sorted(maps.Keys(addresses)), newState().encode())
		}
	})
	publishID(storage.id)
	node := newNode(storage)
	node.connect(addresses)
	go func() { log.Fatal(http.ListenAndServe(*peerAddress, handler(node.receive))) }()
	go func() { log.Fatal(http.ListenAndServe(*address, node.routes())) }()
	node.run()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
