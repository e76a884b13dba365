// What every node needs to speak Maelstrom's protocol: one JSON message a line, on standard input and output.
//
// Standard output belongs to the protocol, so print with the package log. Only one handler runs at a time, until its next
// Call or Sleep: the code between two of them needs no lock. To keep it so, start work with Spawn, not with `go`.

package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"sync"
	"time"
)

// Body is the body of a message that this node sends.
type Body map[string]any

// Error is an error reply. Call returns those it gets, and a handler that returns one sends it.
type Error struct {
	Code int
	Text string
}

func (e Error) Error() string { return e.Text }

const (
	// After these errors, the request may still take effect.
	Timeout = 0
	Crash   = 13
	// After these, it never does.
	NotSupported       = 10
	Unavailable        = 11
	NoSuchKey          = 20
	PreconditionFailed = 22
	Conflict           = 30
)

// The name of this node, and those of all nodes. They arrive before any request.
var (
	Name  string
	Names []string
)

var (
	turn     sync.Mutex
	handlers = map[string]func(string, json.RawMessage) (Body, error){}
	replies  = map[int64]chan json.RawMessage{}
	// A restarted node must not take a late reply to its former self for the reply to a new call.
	lastID = time.Now().UnixMicro()
)

// On sets the handler of a type of message. It returns the members of the reply, whose type is KIND_ok.
func On[Request any](kind string, handler func(sender string, request Request) (Body, error)) {
	handlers[kind] = func(sender string, body json.RawMessage) (Body, error) {
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, err
		}
		return handler(sender, request)
	}
}

// Every runs work again and again, with this pause in between.
func Every(pause time.Duration, work func()) {
	Spawn(func() {
		for {
			Sleep(pause)
			if Name != "" {
				work()
			}
		}
	})
}

// Spawn starts work without waiting for it.
func Spawn(work func()) {
	go func() {
		turn.Lock()
		defer turn.Unlock()
		work()
	}()
}

// Sleep lets other handlers run for a while.
func Sleep(pause time.Duration) {
	turn.Unlock()
	defer turn.Lock()
	time.Sleep(pause)
}

// Send sends a message, which may get lost. Without a msg_id, it gets no reply.
func Send(to string, body Body) {
	if err := json.NewEncoder(os.Stdout).Encode(Body{"src": Name, "dest": to, "body": body}); err != nil {
		log.Fatal(err)
	}
}

// Call sends a request to a node or a service, and waits a second for the reply. It decodes that into reply, unless nil.
func Call(to string, body Body, reply any) error {
	lastID++
	id, answer := lastID, make(chan json.RawMessage, 1)
	replies[id] = answer
	Send(to, with(body, Body{"msg_id": id}))
	var got json.RawMessage
	turn.Unlock()
	select {
	case got = <-answer:
	case <-time.After(time.Second):
	}
	turn.Lock()
	delete(replies, id)
	var failure struct {
		Type string
		Error
	}
	if got == nil {
		return Error{Timeout, to + " did not answer"}
	} else if json.Unmarshal(got, &failure) == nil && failure.Type == "error" {
		return failure.Error
	} else if reply == nil {
		return nil
	}
	return json.Unmarshal(got, reply)
}

// Run handles messages until standard input ends.
func Run() {
	On("init", func(sender string, request struct {
		Name  string   `json:"node_id"`
		Names []string `json:"node_ids"`
	}) (Body, error) {
		Name, Names = request.Name, request.Names
		return nil, nil
	})
	for input := json.NewDecoder(os.Stdin); ; {
		var message struct {
			Src  string
			Body json.RawMessage
		}
		if err := input.Decode(&message); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		// Taking the turn here starts handlers in the order of their messages.
		turn.Lock()
		go func() {
			defer turn.Unlock()
			handle(message.Src, message.Body)
		}()
	}
}

func handle(sender string, body json.RawMessage) {
	var head struct {
		Type      string
		ID        *int64 `json:"msg_id"`
		InReplyTo *int64 `json:"in_reply_to"`
	}
	if err := json.Unmarshal(body, &head); err != nil {
		log.Fatal(err)
	}
	if head.InReplyTo != nil {
		select {
		case replies[*head.InReplyTo] <- body:
		default: // nobody waits for it any more
		}
		return
	}
	var reply Body
	var err error = Error{NotSupported, "no handler for " + head.Type}
	if handler, found := handlers[head.Type]; found {
		reply, err = handler(sender, body)
	}
	if err != nil {
		failure := Error{Crash, err.Error()}
		if !errors.As(err, &failure) {
			log.Print(err)
		}
		reply = Body{"type": "error", "code": failure.Code, "text": failure.Text}
	}
	if head.ID != nil {
		Send(sender, with(reply, Body{"type": head.Type + "_ok", "in_reply_to": *head.ID}))
	}
}

// with adds the members of body to the defaults.
func with(body, defaults Body) Body {
	for name, value := range body {
		defaults[name] = value
	}
	return defaults
}
