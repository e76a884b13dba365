package rafttrace

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"partita/internal/trace"
)

func describe(entry *raftpb.Entry) trace.Entry {
	described := trace.Entry{Index: entry.GetIndex(), Term: entry.GetTerm()}
	if entry.GetType() == raftpb.EntryNormal {
		described.IsCommand, described.Command = len(entry.GetData()) > 0, entry.GetData()
	} else {
		described.Voters = []uint64{} // They change only when the entry is applied.
	}
	return described
}

func withVote(line *trace.Line, state *raftpb.HardState) *trace.Line {
	var candidate any = ""
	if state.GetVote() != raft.None {
		candidate = state.GetVote()
	}
	return line.Number("term", state.GetTerm()).Value("vote", []any{state.GetTerm(), candidate})
}

func withSnapshot(line *trace.Line, snapshot *raftpb.Snapshot) *trace.Line {
	metadata := snapshot.GetMetadata()
	return line.Pair("snapshot", metadata.GetIndex(), metadata.GetTerm()).Value("voters", voters(metadata.GetConfState()))
}

func voters(members *raftpb.ConfState) any {
	if outgoing := members.GetVotersOutgoing(); len(outgoing) > 0 {
		return [][]uint64{sorted(outgoing), sorted(members.GetVoters())}
	}
	return sorted(members.GetVoters())
}

func sorted(ids []uint64) []uint64 {
	ids = append([]uint64{}, ids...)
	slices.Sort(ids)
	return ids
}
