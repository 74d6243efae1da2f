// Judges with Porcupine whether a history of calls on keys is linearizable. It reads the calls of
// key_cases.py as a JSON array, and prints each key whose calls are not.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"

	"github.com/anishathalye/porcupine"
)

const absent = "-"

type call struct {
	Kind, Key, Outcome string
	// The value that a get has returned, or that a write sets.
	Value string
	// The value of the state that a cas has compared with.
	Expected     string
	Began, Ended int64
}

// step is the model of one key. A refused write is a no-op.
func step(state, input, _ any) (legal bool, next any) {
	c := input.(call)
	switch {
	case c.Outcome == "refused" || c.Outcome == "conflict":
		return true, state
	case c.Kind == "get":
		return state == c.Value, state
	case c.Kind == "cas" && state != c.Expected:
		return c.Outcome == "unknown", state
	}
	return true, c.Value
}

func main() {
	var calls []call
	if err := json.NewDecoder(os.Stdin).Decode(&calls); err != nil {
		log.Fatal(err)
	}
	histories := map[string][]porcupine.Operation{}
	for _, c := range calls {
		if c.Outcome == "unknown" {
			// It may take effect at any later time. Behind all other calls, that is never.
			c.Ended = math.MaxInt64
		}
		histories[c.Key] = append(histories[c.Key],
			porcupine.Operation{Input: c, Call: c.Began, Return: c.Ended})
	}
	model := porcupine.Model{Init: func() any { return absent }, Step: step}
	for key, history := range histories {
		if !porcupine.CheckOperations(model, history) {
			fmt.Println(key)
		}
	}
}
