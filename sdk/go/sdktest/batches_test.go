// What happens to a state or a key does not depend on where a batch ends.

package main

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"millrace"
	"millrace/millracetest"
)

func atEachBatch(t *testing.T, pipeline func(lines), expected ...string) {
	t.Helper()
	for _, batch := range []int{1, 1024} {
		rows, err := runLines(pipeline, millracetest.Options{Batch: batch, Sinks: []string{"rows"}}, "a", "b", "a", "c")
		expectRows(t, fmt.Sprint("batches of ", batch), must(rows, err), expected)
	}
}

func keyedBy[K, S any](key func(string) K, f func(string, *millrace.KeyedContext[K, S, string])) func(lines) {
	return func(s lines) {
		write(millrace.ProcessKeyed(millrace.KeyBy(s, key), millrace.KeyedFunction[K, string, S, string]{Record: f}), "rows")
	}
}

func showState[S any](f millrace.Folded[string, S]) string { return fmt.Sprint(f.State) }

func inWindow[S any](add func(S, string) S) func(lines) {
	return func(s lines) {
		write(millrace.Map(millrace.FoldWindow(millrace.KeyBy(s, all).Window(millrace.EndOfInput()), add), showState), "rows")
	}
}

func TestAStateSharesNothingWithTheFunctionsVariables(t *testing.T) {
	buffer, last := []string{""}, ""
	atEachBatch(t, keyedBy(strings.Clone, func(line string, c *millrace.KeyedContext[string, []string, string]) {
		if c.State != nil {
			c.Emit((*c.State)[0])
		}
		buffer[0], c.State = line, &buffer
	}), "a")
	atEachBatch(t, keyedBy(strings.Clone, func(line string, c *userContext) {
		if c.State != nil {
			c.Emit(*c.State)
		}
		last, c.State = line, &last
	}), "a")
	prepend := func(state []string, line string) []string {
		buffer[0] = line
		buffer[0] += strings.Join(state, "")
		return buffer
	}
	atEachBatch(t, inWindow(prepend), "[caba]")
	atEachBatch(t, func(s lines) {
		write(millrace.Map(millrace.Fold(millrace.KeyBy(s, all), prepend), showState), "rows")
	}, "[a]", "[ba]", "[aba]", "[caba]")
}

func TestEachEventGetsItsOwnKey(t *testing.T) {
	atEachBatch(t, keyedBy(strings.Fields, func(_ string, c *millrace.KeyedContext[[]string, int, string]) {
		c.Key[0] += "!"
		c.Emit(c.Key[0])
	}), "a!", "a!", "b!", "c!")
}

// briefly returns pipelines whose state is this value after the line b, and zero after the others.
func briefly[S any](value S) []func(lines) {
	next := func(_ S, line string) S { return map[string]S{"b": value}[line] }
	return []func(lines){inWindow(next), keyedBy(all, func(line string, c *millrace.KeyedContext[string, S, string]) {
		state := next(value, line)
		c.State = &state
	})}
}

func TestAStateIsRefusedAfterTheRecordThatSpoilsIt(t *testing.T) {
	for _, pipeline := range slices.Concat(briefly(math.Inf(1)), briefly(route{User: "\xff"}), briefly([]any{1})) {
		_, err := runLines(pipeline, millracetest.Options{Batch: 1024}, "a", "b", "c")
		expectError(t, err, "batches_test.go:", `The record: "b"`)
	}
}

func TestAPlainRegexpComesBack(t *testing.T) {
	atEachBatch(t, inWindow(func(*regexp.Regexp, string) *regexp.Regexp { return regexp.MustCompile("^a|ab") }), "^a|ab")
}

// tally counts how often it is written.
type tally struct{}

var tallyWrites int

func (tally) MarshalText() ([]byte, error) {
	tallyWrites++
	return nil, nil
}

func (*tally) UnmarshalText([]byte) error { return nil }

func TestTheGrowingStateOfAWindowIsNotWrittenForEachRecord(t *testing.T) {
	type growing struct {
		Tally tally
		Lines []string
	}
	const records = 1000
	tallyWrites = 0
	must(runLines(inWindow(func(state growing, line string) growing {
		return growing{Lines: append(state.Lines, line)}
	}), millracetest.Options{}, slices.Repeat([]string{strings.Repeat("a", 50)}, records)...))
	if tallyWrites > records/2 {
		t.Errorf("the state was written %d times for %d records", tallyWrites, records)
	}
}
