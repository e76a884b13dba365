// Package partita checks histories in go test with the partita command, against a porcupine.Model.
//
// The command must be on PATH, or be named by the environment variable PARTITA. The manual is docs/scripts.md.
package partita

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// Result is what the command found.
type Result struct {
	// Verdict is "valid", "invalid", "unknown" or "not-exercised".
	Verdict string
	// Story says why, and explains the violations.
	Story string
	// Report is the path of the HTML report of a violation.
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

// Check judges a history. After the time limit the verdict is "unknown"; 0 or less is no limit, as in Porcupine. An
// error is no verdict.
func Check(model porcupine.Model, history []porcupine.Operation, limit time.Duration) (Result, error) {
	if model.Partition == nil {
		return checkParts(model, [][]porcupine.Operation{history}, limit)
	}
	return checkParts(model, model.Partition(history), limit)
}

// CheckOperations takes the place of porcupine.CheckOperations. It prints the story of a violation on standard error, and
// panics if there is no verdict.
func CheckOperations(model porcupine.Model, history []porcupine.Operation) bool {
	return isLinearizable(Check(model, history, 0))
}

// CheckEvents takes the place of porcupine.CheckEvents, likewise.
func CheckEvents(model porcupine.Model, history []porcupine.Event) bool {
	parts := [][]porcupine.Event{history}
	if model.PartitionEvent != nil {
		parts = model.PartitionEvent(history)
	}
	var paired [][]porcupine.Operation
	for _, part := range parts {
		operations, err := pair(part)
		if err != nil {
			panic(err)
		}
		paired = append(paired, operations)
	}
	return isLinearizable(checkParts(model, paired, 0))
}

func isLinearizable(result Result, err error) bool {
	if err != nil {
		panic(err)
	}
	switch result.Verdict {
	case "unknown":
		panic("partita: " + result.String())
	case "invalid":
		fmt.Fprintln(os.Stderr, "partita:", result)
		return false
	}
	return true
}

func checkParts(model porcupine.Model, parts [][]porcupine.Operation, limit time.Duration) (Result, error) {
	server := newServer(model)
	events, err := server.events(parts)
	if err != nil {
		return Result{}, err
	} else if len(events) == 0 {
		return Result{Verdict: "not-exercised", Story: "The history is empty."}, nil
	}
	folder, err := os.MkdirTemp("", "partita-")
	if err != nil {
		return Result{}, err
	}
	history, socket := filepath.Join(folder, "history.jsonl"), filepath.Join(folder, "model.sock")
	// After a violation the folder is not empty, and stays.
	defer os.Remove(folder)
	defer os.Remove(history)
	if err := os.WriteFile(history, events, 0o600); err != nil {
		return Result{}, err
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return Result{}, err
	}
	defer listener.Close()
	go server.serve(listener)

	if limit <= 0 {
		limit = 365 * 24 * time.Hour
	}
	arguments := []string{"check", history, "--json", "--model", socket, fmt.Sprintf("--checker-time=%dms", limit.Milliseconds())}
	result, err := partita(arguments...)
	if err == nil && result.Verdict == "invalid" {
		// Only now, so that a pass costs no report.
		result.Report = filepath.Join(folder, "report.html")
		_, err = partita(append(arguments, "--html", result.Report)...)
	}
	return result, err
}

func partita(arguments ...string) (Result, error) {
	program := os.Getenv("PARTITA")
	if program == "" {
		program = "partita"
	}
	// Any verdict but a pass has an exit code, so only the output tells whether the command worked.
	text, failure := exec.Command(program, arguments...).Output()
	var output struct {
		Verdict, Reason, Error string
		Files                  []struct {
			Analysis struct{ Anomalies []struct{ Story string } }
		}
	}
	if err := json.Unmarshal(text, &output); err != nil {
		return Result{}, fmt.Errorf("partita gave no result; it must be on PATH, or be named by PARTITA: %w", errors.Join(failure, err))
	} else if output.Error != "" {
		return Result{}, errors.New("partita: " + output.Error)
	}
	story := []string{output.Reason}
	for _, file := range output.Files {
		for _, anomaly := range file.Analysis.Anomalies {
			story = append(story, anomaly.Story)
		}
	}
	return Result{Verdict: output.Verdict, Story: strings.Join(story, "\n")}, nil
}
