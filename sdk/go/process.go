// Functions with state and timers for each key.

package millrace

import (
	"strconv"
	"time"
)

// Clock is the clock that a timer follows.
type Clock string

// The clocks of timers: the watermark, and the wall clock.
const (
	EventTime      Clock = "event"
	ProcessingTime Clock = "processing"
)

func (c Clock) checked() Clock { return oneOf(c, EventTime, ProcessingTime) }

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
	firing    firing
}

// firing follows a call for timers. It has to end early if a handler changes which timers fire next.
type firing struct {
	// clock and at are those of the current timer. The clock is empty in other calls.
	clock Clock
	at    int64
	// stopAt is the earliest time at which a change matters, if there is one.
	stopAt  int64
	hasStop bool
}

// begin moves on to the next timer, and reports whether it may still fire in this call.
func (f *firing) begin(clock Clock, at int64) bool {
	f.clock, f.at = clock, at
	return !f.hasStop || at < f.stopAt
}

func (f *firing) noteChange(clock Clock, at int64, isSet bool) {
	matters := clock == f.clock && (isSet || at > f.at)
	if matters && (!f.hasStop || at < f.stopAt) {
		f.stopAt, f.hasStop = at, true
	}
}

// Watermark returns the operator's watermark, in milliseconds since 1970: records up to this time should have arrived.
// It is math.MinInt64 before the first watermark, and math.MaxInt64 at the end of all input.
func (c *KeyedContext[K, S, U]) Watermark() int64 { return c.watermark }

// SetTimer sets a timer for the key, in milliseconds since 1970. A timer that is set twice fires once.
func (c *KeyedContext[K, S, U]) SetTimer(at int64, clock Clock) { c.changeTimer(at, clock, true) }

// DeleteTimer deletes a timer of the key, if it is set.
func (c *KeyedContext[K, S, U]) DeleteTimer(at int64, clock Clock) { c.changeTimer(at, clock, false) }

func (c *KeyedContext[K, S, U]) changeTimer(at int64, clock Clock, isSet bool) {
	if c.isClosed {
		c.emitter.reportLateUse()
		return
	}

	row := writeInt(append(c.timers, '['), c.place)
	row = appendString(append(row, ','), string(clock.checked()))
	row = writeInt64(append(row, ','), at)
	c.timers = append(strconv.AppendBool(append(row, ','), isSet), "],"...)
	c.firing.noteChange(clock.checked(), at, isSet)
}

// KeyedFunction is a function with state and timers for each key: Flink's KeyedProcessFunction.
type KeyedFunction[K, T, S, U any] struct {
	// Record handles a record.
	Record func(record T, c *KeyedContext[K, S, U])
	// Timer handles a timer that has fired.
	Timer func(c *KeyedContext[K, S, U], clock Clock)
	// TTL is the time after which a state expires, counted from its last write; 0: never.
	TTL time.Duration
	// States lists the named states that the functions use.
	States []State
}

// ProcessKeyed runs a function with state and timers for each key.
func ProcessKeyed[K, T, S, U any](keyed KeyedStream[K, T], f KeyedFunction[K, T, S, U]) Stream[U] {
	return ProcessKeyedWithEnd(keyed, f, nil)
}

// ProcessKeyedWithEnd is [ProcessKeyed] with a function that runs for each key that has state, when all input has ended
// or the job is drained. It can emit buffered records.
func ProcessKeyedWithEnd[K, T, S, U any](keyed KeyedStream[K, T], f KeyedFunction[K, T, S, U], end func(c *KeyedContext[K, S, U])) Stream[U] {
	h := handlers[K, S, U]{first: reading(readerOf[T](), f.Record), timer: f.Timer, end: end}
	return h.addKeyed(keyed.keying, f.TTL, f.States, map[string]any{})
}
