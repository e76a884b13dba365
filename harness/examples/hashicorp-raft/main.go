// This program replicates lists with github.com/hashicorp/raft. It is a real server, or a host for Partita's simulator. The two share
// server.go, and differ in their disk, their network and their clients.
package main

import (
	"context"
	"flag"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"

	"partita/host"
)

func main() {
	if host.Wanted() {
		runHost()
	} else {
		runServer()
	}
}

// runServer takes flags from the variable OPTIONS, and then from the command line.
func runServer() {
	name := flag.String("name", "", "this node's id")
	address := flag.String("address", "", "where to listen for clients")
	peerAddress := flag.String("peer-address", "", "where to listen for other nodes")
	data := flag.String("data", "", "the data directory, which must exist")
	cluster := flag.String("cluster", "", "the first members, as NAME=ADDRESS,...; empty for a node that waits to be added")
	options := defineOptions(flag.CommandLine)
	check(flag.CommandLine.Parse(append(strings.Fields(os.Getenv("OPTIONS")), os.Args[1:]...)))
	config := options.raftConfig(raft.ServerID(*name))

	tcp := must(raft.NewTCPTransportWithConfig(*peerAddress, nil, &raft.NetworkTransportConfig{
		MaxPool: 3, Timeout: networkTimeout, MaxRPCsInFlight: options.inFlight,
	}))
	snapshots := openSnapshots(*data, options.syncSnapshots)
	store := openStore(*data, func(empty store) {
		if *cluster != "" {
			check(raft.BootstrapCluster(config, empty, empty, snapshots, tcp, firstMembers(*cluster)))
		}
	})
	server := startServer(options, config, store, snapshots, tcp)
	go func() { log.Fatal(http.ListenAndServe(*address, server.routes())) }()

	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	if server.endsItself(terminated.Done()) {
		check(syscall.Exec(must(os.Executable()), os.Args, os.Environ()))
	}
	server.stop()
}

func firstMembers(cluster string) (members raft.Configuration) {
	for member := range strings.SplitSeq(cluster, ",") {
		id, address, _ := strings.Cut(member, "=")
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(address)})
	}
	return members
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
