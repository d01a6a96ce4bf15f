// The application of guest-examples/poison.
package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"millrace"
)

type context = millrace.KeyedContext[string, int64, string]

func main() { millrace.Main(poison) }

func check(place, line string) string {
	_, how, _ := strings.Cut(line, place+"!")
	var kept [][]byte
	for how != "" {
		switch how {
		case "error":
			panic("a bad record")
		case "trap":
			os.Exit(1)
		case "memory":
			kept = append(kept, make([]byte, 8<<20))
		}
	}
	return line
}

func passing(place string) func(string) string {
	return func(line string) string { return check(place, line) }
}

func number(line string, at int) int64 {
	parsed, _ := strconv.ParseInt(strings.Split(line, ",")[at], 10, 64)
	return parsed
}

func total(line string, c *context) {
	if c.State == nil {
		c.State = new(int64)
	}
	*c.State += number(line, 2)
	c.SetTimer(number(line, 3), millrace.EventTime)
	c.Emit(line)
	check("total", line)
}

func timer(c *context, _ millrace.Clock) {
	at, _ := c.Timestamp()
	c.Emit(fmt.Sprintf("timer,%s,%d", c.Key, at))
}

func add(sum int64, line string) int64 { return sum + number(check("window", line), 2) }

func row(sum millrace.Folded[string, int64]) string {
	return fmt.Sprintf("window,%s,%d,%d", sum.Key, sum.Window.Start, sum.State)
}

func poison(env *millrace.Environment, _ *millrace.Args) error {
	out := millrace.NativeSink[string]("stream", millrace.Text, map[string]any{"name": "out"})
	lines := millrace.Read(env, millrace.NativeSource[string]("stream", millrace.Text, map[string]any{"name": "in"}))
	parsed := millrace.Map(lines, passing("parse")).UID("parse")
	timed := parsed.Timestamps(func(line string) time.Time { return time.UnixMilli(number(line, 0)) }, 0)
	keyed := millrace.KeyBy(timed, func(line string) string { return strings.Split(line, ",")[1] })
	totals := millrace.ProcessKeyed(keyed, millrace.KeyedFunction[string, string, int64, string]{Record: total, Timer: timer})
	millrace.Map(totals.UID("total"), passing("format")).UID("format").Write(out)
	millrace.Map(millrace.FoldWindow(keyed.Window(millrace.Tumbling(time.Second)), add).UID("window"), row).Write(out)
	return nil
}
