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
	kind     string
	options  map[string]any
	lateness time.Duration
	late     *string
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

// EndOfInput groups all records of a key until the end of the input.
func EndOfInput() Windows { return Windows{kind: "endOfInput", options: map[string]any{}} }

// Tumbling groups records in windows of equal size that do not overlap.
func Tumbling(size time.Duration) Windows {
	return Windows{kind: "tumbling"}.with("sizeMs", milliseconds(size))
}

// Sliding groups records in windows of equal size. A new window starts every slide.
func Sliding(size, slide time.Duration) Windows {
	return Windows{kind: "sliding"}.with("sizeMs", milliseconds(size)).with("slideMs", milliseconds(slide))
}

// Session groups records in windows that end after gap without records.
func Session(gap time.Duration) Windows {
	return Windows{kind: "session"}.with("gapMs", milliseconds(gap))
}

// Offset shifts all windows, for example for days that do not start at midnight UTC.
func (w Windows) Offset(offset time.Duration) Windows {
	return w.with("offsetMs", milliseconds(offset))
}

// ByProcessingTime groups records by the wall clock instead of their timestamps.
func (w Windows) ByProcessingTime() Windows { return w.with("processingTime", true) }

// Lateness keeps an event-time window for this long after its end. During that time, a late record fires the window
// again.
func (w Windows) Lateness(span time.Duration) Windows {
	w.lateness = span
	return w
}

// LateTo sends records whose windows have expired to a side output instead of dropping them.
func (w Windows) LateTo(tag string) Windows {
	w.late = &tag
	return w
}

// WindowedStream is the records of each key, grouped in windows: Flink's WindowedStream.
type WindowedStream[K, T any] struct {
	keyed   KeyedStream[K, T]
	windows Windows
}

// Window groups the records of each key in windows.
func (k KeyedStream[K, T]) Window(windows Windows) WindowedStream[K, T] {
	return WindowedStream[K, T]{k, windows}
}

// ended is a window that has ended: its key, bounds and state, and the records that were not folded into the state.
type ended[K any] struct {
	key            K
	window         *Window
	state, records []byte
}

// finish adds a step that calls f for each window that has ended. The map more holds the step's kind-specific fields.
func finish[K, T, U any](w WindowedStream[K, T], does string, more map[string]any, f func(ended[K], *Context[U])) Stream[U] {
	call := func(input []byte) []byte {
		c := newContext[U]()
		for windows := itemsOf(input); ; {
			window := windows.next()
			if window == nil {
				return c.reply()
			}
			parts := itemsOf(window)
			c.begin(nil)
			f(ended[K]{read[K](parts.next()), read[*Window](parts.next()), parts.next(), parts.next()}, &c)
		}
	}
	more["windows"] = map[string]any{w.windows.kind: w.windows.options}
	more["latenessMs"] = milliseconds(w.windows.lateness)
	more["late"] = w.windows.late
	return next[U](w.keyed.plan, does, w.keyed.keyed, call, more)
}

// listOf reads a list.
func listOf[T any](read func([]byte) T, text []byte) []T {
	var records []T
	for items := itemsOf(text); ; {
		record := items.next()
		if record == nil {
			return records
		}
		records = append(records, read(record))
	}
}

// FoldWindow folds the records of each key and window into a state. Emits the key, the state and the window when the
// window ends. The state starts as its zero value.
func FoldWindow[K, T, S any](w WindowedStream[K, T], f func(state S, record T) S) Stream[Folded[K, S]] {
	read := readerOf[T]()
	fold := func(text, records []byte) S {
		state := readerOf[S]()(text)
		for items := itemsOf(records); ; {
			record := items.next()
			if record == nil {
				return state
			}
			state = f(state, read(record))
		}
	}
	number := w.keyed.plan.register(func(input []byte) []byte {
		parts := itemsOf(input)
		return write(nil, fold(parts.next(), parts.next()))
	})
	return finish(w, "window", map[string]any{"fold": number}, func(window ended[K], c *Context[Folded[K, S]]) {
		c.Emit(Folded[K, S]{window.key, fold(window.state, window.records), window.window})
	})
}

// ProcessWindow passes all records of each key and window to a function, in the order of their arrival. The window is
// nil for [EndOfInput].
func ProcessWindow[K, T, U any](w WindowedStream[K, T], f func(key K, records []T, window *Window, c *Context[U])) Stream[U] {
	read := readerOf[T]()
	return finish(w, "window", map[string]any{}, func(window ended[K], c *Context[U]) {
		f(window.key, listOf(read, window.records), window.window, c)
	})
}
