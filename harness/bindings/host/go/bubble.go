package host

import (
	"bufio"
	cryptorand "crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand"
	randv2 "math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// runInBubble carries out one run. It returns the `begin` of the next, or false at the end of the input.
func (p program) runInBubble(begin command, input *bufio.Reader, output *output) (next command, more bool) {
	if begin.name != "begin" {
		check(fmt.Errorf("the first command is %q, and not begin", begin.name))
	}
	r := &run{program: p, output: output}
	check(json.Unmarshal([]byte(begin.rest), &r.settings))
	output.unbuffered = r.settings.Logs
	inBubble(func() {
		seedRandomness(r.settings.Seed)
		r.began = time.Now()
		for next, more = readCommand(input); more && next.name != "begin"; next, more = readCommand(input) {
			r.carryOut(&next)
		}
		r.end()
	})
	return next, more
}

func inBubble(work func()) {
	worked := false
	defer func() {
		// The bubble panics if goroutines are left in it, which does no harm once the work is done.
		if reason := recover(); reason != nil && !(worked && strings.HasPrefix(fmt.Sprint(reason), "deadlock")) {
			panic(reason)
		}
	}()
	synctest.Test(new(testing.T), func(*testing.T) {
		// The test's own goroutine would handle a panic, and fail at that for want of a real test.
		done := make(chan struct{})
		go func() {
			work()
			close(done)
		}()
		<-done
		worked = true
	})
}

func seedRandomness(seed uint64) {
	seedRuntime(seed)
	rand.Seed(int64(seed))
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	cryptorand.Reader = &seededReader{source: randv2.NewChaCha8(key)}
}

type seededReader struct {
	mutex  sync.Mutex
	source *randv2.ChaCha8
}

func (r *seededReader) Read(buffer []byte) (int, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.source.Read(buffer)
}
