package main

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing/iotest"
	"time"

	"github.com/hashicorp/raft"

	"partita/host"
)

var errTimeout = errors.New("i/o timeout")

// hostedNetwork stands in for the library's NetworkTransport. Any request may be lost or late.
type hostedNetwork struct {
	life        *host.Life
	inFlight    int
	requests    chan raft.RPC
	onHeartbeat func(raft.RPC)
	closed      chan struct{}
	closing     sync.Once
}

func newHostedNetwork(life *host.Life, inFlight int) *hostedNetwork {
	return &hostedNetwork{life: life, inFlight: inFlight, requests: make(chan raft.RPC), closed: make(chan struct{})}
}

func (n *hostedNetwork) Consumer() <-chan raft.RPC                 { return n.requests }
func (n *hostedNetwork) LocalAddr() raft.ServerAddress             { return addressOf(n.life.Number) }
func (n *hostedNetwork) SetHeartbeatHandler(handle func(raft.RPC)) { n.onHeartbeat = handle }
func (n *hostedNetwork) DecodePeer(peer []byte) raft.ServerAddress { return raft.ServerAddress(peer) }

func (n *hostedNetwork) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}

func (n *hostedNetwork) Close() error {
	n.closing.Do(func() { close(n.closed) })
	return nil
}

func (n *hostedNetwork) AppendEntries(
	to raft.ServerID, _ raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	return await(n.send(to, appendCall(request)), response)
}

func (n *hostedNetwork) RequestVote(
	to raft.ServerID, _ raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse,
) error {
	return await(n.send(to, &call{kind: "RequestVote", request: new(*request)}), response)
}

func (n *hostedNetwork) RequestPreVote(
	to raft.ServerID, _ raft.ServerAddress, request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse,
) error {
	return await(n.send(to, &call{kind: "RequestPreVote", request: new(*request)}), response)
}

func (n *hostedNetwork) TimeoutNow(
	to raft.ServerID, _ raft.ServerAddress, request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse,
) error {
	return await(n.send(to, &call{kind: "TimeoutNow", request: new(*request)}), response)
}

func (n *hostedNetwork) InstallSnapshot(
	to raft.ServerID, _ raft.ServerAddress, request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader,
) error {
	whole := must(io.ReadAll(data))
	var snapshot io.Reader = bytes.NewReader(whole)
	// A stream may break off, with an error or without.
	if failsNow(n.life) {
		snapshot = io.MultiReader(bytes.NewReader(whole[:len(whole)/2]), iotest.ErrReader([]error{io.EOF, errTimeout}[rand.IntN(2)]))
	}
	return await(n.send(to, &call{kind: "InstallSnapshot", request: new(*request), snapshot: snapshot}), response)
}

// call is a request and its answer. It has a copy of the request, since the library uses that again.
type call struct {
	kind     string
	request  any
	snapshot io.Reader
	// In a pipeline, a request waits until the one before it has been handled.
	previous, handled chan struct{}

	arrived bool
	answer  chan raft.RPCResponse
}

const heartbeat = "Heartbeat"

func appendCall(request *raft.AppendEntriesRequest) *call {
	if request.PrevLogEntry == 0 && len(request.Entries) == 0 && request.LeaderCommitIndex == 0 {
		return &call{kind: heartbeat, request: new(*request)}
	}
	return &call{kind: "AppendEntries", request: new(*request)}
}

// mayComeTwice is true for the requests that rafttrace.Mangled repeats between real servers. TCP repeats none.
func (c *call) mayComeTwice() bool {
	return c.handled == nil && (c.kind == heartbeat || c.kind == "AppendEntries" || c.kind == "RequestVote")
}

func (n *hostedNetwork) send(to raft.ServerID, c *call) *call {
	c.answer = make(chan raft.RPCResponse, 1)
	n.life.Send(numberOf(to), c.kind, func(receiver host.Node) {
		if !c.arrived || c.mayComeTwice() {
			c.arrived = true
			receiver.(*hostedNode).network.receive(n.life.Number, c)
		}
	})
	return c
}

func (n *hostedNetwork) receive(from int, c *call) {
	if c.previous != nil {
		select {
		case <-c.previous:
		case <-n.life.Crashed():
			return
		}
	}
	response, ok := n.handle(c)
	if !ok {
		return
	}
	if c.handled != nil {
		close(c.handled)
	}
	n.life.Send(from, c.kind+"Response", func(host.Node) {
		if len(c.answer) == 0 {
			c.answer <- response
		}
	})
}

// handle gives a request to the library, and returns its response unless that shuts down first.
func (n *hostedNetwork) handle(c *call) (response raft.RPCResponse, ok bool) {
	responses := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: c.request, Reader: c.snapshot, RespChan: responses}
	if c.kind == heartbeat && n.onHeartbeat != nil {
		n.onHeartbeat(rpc)
	} else {
		select {
		case n.requests <- rpc:
		case <-n.closed:
			return response, false
		}
	}
	select {
	case response = <-responses:
		return response, true
	case <-n.closed:
		return response, false
	}
}

func await[Response any](c *call, response *Response) error {
	timeout := time.NewTimer(networkTimeout)
	defer timeout.Stop()
	select {
	case answer := <-c.answer:
		if typed, ok := answer.Response.(*Response); ok {
			*response = *typed
		}
		return answer.Error
	case <-timeout.C:
		return errTimeout
	}
}
