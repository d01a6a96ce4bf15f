// Mistakes of users, and their messages.

package main

import (
	"encoding/json"
	"math"
	"math/big"
	"regexp"
	"strings"
	"testing"
	"time"

	"millrace"
	"millrace/millracetest"
)

type (
	lines  = millrace.Stream[string]
	hidden struct {
		Name  string
		count int
	}
	stamped struct {
		time.Time
		Count int
	}
	// cents reads euros, but writes cents.
	cents int
	// shouted cannot tell how it was spelled.
	shouted string
)

func (s shouted) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(s))), nil }

func (c *cents) UnmarshalJSON(text []byte) error {
	defer func() { *c *= 100 }()
	return json.Unmarshal(text, (*int)(c))
}

func expectError(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil || strings.Contains(err.Error(), "a bug in") {
		t.Fatalf("got %v, expected %q", err, parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is not in:\n%v", part, err)
		}
	}
}

// runLines runs a pipeline whose source has these lines, and whose sink is named rows.
func runLines(pipeline func(lines), options millracetest.Options, text ...string) ([]string, error) {
	options.Built, options.Inputs = &no, map[string]millracetest.Input{"lines": {Text: text}}
	rows, err := millracetest.Run(ofLines(pipeline), options)
	return rows["rows"], err
}

func ofLines(pipeline func(lines)) millrace.Builder {
	return func(env *millrace.Environment, _ *millrace.Args) error {
		pipeline(millrace.Read(env, millrace.ReadLines("in")).Name("lines"))
		return nil
	}
}

func constant[T any](s lines, value T) millrace.Stream[T] {
	return millrace.Map(s, func(string) T { return value })
}

func asRecord[T any](value T) func(lines) {
	return func(s lines) {
		passed := constant(s, value).Rebalance()
		write(millrace.Map(passed.Union(passed), func(T) string { return "" }), "rows")
	}
}

func asKey[K any](key K) func(lines) {
	return func(s lines) { counted(millrace.KeyBy(s, func(string) K { return key })) }
}

func counted[K, T any](keyed millrace.KeyedStream[K, T]) {
	millrace.Fold(keyed, func(n int, _ T) int { return n + 1 }).Write(millrace.WriteJSON[millrace.Folded[K, int]]("out")).Name("rows")
}

func inContext(f func(*userContext), states ...millrace.State) func(lines) {
	return func(s lines) {
		write(millrace.ProcessKeyed(millrace.KeyBySelf(s), millrace.KeyedFunction[string, string, string, string]{
			Record: func(_ string, c *userContext) { f(c) }, States: states,
		}), "rows")
	}
}

func check(t *testing.T, isExact bool, mistakes map[string]func(lines)) {
	for message, pipeline := range mistakes {
		t.Run(message, func(t *testing.T) {
			_, err := runLines(pipeline, millracetest.Options{HasExactValues: &isExact}, "fish")
			expectError(t, err, message, "mistakes_test.go:")
		})
	}
}

func TestValuesThatWouldChangeAreRefused(t *testing.T) {
	type inner struct{ ID int }
	type shadowed struct {
		inner
		ID string
	}
	type secret struct {
		Token string `json:"-"`
	}
	type misnamed struct {
		A int `json:"a'b"`
		B int `json:"A"`
	}
	type ambiguous struct {
		time.Time
		*big.Int
	}
	type optional struct {
		At *time.Time `json:",omitzero"`
	}
	type halves struct {
		Left, Right int
		Active      *int
	}
	digits := []int{1, 2, 3}
	check(t, true, map[string]func(lines){
		"share a part of their memory, at .0 and .1": asRecord([][]int{digits[:2], digits[1:]}),
		"a pointer to one of its own fields": func(s lines) {
			millrace.ProcessKeyed(millrace.KeyBySelf(s), millrace.KeyedFunction[string, string, halves, string]{
				Record: func(_ string, c *millrace.KeyedContext[string, halves, string]) {
					c.State = &halves{}
					c.State.Active = &c.State.Right
				},
			}).Write(millrace.WriteLines("out"))
		},
		`have the name "A"`:                                asRecord(misnamed{}),
		"is not used where it is embedded":                 asRecord(ambiguous{}),
		"because of its method IsZero":                     asRecord(optional{&time.Time{}}),
		"without POSIX or Longest":                         asRecord(regexp.MustCompilePOSIX("a|ab")),
		`would be read back as "ABC"`:                      asRecord(shouted("abc")),
		"its JSON lacks its precision":                     asKey(big.NewFloat(0.1)),
		"the field count of main.hidden is not exported":   asRecord([]*hidden{}),
		"use *big.Int":                                     asRecord(map[string]big.Int{}),
		"which type is in the interface error":             asRecord[error](nil),
		"cannot represent the keys of map[float64]int":     asRecord(map[float64]int{}),
		"cannot represent chan int":                        asRecord[chan int](nil),
		`have the name "ID"`:                               asRecord(shadowed{}),
		`["n"][1] is an interface that holds the type int`: asRecord(map[string][]any{"n": {1.0, 2}}),
		`.User is not valid UTF-8: "\xff"`:                 asRecord(route{User: "\xff"}),
		"has a key that is not valid UTF-8":                asRecord(map[string]int{"\xff": 1}),
		"points to nil":                                    asRecord(new(*int)),
		".Token is set, but would be lost":                 asRecord(secret{"x"}),
		"would be read back as 500":                        asRecord(cents(5)),
		"drops the other fields":                           asRecord(stamped{Count: 1}),
		"call UTC() on times":                              asRecord(map[time.Time]int{time.UnixMilli(0).In(berlin): 1}),
		`is read as string, but got the type int`: func(s lines) {
			sided := millrace.Process(s, func(_ string, c *lineContext) { c.Output("side", 1) })
			write(millrace.Map(millrace.SideOutput[string](sided, "side"), strings.ToUpper), "rows")
		},
	})
}

func TestMistakesAreLoudWithEitherSetting(t *testing.T) {
	for _, isExact := range []bool{false, true} {
		check(t, isExact, map[string]func(lines){
			"main.hidden cannot be a key":   asKey(hidden{count: 1}),
			"[]main.hidden cannot be a key": func(s lines) { counted(millrace.KeyBySelf(constant(s, []hidden{}))) },
			`UTF-8: "\xff"`:                 asKey("\xff"),
			`UTF-8: "\xfe"`:                 func(s lines) { counted(millrace.KeyBySelf(constant(s, "\xfe").Rescale())) },
			"drops the other fields":        asKey(stamped{Count: 1}),
			"unsupported value: NaN":        asRecord(math.NaN()),
			"cannot be written":             asRecord(json.RawMessage("{")),
		})
	}
	check(t, false, map[string]func(lines){"cannot be a key": asKey[any](hidden{})})
}

func TestWrongUsesOfTheAPINameTheirLines(t *testing.T) {
	check(t, true, map[string]func(lines){
		"at least 1ms, but is 5ns":    func(lines) { millrace.Tumbling(5) },
		"is negative":                 func(lines) { millrace.Tumbling(time.Hour).Lateness(-time.Hour) },
		"have an offset":              func(lines) { millrace.Session(time.Hour).Offset(time.Minute) },
		"a count has to be":           func(s lines) { s.SetParallelism(-1) },
		`"xml" is not supported`:      func(s lines) { s.Write(millrace.NativeSink[string]("file", "xml", nil)) },
		"Write has no records":        func(s lines) { s.Write(millrace.WriteLines("out")).Rebalance() },
		`"wall" is not supported`:     inContext(func(c *userContext) { c.SetTimer(1, "wall") }),
		"needs a finite number":       inContext(func(c *userContext) { c.Sum("sum", math.Inf(1)) }),
		"is not among the States":     inContext(func(c *userContext) { items.Clear(c) }),
		"has another type":            inContext(func(c *userContext) { items.Clear(c) }, millrace.MapState[int, int]{Name: "items"}),
		"needs another name":          inContext(nil, items, items),
		"can be changed only by":      inContext(func(c *userContext) { prices.Put(c, "tea", 1) }, prices),
		"has no settings":             func(s lines) { millrace.KeyBySelf(s).Stream().UID("keyed") },
		"Open needs an operator":      func(s lines) { s.Rebalance().Open(func(millrace.Subtask) error { return nil }) },
		"the subtasks are 0 to 0":     func(s lines) { write(s.PartitionCustom(func(string, int) int { return 1 }), "rows") },
		"needs a keyed stream":        func(s lines) { millrace.ProcessWithStates(s, func(string, *lineContext) {}, items) },
		"but the windows have string": func(s lines) { millrace.ProcessWindow(s.WindowAll(millrace.SessionBy(gapOf)), showLines) },
		"needs the function Merge": func(s lines) {
			sums(constant(s, event{}).WindowAll(millrace.Session(time.Hour).Trigger(atSecondError)))
		},
		"neither a trigger nor late records": func(s lines) {
			millrace.ProcessWindow(s.WindowAll(millrace.SlidingCountWindows(2, 1).LateTo("late")), showLines)
		},
		"cannot have a trigger": func(s lines) {
			millrace.Join(millrace.KeyBySelf(s).Window(millrace.CountWindows(2)), millrace.KeyBySelf(s), both)
		},
	})
	_, err := millracetest.Run(words, millracetest.Options{Args: []string{"--output", "x"}, Built: &no})
	expectError(t, err, "argument --input is missing")
}

func TestAFailureShowsTheBeginningOfItsRecord(t *testing.T) {
	_, err := runLines(func(s lines) {
		write(millrace.Map(s, func(line string) string { return "012345"[len(line):] }), "rows")
	}, millracetest.Options{}, "fish", strings.Repeat("ä", 600), "eel")
	expectError(t, err, "slice bounds out of range", "mistakes_test.go:", `The record: "`+strings.Repeat("ä", 499)+"…")
}
