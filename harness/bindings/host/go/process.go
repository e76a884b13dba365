package host

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/coverage"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"syscall"
	"unsafe"
)

const (
	// The garbage is collected between two runs, once the heap has grown by so many bytes.
	collectAfter = 16 << 20
	// A run that needs more bytes than this has its garbage collected while it lasts, and may then not repeat.
	memoryLimit = 1 << 30
	// Goroutines that outlive their run keep their memory. The host replaces its process when it has so many bytes that it cannot free.
	restartAfter = 32 << 20

	// This variable hands the commands that the old process has read, but not carried out, to the new one.
	unreadVariable = "PARTITA_HOST_UNREAD"
)

// runAlone keeps a second thread or a collection from changing the order in which goroutines run, until undo is called.
func runAlone() (undo func()) {
	threads, percent, limit := runtime.GOMAXPROCS(1), debug.SetGCPercent(-1), debug.SetMemoryLimit(memoryLimit)
	check(os.Setenv("GODEBUG", os.Getenv("GODEBUG")+",randseednop=0"))
	return func() {
		runtime.GOMAXPROCS(threads)
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	}
}

func (p program) main(optionalCommands []string) {
	defer runAlone()()
	unread, restarted := os.LookupEnv(unreadVariable)
	handedOver := strings.NewReader(unread)
	input := bufio.NewReader(io.MultiReader(handedOver, pipe(syscall.Stdin)))
	output := &output{pipe: pipe(syscall.Stdout)}
	if !restarted {
		output.begin("host 1").text(strings.Join(optionalCommands, " ")).end()
		output.flush()
	}

	var live, liveAtFirst uint64
	for begin, more := readCommand(input); more; {
		begin, more = p.runInBubble(begin, input, output)
		saveCoverage()
		if !more || memoryInUse() < live+collectAfter {
			continue
		}
		runtime.GC()
		if live = memoryInUse(); liveAtFirst == 0 {
			liveAtFirst = live
		}
		if live > liveAtFirst+restartAfter && handedOver.Len() == 0 {
			restart(begin, input)
		}
	}
}

// saveCoverage keeps the counts of a run from being lost with a later crash or restart. It fails unless the program was built with
// -cover -covermode=atomic.
func saveCoverage() {
	if directory := os.Getenv("GOCOVERDIR"); directory != "" && coverage.WriteCountersDir(directory) == nil {
		check(coverage.ClearCounters())
	}
}

func memoryInUse() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() + samples[1].Value.Uint64()
}

// restart replaces the process by a fresh one, which keeps its id and its pipes. Partita does not notice that.
func restart(begin command, input *bufio.Reader) {
	buffered, err := input.Peek(input.Buffered())
	check(err)
	check(os.Setenv(unreadVariable, "begin "+begin.rest+"\n"+string(buffered)))
	program, err := os.Executable()
	check(err)
	check(syscall.Exec(program, os.Args, os.Environ()))
}

// pipe is a file descriptor whose calls Go's scheduler does not see. During a slow call, that would let other goroutines overtake the caller.
type pipe int

func (p pipe) Read(buffer []byte) (int, error) {
	count, err := p.call(syscall.SYS_READ, buffer)
	if count == 0 && err == nil {
		return 0, io.EOF
	}
	return count, err
}

func (p pipe) Write(buffer []byte) (written int, err error) {
	for written < len(buffer) && err == nil {
		var count int
		count, err = p.call(syscall.SYS_WRITE, buffer[written:])
		written += count
	}
	return written, err
}

func (p pipe) call(number uintptr, buffer []byte) (int, error) {
	for {
		count, _, errno := syscall.RawSyscall(number, uintptr(p), uintptr(unsafe.Pointer(&buffer[0])), uintptr(len(buffer)))
		if errno == 0 {
			return int(count), nil
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

// check ends the host on an error that is not the library's.
func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "partita/host:", err)
		os.Exit(1)
	}
}
