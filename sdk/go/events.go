// Runs the functions of operators with timers or two inputs. sdk/core/src/functions/keyed.rs describes the calls.

package millrace

import (
	"encoding/json"
	"math"
	"reflect"
	"time"
)

// handlers are an operator's functions, by the cause of an event. Those of records get their texts.
type handlers[K, S, U any] struct {
	first, second func(record []byte, c *KeyedContext[K, S, U])
	broadcast     func(record []byte, c *Context[U])
	timer         func(c *KeyedContext[K, S, U], clock Clock)
}

// reading wraps a function of records so that it takes their texts.
func reading[T, C any](read func([]byte) T, f func(T, C)) func([]byte, C) {
	if f == nil {
		refuse("the function for records of the type %v is missing", reflect.TypeFor[T]())
	}
	return func(record []byte, c C) { f(read(record), c) }
}

// eventCall is the core's input to such an operator.
type eventCall struct {
	Keys, Events, States []json.RawMessage
	Watermark            json.RawMessage
	Now                  int64
}

func readEventCall(input []byte) (given eventCall) {
	if err := json.Unmarshal(input, &given); err != nil {
		panic(err)
	}
	return given
}

func watermarkOf(text []byte) int64 {
	switch string(text) {
	case "null":
		return math.MinInt64
	case `"end"`:
		return math.MaxInt64
	}
	return readJSON[int64](text)
}

// remembered is a key that occurs in a call, and the key's state.
type remembered[K, S any] struct {
	key K
	// text is the key's JSON, and inRequests the form in which requests about named states give it.
	text, inRequests []byte
	state            *S
	isWritten        bool
}

// keyedOperator is an operator with a state for each key.
type keyedOperator[K, S, U any] struct {
	handlers[K, S, U]
	emitter *emitter[U]
	readKey func([]byte) K
	state   *stateCodec[S]
	named   declaredStates
}

// addKeyed adds the operator's step. The map more holds the step's further inputs.
func (h handlers[K, S, U]) addKeyed(p *plan, of map[string]any, ttl time.Duration, states []State, more map[string]any) Stream[U] {
	o := &keyedOperator[K, S, U]{h, newEmitter[U](p), readerOf[K](), newStateCodec[S](p, behindPointer), declare(p, states)}
	more["ttlMs"], more["states"] = ttlMs(ttl), o.named
	return o.emitter.add("processKeyed", of, o.call, more)
}

func (o *keyedOperator[K, S, U]) call(input []byte) []byte {
	given := readEventCall(input)
	keys := o.keysOf(given.Keys)
	c := &KeyedContext[K, S, U]{Context: o.emitter.context(), Now: time.UnixMilli(given.Now), timers: []byte{'['}}
	c.watermark, c.states = watermarkOf(given.Watermark), o.named.scope(o.emitter.plan, given.States)
	for _, event := range given.Events {
		parts := itemsOf(event)
		place, record, timestamp, cause := parts.next(), parts.next(), parts.next(), readString(parts.next())
		c.begin("record", record, timestamp)
		if c.states.isBroadcast = cause == "broadcast"; c.states.isBroadcast {
			o.broadcast(record, &c.Context)
			continue
		}
		c.place = readInt(place)
		key := &keys[c.place]
		c.Key, c.State, c.states.key = key.key, key.state, key.inRequests
		switch {
		case cause == "":
			o.first(record, c)
		case cause == "second":
			o.second(record, c)
		case o.timer != nil:
			o.emitter.plan.functions.current = subject{"key of the timer", key.text}
			o.timer(c, Clock(cause))
		}
		key.isWritten = key.isWritten || c.State != key.state
		key.state = o.settled(c.State)
	}
	// Extends the basic reply: states and timers replace its closing brace.
	out := c.reply()
	out = o.appendStates(append(out[:len(out)-1], `,"states":[`...), keys)
	return append(append(append(out, `],"timers":`...), c.timers...), "]}"...)
}

func (o *keyedOperator[K, S, U]) keysOf(texts []json.RawMessage) []remembered[K, S] {
	keys := make([]remembered[K, S], len(texts))
	for place, text := range texts {
		parts, key := itemsOf(text), &keys[place]
		key.text = parts.next()
		o.emitter.plan.functions.current = subject{"key of the state", key.text}
		key.key = o.readKey(key.text)
		if state := parts.next(); !isNull(state) {
			value := o.state.read(state)
			key.state = &value
		}
		key.inRequests = parts.next()
	}
	return keys
}

// settled returns a state as the next event would get it in another call.
func (o *keyedOperator[K, S, U]) settled(state *S) *S {
	switch {
	case state == nil || o.emitter.plan.functions.isExact:
		return state
	case isNil(reflect.ValueOf(state).Elem()):
		return nil
	case o.state.isLossy:
		value := o.state.settled(*state)
		return &value
	}
	return state
}

func (o *keyedOperator[K, S, U]) appendStates(out []byte, keys []remembered[K, S]) []byte {
	functions := o.emitter.plan.functions
	for place, key := range keys {
		functions.current = subject{"key of the state", key.text}
		out = append(writeInt(append(separate(out), '['), place), ',')
		if start := len(out); key.state == nil {
			out = append(out, null...)
		} else if out = o.state.write(out, *key.state); functions.isExact && isNull(out[start:]) {
			// To the core, null means that there is no state.
			out = appendMendedTag(out[:start], null, &mend{})
		}
		if key.isWritten {
			out = append(out, ",true"...)
		}
		out = append(out, ']')
	}
	return out
}
