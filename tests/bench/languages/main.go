// Counts generated numbers by their last three digits.
package main

import (
	"strconv"

	"millrace"
)

func main() { millrace.Main(figures) }

func ending(number string) string { return number[max(len(number)-3, 0):] }

func count(total int, _ string) int { return total + 1 }

func figures(env *millrace.Environment, args *millrace.Args) error {
	rows, err := strconv.Atoi(args.Get("rows"))
	if err != nil {
		return err
	}
	rate, err := strconv.Atoi(args.Get("rate"))
	if err != nil {
		return err
	}
	numbers := millrace.NativeSource[string]("datagen", millrace.Text, map[string]any{"rows": rows, "rows-per-second": rate})
	counts := millrace.Fold(millrace.KeyBySelf(millrace.Map(millrace.Read(env, numbers), ending)), count)
	counts.Write(millrace.NativeSink[millrace.Folded[string, int]]("discard", millrace.JSON, map[string]any{}))
	return nil
}
