// Describes windows and their triggers.

package millrace

import (
	"encoding/json"
	"time"
)

// Window is a window of time, in milliseconds since 1970. End is exclusive.
type Window struct{ Start, End int64 }

// UnmarshalJSON reads [start, end].
func (w *Window) UnmarshalJSON(text []byte) error {
	return json.Unmarshal(text, &[]any{&w.Start, &w.End})
}

// MarshalJSON writes [start, end].
func (w Window) MarshalJSON() ([]byte, error) { return json.Marshal([]int64{w.Start, w.End}) }

// Windows describes how the records of a key are grouped in windows.
type Windows struct {
	kind       string
	options    map[string]any
	latenessMs int64
	late       *string
	trigger    *Trigger
}

func (w Windows) with(name string, value any) Windows {
	options := map[string]any{name: value}
	for name, value := range w.options {
		if _, ok := options[name]; !ok {
			options[name] = value
		}
	}
	w.options = options
	return w
}

// EndOfInput groups all records of a key until the end of the input. With a trigger, it is Flink's global window.
func EndOfInput() Windows { return Windows{kind: "endOfInput", options: map[string]any{}} }

// CountWindows groups the records of a key by their number: Flink's countWindow. An incomplete window emits nothing.
func CountWindows(size int) Windows { return EndOfInput().Trigger(AfterCount(size).Purging()) }

// Tumbling groups records in windows of equal size that do not overlap.
func Tumbling(size time.Duration) Windows {
	return Windows{kind: "tumbling"}.with("sizeMs", sizeMs(size))
}

// Sliding groups records in windows of equal size. A new window starts every slide.
func Sliding(size, slide time.Duration) Windows {
	return Windows{kind: "sliding"}.with("sizeMs", sizeMs(size)).with("slideMs", sizeMs(slide))
}

// Session groups records in windows that end after gap without records.
func Session(gap time.Duration) Windows {
	return Windows{kind: "session"}.with("gapMs", sizeMs(gap))
}

// Offset shifts all windows, for example for days that do not start at midnight UTC.
func (w Windows) Offset(offset time.Duration) Windows {
	if w.kind != "tumbling" && w.kind != "sliding" {
		refuse("only tumbling and sliding windows have an offset")
	}
	return w.with("offsetMs", milliseconds(offset))
}

// ByProcessingTime groups records by the wall clock instead of their timestamps.
func (w Windows) ByProcessingTime() Windows {
	if w.kind == "endOfInput" {
		refuse("only windows of time have a clock")
	}
	return w.with("processingTime", true)
}

// Lateness keeps an event-time window for this long after its end. During that time, a late record fires the window
// again.
func (w Windows) Lateness(span time.Duration) Windows {
	w.latenessMs = lengthMs(span)
	return w
}

// LateTo sends records whose windows have expired to a side output instead of dropping them.
func (w Windows) LateTo(tag string) Windows {
	w.late = &tag
	return w
}

// Trigger makes the windows emit when the trigger says so, instead of at their ends.
func (w Windows) Trigger(trigger Trigger) Windows {
	if trigger.fires == nil {
		refuse("a Trigger has to come from AfterCount or Every")
	}
	w.trigger = &trigger
	return w
}

// plan adds the fields that describe the windows to a step.
func (w Windows) plan(step map[string]any) {
	if w.kind == "" {
		refuse("Windows have to come from a function such as Tumbling")
	}
	step["windows"] = map[string]any{w.kind: w.options}
	step["latenessMs"] = w.latenessMs
	step["late"] = w.late
	if w.trigger != nil {
		step["trigger"] = map[string]any{"fires": w.trigger.fires, "purges": w.trigger.purges}
	}
}

// Trigger describes when a window emits its result.
type Trigger struct {
	fires  map[string]any
	purges bool
}

// AfterCount emits each time the count is reached, and not at the window's end: Flink's CountTrigger.
func AfterCount(records int) Trigger {
	return Trigger{fires: map[string]any{"count": positive(records)}}
}

// Every emits at every multiple of a span of time: Flink's continuous triggers.
func Every(span time.Duration, clock Clock) Trigger {
	return Trigger{fires: map[string]any{string(clock.checked()) + "Time": sizeMs(span)}}
}

// Purging makes the window drop its contents each time that it emits.
func (t Trigger) Purging() Trigger {
	t.purges = true
	return t
}

func sizeMs(span time.Duration) int64 {
	if span < time.Millisecond {
		refuse("this span of time has to be at least 1ms, but is %v; multiply a number by a unit such as time.Second", span)
	}
	return milliseconds(span)
}
