package main

import (
	"flag"

	"go.etcd.io/raft/v3"
)

// options has a flag for each variable of cluster.toml, which says what they mean.
type options struct {
	founding, reads, writes      string
	driver                       string
	oldChanges                   bool
	overlap, forward, joint      bool
	leaderLeaves, exitRemoved    bool
	queueSnapshots, durableState bool
	snapshotEvery                uint64
	mangle                       int
	library                      raft.Config
}

func (o *options) define(flags *flag.FlagSet) {
	flags.StringVar(&o.founding, "start", "peers", "")
	flags.StringVar(&o.reads, "reads", "index", "")
	flags.StringVar(&o.writes, "writes", "atomic", "")
	flags.BoolVar(&o.overlap, "overlap", true, "")
	flags.BoolVar(&o.forward, "forward", true, "")
	flags.BoolVar(&o.joint, "joint", false, "")
	flags.BoolVar(&o.oldChanges, "old-changes", false, "")
	flags.StringVar(&o.driver, "driver", "node", "")
	flags.BoolVar(&o.leaderLeaves, "leader-leaves", true, "")
	flags.BoolVar(&o.exitRemoved, "exit-removed", false, "")
	flags.BoolVar(&o.queueSnapshots, "queue-snapshots", false, "")
	flags.BoolVar(&o.durableState, "durable-state", false, "")
	flags.Uint64Var(&o.snapshotEvery, "snapshot-every", 100, "")
	flags.IntVar(&o.mangle, "mangle", 0, "")
	flags.BoolVar(&o.library.PreVote, "pre-vote", false, "")
	flags.BoolVar(&o.library.CheckQuorum, "check-quorum", false, "")
	flags.BoolVar(&o.library.StepDownOnRemoval, "step-down", false, "")
	flags.Uint64Var(&o.library.MaxSizePerMsg, "batch", 4096, "")
	flags.IntVar(&o.library.MaxInflightMsgs, "in-flight", 256, "")
	flags.Uint64Var(&o.library.MaxInflightBytes, "in-flight-bytes", 0, "")
	flags.Uint64Var(&o.library.MaxUncommittedEntriesSize, "uncommitted-bytes", 0, "")
	flags.Uint64Var(&o.library.MaxCommittedSizePerReady, "apply-bytes", 0, "")
}

// config lacks only what comes from the storage.
func (o *options) config(electionTicks, heartbeatTicks int) *raft.Config {
	config := o.library
	config.ElectionTick, config.HeartbeatTick = electionTicks, heartbeatTicks
	config.DisableProposalForwarding, config.AsyncStorageWrites = !o.forward, o.writes == "async"
	if o.reads == "lease" {
		config.ReadOnlyOption, config.CheckQuorum = raft.ReadOnlyLeaseBased, true
	}
	return &config
}
