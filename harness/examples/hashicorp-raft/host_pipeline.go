package main

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// hostedPipeline keeps the order of its requests and of their answers. Its queues are as long as those of the library's own pipeline.
type hostedPipeline struct {
	network  *hostedNetwork
	to       raft.ServerID
	last     chan struct{} // This is closed when the last request has been handled.
	inFlight chan *appendFuture
	answered chan raft.AppendFuture
	closed   chan struct{}
	closing  sync.Once
}

func (n *hostedNetwork) AppendEntriesPipeline(to raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	if n.inFlight < 2 {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	p := &hostedPipeline{
		network: n, to: to, closed: make(chan struct{}),
		inFlight: make(chan *appendFuture, n.inFlight-2), answered: make(chan raft.AppendFuture, n.inFlight-2),
	}
	go p.awaitAnswers()
	return p, nil
}

func (p *hostedPipeline) AppendEntries(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	c := appendCall(request)
	c.previous, c.handled = p.last, make(chan struct{})
	p.last = c.handled
	future := &appendFuture{call: p.network.send(p.to, c), began: time.Now(), request: request, response: response}
	select {
	case p.inFlight <- future:
		return future, nil
	case <-p.closed:
		return nil, raft.ErrPipelineShutdown
	case <-p.network.life.Crashed():
		return nil, raft.ErrPipelineShutdown
	}
}

func (p *hostedPipeline) awaitAnswers() {
	for {
		select {
		case future := <-p.inFlight:
			future.err = await(future.call, future.response)
			select {
			case p.answered <- future:
			case <-p.closed:
				return
			}
		case <-p.closed:
			return
		}
	}
}

func (p *hostedPipeline) Consumer() <-chan raft.AppendFuture {
	return p.answered
}

func (p *hostedPipeline) Close() error {
	p.closing.Do(func() { close(p.closed) })
	return nil
}

// appendFuture does not wait in Error, since the library looks only at those that Consumer gives it.
type appendFuture struct {
	call     *call
	began    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	err      error
}

func (f *appendFuture) Error() error                          { return f.err }
func (f *appendFuture) Start() time.Time                      { return f.began }
func (f *appendFuture) Request() *raft.AppendEntriesRequest   { return f.request }
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.response }
