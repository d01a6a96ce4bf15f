// The job of app.py in Go.
package main

import (
	"fmt"
	"strconv"
	"time"

	"millrace"
)

type (
	class struct {
		Name      string
		Remainder int
	}
	sum     struct{ Total, Count int }
	context = millrace.KeyedContext[class, int, string]
)

const windowMs = 100_000

var hundreds = millrace.MapState[int, sum]{Name: "hundreds"}

func main() { millrace.Main(sums) }

func parse(text string) int {
	number, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return number
}

func add(state sum, number int) sum { return sum{state.Total + number, state.Count + 1} }

func describe(f millrace.Folded[class, sum]) string {
	return fmt.Sprintf("window,%d,%d,%d,%d", f.Key.Remainder, f.Window.Start/windowMs, f.State.Total, f.State.Count)
}

func onNumber(number int, c *context) {
	if c.State == nil {
		c.State = new(int)
	}
	*c.State++

	hundred := number / 100
	entry, isKnown := hundreds.Get(c, hundred)
	if !isKnown {
		c.SetTimer(int64(hundred+1)*windowMs, millrace.EventTime)
	}
	hundreds.Put(c, hundred, sum{entry.Total + number, *c.State})
}

func onTimer(c *context, _ millrace.Clock) {
	at, _ := c.Timestamp()
	hundred := int(at/windowMs) - 1
	entry, _ := hundreds.Get(c, hundred)
	hundreds.Delete(c, hundred)
	c.Emit(fmt.Sprintf("timer,%d,%d,%d,%d", c.Key.Remainder, hundred, entry.Total, entry.Count))
}

func sums(env *millrace.Environment, args *millrace.Args) error {
	options := map[string]any{"rows": 4000, "rows-per-second": 250}
	texts := millrace.Read(env, millrace.NativeSource[string]("datagen", millrace.Text, options)).UID("numbers")
	timeOf := func(number int) time.Time { return time.Unix(int64(number), 0) }
	numbers := millrace.Map(texts, parse).Timestamps(timeOf, 5*windowMs*time.Millisecond)
	keyed := millrace.KeyBy(numbers, func(number int) class { return class{"class", number % 10} })

	folded := millrace.FoldWindow(keyed.Window(millrace.Tumbling(windowMs*time.Millisecond)), add).UID("windows")
	byTimers := millrace.ProcessKeyed(keyed, millrace.KeyedFunction[class, int, int, string]{
		Record: onNumber, Timer: onTimer, States: []millrace.State{hundreds},
	}).UID("timers")
	millrace.Map(folded, describe).Union(byTimers).Write(millrace.WriteLines(args.Output())).UID("rows")
	return nil
}
