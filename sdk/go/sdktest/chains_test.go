// Functions that run in one call, state that stays decoded, and the end of the input.

package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace"
	"millrace/millracetest"
)

var editions = []int{2026, 2027}

// callStep calls the application's first function as a chain of its own, and returns a column of the reply.
func callStep(app *millrace.Application, chain int, kind, records, column string) ([]byte, error) {
	reply, err := app.Call(chain, fmt.Appendf(nil, `{"steps":[[%q,0]],"records":%s}`, kind, records))
	if err != nil {
		return nil, err
	}

	parts := bytes.Split(reply, []byte("\n"))
	if column == "records" {
		return fmt.Appendf(nil, "[%s]", bytes.Join(parts[1:], []byte(","))), nil
	}
	return decoded[map[string]json.RawMessage](parts[0])[column], nil
}

// chainOf returns the number of the function that runs a plan's chains.
func chainOf(plan []byte) int { return decoded[struct{ Chain int }](plan).Chain }

func decoded[T any](text []byte) (value T) {
	if err := json.Unmarshal(text, &value); err != nil {
		panic(err)
	}
	return value
}

func TestInTheOldEditionEachFunctionOfAChainGetsItsOwnRecord(t *testing.T) {
	buffer := []string{"", "kept"}
	spoil := func(record []string) string {
		seen := record[1]
		record[1] = "spoiled"
		return seen
	}

	atEachBatchOf(t, 2026, func(s lines) {
		records := millrace.Map(s, func(line string) []string { return append(buffer[:0], line)[:2] })
		records = records.Timestamps(func(record []string) time.Time { return time.UnixMilli(int64(len(spoil(record)))) }, 0)
		records = records.Filter(func(record []string) bool { return spoil(record) == "kept" && record[0] != "b" })
		write(millrace.Process(millrace.KeyBy(records, spoil).Stream(), func(record []string, c *millrace.Context[string]) {
			at, _ := c.Timestamp()
			c.Emit(fmt.Sprint(record, at))
		}), "rows")
	}, "[a kept] 4", "[a kept] 4", "[c kept] 4")
}

func TestInTheNewEditionOnlyAMapMayChangeItsRecord(t *testing.T) {
	type records = millrace.Stream[[]string]
	spoil := func(record []string) bool {
		record[0] = "spoiled"
		return false
	}

	for _, step := range []func(records) records{
		func(s records) records { return s.Filter(spoil) },
		func(s records) records { return millrace.KeyBy(s, spoil).Stream() },
	} {
		_, err := runLines(func(s lines) {
			step(millrace.Map(s, strings.Fields)).Write(millrace.WriteJSON[[]string]("out"))
		}, millracetest.Options{Edition: 2027}, "a")
		expectError(t, err, "must not change its record", "chains_test.go:", `The record: ["a"]`)
	}
}

func TestAMapCannotChangeTheStateThatWasEmitted(t *testing.T) {
	type counts = map[string]int
	count := func(line string, c *millrace.KeyedContext[string, counts, counts]) {
		if c.State == nil {
			c.State = &counts{}
		}
		(*c.State)[line]++
		c.Emit(*c.State)
	}

	atEachBatch(t, func(s lines) {
		states := millrace.ProcessKeyed(millrace.KeyBy(s, all), millrace.KeyedFunction[string, string, counts, counts]{Record: count})
		write(millrace.Map(states, func(state counts) string {
			defer clear(state)
			return fmt.Sprint(state)
		}), "rows")
	}, "map[a:1]", "map[a:1 b:1]", "map[a:2 b:1]", "map[a:2 b:1 c:1]")
}

func TestKeysDoNotShareADefaultInAFieldOfTheirState(t *testing.T) {
	type state struct{ Counts map[string]int }
	defaults := map[string]int{}

	atEachBatch(t, func(s lines) {
		thrice := millrace.FlatMap(s, func(line string) []string { return slices.Repeat([]string{line}, 3) })
		keyedBy(strings.Clone, func(line string, c *millrace.KeyedContext[string, state, string]) {
			switch {
			case c.State == nil:
				c.State = &state{}
			case c.State.Counts == nil:
				c.State.Counts = defaults
			default:
				c.State.Counts[line]++
				c.Emit(fmt.Sprint(c.State.Counts))
			}
		})(thrice)
	}, "map[a:1]", "map[a:2]", "map[a:3]", "map[a:4]", "map[b:1]", "map[c:1]")
}

func TestAStateThatIsSpoiledInPlaceFailsATest(t *testing.T) {
	for _, edition := range editions {
		_, err := runLines(keyedBy(all, func(line string, c *millrace.KeyedContext[string, []float64, string]) {
			if c.State == nil {
				c.State = &[]float64{0}
			}
			(*c.State)[0] = map[string]float64{"b": math.NaN()}[line]
		}), millracetest.Options{Edition: edition}, "a", "b", "c")
		expectError(t, err, "NaN", `The record: "b"`)
	}
}

func TestAConvertedStreamIsReadAsItsNewType(t *testing.T) {
	type named struct{ User string }
	atEachBatch(t, func(s lines) {
		routes := millrace.Map(s, func(line string) route { return route{line, 200} })
		write(millrace.Map(millrace.Stream[named](routes), func(n named) string { return n.User }), "rows")
	}, "a", "a", "b", "c")
}

func TestAFunctionCannotRecoverFromThePanicOfALaterStep(t *testing.T) {
	_, err := runLines(func(s lines) {
		passed := millrace.Process(s, func(line string, c *millrace.Context[string]) {
			defer func() { _ = recover() }()
			c.Emit(line + "!")
		})
		write(millrace.Map(passed, func(string) string { panic("no tea") }).Name("brew"), "rows")
	}, millracetest.Options{}, "a", "b")
	expectError(t, err, "brew", "no tea", "chains_test.go:", `The record: "a!"`)
}

func TestEmittingToTheContextOfAnEarlierCallIsAnErrorInTheNewEdition(t *testing.T) {
	pipeline := func(s lines) {
		var first *millrace.Context[string]
		write(millrace.Process(s, func(line string, c *millrace.Context[string]) {
			first = cmp.Or(first, c)
			first.Emit(line)
		}), "rows")
	}

	rows, err := runLines(pipeline, millracetest.Options{Batch: 1, Edition: 2026, Sinks: []string{"rows"}}, "a", "b")
	expectRows(t, "rows", must(rows, err), []string{"a"})
	_, err = runLines(pipeline, millracetest.Options{Batch: 1, Edition: 2027}, "a", "b")
	expectError(t, err, "after its function had returned")
}

func TestEndEmitsWhatEachKeyHasBuffered(t *testing.T) {
	type context = millrace.KeyedContext[string, []string, string]
	pairs := millrace.KeyedFunction[string, string, []string, string]{
		Record: func(line string, c *context) {
			if c.State == nil {
				c.State = &[]string{line}
				return
			}
			c.Emit((*c.State)[0] + line)
			c.State = nil
		},
	}
	end := func(c *context) { c.Emit(fmt.Sprint(c.Key, *c.State)) }

	atEachBatch(t, func(s lines) {
		write(millrace.Map(millrace.ProcessKeyedWithEnd(millrace.KeyBySelf(s), pairs, end), strings.ToUpper), "rows")
	}, "AA", "B[B]", "C[C]")
}

func TestEndEmitsWhatASubtaskHasBuffered(t *testing.T) {
	buffered := millrace.OperatorState[string]{Name: "buffered"}
	keep := func(line string, c *millrace.Context[string]) { buffered.Append(c, line) }
	end := func(c *millrace.Context[string]) { c.Emit(strings.Join(buffered.Get(c), "")) }

	atEachBatch(t, func(s lines) { write(millrace.ProcessWithEnd(s, keep, end, buffered), "rows") }, "abac")
}

func TestStatesAndTimersSurviveAFullCache(t *testing.T) {
	// The estimated size of the padding fills the cache with a few keys.
	type state struct {
		Count   int
		Padding map[int][1 << 17]byte
	}
	type context = millrace.KeyedContext[string, state, string]
	count := millrace.KeyedFunction[string, string, state, string]{
		Record: func(_ string, c *context) {
			c.State = cmp.Or(c.State, &state{Padding: map[int][1 << 17]byte{}})
			c.State.Count++
			c.SetTimer(1, millrace.EventTime)
		},
		Timer: func(c *context, _ millrace.Clock) { c.Emit(fmt.Sprint(c.Key, ":", c.State.Count)) },
	}

	const rounds = 20
	for _, keyCount := range []int{30, 60} {
		var keys, expected []string
		for key := range keyCount {
			keys, expected = append(keys, fmt.Sprint(key)), append(expected, fmt.Sprint(key, ":", rounds))
		}
		rows, err := runLines(func(s lines) {
			write(millrace.ProcessKeyed(millrace.KeyBySelf(s), count), "rows")
		}, millracetest.Options{Batch: 7, Edition: 2027, Sinks: []string{"rows"}}, slices.Repeat(keys, rounds)...)
		expectRows(t, "counts", must(rows, err), expected)
	}
}

func TestATimerMaySetAndDeleteTimersThatAreDue(t *testing.T) {
	type context = millrace.KeyedContext[string, int, string]
	chime := millrace.KeyedFunction[string, string, int, string]{
		Record: func(_ string, c *context) {
			for at := int64(10); at <= 120; at += 10 {
				c.SetTimer(at, millrace.EventTime)
			}
		},
		Timer: func(c *context, _ millrace.Clock) {
			at, _ := c.Timestamp()
			c.Emit(fmt.Sprint(at))
			switch at {
			case 40:
				c.DeleteTimer(50, millrace.EventTime)
			case 90:
				c.SetTimer(95, millrace.EventTime)
			}
		},
	}

	rows := must(runLines(func(s lines) {
		write(millrace.ProcessKeyed(millrace.KeyBySelf(s), chime), "rows")
	}, millracetest.Options{Sinks: []string{"rows"}}, "a"))
	expectRows(t, "times", []string{fmt.Sprint(rows)}, []string{"[10 20 30 40 60 70 80 90 95 100 110 120]"})
}

func TestChangingAMapThatTwoStatesShareIsAnError(t *testing.T) {
	type state = map[string]map[string]int
	run := func(edition int, keys ...string) ([]string, error) {
		initial := map[string]int{}
		count := millrace.KeyedFunction[string, string, state, string]{
			Record: func(_ string, c *millrace.KeyedContext[string, state, string]) {
				if c.State == nil {
					c.State = &state{}
				} else if counts := (*c.State)["shop"]; counts == nil {
					(*c.State)["shop"] = initial
				} else {
					counts["sales"]++
					c.Emit(fmt.Sprint(counts["sales"]))
				}
			},
		}
		return runLines(func(s lines) {
			write(millrace.ProcessKeyed(millrace.KeyBySelf(s), count), "rows")
		}, millracetest.Options{Edition: edition, Sinks: []string{"rows"}}, keys...)
	}

	expectRows(t, "copies", must(run(2026, "a", "b", "a", "b", "a", "b")), []string{"1", "1"})
	_, err := run(2027, "a", "b", "a", "b", "a", "b")
	expectError(t, err, "they share an object")
}

func TestRawJSONMayContainLineFeeds(t *testing.T) {
	rows, err := runLines(func(s lines) {
		raw := millrace.Map(s, func(line string) json.RawMessage { return []byte(strings.ReplaceAll(line, "|", "\n")) })
		raw.Write(millrace.WriteJSON[json.RawMessage]("out")).Name("rows")
	}, millracetest.Options{Sinks: []string{"rows"}}, "[|1,|2|]", " 3|")
	expectRows(t, "rows", must(rows, err), []string{"[1,2]", "3"})
}

func TestEachPairOfAWindowJoinGetsItsOwnRecords(t *testing.T) {
	atEachBatch(t, func(s lines) {
		twice := s.Filter(func(line string) bool { return line == "a" })
		words := millrace.KeyBy(millrace.Map(twice, strings.Fields), func([]string) string { return "" })
		// Raw JSON is copied through its text.
		digits := millrace.KeyBy(constant(twice, json.RawMessage("1")), func(json.RawMessage) string { return "" })

		write(millrace.Join(words.Window(millrace.EndOfInput()), digits, func(word []string, digit json.RawMessage) string {
			word[0] += "!"
			digit[0]++
			return word[0] + string(digit)
		}), "rows")
	}, "a!2", "a!2", "a!2", "a!2")
}

func TestAFlushInSeveralCallsSavesEachUsedStateOnce(t *testing.T) {
	app := millrace.NewApplication(ofLines(inContext(func(c *userContext) { c.State = &c.Key })))
	must(app.Build([]byte(`{}`)))
	keys := `["a",null]` + strings.Repeat(`,["b",null]`, 599)

	for _, call := range []struct{ fields, reply string }{
		{`"keys":[` + keys + `],"events":[[599,"",0],[0,"",0],[300,"",0],[0,"",0]]`, `{}`},
		{`"save":600,"keep":600,"keys":[["c",null]],"events":[[600,"",0]]`, `{"states":[[600,"c",true]]}`},
		{`"save":300,"keys":[],"events":[]`, `{"states":[[300,"b",true],[599,"b",true]]}`},
		{`"save":0,"keep":0,"keys":[],"events":[]`, `{"states":[[0,"a",true]]}`},
		{`"save":0,"keys":[["d",null]],"events":[]`, `{}`},
	} {
		reply := must(app.Call(0, []byte(`{"steps":[],"cache":1,"watermark":null,`+call.fields+`}`)))
		expectRows(t, "reply", []string{string(reply)}, []string{call.reply})
	}
}
