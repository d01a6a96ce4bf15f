// The functions of windows.

package millrace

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
func finish[K, T, U any](w WindowedStream[K, T], does string, more map[string]any, e *emitter[U], f func(ended[K], *Context[U])) Stream[U] {
	readKey := readerOf[K]()
	call := func(input []byte) []byte {
		c := e.context()
		for windows := itemsOf(input); ; {
			window := windows.next()
			if window == nil {
				return c.reply()
			}
			parts := itemsOf(window)
			key := parts.next()
			c.begin("key of the window", key, nil)
			f(ended[K]{readKey(key), readJSON[*Window](parts.next()), parts.next(), parts.next()}, &c)
		}
	}
	w.windows.plan(more)
	return e.add(does, w.keyed.keyed, call, more)
}

// FoldWindow folds the records of each key and window into a state. Emits the key, the state and the window when the
// window ends. The state starts as its zero value. Sliding and session windows keep their records until they end:
// [AggregateWindow] avoids that.
func FoldWindow[K, T, S any](w WindowedStream[K, T], f func(state S, record T) S) Stream[Folded[K, S]] {
	return AggregateWindow(w, f, nil)
}

// AggregateWindow is [FoldWindow] with a function that merges two states, so that sliding and session windows keep only
// a state: Flink's aggregate.
func AggregateWindow[K, T, S any](w WindowedStream[K, T], add func(state S, record T) S, merge func(one, other S) S) Stream[Folded[K, S]] {
	p := w.keyed.plan
	states := newStateCodec[S](p, 0)
	fold := folder(p, states, add)
	more := map[string]any{"fold": p.register(func(input []byte) []byte {
		parts := itemsOf(input)
		return states.write(nil, fold(parts.next(), parts.next()))
	})}
	if merge != nil {
		more["merge"] = p.register(func(input []byte) []byte {
			both := itemsOf(input)
			first, second := itemsOf(both.next()), itemsOf(both.next())
			one := states.settled(fold(first.next(), first.next()))
			other := states.settled(fold(second.next(), second.next()))
			p.functions.current = subject{"states and records to merge", input}
			return states.write(nil, merge(one, other))
		})
	}
	// Keys and states are always checked, even if only a sink reads the results.
	writeKey := writerOf[K](&outlet{isExact: p.functions.isExact, uses: readAgain})
	e := &emitter[Folded[K, S]]{plan: p, records: &outlet{}, write: foldedWriter(writeKey, states.write)}
	return finish(w, "window", more, e, func(window ended[K], c *Context[Folded[K, S]]) {
		c.Emit(Folded[K, S]{window.key, fold(window.state, window.records), window.window})
	})
}

// rereadBytesMax is the size up to which the state of a window is written and read between two records. Without a limit,
// a state that grows with each record would take quadratic time.
const rereadBytesMax = 1024

// folder returns a function that folds a list of records into a state. Its caller writes or settles the result.
func folder[T, S any](p *plan, states *stateCodec[S], add func(S, T) S) func(state, records []byte) S {
	read, current := readerOf[T](), &p.functions.current
	return func(text, records []byte) S {
		*current = subject{"state", text}
		state, items := states.read(text), itemsOf(records)
		current.what = "record"
		for record := items.next(); record != nil; {
			current.text = record
			state = add(state, read(record))
			switch record = items.next(); {
			case record == nil:
			case states.isLossy || states.isReread && len(text) <= rereadBytesMax:
				text = states.write(nil, state)
				state = states.read(text)
			case states.checked != nil:
				states.check(state)
			}
		}
		return state
	}
}

// ProcessWindow passes all records of each key and window to a function, in the order of their arrival. The window is
// nil for [EndOfInput] and [CountWindows].
func ProcessWindow[K, T, U any](w WindowedStream[K, T], f func(key K, records []T, window *Window, c *Context[U])) Stream[U] {
	read := readerOf[T]()
	return finish(w, "window", map[string]any{}, newEmitter[U](w.keyed.plan), func(window ended[K], c *Context[U]) {
		f(window.key, listOf(read, window.records), window.window, c)
	})
}
