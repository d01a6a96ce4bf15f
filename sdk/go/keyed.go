package millrace

import (
	"encoding/json"
	"math"
	"time"
)

// KeyedStream is a stream whose records have keys: Flink's KeyedStream.
type KeyedStream[K, T any] struct {
	plan  *plan
	keyed map[string]any
}

// KeyBy gives each record a key: records with the same key go to the same subtask.
func KeyBy[T, K any](s Stream[T], f func(T) K) KeyedStream[K, T] {
	return KeyedStream[K, T]{s.plan, map[string]any{"of": s.step, "by": s.plan.register(each(f))}}
}

// KeyBySelf makes each record its own key.
func KeyBySelf[T any](s Stream[T]) KeyedStream[T, T] {
	return KeyedStream[T, T]{s.plan, map[string]any{"of": s.step}}
}

// Folded is a key with the state that its records were folded into.
type Folded[K, S any] struct {
	Key   K
	State S
	// Window is the window of the records; nil if they were not folded in a window of time.
	Window *Window
}

// UnmarshalJSON reads [key, state, window].
func (f *Folded[K, S]) UnmarshalJSON(text []byte) error {
	return json.Unmarshal(text, &[]any{&f.Key, &f.State, &f.Window})
}

// MarshalJSON writes [key, state, window].
func (f Folded[K, S]) MarshalJSON() ([]byte, error) {
	out := write([]byte{'['}, f.Key)
	out = write(append(out, ','), f.State)
	return append(write(append(out, ','), f.Window), ']'), nil
}

// Fold folds the records of each key into a state, and emits the key and the state after every record. The state starts
// as its zero value.
func Fold[K, T, S any](keyed KeyedStream[K, T], f func(state S, record T) S) Stream[Folded[K, S]] {
	readState, read, write := readerOf[S](), readerOf[T](), writerOf[S]()
	call := func(group json.RawMessage) json.RawMessage {
		parts := itemsOf(group)
		state, out := readState(parts.next()), []byte{'['}
		for records := itemsOf(parts.next()); ; {
			record := records.next()
			if record == nil {
				return append(out, ']')
			}
			// The state is written at once, because the next call may change it in place.
			state = f(state, read(record))
			out = write(separate(out), state)
		}
	}
	return next[Folded[K, S]](keyed.plan, "fold", keyed.keyed, each(call), nil)
}

// Clock is the clock that a timer follows.
type Clock string

// The clocks of timers: the watermark, and the wall clock.
const (
	EventTime      Clock = "event"
	ProcessingTime Clock = "processing"
)

// KeyedContext is the context of a function with state and timers for each key.
type KeyedContext[K, S, U any] struct {
	Context[U]
	// Key is the key of the record or timer being handled.
	Key K
	// State is the state of the key; nil if it has none. It may be changed in place or replaced.
	State *S
	// Now is the wall clock.
	Now       time.Time
	watermark int64
	place     int
	timers    []byte
}

// Watermark returns the operator's watermark, in milliseconds since 1970: records up to this time should have arrived.
// It is math.MinInt64 before the first watermark, and math.MaxInt64 at the end of all input.
func (c *KeyedContext[K, S, U]) Watermark() int64 { return c.watermark }

// SetTimer sets a timer for the key, in milliseconds since 1970. A timer that is set twice fires once.
func (c *KeyedContext[K, S, U]) SetTimer(at int64, clock Clock) {
	c.timers = write(separate(c.timers), []any{c.place, clock, at, true})
}

// DeleteTimer deletes a timer of the key, if it is set.
func (c *KeyedContext[K, S, U]) DeleteTimer(at int64, clock Clock) {
	c.timers = write(separate(c.timers), []any{c.place, clock, at, false})
}

// KeyedFunction is a function with state and timers for each key: Flink's KeyedProcessFunction.
type KeyedFunction[K, T, S, U any] struct {
	// Record handles a record.
	Record func(record T, c *KeyedContext[K, S, U])
	// Timer handles a timer that has fired.
	Timer func(c *KeyedContext[K, S, U], clock Clock)
	// TTL is the time after which a state expires, counted from its last write; 0: never.
	TTL time.Duration
}

// remembered is a key that occurs in a call, and the key's state.
type remembered[K, S any] struct {
	key       K
	state     *S
	isWritten bool
}

// keyedCall is the core's input to a function with state and timers.
type keyedCall struct {
	Keys, Events []json.RawMessage
	Watermark    json.RawMessage
	Now          int64
}

func watermarkOf(text []byte) int64 {
	switch string(text) {
	case "null":
		return math.MinInt64
	case `"end"`:
		return math.MaxInt64
	}
	return read[int64](text)
}

func keysOf[K, S any](texts []json.RawMessage) []remembered[K, S] {
	readKey, readState := readerOf[K](), readerOf[S]()
	keys := make([]remembered[K, S], len(texts))
	for place, text := range texts {
		parts := itemsOf(text)
		keys[place].key = readKey(parts.next())
		if state := parts.next(); !isNull(state) {
			value := readState(state)
			keys[place].state = &value
		}
	}
	return keys
}

// ProcessKeyed runs a function with state and timers for each key.
func ProcessKeyed[K, T, S, U any](keyed KeyedStream[K, T], f KeyedFunction[K, T, S, U]) Stream[U] {
	readRecord := readerOf[T]()
	call := func(input []byte) []byte {
		given := read[keyedCall](input)
		keys := keysOf[K, S](given.Keys)
		c := &KeyedContext[K, S, U]{Context: newContext[U](), Now: time.UnixMilli(given.Now), timers: []byte{'['}}
		c.watermark = watermarkOf(given.Watermark)
		for _, event := range given.Events {
			parts := itemsOf(event)
			c.place = read[int](parts.next())
			record, key := parts.next(), &keys[c.place]
			c.begin(parts.next())
			c.Key, c.State = key.key, key.state
			if clock := parts.next(); clock == nil {
				f.Record(readRecord(record), c)
			} else if f.Timer != nil {
				f.Timer(c, read[Clock](clock))
			}
			key.isWritten = key.isWritten || c.State != key.state
			key.state = c.State
		}
		// Extends the basic reply: states and timers replace its closing brace.
		out := c.reply()
		out = append(out[:len(out)-1], `,"states":[`...)
		for place, key := range keys {
			out = write(separate(out), []any{place, key.state, key.isWritten})
		}
		out = append(append(append(out, `],"timers":`...), c.timers...), "]}"...)
		return out
	}
	more := map[string]any{"ttlMs": nil}
	if f.TTL > 0 {
		more["ttlMs"] = milliseconds(f.TTL)
	}
	return next[U](keyed.plan, "processKeyed", keyed.keyed, call, more)
}
