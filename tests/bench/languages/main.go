// Counts generated numbers by their last three digits, or with `--entries` in one map state of that size.
package main

import (
	"strconv"

	"millrace"
)

var counts = millrace.MapState[int, int]{Name: "counts"}

func main() { millrace.Main(countNumbers) }

func ending(number string) string { return number[max(len(number)-3, 0):] }

func count(total int, _ string) int { return total + 1 }

func integer(text string) int {
	number, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return number
}

func countNumbers(env *millrace.Environment, args *millrace.Args) error {
	options := map[string]any{"rows": integer(args.Get("rows")), "rows-per-second": integer(args.Get("rate"))}
	numbers := millrace.Read(env, millrace.NativeSource[string]("datagen", millrace.Text, options))
	entries := integer(args.Get("entries"))
	if entries == 0 {
		counted := millrace.Fold(millrace.KeyBySelf(millrace.Map(numbers, ending)), count)
		counted.Write(millrace.NativeSink[millrace.Folded[string, int]]("discard", millrace.JSON, map[string]any{}))
		return nil
	}
	update := func(number string, c *millrace.KeyedContext[string, struct{}, int]) {
		entry := integer(number) % entries
		count, _ := counts.Get(c, entry)
		counts.Put(c, entry, count+1)
		c.Emit(count + 1)
	}
	function := millrace.KeyedFunction[string, string, struct{}, int]{Record: update, States: []millrace.State{counts}}
	counted := millrace.ProcessKeyed(millrace.KeyBy(numbers, func(string) string { return "all" }), function)
	counted.Write(millrace.NativeSink[int]("discard", millrace.JSON, map[string]any{}))
	return nil
}
