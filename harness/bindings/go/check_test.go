package partita_test

import (
	"errors"
	"math"
	"math/rand"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"partita"
)

// An input of 0 pops, and any other is pushed. The output says whether there was room, or what was popped.
var stackOfTwo = porcupine.Model{
	Init: func() any { return []int{} },
	Step: func(state, input, output any) (bool, any) {
		items, result := state.([]int), 0
		switch {
		case input == 0 && len(items) > 0:
			items, result = items[:len(items)-1], items[len(items)-1]
		case input != 0 && len(items) < 2:
			items, result = append(items[:len(items):len(items)], input.(int)), 1
		}
		return output == result || output == partita.Unknown{}, items
	},
	Equal: func(a, b any) bool { return reflect.DeepEqual(a, b) },
}

func TestConcurrentCallsAreRecordedAndPass(t *testing.T) {
	var recorder partita.Recorder
	var mutex sync.Mutex
	var clients sync.WaitGroup
	var items []int
	for client := 0; client < 4; client++ {
		clients.Add(1)
		go func(client int) {
			defer clients.Done()
			for turn := 1; turn <= 50; turn++ {
				input := turn % 2 * (100*client + turn)
				recorder.Call(client, input, func() (output any, err error) {
					mutex.Lock()
					defer mutex.Unlock()
					output = 0
					if input == 0 && len(items) > 0 {
						items, output = items[:len(items)-1], items[len(items)-1]
					} else if input != 0 && len(items) < 2 {
						items, output = append(items, input), 1
					}
					if turn == 45 {
						return nil, errors.New("timeout")
					}
					return output, nil
				})
			}
		}(client)
	}
	clients.Wait()
	partita.Assert(t, stackOfTwo, recorder.Operations())
}

func TestAViolationHasAStoryAndAReport(t *testing.T) {
	result, err := partita.Check(stackOfTwo, []porcupine.Operation{
		{Input: 7, Output: 1, Call: 0, Return: 1},
		{Input: 0, Output: 8, Call: 2, Return: 3},
	}, 0)
	if err != nil || result.Verdict != "invalid" || !strings.Contains(result.Story, "the state is [7]") {
		t.Fatal(result, err)
	}
	defer os.RemoveAll(filepath.Dir(result.Report))
	if _, err := os.Stat(result.Report); err != nil {
		t.Fatal(err)
	}
}

func TestANegativeLimitIsNone(t *testing.T) {
	result, err := partita.Check(stackOfTwo, []porcupine.Operation{{Input: 7, Output: 1, Return: 1}}, -time.Second)
	if err != nil || result.Verdict != "valid" {
		t.Fatal(result, err)
	}
}

func TestVerdictsAreThoseOfPorcupine(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	random, passes := rand.New(rand.NewSource(1)), 0
	const histories = 100
	for number := 0; number < histories; number++ {
		var history []porcupine.Operation
		for len(history) < 4 {
			operation := porcupine.Operation{Input: random.Intn(3), Output: random.Intn(2), Call: random.Int63n(6) - 3}
			if operation.Return = operation.Call + random.Int63n(3); random.Intn(8) == 0 {
				operation.Return = math.MaxInt64
			}
			history = append(history, operation)
		}
		expected := porcupine.CheckOperations(stackOfTwo, history)
		if partita.CheckOperations(stackOfTwo, history) != expected {
			t.Fatalf("Porcupine says %v of %+v", expected, history)
		} else if expected {
			passes++
		}
	}
	if passes < histories/20 || passes > histories-histories/20 {
		t.Fatalf("%d of the histories are linearizable", passes)
	}
}

func TestEventsArePaired(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	call := func(id, value int) porcupine.Event { return porcupine.Event{Id: id, Value: value} }
	end := func(id, value int) porcupine.Event {
		return porcupine.Event{Kind: porcupine.ReturnEvent, Id: id, Value: value}
	}
	if !partita.CheckEvents(stackOfTwo, []porcupine.Event{call(1, 0), call(2, 7), end(1, 7), end(2, 1)}) {
		t.Error("a pop may see a concurrent push")
	}
	if partita.CheckEvents(stackOfTwo, []porcupine.Event{call(1, 0), end(1, 7), call(2, 7), end(2, 1)}) {
		t.Error("a pop can't see a later push")
	}
}

func TestAPanicIsNoVerdictAndNamesItsLine(t *testing.T) {
	_, err := partita.Check(stackOfTwo, []porcupine.Operation{{Input: "seven", Output: 1}}, 0)
	if err == nil || !strings.Contains(err.Error(), "check_test.go:") || !strings.Contains(err.Error(), "not int") {
		t.Fatal(err)
	}
}
