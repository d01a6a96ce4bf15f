// The record with the least or the greatest value, of a key or of a window.

package millrace

import "cmp"

// leader is the best record so far. It is stored, so its names in JSON must not change.
type leader[T any] struct {
	IsSet  bool `json:"set"`
	Record T    `json:"record"`
}

// contest returns the fold in which a record takes the lead if its value compares to the leader's with this sign.
func contest[T any, V cmp.Ordered](value func(T) V, sign int) func(leader[T], T) leader[T] {
	return func(best leader[T], record T) leader[T] {
		// The first record is measured too, so that a failure is its own.
		if own := value(record); best.IsSet && cmp.Compare(own, value(best.Record)) != sign {
			return best
		}
		return leader[T]{true, record}
	}
}

// MinBy emits, after every record, the record of its key with the least value so far. Of equal ones it keeps the first.
func MinBy[K, T any, V cmp.Ordered](keyed KeyedStream[K, T], value func(T) V) Stream[T] {
	return runningLeader(keyed, contest(value, -1))
}

// MaxBy is [MinBy] for the greatest value.
func MaxBy[K, T any, V cmp.Ordered](keyed KeyedStream[K, T], value func(T) V) Stream[T] {
	return runningLeader(keyed, contest(value, +1))
}

// MinByWindow emits the record of each key and window with the least value. Of equal ones it keeps the first, in the
// order of [ProcessWindow]. Sliding and session windows keep their records until they end.
func MinByWindow[K, T any, V cmp.Ordered](w WindowedStream[K, T], value func(T) V) Stream[T] {
	return windowLeader(w, contest(value, -1))
}

// MaxByWindow is [MinByWindow] for the greatest value.
func MaxByWindow[K, T any, V cmp.Ordered](w WindowedStream[K, T], value func(T) V) Stream[T] {
	return windowLeader(w, contest(value, +1))
}

// runningLeader is one step, unlike a Fold with a Map, so that a UID on its result is that of the state.
func runningLeader[K, T any](keyed KeyedStream[K, T], add func(leader[T], T) leader[T]) Stream[T] {
	return ProcessKeyed(keyed, KeyedFunction[K, T, leader[T], T]{Record: func(record T, c *KeyedContext[K, leader[T], T]) {
		if c.State == nil {
			c.State = &leader[T]{}
		}
		*c.State = add(*c.State, record)
		c.Emit(c.State.Record)
	}})
}

func windowLeader[K, T any](w WindowedStream[K, T], add func(leader[T], T) leader[T]) Stream[T] {
	p := w.keyed.plan
	return aggregate(w, newStateCodec[leader[T]](p, 0), add, nil, newEmitter[T](p), func(best Folded[K, leader[T]], c *Context[T]) {
		if best.State.IsSet {
			c.Emit(best.State.Record)
		}
	})
}
