package main

import (
	"io"
	"log"

	"go.etcd.io/raft/v3"

	"partita/host"
)

func newGuestLogger(life *host.Life) raft.Logger {
	if life.Logs {
		return &raft.DefaultLogger{Logger: log.New(life.LogWriter(), "", 0)}
	}
	return quietLogger{&raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}}
}

// quietLogger does not even format the frequent messages. It still panics where the library asks it to.
type quietLogger struct{ raft.Logger }

func (quietLogger) Infof(string, ...any)    {}
func (quietLogger) Warningf(string, ...any) {}
