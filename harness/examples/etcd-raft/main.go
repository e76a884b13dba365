// This server replicates lists with go.etcd.io/raft/v3. It is also a host for Partita's simulator, and drives the library by the same
// code in both roles. Only server.go, http.go, transport.go, file.go and ids.go are for a real process, and only host*.go for a host.
package main

import (
	"log"

	"partita/host"
)

func main() {
	if host.Wanted() {
		host.Main(optionalCommands, startGuest)
	} else {
		serve()
	}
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
