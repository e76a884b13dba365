package main

import (
	"log"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/quorum"
	"go.etcd.io/raft/v3/tracker"
)

// logger has the library's messages at the level that an operator has switched on. It does not even format those that nobody reads, but
// still panics where the library asks it to.
type logger struct {
	*raft.DefaultLogger
	isRead      bool
	isDebugging atomic.Bool
}

func newLogger(output *log.Logger, isRead bool) *logger {
	l := &logger{DefaultLogger: &raft.DefaultLogger{Logger: output}, isRead: isRead}
	l.EnableDebug()
	return l
}

func (l *logger) Debugf(format string, values ...any) {
	if l.isDebugging.Load() {
		l.DefaultLogger.Debugf(format, values...)
	}
}

func (l *logger) Infof(format string, values ...any) {
	if l.isRead || l.isDebugging.Load() {
		l.DefaultLogger.Infof(format, values...)
	}
}

func (l *logger) Warningf(format string, values ...any) {
	if l.isRead || l.isDebugging.Load() {
		l.DefaultLogger.Warningf(format, values...)
	}
}

// matches tells how far each member has the leader's log.
type matches map[uint64]tracker.Progress

func (m matches) AckedIndex(id uint64) (quorum.Index, bool) {
	progress, isKnown := m[id]
	return quorum.Index(progress.Match), isKnown
}

// debug logs all that the library can say about this node. From then on, the node also logs each Ready.
func (n *node) debug() {
	n.logger.isDebugging.Store(true)
	status, progress := n.raft.Status(), tracker.ProgressMap{}
	for id, member := range status.Progress {
		progress[id] = &member
	}
	voters := status.Config.Voters
	n.logger.Info(status, "\n", status.Config, "\n", progress, voters.Describe(matches(status.Progress)))
	n.logger.Debug("a quorum has ", voters.CommittedIndex(matches(status.Progress)))
	if n.raw != nil {
		n.logger.Debug(n.raw.replicas())
	}
}

func (n *node) logReady(ready raft.Ready) {
	if n.logger.isDebugging.Load() {
		n.logger.Debug(raft.DescribeReady(ready, nil))
	}
}
