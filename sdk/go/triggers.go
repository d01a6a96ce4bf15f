// Triggers whose code is the application's own. sdk/core/src/functions/own_triggers.rs describes their calls.

package millrace

import (
	"encoding/json"
	"reflect"
	"time"
)

// TriggerResult says what a window does after an event.
type TriggerResult string

// A window goes on, emits its result, drops its contents, or does both.
const (
	Continue     TriggerResult = "continue"
	Fire         TriggerResult = "fire"
	Purge        TriggerResult = "purge"
	FireAndPurge TriggerResult = "fireAndPurge"
)

// TriggerFunction decides when a window emits its result: Flink's Trigger. The window does not emit at its end unless a
// timer at Window.End-1 says so.
type TriggerFunction[T, S any] struct {
	// Record handles a record that has been added to the window.
	Record func(record T, c *TriggerContext[S]) TriggerResult
	// Timer handles a timer that has fired. Without it, the window goes on.
	Timer func(c *TriggerContext[S], clock Clock) TriggerResult
	// Merge gets the states of sessions that have become one. It sets the state and the timers of that one, since theirs
	// are gone. Only sessions need it.
	Merge func(states []S, c *TriggerContext[S])
	// Clear may delete the timers of a window that is removed.
	Clear func(c *TriggerContext[S])
}

// TriggerContext is the context of a trigger, for one key and window.
type TriggerContext[S any] struct {
	// Window is nil for [EndOfInput].
	Window *Window
	// State is the trigger's state; nil if it has none. It may be changed in place or replaced.
	State *S
	// Now is the wall clock.
	Now       time.Time
	timestamp []byte
	watermark int64
	timers    []byte
}

// Timestamp returns the time of the record or timer being handled, in milliseconds since 1970, if it has one.
func (c *TriggerContext[S]) Timestamp() (int64, bool) {
	return readJSON[int64](c.timestamp), !isNull(c.timestamp)
}

// Watermark is [KeyedContext.Watermark].
func (c *TriggerContext[S]) Watermark() int64 { return c.watermark }

// SetTimer sets a timer for the window, in milliseconds since 1970. A timer that is set twice fires once.
func (c *TriggerContext[S]) SetTimer(at int64, clock Clock) {
	c.timers = writeJSON(separate(c.timers), []any{clock.checked(), at, true})
}

// DeleteTimer deletes a timer of the window, if it is set.
func (c *TriggerContext[S]) DeleteTimer(at int64, clock Clock) {
	c.timers = writeJSON(separate(c.timers), []any{clock.checked(), at, false})
}

// CustomTrigger returns a trigger whose code is the application's own.
func CustomTrigger[T, S any](f TriggerFunction[T, S]) Trigger {
	if f.Record == nil {
		refuse("a TriggerFunction needs the function Record")
	}
	return Trigger{custom: &ofRecords{reflect.TypeFor[T](), f.function}, merges: f.Merge != nil, check: valueCheck[S](true)}
}

// triggerEvent is the core's input to a trigger.
type triggerEvent struct {
	On                      string
	Record, Time, Watermark json.RawMessage
	Window                  *Window
	States                  []json.RawMessage
	Now                     int64
}

func (f TriggerFunction[T, S]) function(p *plan) function {
	read, states := readerOf[T](), newStateCodec[S](p, behindPointer)
	return func(input []byte) []byte {
		var event triggerEvent
		if err := json.Unmarshal(input, &event); err != nil {
			panic(err)
		}
		c := &TriggerContext[S]{event.Window, nil, time.UnixMilli(event.Now), event.Time, watermarkOf(event.Watermark), []byte{'['}}
		var stored []S
		for _, text := range event.States {
			p.functions.current = subject{"state of the trigger", text}
			stored = append(stored, states.read(text))
		}
		if len(stored) > 0 && event.On != "merge" {
			c.State = &stored[0]
		}
		result := Continue
		switch {
		case event.On == "element":
			p.functions.current = subject{"record", event.Record}
			result = f.Record(read(event.Record), c)
		case event.On == "eventTime" && f.Timer != nil:
			result = f.Timer(c, EventTime)
		case event.On == "processingTime" && f.Timer != nil:
			result = f.Timer(c, ProcessingTime)
		case event.On == "merge":
			f.Merge(stored, c)
		case event.On == "clear" && f.Clear != nil:
			f.Clear(c)
		}
		out := writeJSON([]byte(`{"result":`), oneOf(result, Continue, Fire, Purge, FireAndPurge))
		out = states.writePointed(append(out, `,"state":`...), c.State)
		return append(append(append(out, `,"timers":`...), c.timers...), "]}"...)
	}
}
