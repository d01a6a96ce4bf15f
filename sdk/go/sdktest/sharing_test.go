// The checks of edition 2027 for shared objects and lost changes.

package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace"
	"millrace/millracetest"
)

var inNewEdition = millracetest.Options{Edition: 2027, Sinks: []string{"rows"}}

// expectWarnings counts how often a function writes a text to stderr.
func expectWarnings(t *testing.T, text string, count int, f func()) {
	t.Helper()
	file := must(os.Create(filepath.Join(t.TempDir(), "stderr")))
	defer file.Close()

	stderr := os.Stderr
	os.Stderr = file
	defer func() { os.Stderr = stderr }()
	f()

	if written := string(must(os.ReadFile(file.Name()))); strings.Count(written, text) != count {
		t.Errorf("expected %q %d times in:\n%s", text, count, written)
	}
}

// runAsOnCluster runs a chain of a map, a filter and a map without the checks of a test, and returns its records.
func runAsOnCluster(pipeline func(lines), record string, count int) []string {
	app := millrace.NewApplication(ofLines(pipeline))
	chain := chainOf(must(app.Build([]byte(`{"hasExactValues":true,"edition":2027}`))))
	records := strings.Join(slices.Repeat([]string{record}, count), ",")
	input := `{"steps":[["map",0],["filter",1],["map",2]],"checks":false,"records":[` + records + `]}`
	return strings.Split(string(must(app.Call(chain, []byte(input)))), "\n")[1:]
}

func TestOnAClusterAFilterThatChangesItsRecordOnlyGetsAWarning(t *testing.T) {
	pipeline := func(s lines) {
		changed := millrace.Map(s, strings.Fields).Filter(func(record []string) bool {
			record[0] += "!"
			return true
		})
		millrace.Map(changed, func(record []string) string { return record[0] })
	}
	expectWarnings(t, "must not change its record", 1, func() {
		expectRows(t, "rows", runAsOnCluster(pipeline, `"a"`, 150), slices.Repeat([]string{`"a!"`}, 150))
	})
}

func TestAChangedDefaultOfTwoKeysOrWindowsFailsATest(t *testing.T) {
	type counts = map[string]int
	pipelines := func(initial func() counts) []func(lines) {
		add := func(state counts, _ string) counts {
			if state == nil {
				state = initial()
			}
			state["total"] += 1 + rand.IntN(9)
			return state
		}
		return []func(lines){
			func(s lines) { write(millrace.Map(millrace.Fold(millrace.KeyBySelf(s), add), showState), "rows") },
			func(s lines) {
				write(millrace.Map(millrace.FoldWindow(millrace.KeyBySelf(s).Window(millrace.EndOfInput()), add), showState), "rows")
			},
			keyedBy(strings.Clone, func(line string, c *millrace.KeyedContext[string, counts, string]) {
				state := add(*cmp.Or(c.State, new(counts)), line)
				c.State = &state
			}),
		}
	}

	defaults := counts{}
	for _, pipeline := range pipelines(func() counts { return defaults }) {
		_, err := runLines(pipeline, inNewEdition, "a", "b")
		expectError(t, err, "copy a shared default", "map[string]int", "_test.go:")
	}
	for _, pipeline := range pipelines(func() counts { return maps.Clone(defaults) }) {
		must(runLines(pipeline, inNewEdition, "a", "b", "a"))
	}
}

func TestAChangeToNamedStateThatIsNotStoredGetsOneWarning(t *testing.T) {
	table := millrace.MapState[string, []int]{Name: "table"}
	list := millrace.ListState[int]{Name: "list"}
	increment := func(c *userContext) []int {
		value, _ := table.Get(c, "tea")
		value[0]++
		return value
	}

	for at, example := range []struct {
		warnings int
		use      func(*userContext)
	}{
		{1, func(c *userContext) { increment(c) }},
		{1, func(c *userContext) { maps.Collect(table.All(c))["tea"][0]++ }},
		{1, func(c *userContext) { list.Get(c)[0]++ }},
		{0, func(c *userContext) { table.Put(c, "tea", append(increment(c), 7)) }},
		{0, func(c *userContext) { table.Put(c, "coffee", increment(c)) }},
		{0, func(c *userContext) { increment(c); table.Delete(c, "tea") }},
		{0, func(c *userContext) { list.Get(c)[0]++; list.Clear(c) }},
		{0, func(c *userContext) { slices.Sort(list.Get(c)) }},
	} {
		pipeline := inContext(func(c *userContext) {
			table.Put(c, "tea", []int{1})
			list.Append(c, 2, 1)
			example.use(c)
		}, table, list)
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			expectWarnings(t, "is lost", example.warnings, func() { must(runLines(pipeline, inNewEdition, "a", "b")) })
		})
	}
}

// passedOn returns a pipeline that emits a value twice for each line, and passes it through a filter to a map.
func passedOn[T any](value T, show func(T) string) func(lines) {
	return func(s lines) {
		twice := millrace.FlatMap(s, func(string) []T { return []T{value, value} })
		write(millrace.Map(twice.Filter(func(T) bool { return true }), show), "rows")
	}
}

func TestAnyValueCanPassBetweenChainedFunctions(t *testing.T) {
	type parsed struct {
		Err    error
		Counts []int
		cents  int
	}
	cycle := map[string]any{}
	cycle["self"] = cycle

	for expected, pipeline := range map[string]func(lines){
		"\"\\xff\"": passedOn("\xff", func(text string) string { return fmt.Sprintf("%q", text) }),
		"1":         passedOn(cycle, func(record map[string]any) string { return fmt.Sprint(len(record)) }),
		"map[cents:[500] ratio:NaN]": passedOn(map[string]any{"cents": []int{5}, "ratio": math.NaN()}, func(record map[string]any) string {
			record["cents"].([]int)[0] *= 100
			return fmt.Sprint(record)
		}),
		"true [2] 5": passedOn(parsed{io.EOF, []int{1}, 5}, func(record parsed) string {
			record.Counts[0]++
			return fmt.Sprint(record.Err == io.EOF, record.Counts, record.cents)
		}),
	} {
		expectRows(t, "in a test", must(runLines(pipeline, inNewEdition, "a")), []string{expected, expected})
		expectRows(t, "on a cluster", runAsOnCluster(pipeline, `"a"`, 75), slices.Repeat([]string{fmt.Sprintf("%q", expected)}, 150))
	}
}

func TestAValueThatLeavesItsChainHasToBeSerializable(t *testing.T) {
	name := func(record *hidden) string { return record.Name }
	for _, pipeline := range []func(lines){
		func(s lines) { write(millrace.Map(constant(s, &hidden{}).Rebalance(), name), "rows") },
		func(s lines) {
			records := constant(s, &hidden{})
			write(millrace.Map(records, name).Union(millrace.Map(records, name)), "rows")
		},
	} {
		_, err := runLines(pipeline, inNewEdition, "a")
		expectError(t, err, "the field count of main.hidden is not exported")
	}
}

func TestARecordThatIsEmittedTwiceIsCopiedOrFailsATest(t *testing.T) {
	copied := passedOn(map[string]any{"amounts": []any{5.0}}, func(record map[string]any) string {
		amounts := record["amounts"].([]any)
		amounts[0] = amounts[0].(float64) * 100
		return fmt.Sprint(amounts)
	})
	atEachBatch(t, copied, slices.Repeat([]string{"[500]"}, 8)...)

	shared := passedOn(&hidden{count: 5}, func(record *hidden) string {
		record.count *= 100
		return ""
	})
	_, err := runLines(shared, inNewEdition, "a")
	expectError(t, err, "*main.hidden is shared", "copy it")
}
