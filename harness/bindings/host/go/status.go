package host

import "strconv"

// Status is what a node believes. Faults aim by it.
type Status struct {
	Role Role
	Term uint64
	// Position is how far the node has applied its log. It promises that every member reaches the leader's position while the cluster rests.
	Position         uint64
	Voters, Learners Members
}

// Role is a node's part in its term.
type Role int

const (
	Follower Role = iota
	Candidate
	Leader
)

func (r Role) String() string {
	return [...]string{"follower", "candidate", "leader"}[r]
}

// Members is a set of nodes. Its zero value is empty.
type Members uint16

// Add puts the node with this number into the set.
func (m *Members) Add(node int) {
	*m |= 1 << node
}

func (m Members) String() string {
	var text []byte
	for node := 1; node <= mostNodes; node++ {
		if m&(1<<node) != 0 {
			text = strconv.AppendInt(append(text, ','), int64(node), 10)
		}
	}
	if text == nil {
		return "-"
	}
	return string(text[1:])
}
