// The functions of windows.

package millrace

import (
	"reflect"
	"unsafe"
)

// WindowedStream is the records of each key, grouped in windows: Flink's WindowedStream.
type WindowedStream[K, T any] struct {
	keyed   KeyedStream[K, T]
	windows Windows
}

// Window groups the records of each key in windows.
func (k KeyedStream[K, T]) Window(windows Windows) WindowedStream[K, T] {
	return WindowedStream[K, T]{k, windows}
}

// NoKey is the key of the windows of [Stream.WindowAll].
type NoKey struct{}

// MarshalJSON writes null.
func (NoKey) MarshalJSON() ([]byte, error) { return []byte("null"), nil }

// WindowAll groups all records in windows, whatever their keys: Flink's windowAll. The operator has one subtask.
func (s Stream[T]) WindowAll(windows Windows) WindowedStream[NoKey, T] {
	s.records().demand(readAgain)
	all := keying{s.plan, s.step, map[string]any{"of": s.step, "all": true}, keyCheck[NoKey](s.plan), false}
	return KeyedStream[NoKey, T]{all}.Window(windows)
}

func (w WindowedStream[K, T]) stored(state itemCheck) storedTypes {
	return storedTypes{keys: w.keyed.check, state: state, records: recordCheck[T](w.keyed.records())}
}

// ended is a window that has ended: its key, bounds and state, and the records that were not folded into the state.
type ended[K any] struct {
	key            K
	window         *Window
	state, records []byte
}

// finish adds a step that calls f for each window that has ended. The map more holds the step's kind-specific fields.
func finish[K, T, U any](w WindowedStream[K, T], does string, more map[string]any, e *emitter[U], f func(ended[K], *Context[U]), stored storedTypes) Stream[U] {
	readKey := readerOf[K]()
	call := func(input []byte) []byte {
		given := readChainCall(input)
		c := e.context(&given)
		for rows := given.inputs; rows.enter(); rows.leave() {
			key := rows.next()
			c.begin("key of the window", key, nil)
			f(ended[K]{readKey(key), readWindow(rows.next()), rows.next(), rows.next()}, &c)
		}
		return c.reply()
	}
	stored.triggerState = w.windows.plan(w.keyed.plan, reflect.TypeFor[T](), more)
	return e.add(does, w.keyed.described, call, more).checkedBy(stored)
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
	// Keys and states are always checked, even if only a sink reads the results.
	keys := producerOf[K](&outlet{isExact: p.functions.isExact, uses: readAgain})
	e := &emitter[Folded[K, S]]{plan: p, records: &outlet{}, producer: foldedProducer(keys, producerOf[S](states.outlet))}
	return aggregate(w, states, add, merge, e, func(result Folded[K, S], c *Context[Folded[K, S]]) { c.Emit(result) })
}

// aggregate adds a step that folds the records of each window, and passes the result to emit.
func aggregate[K, T, S, U any](w WindowedStream[K, T], states *stateCodec[S], add func(S, T) S, merge func(S, S) S, e *emitter[U], emit func(Folded[K, S], *Context[U])) Stream[U] {
	p := w.keyed.plan
	fold := folder(p, states, add)
	more := map[string]any{"fold": p.register(func(input []byte) []byte {
		parts := itemsOf(input)
		return states.write(nil, fold(parts.next(), parts.last()))
	})}
	if merge != nil && w.windows.kind != countKind {
		more["merge"] = p.register(func(input []byte) []byte {
			both := itemsOf(input)
			first, second := itemsOf(both.next()), itemsOf(both.next())
			one := states.settled(fold(first.next(), first.next()))
			other := states.settled(fold(second.next(), second.next()))
			p.functions.current = subject{"states and records to merge", input}
			return states.write(nil, merge(one, other))
		})
	}
	return finish(w, "window", more, e, func(window ended[K], c *Context[U]) {
		emit(Folded[K, S]{window.key, fold(window.state, window.records), window.window}, c)
	}, w.stored(valueCheck[S](true)))
}

// folder returns a function that folds a list of records into a state. Its caller writes or settles the result.
func folder[T, S any](p *plan, states *stateCodec[S], add func(S, T) S) func(state, records []byte) S {
	read, current, mayChange := readerOf[T](), &p.functions.current, states.mayChange()
	if !states.staysInPlace {
		states.copier.owned, states.copier.owning = map[unsafe.Pointer]bool{}, map[unsafe.Pointer]bool{}
	}

	return func(text, records []byte) S {
		*current = subject{"state", text}
		clear(states.copier.owning)
		state, items := states.load(text), itemsOf(records)
		owner := states.foldOwner(text)
		current.what = "record"
		for record := items.next(); record != nil; {
			current.text = record
			before := state
			state = add(state, read(record))
			if owner != nil && states.sharing.isDue() {
				states.sharing.inspect(owner, state)
			}
			if record = items.next(); mayChange && record != nil {
				state = states.renewed(state, before)
			}
		}
		return state
	}
}

// ProcessWindow passes all records of each key and window to a function, in the order of their arrival. A merged
// session has them part by part. The window is nil for [EndOfInput] and windows of a count.
func ProcessWindow[K, T, U any](w WindowedStream[K, T], f func(key K, records []T, window *Window, c *Context[U])) Stream[U] {
	read := readerOf[T]()
	return finish(w, "window", map[string]any{}, newEmitter[U](w.keyed.plan), func(window ended[K], c *Context[U]) {
		f(window.key, listOf(read, window.records), window.window, c)
	}, w.stored(nil))
}
