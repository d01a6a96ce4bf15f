// Sends the calls of SQL to functions, as the core does.

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"testing"
	"time"

	"millrace"
)

func askSQL(offer func(*millrace.Environment, string, any), f any, calls string) (string, error) {
	app := millrace.NewApplication(func(env *millrace.Environment, _ *millrace.Args) error {
		offer(env, "mine", f)
		return nil
	})
	plan, err := app.Build([]byte(`{"parallelism": 1}`))
	if err != nil {
		return "", err
	}
	var described struct{ Operators []struct{ SQLFunction int } }
	var lists [][]json.RawMessage
	if err := errors.Join(json.Unmarshal(plan, &described), json.Unmarshal([]byte(calls), &lists)); err != nil {
		return "", err
	}

	arguments := []json.RawMessage{}
	for _, list := range lists {
		arguments = append(arguments, list...)
	}
	// Go uses only the number of types.
	batch := map[string]any{"arguments": arguments, "count": len(lists), "types": make([]string, len(lists[0]))}

	reply, err := app.Call(described.Operators[0].SQLFunction, must(json.Marshal(batch)))
	return "[" + strings.ReplaceAll(string(reply), "\n", ",") + "]", err
}

func unchanged[T any](value T) T { return value }

type sqlRow struct {
	Word string
	At   *int `json:"position"`
}

func TestValuesOfSQLArriveAndReturnExactly(t *testing.T) {
	for _, c := range []struct {
		f              any
		calls, results string
	}{
		{func() bool { return true }, `[[],[]]`, `[true,true]`},
		{strings.Repeat, `[["a\n",2],["é",1],["",3]]`, `["a\na\n","é",""]`},
		{unchanged[*int64], `[[9007199254740993],[null]]`, `[9007199254740993,null]`},
		{unchanged[[]float64], `[[["NaN","Infinity","-Infinity",-0.0]],[[]]]`, `[["NaN","Infinity","-Infinity",-0],[]]`},
		{unchanged[map[int64][]byte], `[[{"7":[0,255]}],[{"8":null}]]`, `[{"7":[0,255]},{"8":null}]`},
		{unchanged[time.Time], `[["2026-01-31T08:00:00.000000001"],["2026-01-31"]]`, `["2026-01-31T08:00:00.000000001Z","2026-01-31T00:00:00Z"]`},
		{unchanged[[]sqlRow], `[[[{"word":"a","position":null}]]]`, `[[{"Word":"a","position":null}]]`},
		{(*big.Rat).FloatString, `[["12345678901234567890.1",2]]`, `["12345678901234567890.10"]`},
	} {
		if got, err := askSQL(millrace.ScalarFunction, c.f, c.calls); got != c.results {
			t.Errorf("%s gave %s, %v", c.calls, got, err)
		}
	}
}

func TestAFailureNamesTheSQLFunction(t *testing.T) {
	for _, c := range []struct {
		f             any
		calls, reason string
	}{
		{strconv.Atoi, `[["x"]]`, "invalid syntax"},
		{unchanged[int8], `[[1],[128],[2]]`, "The arguments: [128]"},
		{strconv.Atoi, `[["1",2]]`, "is 1 in Go, but 2"},
		{unchanged[[]int], `[[[null]]]`, "use *int"},
		{unchanged[sqlRow], `[[{"word":"a"}]]`, "no field position"},
		{7, `[]`, "must be a func"},
	} {
		_, err := askSQL(millrace.ScalarFunction, c.f, c.calls)
		if text := fmt.Sprint(err); !strings.Contains(text, c.reason) || !strings.Contains(text, "SQL function mine") {
			t.Errorf("%s gave %v", c.calls, err)
		}
	}
	if _, err := askSQL(millrace.TableFunction, strconv.Atoi, `[]`); !strings.Contains(fmt.Sprint(err), "a slice of rows") {
		t.Error(err)
	}
}
