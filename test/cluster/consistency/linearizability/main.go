// Reads a history as JSON, and prints the keys whose operations no single server could have answered.
package main

import (
	"encoding/json"
	"log"
	"math"
	"os"
	"strconv"

	"github.com/anishathalye/porcupine"
)

// See history.ts. The empty text stands for a key that does not exist.
type operation struct {
	Key, Kind, Value string
	CallMs           float64
	Reply            *struct {
		Value string
		AtMs  float64
	}
}

// apply returns what one server would reply, and what it would hold afterwards.
func apply(held string, op operation) (reply, next string) {
	switch op.Kind {
	case "set", "reset":
		return "true", op.Value
	case "take":
		return held, ""
	case "increment":
		count, _ := strconv.Atoi(held)
		return strconv.Itoa(count + 1), strconv.Itoa(count + 1)
	case "add":
		if held == "" {
			return "1", "there"
		}
		return "0", held
	case "remove":
		if held != "" {
			return "1", ""
		}
		return "0", held
	case "lock":
		if held == "" {
			return "true", op.Value
		}
	case "unlock":
		if held == op.Value {
			return "true", ""
		}
	default:
		log.Fatalf("the model has no operation %q", op.Kind)
	}
	return "false", held
}

var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(held, input, _ any) (bool, any) {
		op := input.(operation)
		reply, next := apply(held.(string), op)
		return op.Reply == nil || op.Reply.Value == reply, next
	},
}

func main() {
	var history []operation
	if err := json.NewDecoder(os.Stdin).Decode(&history); err != nil {
		log.Fatal(err)
	}
	byKey := map[string][]porcupine.Operation{}
	for _, op := range history {
		// Without a reply it may take effect at any later time. After all others is as good as never.
		timed := porcupine.Operation{Input: op, Call: int64(op.CallMs * 1e6), Return: math.MaxInt64}
		if op.Reply != nil {
			timed.Return = int64(op.Reply.AtMs * 1e6)
		}
		byKey[op.Key] = append(byKey[op.Key], timed)
	}
	faulty := []string{}
	for key, operations := range byKey {
		if !porcupine.CheckOperations(model, operations) {
			faulty = append(faulty, key)
		}
	}
	if err := json.NewEncoder(os.Stdout).Encode(faulty); err != nil {
		log.Fatal(err)
	}
}
