// The application of sdk/vectors/application.json.

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace"
)

type seen struct{ Last string }

func remember(word string, c *millrace.KeyedContext[int, seen, []string]) {
	c.Count("words", 1)
	if c.State == nil {
		c.State = &seen{}
	}
	c.State.Last = max(c.State.Last, word)
	if word == "whale" {
		c.Output("whales", word)
	}
	c.SetTimer(1_000, millrace.EventTime)
}

func atTimer(c *millrace.KeyedContext[int, seen, []string], _ millrace.Clock) {
	c.Emit([]string{fmt.Sprint(c.Key), c.State.Last})
}

func row(_ string, words []string, window *millrace.Window, c *millrace.Context[string]) {
	slices.Sort(words)
	c.Emit(fmt.Sprintf("%d %s", window.Start, strings.Join(words, " ")))
	c.Average("words in a window", float64(len(words)))
}

func length(word string) int { return len(word) }

func all(string) string { return "all" }

func both(one, other string) string { return one + " " + other }

func sizes(_ string, words, noes []string, window *millrace.Window, c *millrace.Context[string]) {
	c.Emit(fmt.Sprint(window.Start, len(words), len(noes)))
}

// words is the application that the vector describes.
func words(env *millrace.Environment, args *millrace.Args) error {
	lines := millrace.Read(env, millrace.ReadLines(args.Inputs()...)).Name("lines")
	words := millrace.FlatMap(lines, strings.Fields).UID("split")
	counts := millrace.FoldWindow(millrace.KeyBySelf(words).Window(millrace.EndOfInput()), func(n int, _ string) int { return n + 1 })
	texts := millrace.Map(counts.UID("count"), func(f millrace.Folded[string, int]) string { return fmt.Sprintf("%s,%d", f.Key, f.State) })
	texts.Write(millrace.WriteLines(args.Output())).Name("counts")

	last := millrace.ProcessKeyed(millrace.KeyBy(words, length),
		millrace.KeyedFunction[int, string, seen, []string]{Record: remember, Timer: atTimer}).UID("last")
	last.Write(millrace.WriteCSV(args.Output())).Name("last")
	millrace.SideOutput[string](last, "whales").Write(millrace.WriteLines(args.Output())).Name("whales")

	lengths := millrace.Fold(millrace.KeyBySelf(words), func(all []int, word string) []int { return append(all, len(word)) })
	twice := lengths.UID("running").Filter(func(f millrace.Folded[string, []int]) bool { return len(f.State) > 1 })
	twice.Write(millrace.WriteJSON[millrace.Folded[string, []int]](args.Output())).Name("running")

	timed := words.Timestamps(func(word string) time.Time { return time.UnixMilli(int64(len(word))) }, time.Second).IdleAfter(time.Minute)
	every := millrace.KeyBy(timed, all)
	noes := millrace.KeyBy(timed.Filter(func(word string) bool { return word == "no" }), all)
	short := every.Window(millrace.Tumbling(3 * time.Millisecond))
	millrace.ProcessWindow(short, row).UID("windows").Write(millrace.WriteLines(args.Output())).Name("windows")
	millrace.Join(short, noes, both).UID("joined").Write(millrace.WriteLines(args.Output())).Name("joined")
	millrace.CoGroup(short, noes, sizes).UID("groups").Write(millrace.WriteLines(args.Output())).Name("groups")
	near := millrace.IntervalJoin(every, noes, millrace.Interval{Earliest: -time.Millisecond}, both).UID("near")
	near.Write(millrace.WriteLines(args.Output())).Name("near")

	values := millrace.KeyBySelf(millrace.Read(env, millrace.ReadJSON[any]("values")).Name("values")).Window(millrace.EndOfInput())
	keys := millrace.FoldWindow(values, func(n int, _ any) int { return n + 1 }).UID("keys")
	keys.Write(millrace.WriteJSON[millrace.Folded[any, int]](args.Output())).Name("keys")
	keys.Write(millrace.NativeSink[millrace.Folded[any, int]]("discard", millrace.JSON, nil))
	return nil
}
