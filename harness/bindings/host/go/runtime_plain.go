//go:build !partita_edited_runtime

package host

const hasEditedRuntime = false

// seedRuntime can do nothing after a plain `go build`, so seeds do not repeat.
func seedRuntime(uint64) {}

// setStall can do nothing either, so no goroutine stalls.
func setStall(func()) {}
