package main

import (
	"flag"
	"time"

	"github.com/hashicorp/raft"
)

const electionTimeout = 300 * time.Millisecond

// options has the variables of cluster.toml, which says what they mean.
type options struct {
	config        *raft.Config
	reads         string
	preVote       bool
	fast          bool
	inFlight      int
	transferTries int
	storeMembers  bool
	batchMachine  bool
	monotonic     bool
	cache         int
	notify        bool
	syncSnapshots bool
	atomicVotes   bool
	mangle        int
	stalls        bool
}

// defineOptions returns the options that these flags will fill.
func defineOptions(flags *flag.FlagSet) *options {
	config := raft.DefaultConfig()
	config.HeartbeatTimeout, config.ElectionTimeout = electionTimeout, electionTimeout
	config.SnapshotInterval = 250 * time.Millisecond
	config.LogLevel = "INFO"
	flags.DurationVar(&config.LeaderLeaseTimeout, "lease", electionTimeout/2, "")
	flags.IntVar(&config.MaxAppendEntries, "batch", config.MaxAppendEntries, "")
	flags.BoolVar(&config.BatchApplyCh, "batch-apply", config.BatchApplyCh, "")
	flags.Uint64Var(&config.SnapshotThreshold, "snapshot-every", config.SnapshotThreshold, "")
	flags.Uint64Var(&config.TrailingLogs, "trailing", config.TrailingLogs, "")
	flags.BoolVar(&config.ShutdownOnRemove, "shutdown-on-remove", config.ShutdownOnRemove, "")

	o := &options{config: config}
	flags.StringVar(&o.reads, "reads", "verify", "")
	flags.BoolVar(&o.preVote, "pre-vote", true, "")
	flags.BoolVar(&o.fast, "fast", true, "")
	flags.IntVar(&o.inFlight, "in-flight", raft.DefaultMaxRPCsInFlight, "")
	flags.IntVar(&o.transferTries, "transfer-tries", 1, "")
	flags.BoolVar(&o.storeMembers, "store-members", false, "")
	flags.BoolVar(&o.batchMachine, "batch-machine", false, "")
	flags.BoolVar(&o.monotonic, "monotonic", false, "")
	flags.IntVar(&o.cache, "cache", 0, "")
	flags.BoolVar(&o.notify, "notify", false, "")
	flags.BoolVar(&o.syncSnapshots, "sync-snapshots", false, "")
	flags.BoolVar(&o.atomicVotes, "atomic-votes", false, "")
	flags.IntVar(&o.mangle, "mangle", 0, "")
	flags.BoolVar(&o.stalls, "stalls", false, "")
	return o
}

// raftConfig completes the library's configuration, once the flags are set.
func (o *options) raftConfig(id raft.ServerID) *raft.Config {
	o.config.LocalID, o.config.PreVoteDisabled = id, !o.preVote
	return o.config
}
