package partita_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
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

const histories = 120

func smallHistories() (all [][]porcupine.Operation) {
	random := rand.New(rand.NewSource(1))
	for len(all) < histories {
		var history []porcupine.Operation
		for len(history) < 4 {
			operation := porcupine.Operation{Input: random.Intn(3), Output: random.Intn(2), Call: random.Int63n(6) - 3}
			if operation.Return = operation.Call + random.Int63n(3); random.Intn(8) == 0 {
				operation.Return = math.MaxInt64
			}
			history = append(history, operation)
		}
		all = append(all, history)
	}
	return all
}

func BenchmarkSmallHistories(b *testing.B) {
	all := smallHistories()
	checks := map[string]func(porcupine.Model, []porcupine.Operation) bool{"porcupine": porcupine.CheckOperations, "partita": partita.CheckOperations}
	for name, check := range checks {
		b.Run(name, func(b *testing.B) {
			for at := 0; at < b.N*histories; at++ {
				check(stackOfTwo, all[at%histories])
			}
		})
	}
}

func TestVerdictsAreThoseOfPorcupineAndAsSilent(t *testing.T) {
	folder, passes := t.TempDir(), 0
	t.Setenv("TMPDIR", folder)
	printed, err := os.CreateTemp(folder, "")
	if err != nil {
		t.Fatal(err)
	}
	defer func(out, err *os.File) { os.Stdout, os.Stderr = out, err }(os.Stdout, os.Stderr)
	os.Stdout, os.Stderr = printed, printed
	for _, history := range smallHistories() {
		partita.CheckOperationsVerbose(stackOfTwo, history, 0)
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
	text, _ := os.ReadFile(printed.Name())
	if files, _ := os.ReadDir(folder); len(text) > 0 || len(files) != 1 {
		t.Fatalf("%d files, and this text: %s", len(files), text)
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

// A call writes its value, or reads if that is 0. The output is what was read; after a timeout it is -1.
type call struct {
	Value int
	Key   string
}

func registers() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, input, output any) (bool, any) {
			if value := input.(call).Value; value != 0 {
				return true, value
			}
			return output == state || output == -1, state
		},
		Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
			places := map[string]int{}
			for _, it := range history {
				key := it.Input.(call).Key
				if _, isKnown := places[key]; !isKnown {
					places[key], parts = len(parts), append(parts, nil)
				}
				parts[places[key]] = append(parts[places[key]], it)
			}
			return parts
		},
	}
}

// inTurn makes a history of inputs and outputs, one operation after the other. An output of -1 never returns.
func inTurn(calls ...[2]any) (history []porcupine.Operation) {
	for at, it := range calls {
		operation := porcupine.Operation{ClientId: at % 3, Input: it[0], Output: it[1], Call: int64(10 * at), Return: int64(10*at + 5)}
		if it[1] == -1 {
			operation.Return = math.MaxInt64
		}
		history = append(history, operation)
	}
	return history
}

func check(t *testing.T, model porcupine.Model, history []porcupine.Operation, verdict string, parts ...string) partita.Result {
	t.Helper()
	t.Setenv("TMPDIR", t.TempDir())
	result, err := partita.Check(model, history, 0)
	if err != nil || result.Verdict != verdict {
		t.Fatal(result, err)
	}
	for _, part := range parts {
		if !strings.Contains(result.Story, part) {
			t.Fatalf("%q is not in %v", part, result)
		}
	}
	return result
}

func TestACoarseEqualRaisesNoFalseAlarm(t *testing.T) {
	model := registers()
	model.Equal, model.Hash = func(a, b any) bool { return true }, func(any) uint64 { return 0 }
	one, two, read := [2]any{call{Value: 1}, 0}, [2]any{call{Value: 2}, 0}, call{}
	check(t, model, inTurn(one, two, [2]any{read, 2}), "valid")
	check(t, model, inTurn(one, two, [2]any{read, 0}), "invalid", "the state is 2")

	// Here it makes Porcupine miss the order 2, 1.
	concurrent := inTurn(one, two, [2]any{read, 1})
	concurrent[0].Return = concurrent[1].Return
	check(t, model, concurrent, "unknown", "an order that Step accepts", "Equal")
}

func TestAStepThatChangesItsStateProvesNoViolation(t *testing.T) {
	step := func(state, input, output any) (bool, any) {
		*state.(*int) += input.(int)
		return output == *state.(*int), state
	}
	fresh := porcupine.Model{Init: func() any { return new(int) }, Step: step}
	check(t, fresh, inTurn([2]any{1, 1}, [2]any{1, 2}, [2]any{0, 2}), "valid")
	check(t, fresh, inTurn([2]any{1, 1}, [2]any{1, 1}, [2]any{0, 1}), "unknown", "changes a state")

	var count int
	shared := porcupine.Model{Init: func() any { return &count }, Step: step}
	check(t, shared, inTurn([2]any{0, 0}, [2]any{1, 1}, [2]any{0, 0}), "unknown", "changes a state")
}

func TestASliceInAnInterfaceFieldNeedsNoEqual(t *testing.T) {
	type box struct{ held any }
	model := porcupine.Model{
		Init: func() any { return box{[]int{0}} },
		Step: func(state, input, output any) (bool, any) {
			if input == 0 {
				return output == state.(box).held.([]int)[0], state
			}
			return true, box{[]int{input.(int)}}
		},
	}
	for read, verdict := range map[int]string{1: "valid", 3: "invalid"} {
		history := inTurn([2]any{1, 0}, [2]any{2, 0}, [2]any{0, read})
		history[0].Return = history[1].Return
		check(t, model, history, verdict)
	}
}

func TestSlicesNeedNoEqual(t *testing.T) {
	model := stackOfTwo
	model.Equal = nil
	history := inTurn([2]any{7, 1}, [2]any{7, 1}, [2]any{0, 8})
	history[0].Return = history[1].Return
	check(t, model, history, "invalid", "the state is [7 7]")
}

func TestTheStoryAsksForNoStateThatRealTimeExcludes(t *testing.T) {
	model := porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, input, output any) (bool, any) {
			if input != state {
				t.Errorf("step %v in the state %v", input, state)
			}
			return output == true, state.(int) + 1
		},
	}
	check(t, model, inTurn([2]any{0, true}, [2]any{1, true}, [2]any{2, false}, [2]any{3, true}), "invalid", "the state is 2")
}

func TestAnUnknownOutcomeMayHappenLateOrNever(t *testing.T) {
	write := func(value int) [2]any { return [2]any{call{Value: value}, partita.Unknown{}} }
	read := func(value any) [2]any { return [2]any{call{}, value} }
	history := inTurn(write(1), write(2), read(partita.Unknown{}), read(0), read(1))
	check(t, registers(), history, "valid")
	if history[0].Return != 5 {
		t.Error("the history was changed")
	}
	check(t, registers(), inTurn(read(1), write(1)), "invalid")
	check(t, registers(), inTurn(write(1)), "not-exercised")
	check(t, registers(), nil, "not-exercised")
}

// manyTimeouts has 60 lost writes, of whose subsets Porcupine would try all, and another key.
func manyTimeouts(lastRead int) []porcupine.Operation {
	calls := [][2]any{{call{9, "other"}, 0}, {call{0, "other"}, 9}}
	for value := 1; value <= 60; value++ {
		calls = append(calls, [2]any{call{value, "x"}, -1})
	}
	for _, value := range []int{0, 40, 3, lastRead} {
		calls = append(calls, [2]any{call{0, "x"}, value})
	}
	return inTurn(calls...)
}

func TestTimeoutsThatStopPorcupineAreDecided(t *testing.T) {
	check(t, registers(), manyTimeouts(17), "valid")
	check(t, registers(), manyTimeouts(40), "invalid", "No order explains `{Value:0 Key:x} -> 40` by client 2", "the state is 3")
}

func TestVerboseFormsFitVisualizeWhoeverDecides(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for _, it := range []struct {
		history []porcupine.Operation
		verdict porcupine.CheckResult
		longest []int
	}{
		{manyTimeouts(17)[:5], porcupine.Ok, []int{2, 3}},
		{manyTimeouts(17), porcupine.Ok, []int{2, 64}},
		{manyTimeouts(40), porcupine.Illegal, []int{2, 5}},
	} {
		verdict, info := partita.CheckOperationsVerbose(registers(), it.history, 0)
		var longest []int
		for _, partials := range info.PartialLinearizations() {
			longest = append(longest, len(partials[0]))
		}
		if err := porcupine.Visualize(registers(), info, new(bytes.Buffer)); err != nil || verdict != it.verdict || !reflect.DeepEqual(longest, it.longest) {
			t.Error(err, verdict, longest)
		}
	}
	events := []porcupine.Event{{Id: 5, Value: 7}, {Kind: porcupine.ReturnEvent, Id: 5, Value: 1, Metadata: "n1"}}
	verdict, info := partita.CheckEventsVerbose(stackOfTwo, events, 0)
	if _, theirs := porcupine.CheckEventsVerbose(stackOfTwo, events, 0); verdict != porcupine.Ok ||
		!reflect.DeepEqual(info.PartialLinearizationsOperations(), theirs.PartialLinearizationsOperations()) {
		t.Error(verdict, info)
	}
}

func TestAStepThatIsCutShortIsNoRefusal(t *testing.T) {
	model := registers()
	model.StepContext = func(ctx context.Context, _, _, _ any) (bool, any) {
		<-ctx.Done()
		return false, nil
	}
	verbose, _ := partita.CheckOperationsVerbose(model, manyTimeouts(17), time.Millisecond)
	if plain := partita.CheckOperationsTimeout(model, manyTimeouts(17), time.Millisecond); plain != porcupine.Unknown || verbose != plain {
		t.Fatal(plain, verbose)
	}
}

func TestTheStoryKeepsClientsKeysAndDescriptions(t *testing.T) {
	model := registers()
	model.DescribeOperation = func(input, output any) string { return fmt.Sprintf("op<%d> = %v", input.(call).Value, output) }
	model.DescribeState = func(state any) string {
		return fmt.Sprintf("<ul style=\"margin: 0\">\n<li><b>value</b> %v</li><li>a &lt; b</li></ul>", state)
	}
	var calls [][2]any
	for key := 0; key < 200; key++ {
		calls = append(calls, [2]any{call{1, fmt.Sprint("k", key)}, 0})
	}
	history := inTurn(append(calls, [2]any{call{2, "k77"}, -1}, [2]any{call{0, "k77"}, 2}, [2]any{call{0, "k77"}, 1})...)
	history[200].ClientId, history[202].ClientId = 4, 4
	result := check(t, model, history, "invalid", `The operations with input.Key "k77" are not linearizable.`,
		"No order explains `op<0> = 1` by client 4, which was called at 2020 and returned at 2025.",
		"then `op<2> = -1` by client 4, then", "the state is value 2; a < b, and")
	page, err := os.ReadFile(result.Report)
	if err != nil || !bytes.Contains(page, []byte("This report shows 4 of those 4,")) {
		t.Fatal(result, err)
	}
	for _, wrong := range []string{"partita check " + filepath.Dir(result.Report), "further rows"} {
		if bytes.Contains(page, []byte(wrong)) {
			t.Errorf("the report has %q", wrong)
		}
	}

	model.DescribeState = func(any) string { return "<nil> a<b>c" }
	model.DescribeOperation = func(any, any) string { panic("not needed so far") }
	check(t, model, history, "invalid", "the state is <nil> a<b>c,", "`{Value:0 Key:k77} -> 1`")
}

func TestTheReportDrawsOperationsWithoutClientsAndBlamesTheCulprit(t *testing.T) {
	history := []porcupine.Operation{{Input: 7, Output: 1, Return: 9}, {Input: 0, Output: 8, Call: 2, Return: 3}}
	result := check(t, stackOfTwo, history, "invalid", "No order explains `0 -> 8`")
	page, err := os.ReadFile(result.Report)
	if !bytes.Contains(page, []byte("(client 0)")) {
		t.Fatal("no label names the client", result, err)
	}
	if !bytes.Contains(page, []byte(`"outcome":"ok","part":"culprit","at":[1,2]`)) {
		t.Error("the report blames the push, which only returns later")
	}
}

func TestOnlyTheReportNeedsTheCommand(t *testing.T) {
	t.Setenv("PARTITA", filepath.Join(t.TempDir(), "missing"))
	if result := check(t, stackOfTwo, inTurn([2]any{0, 8}), "invalid", "the state is []", "There is no report", "PARTITA"); result.Report != "" {
		t.Fatal(result)
	}
}

func TestAReturnBeforeItsCallIsNoVerdict(t *testing.T) {
	_, err := partita.Check(stackOfTwo, []porcupine.Operation{{Input: 7, Output: 1, Call: 5}}, 0)
	if err == nil || !strings.Contains(err.Error(), "`7 -> 1` by client 0 returns before its call") {
		t.Fatal(err)
	}
}
