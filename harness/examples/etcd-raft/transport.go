package main

import (
	"bytes"
	"io"
	"net/http"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	rafttrace "partita/trace/etcd-raft"
)

// envelope borrows the library's message, whose field Responses can carry a batch of others.
type envelope = raftpb.Message

func (s *server) connect(addresses map[uint64]string) {
	s.outboxes = map[uint64]chan *raftpb.Message{}
	for number, address := range addresses {
		s.outboxes[number] = make(chan *raftpb.Message, 1024)
		go s.deliver(s.outboxes[number], address)
	}
}

func (s *server) transmit(message *raftpb.Message) {
	select {
	case s.outboxes[numberOf(message.GetTo())] <- message:
	default:
		s.node.reportDelivery(message, false)
	}
}

func (s *server) deliver(outbox chan *raftpb.Message, address string) {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{}}
	for first := range outbox {
		messages := []*raftpb.Message{first}
		for range len(outbox) {
			messages = append(messages, <-outbox)
		}
		body := must(proto.Marshal(&envelope{Responses: messages}))
		response, err := client.Post("http://"+address, "application/protobuf", bytes.NewReader(body))
		if err == nil {
			io.Copy(io.Discard, response.Body) // Only then is the connection used again.
			response.Body.Close()
		}
		for _, message := range messages {
			s.node.reportDelivery(message, err == nil && response.StatusCode == http.StatusOK)
		}
	}
}

func (s *server) receiver() handler {
	receive := rafttrace.Mangled(s.node.mangle, s.node.receive)
	return func(request *http.Request) (any, error) {
		body, err := io.ReadAll(request.Body)
		if err != nil {
			return nil, err
		}
		var received envelope
		if err := proto.Unmarshal(body, &received); err != nil {
			return nil, err
		}
		for _, message := range received.Responses {
			receive(message)
		}
		return nil, nil
	}
}
