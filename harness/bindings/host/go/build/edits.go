package main

import _ "embed"

// edit replaces a text that must be in a file of the standard library exactly once.
type edit struct{ file, old, new string }

// after adds lines behind a text.
func after(file, text, lines string) edit {
	return edit{file, text, text + "\n" + lines + "\n"}
}

// filesOfHashes has the releases that the edits are written for, each with the file in which it draws the keys of its hashes.
var filesOfHashes = map[string]string{"go1.26": "runtime/alg.go", "go1.27": "internal/runtime/maps/runtime_alg.go"}

// editsOfHashes make hashes the same in each process.
func editsOfHashes(file string) []edit {
	return []edit{
		{file, "hashkey[i] = uintptr(bootstrapRand())", "hashkey[i] = uintptr(scramble(uint64(i)))"},
		{file, "key[i] = bootstrapRand()", "key[i] = scramble(uint64(i))"},
	}
}

var edits = []edit{
	// A bubble has its own random numbers.
	{"runtime/synctest.go", "type synctestBubble struct {", "type synctestBubble struct {\nseed, draws uint64\nranks map[uintptr]uint64"},
	// They choose among the ready cases of a select, order timers that are due together, and feed math/rand/v2.
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "uint32(bubbleDraw()>>32) % uint32(norder+1)"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(bubbleDraw())"},
	{"math/rand/v2/rand.go", "//go:linkname runtime_rand runtime.rand", "//go:linkname runtime_rand runtime.bubbleDraw"},

	// The order of a map depends on the seed and the time. It uses up no draw, since only the first run of a process fills the caches.
	{"runtime/rand.go", "func rand() uint64 {", "func rand() uint64 {\nif b := getg().bubble; b != nil { return scramble(b.seed ^ uint64(b.now)) }"},
	// Addresses differ between processes, so a map with pointers or interfaces as keys has the order in which they first became keys.
	{"internal/runtime/maps/runtime_fast64.go", assignPointer, assignPointer + "\nrankOfPointer(key)"},
	{"internal/runtime/maps/runtime.go", assignAny, assignAny + "\nrankInterface(typ, key)"},
	{"internal/runtime/maps/table.go", "it.clearSeq = m.clearSeq\n", "it.clearSeq = m.clearSeq\nit.orderByRank()\n"},
	{"internal/runtime/maps/table.go", "func (it *Iter) Next() {", "func (it *Iter) Next() {\nif it.dirIdx == byRank { it.nextByRank(); return }"},

	// A wait for a lock lets the bubble go on, since its holder may wait for a goroutine that has stalled.
	after("runtime/runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{",
		"waitReasonSyncMutexLock: true, waitReasonSyncRWMutexRLock: true, waitReasonSyncRWMutexLock: true,"),
	// A goroutine may stall at channels and locks. One that holds a lock does not, since all nodes may share that.
	after("runtime/runtime2.go", "\tbubble  *synctestBubble\n", "stall func()\nheldLocks int"),
	after("runtime/proc.go", "newg.bubble = callergp.bubble", "newg.stall, newg.heldLocks = callergp.stall, 0"),
	after("runtime/proc.go", "\tgp.bubble = nil\n", "gp.stall = nil"),
	after("runtime/chan.go", "func chansend(c *hchan, ep unsafe.Pointer, block bool, callerpc uintptr) bool {", "MayStall()"),
	after("runtime/chan.go", "func chanrecv(c *hchan, ep unsafe.Pointer, block bool) (selected, received bool) {", "MayStall()"),
	after("runtime/select.go", "pc0 *uintptr, nsends, nrecvs int, block bool) (int, bool) {", "MayStall()"),
	after("sync/mutex.go", "func (m *Mutex) Lock() {", "beforeLock()"),
	{"sync/mutex.go", "return m.mu.TryLock()", "return afterTry(m.mu.TryLock())"},
	after("sync/mutex.go", "func (m *Mutex) Unlock() {", "beforeUnlock()"),
	after("sync/rwmutex.go", "func (rw *RWMutex) RLock() {", "beforeLock()"),
	{"sync/rwmutex.go", "func (rw *RWMutex) TryRLock() bool {", "func (rw *RWMutex) TryRLock() (took bool) {\ndefer func() { afterTry(took) }()"},
	after("sync/rwmutex.go", "func (rw *RWMutex) RUnlock() {", "beforeUnlock()"),

	// A goroutine runs until it waits, however slow the machine is.
	{"runtime/proc.go", "const forcePreemptNS = 10 * 1000 * 1000", "const forcePreemptNS = 1 << 60"},
	// The global queue of goroutines gets its turn when the local one is empty, and not by a count that earlier runs have moved.
	{"runtime/proc.go", "if pp.schedtick%61 == 0 && !sched.runq.empty() {", "if gomaxprocs > 1 && pp.schedtick%61 == 0 && !sched.runq.empty() {"},
}

const (
	assignPointer = "func runtime_mapassign_fast64ptr(typ *abi.MapType, m *Map, key unsafe.Pointer) unsafe.Pointer {"
	assignAny     = "func runtime_mapassign(typ *abi.MapType, m *Map, key unsafe.Pointer) unsafe.Pointer {"
)

//go:embed additions/maps.go.txt
var mapsAddition string

//go:embed additions/runtime.go.txt
var runtimeAddition string

//go:embed additions/sync.go.txt
var syncAddition string

// additions are new files of the standard library.
var additions = map[string]string{
	"runtime/partita.go":               runtimeAddition,
	"internal/runtime/maps/partita.go": mapsAddition,
	"sync/partita.go":                  syncAddition,
}
