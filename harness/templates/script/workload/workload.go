// A workload: clients count upwards, each by a compare-and-set from the last value that any of them saw.
package main

import (
	"encoding/json"
	"math/rand"
	"os"
)

type request struct {
	ID        int
	Request   string
	Seed      int64
	Completed []op
}

var (
	keys = []string{"a", "b", "c"}
	seen = map[string]any{}
)

func answer(asked request) object {
	for _, it := range asked.Completed {
		if it.Outcome == "ok" && it.F == "read" {
			seen[it.Key] = it.Result
		} else if it.Outcome == "ok" {
			seen[it.Key] = it.Value.([]any)[1]
		}
	}
	switch asked.Request {
	case "hello":
		// With a built-in model. Or serve a model or a check of your own, too.
		return object{"workload": object{"object": "register", "functions": []string{"read", "cas"}, "model": "cas-register"}}
	case "final":
		reads := []object{}
		for _, key := range keys {
			reads = append(reads, object{"f": "read", "key": key})
		}
		return object{"operations": reads}
	}
	random := rand.New(rand.NewSource(asked.Seed))
	key := keys[random.Intn(len(keys))]
	if random.Intn(2) == 0 {
		return object{"operation": object{"f": "read", "key": key}}
	}
	count, _ := seen[key].(float64)
	return object{"operation": object{"f": "cas", "key": key, "value": []any{seen[key], count + 1}}}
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
