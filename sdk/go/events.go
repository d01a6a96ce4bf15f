// Runs the functions of operators with timers or two inputs. sdk/core/src/functions/keyed.rs describes the calls.

package millrace

import (
	"bytes"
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
	// stored is the text of the state. It is up to date if the state is reread for each event; otherwise state is.
	stored    []byte
	state     *S
	isWritten bool
}

// keyedOperator is an operator with a state for each key.
type keyedOperator[K, S, U any] struct {
	handlers[K, S, U]
	emitter *emitter[U]
	readKey func([]byte) K
	state   *stateCodec[S]
	named   declaredStates
	// hasFlatKeys is set if a function cannot change a key for later events, so that one reading serves them all.
	hasFlatKeys bool
	// expires is set if states have a time to live, which each change renews.
	expires bool
}

// addKeyed adds the operator's step. The map more holds the step's further inputs.
func (h handlers[K, S, U]) addKeyed(keyed keying, ttl time.Duration, states []State, more map[string]any) Stream[U] {
	p := keyed.plan
	o := &keyedOperator[K, S, U]{h, newEmitter[U](p), readerOf[K](), newStateCodec[S](p, behindPointer), declare(p, states), isFlat(reflect.TypeFor[K]()), ttl > 0}
	more["ttlMs"], more["states"] = ttlMs(ttl), o.named
	return o.emitter.add("processKeyed", keyed.described, o.call, more).checkedBy(storedTypes{keys: keyed.check, state: valueCheck[S](true), named: o.named})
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
		c.Key, c.State = o.lend(key)
		c.states.key = key.inRequests
		lent := c.State
		var before []byte
		if o.expires && !key.isWritten {
			before = o.textOf(key)
		}
		switch {
		case cause == "":
			o.first(record, c)
		case cause == "second":
			o.second(record, c)
		case o.timer != nil:
			o.emitter.plan.functions.current = subject{"key of the timer", key.text}
			o.timer(c, Clock(cause))
		}
		o.keep(key, c.State)
		// The core would miss a change that a later event of this call undoes.
		key.isWritten = key.isWritten || c.State != lent || before != nil && !bytes.Equal(before, o.textOf(key))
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
		key.text, key.stored, key.inRequests = parts.next(), parts.next(), parts.next()
		o.emitter.plan.functions.current = subject{"key of the state", key.text}
		if o.hasFlatKeys {
			key.key = o.readKey(key.text)
		}
		if !o.state.isReread {
			key.state = o.state.readPointed(key.stored)
		}
	}
	return keys
}

// lend returns the key and the state for one event.
func (o *keyedOperator[K, S, U]) lend(key *remembered[K, S]) (K, *S) {
	current := &o.emitter.plan.functions.current
	event, value, state := *current, key.key, key.state
	*current = subject{"key of the state", key.text}
	if !o.hasFlatKeys {
		value = o.readKey(key.text)
	}
	if o.state.isReread {
		state = o.state.readPointed(key.stored)
	}
	*current = event
	return value, state
}

// keep takes the state back after an event.
func (o *keyedOperator[K, S, U]) keep(key *remembered[K, S], state *S) {
	switch {
	case o.state.isReread:
		key.stored = o.state.writePointed(nil, state)
	case state == nil:
		key.state = nil
	default:
		// A copy, because the function may use the same variable for another key.
		value := o.state.settled(*state)
		key.state = &value
	}
}

// textOf returns the text of a key's state between two events.
func (o *keyedOperator[K, S, U]) textOf(key *remembered[K, S]) []byte {
	if o.state.isReread {
		return key.stored
	}
	return o.state.writePointed(nil, key.state)
}

func (o *keyedOperator[K, S, U]) appendStates(out []byte, keys []remembered[K, S]) []byte {
	for place, key := range keys {
		o.emitter.plan.functions.current = subject{"key of the state", key.text}
		out = append(writeInt(append(separate(out), '['), place), ',')
		if o.state.isReread {
			out = append(out, key.stored...)
		} else {
			out = o.state.writePointed(out, key.state)
		}
		if key.isWritten {
			out = append(out, ",true"...)
		}
		out = append(out, ']')
	}
	return out
}
