package partita

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sort"

	"github.com/anishathalye/porcupine"
)

// So many steps before the refusal are drawn, and so many other operations that are concurrent with it.
const drawnMax = 12

// The report offers the command that wrote it, which can't work once the test has ended.
var command = regexp.MustCompile(`("command":")(?:\\.|[^"\\])*|  reproduce +partita check [^<]*(</pre>)`)

// report lets the command draw the end of an attempt. To the command we are a script with a check (docs/reference/script-protocol.md).
func report(model porcupine.Model, operations []porcupine.Operation, order []int, culprit int, opening, story string) (string, error) {
	drawn := around(operations, order, culprit)
	events, hasSpareRows := asEvents(model, drawn)
	reason := fmt.Sprintf("%s This report shows %d of those %d, up to the end of the one in red. Those that are still under way there show as unknown.",
		opening, len(drawn), len(operations))
	if hasSpareRows {
		reason += " Where the calls of a client overlap, they have further rows, and their labels name the client."
	}
	ids := make([]int, len(drawn))
	for id := range ids {
		ids[id] = id
	}
	anomaly := map[string]any{"name": "not linearizable", "story": story, "operations": ids}

	folder, err := os.MkdirTemp("", "partita-")
	if err != nil {
		return "", err
	}
	// With a report in it, the folder stays.
	defer os.Remove(folder)
	history, page := filepath.Join(folder, "history.jsonl"), filepath.Join(folder, "report.html")
	defer os.Remove(history)
	if err := os.WriteFile(history, events, 0o600); err != nil {
		return "", err
	}
	// The path of a socket may have only about 100 bytes.
	near := folder
	if len(near) > 80 {
		if near, err = os.MkdirTemp("/tmp", "partita-"); err != nil {
			return "", err
		}
		defer os.Remove(near)
	}
	listener, err := net.Listen("unix", filepath.Join(near, "model.sock"))
	if err != nil {
		return "", err
	}
	defer listener.Close()
	go serve(listener, map[string]map[string]any{
		"hello": {"check": true},
		"check": {"verdict": "invalid", "reason": reason, "anomalies": []any{anomaly}},
	})

	program := os.Getenv("PARTITA")
	if program == "" {
		program = "partita"
	}
	// A violation has an exit code, so only the page tells whether the command worked.
	said, failure := exec.Command(program, "check", history, "--no-config", "--model", listener.Addr().String(), "--html", page).CombinedOutput()
	text, err := os.ReadFile(page)
	if exit := new(exec.ExitError); err != nil && errors.As(failure, &exit) {
		return "", fmt.Errorf("%s ended with %w: %s", program, failure, bytes.TrimSpace(said))
	} else if err != nil {
		return "", fmt.Errorf("it needs the command partita on PATH, or named by PARTITA (%v)", failure)
	}
	return page, os.WriteFile(page, command.ReplaceAll(text, []byte("$1$2")), 0o600)
}

// around returns the culprit, the last steps before it, and what else has returned or was called while it was under way.
func around(operations []porcupine.Operation, order []int, culprit int) []porcupine.Operation {
	it, isOrdered := operations[culprit], map[int]bool{}
	drawn := []porcupine.Operation{it}
	for at, operation := range order {
		if isOrdered[operation] = true; at >= len(order)-drawnMax {
			drawn = append(drawn, operations[operation])
		}
	}
	for at, others := 0, 0; at < len(operations) && others < drawnMax; at++ {
		other := operations[at]
		isOldTimeout := other.Return == math.MaxInt64 && other.Call < it.Call
		if at != culprit && !isOrdered[at] && other.Call <= it.Return && !isOldTimeout {
			drawn, others = append(drawn, other), others+1
		}
	}
	return drawn
}

// asEvents writes Partita's JSON lines. They have no times, as the unit of Porcupine's is not known.
//
// They end with the return of the first operation, the culprit, since the command blames the last to return.
func asEvents(model porcupine.Model, operations []porcupine.Operation) (text []byte, hasSpareRows bool) {
	type event struct {
		Process int    `json:"process"`
		Type    string `json:"type"`
		F       string `json:"f"`
		Value   string `json:"value"`
		at      int64
		// The order of events at the same time. As in Porcupine, operations that only touch are concurrent.
		rank int
	}
	spare := 0
	for _, it := range operations {
		if it.ClientId >= spare {
			spare = it.ClientId + 1
		}
	}
	var events []event
	busyUntil := map[int]int64{}
	for _, at := range (part{operations: operations}).byCall() {
		it := operations[at]
		call := event{it.ClientId, "invoke", "call", description(model, it), it.Call, 0}
		// ClientId is optional, and a process does one thing at a time.
		if until, wasBusy := busyUntil[it.ClientId]; it.ClientId < 0 || wasBusy && until >= it.Call {
			call.Process, call.Value = spare, fmt.Sprintf("%s (client %d)", call.Value, it.ClientId)
			spare, hasSpareRows = spare+1, true
		}
		end := event{call.Process, "ok", call.F, call.Value, it.Return, 1}
		if at == 0 {
			end.rank = 2
		} else if it.Return == math.MaxInt64 {
			// When its client gave up is not known, and it is drawn as open from there on.
			end.Type, end.at, end.rank = "info", it.Call, 0
		}
		busyUntil[call.Process] = end.at
		if events = append(events, call); end.at <= operations[0].Return {
			events = append(events, end)
		}
	}
	sort.SliceStable(events, func(i, j int) bool {
		a, b := events[i], events[j]
		return a.at < b.at || a.at == b.at && a.rank < b.rank
	})
	for _, it := range events {
		// Numbers and strings are always JSON.
		line, _ := json.Marshal(it)
		text = append(append(text, line...), '\n')
	}
	return text, hasSpareRows
}

func serve(listener net.Listener, answers map[string]map[string]any) {
	for {
		connection, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer connection.Close()
			var asked struct {
				ID      int
				Request string
			}
			for requests := json.NewDecoder(connection); requests.Decode(&asked) == nil; {
				answer := map[string]any{"id": asked.ID}
				for name, value := range answers[asked.Request] {
					answer[name] = value
				}
				if json.NewEncoder(connection).Encode(answer) != nil {
					return
				}
			}
		}()
	}
}
