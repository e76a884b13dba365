// Package partita checks histories in go test against a porcupine.Model, and tells the story of a violation.
//
// Porcupine judges each history, in this process. If timeouts keep it busy, a search of this package takes turns with it. That
// search also finds the story, and the partita command draws it, if it is on PATH or named by the environment variable
// PARTITA. The manual is docs/systems/scripts.md.
package partita

import (
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// Result is what a check found.
type Result struct {
	// Verdict is "valid", "invalid", "unknown" or "not-exercised".
	Verdict string
	// Story says why, and explains the violation.
	Story string
	// Report is the path of the HTML report of a violation. If none could be written, the story says why.
	Report string
}

func (r Result) String() string {
	if r.Report == "" {
		return r.Verdict + ": " + r.Story
	}
	return r.Verdict + ": " + r.Story + "\nreport: " + r.Report
}

// Assert fails the test unless the history is found linearizable within a minute.
func Assert(t testing.TB, model porcupine.Model, history []porcupine.Operation) {
	t.Helper()
	result, err := Check(model, history, time.Minute)
	if err != nil {
		t.Fatal(err)
	} else if result.Verdict != "valid" {
		t.Fatal(result)
	}
}

// Check judges a history, and explains a violation in a story and a report. After the time limit and a fifth more, the verdict is
// "unknown"; 0 or less is no limit, as in Porcupine. An error is no verdict.
func Check(model porcupine.Model, history []porcupine.Operation, limit time.Duration) (Result, error) {
	parts, err := ofOperations(model, history)
	if err != nil {
		return Result{}, err
	} else if len(history) == 0 {
		return Result{Verdict: "not-exercised", Story: "The history is empty."}, nil
	}
	result, _, err := judge(model, parts, limit, withStory)
	if result.Verdict != "valid" {
		return result, err
	}
	for _, operation := range history {
		if !isUnknown(operation.Output) {
			return result, nil
		}
	}
	return Result{Verdict: "not-exercised", Story: "Every outcome is unknown, so nothing could be judged."}, nil
}

// CheckOperations takes the place of porcupine.CheckOperations. It prints and writes nothing; Check and Assert say why. It
// panics if the model panics or the history is malformed.
func CheckOperations(model porcupine.Model, history []porcupine.Operation) bool {
	return CheckOperationsTimeout(model, history, 0) == porcupine.Ok
}

// CheckOperationsTimeout takes the place of porcupine.CheckOperationsTimeout, likewise. It may take a fifth longer than the
// timeout, so that Porcupine has all of that for itself.
func CheckOperationsTimeout(model porcupine.Model, history []porcupine.Operation, timeout time.Duration) porcupine.CheckResult {
	verdict, _ := asPorcupine(model, must(ofOperations(model, history)), timeout, onlyVerdict)
	return verdict
}

// CheckOperationsVerbose takes the place of porcupine.CheckOperationsVerbose, likewise. What it returns fits porcupine.Visualize.
func CheckOperationsVerbose(model porcupine.Model, history []porcupine.Operation, timeout time.Duration) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	return asPorcupine(model, must(ofOperations(model, history)), timeout, withInfo)
}

// CheckEvents takes the place of porcupine.CheckEvents, likewise.
func CheckEvents(model porcupine.Model, history []porcupine.Event) bool {
	return CheckEventsTimeout(model, history, 0) == porcupine.Ok
}

// CheckEventsTimeout takes the place of porcupine.CheckEventsTimeout, likewise.
func CheckEventsTimeout(model porcupine.Model, history []porcupine.Event, timeout time.Duration) porcupine.CheckResult {
	verdict, _ := asPorcupine(model, must(ofEvents(model, history)), timeout, onlyVerdict)
	return verdict
}

// CheckEventsVerbose takes the place of porcupine.CheckEventsVerbose, likewise.
func CheckEventsVerbose(model porcupine.Model, history []porcupine.Event, timeout time.Duration) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	return asPorcupine(model, must(ofEvents(model, history)), timeout, withInfo)
}

func asPorcupine(model porcupine.Model, parts []part, limit time.Duration, wanted detail) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	result, info, err := judge(model, parts, limit, wanted)
	if err != nil {
		panic(err)
	}
	switch result.Verdict {
	case "valid":
		return porcupine.Ok, info
	case "invalid":
		return porcupine.Illegal, info
	}
	return porcupine.Unknown, info
}

func must(parts []part, err error) []part {
	if err != nil {
		panic(err)
	}
	return parts
}
