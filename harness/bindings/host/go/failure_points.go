package host

import (
	"hash/crc32"
	"math/rand/v2"
	"path"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Stall is the failure point that this package has itself. While it is armed, a goroutine of the node may sleep before it takes a lock or
// uses a channel, unless it holds a lock of the package sync. It needs a host that partita/host/build has built.
const Stall = "stall"

const (
	// A goroutine stalls at one in so many of those places, and for at most so many election timeouts.
	stallOneIn        = 40
	stallElectionsMax = 4
	// Each shorter stall is as likely as the longest, down to this many halvings.
	stallHalvings = 8
)

// Fails tells whether this failure point of the definition is armed at the node.
func (l *Life) Fails(point string) bool {
	isArmed := l.isArmed(point)
	if isArmed {
		l.reach(point)
	}
	return isArmed
}

func (l *Life) reach(point string) {
	l.run.output.begin("reached").number(l.Number).text(point).end()
}

func (l *Life) isArmed(point string) bool {
	armed := l.armed.Load()
	return armed != nil && slices.Contains(*armed, point) && !l.silenced.Load()
}

func (l *Life) arm(point string, isArmed bool) {
	var points []string
	if armed := l.armed.Load(); armed != nil {
		points = slices.DeleteFunc(slices.Clone(*armed), func(other string) bool { return other == point })
	}
	if isArmed {
		points = append(points, point)
	}
	l.armed.Store(&points)
}

// mayStall draws from the seed, the place and how often the node has come there. A cache that only the first run of a process fills
// takes further locks, which must not shift any other draw.
func (l *Life) mayStall() {
	if !l.isArmed(Stall) {
		return
	}
	var calls stack
	runtime.Callers(3, calls[:])
	place := placeOf(calls)
	if place == 0 {
		return
	}
	l.visits[place]++
	var source rand.PCG
	source.Seed(l.Seed+place, l.visits[place]<<8+uint64(l.Number))
	if draw := source.Uint64(); draw%stallOneIn == 0 {
		l.reach(Stall)
		longest := l.run.scaled(time.Duration(stallElectionsMax*l.Election) * Tick)
		time.Sleep(longest >> (draw >> 32 % stallHalvings))
	}
}

// stack reaches from a lock or a channel to its user.
type stack [5]uintptr

// places needs no lock, since the goroutines of an edited runtime switch only where they wait.
var places = map[stack]uint64{}

// placeOf numbers the line that uses the lock or the channel. It is 0 in the standard library, and in Partita's own packages, which
// report each step at once and would be wrong after a stall.
func placeOf(calls stack) uint64 {
	place, isKnown := places[calls]
	if isKnown {
		return place
	}
	frames := runtime.CallersFrames(slices.Clone(calls[:]))
	frame, more := frames.Next()
	standard := path.Dir(path.Dir(frame.File)) + "/"
	for more && (strings.HasPrefix(frame.Function, "runtime.") || strings.Contains(frame.Function, "Mutex).") || frame.Function == "sync.beforeLock") {
		frame, more = frames.Next()
	}
	if !strings.HasPrefix(frame.File, standard) && !strings.HasPrefix(frame.Function, "partita/") {
		place = uint64(crc32.ChecksumIEEE([]byte(frame.Function)))<<20 + uint64(frame.Line)
	}
	places[calls] = place
	return place
}
