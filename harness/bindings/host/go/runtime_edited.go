//go:build partita_edited_runtime

package host

import "runtime"

const hasEditedRuntime = true

// seedRuntime calls a function that partita/host/build adds to the runtime.
func seedRuntime(seed uint64) {
	runtime.SeedBubble(seed)
}

// setStall has this goroutine, and those that it starts, call stall before they take a lock or use a channel.
func setStall(stall func()) {
	runtime.SetStall(stall)
}
