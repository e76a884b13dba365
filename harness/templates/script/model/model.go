// A model: what one product's stock would do if it did one thing at a time. Partita searches for an order that fits.
package main

import (
	"encoding/json"
	"fmt"
	"os"
)

type request struct {
	// It is read as values are, so Partita sees that integers beyond 2^53 get rounded.
	ID        any
	Request   string
	State     float64
	Operation op
}

func answer(asked request) object {
	switch asked.Request {
	case "hello":
		return object{"model": object{"read_only": []string{"count"}}}
	case "init":
		return object{"states": []int{0}}
	}
	next, result := step(asked.State, asked.Operation)
	// After a timeout there is no result to compare.
	if asked.Operation.Outcome == "ok" && result != nil && asked.Operation.Result != result {
		return object{"refusal": fmt.Sprintf("%v are in stock, so the answer must be %v", asked.State, result)}
	}
	return object{"states": []float64{next}}
}

// step returns the next state, and the result that the operation must have, if any.
func step(stock float64, it op) (next float64, result any) {
	switch it.F {
	case "restock":
		return stock + it.Value.(float64), nil
	case "reserve":
		if wanted := it.Value.(float64); wanted <= stock {
			return stock - wanted, true
		}
		return stock, false
	case "count":
		return stock, stock
	}
	panic("unknown function " + it.F)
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
