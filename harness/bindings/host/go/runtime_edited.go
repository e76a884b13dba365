//go:build partita_edited_runtime

package host

import "runtime"

// seedRuntime calls a function that partita/host/build adds to the runtime.
func seedRuntime(seed uint64) {
	runtime.SeedBubble(seed)
}
