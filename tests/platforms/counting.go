// Numbers the records of each key, as a plain WASI program.
package main

import (
	"encoding/json"
	"os"
)

func main() {
	calls, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for calls.More() {
		var call struct {
			State   int
			Records []map[string]int
		}
		if err := calls.Decode(&call); err != nil {
			panic(err)
		}

		for _, record := range call.Records {
			call.State++
			record["n"] = call.State
		}
		answers.Encode(map[string]any{"state": call.State, "emit": call.Records})
	}
}
