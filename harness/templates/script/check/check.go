// A check of a whole history: once a request is decided, every client is told the same.
package main

import (
	"encoding/json"
	"fmt"
	"os"
)

type request struct {
	// It is read as values are, so Partita sees that integers beyond 2^53 get rounded.
	ID         any
	Request    string
	Operations []op
}

func answer(asked request) object {
	if asked.Request == "hello" {
		return object{"check": true}
	}
	first, anomalies := map[string]op{}, []object{}
	for _, it := range asked.Operations {
		// An operation that failed, or whose outcome is unknown, was told nothing.
		if it.F != "decide" || it.Outcome != "ok" {
			continue
		}
		if earlier, isDecided := first[it.Key]; !isDecided {
			first[it.Key] = it
		} else if it.Result != earlier.Result {
			story := fmt.Sprintf("Request %s was %v for client %d, and %v for client %d.", it.Key, earlier.Result, earlier.Process, it.Result, it.Process)
			anomalies = append(anomalies, object{"name": "two decisions", "story": story, "operations": []int{earlier.ID, it.ID}})
		}
	}
	switch {
	case len(anomalies) > 0:
		return object{"verdict": "invalid", "anomalies": anomalies}
	case len(first) == 0:
		return object{"verdict": "not-exercised", "reason": "No request was decided."}
	}
	return object{"verdict": "valid"}
}

// An operation, as Partita sends it. Outcome is "ok", "fail" or "info", and only "ok" has a Result.
type op struct {
	ID, Process     int
	F, Key, Outcome string
	Value, Result   any
}

type object = map[string]any

// main speaks the protocol (docs/reference/script-protocol.md): one line of JSON in, and one out.
func main() {
	requests, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for requests.More() {
		var asked request
		if err := requests.Decode(&asked); err != nil {
			panic(err)
		}
		members := answer(asked)
		members["id"] = asked.ID
		if err := answers.Encode(members); err != nil {
			panic(err)
		}
	}
}
