// Runs the functions of keyed operators, and keeps their states decoded between calls. sdk/core/PROTOCOL.md describes
// the calls.

package millrace

import (
	"bytes"
	"math"
	"reflect"
	"time"
)

// The causes of events, besides the clocks of timers.
const (
	firstCause     = ""
	secondCause    = "second"
	broadcastCause = "broadcast"
	endCause       = "end"
)

// firstTextBytes is the room with which the text of a state or a request starts.
const firstTextBytes = 96

// event is a record, a timer or the end of the input.
type event struct {
	place, record, timestamp []byte
	cause                    string
}

// readFrom reads the next event of a list, and reports whether there was one.
func (e *event) readFrom(events *items) bool {
	if !events.enter() {
		return false
	}

	e.place, e.record, e.timestamp, e.cause = events.next(), events.next(), events.next(), firstCause
	if events.hasNext() {
		e.cause = readString(events.next())
	}
	events.leave()
	return true
}

func (e *event) isTimer() bool {
	return e.cause == string(EventTime) || e.cause == string(ProcessingTime)
}

// handlers are an operator's functions, by the cause of an event. Those of records get their texts.
type handlers[K, S, U any] struct {
	first, second func(record []byte, c *KeyedContext[K, S, U])
	broadcast     func(record []byte, c *Context[U])
	timer         func(c *KeyedContext[K, S, U], clock Clock)
	end           func(c *KeyedContext[K, S, U])
}

// reading wraps a function of records so that it takes their texts.
func reading[T, C any](read func([]byte) T, f func(T, C)) func([]byte, C) {
	if f == nil {
		refuse("the function for records of the type %v is missing", reflect.TypeFor[T]())
	}
	return func(record []byte, c C) { f(read(record), c) }
}

func watermarkOf(text []byte) int64 {
	switch string(text) {
	case "null":
		return math.MinInt64
	case `"end"`:
		return math.MaxInt64
	}
	return readInt64(text)
}

// keyedOperator is an operator with a state for each key.
type keyedOperator[K, S, U any] struct {
	handlers[K, S, U]
	functions *registry
	emitter   *emitter[U]
	readKey   func([]byte) K
	state     *stateCodec[S]
	named     declaredStates
	// hasFlatKeys is set if a function cannot change a key for later events, so that one reading serves them all.
	hasFlatKeys bool
	// expires is set if states have a time to live, which each change renews.
	expires bool
}

// addKeyed adds the operator's step. The map more holds the step's further inputs.
func (h handlers[K, S, U]) addKeyed(keyed keying, ttl time.Duration, states []State, more map[string]any) Stream[U] {
	p := keyed.plan
	o := &keyedOperator[K, S, U]{
		handlers: h, functions: p.functions, emitter: newEmitter[U](p), readKey: readerOf[K](),
		state: newStateCodec[S](p, behindPointer), named: declare(p, states),
		hasFlatKeys: codecOf(reflect.TypeFor[K]()).isFlat, expires: ttl > 0,
	}

	more["ttlMs"], more["states"] = ttlMs(ttl), o.named
	results := o.emitter.add("processKeyed", keyed.described, o.call, more)
	results.operator().HasEnd = h.end != nil
	return results.checkedBy(storedTypes{keys: keyed.check, state: valueCheck[S](true), named: o.named})
}

func (o *keyedOperator[K, S, U]) call(input []byte) []byte {
	call := readChainCall(input)
	cache, isKnown := o.functions.caches[call.cache].(*keyCache[K, S])
	if !isKnown {
		cache = &keyCache[K, S]{}
		o.functions.caches[call.cache] = cache
	}
	kept := math.MaxInt
	if !isNull(call.keep) {
		kept = readInt(call.keep)
	}
	o.appendKeys(cache, call.keys, kept)

	c := &KeyedContext[K, S, U]{Context: o.emitter.context(&call), Now: time.UnixMilli(call.now)}
	c.watermark, c.states = watermarkOf(call.watermark), o.named.scope(o.emitter.plan, call.states)

	var e event
	for index := 0; e.readFrom(&call.inputs); index++ {
		if e.isTimer() && !c.firing.begin(Clock(e.cause), readInt64(e.timestamp)) {
			c.results.chain.handled = index
			break
		}

		c.begin("record", e.record, e.timestamp)
		if c.states.isBroadcast = e.cause == broadcastCause; c.states.isBroadcast {
			o.broadcast(e.record, &c.Context)
			o.named.endEvent()
			continue
		}

		c.place = readInt(e.place)
		key, isPassing := cache.at(c.place), c.place >= kept
		if !key.isUsed && !isPassing {
			cache.used = append(cache.used, c.place)
		}
		if o.state.sharing.isDue() {
			o.handleChecked(&e, key, c, isPassing)
		} else {
			key.checked = noFingerprint
			o.handle(&e, key, c, isPassing)
		}
		o.named.endEvent()
	}

	var saved []byte
	if !isNull(call.save) {
		saved = o.save(cache, readInt(call.save), kept)
	}
	cache.shorten(kept)

	c.results.chain.uncountedBytes = cache.uncountedBytes
	return c.reply(column{"states", saved}, column{"timers", c.timers})
}

// appendKeys adds the new keys of a call. Those from the position kept on are dropped when it ends.
func (o *keyedOperator[K, S, U]) appendKeys(cache *keyCache[K, S], list []byte, kept int) {
	for rows := itemsOf(list); rows.enter(); rows.leave() {
		text, stored, inRequests := rows.next(), rows.next(), rows.next()
		o.functions.current = subject{"key of the state", text}

		key := cache.add()
		key.texts = string(text) + string(inRequests)
		key.textBytes = int32(len(text))
		if o.hasFlatKeys {
			key.key = o.readKey(text)
		}
		if cache.length <= kept {
			key.state = o.state.readPointed(stored)
			cache.measure(key, o.state.copier.root, len(stored))
		} else {
			key.stored = stringOf(stored)
		}
	}
}

// handleChecked is handle with the checks that replace the copies of edition 2026.
func (o *keyedOperator[K, S, U]) handleChecked(e *event, key *cachedKey[K, S], c *KeyedContext[K, S, U], isPassing bool) {
	if key.checked.differsFrom(fingerprintOf(key.state)) {
		o.state.sharing.report("the state of this key was changed while another key was processed, because they share an object. " +
			"Copy a shared object, such as a default, before you put it into a state")
	}

	o.handle(e, key, c, isPassing)
	key.checked = fingerprintOf(key.state)
	// A state may point to the key, which the context replaces for each event.
	if any(c.State) != any(&c.Key) {
		o.state.sharing.inspect(key.texts, c.State)
	}

	if o.functions.isTest && o.state.staysInPlace {
		// This fails for a state that cannot be stored. A test may have no checkpoint that would.
		o.appendState(nil, key)
	}
}

// handle lends a key and its state to the function of one event. isPassing says that the key leaves with this call.
func (o *keyedOperator[K, S, U]) handle(e *event, key *cachedKey[K, S], c *KeyedContext[K, S, U], isPassing bool) {
	if !o.hasFlatKeys || key.stored != "" {
		o.reread(key)
	}
	c.Key, c.State, c.states.key = key.key, key.state, key.inRequests()

	var before S
	if key.state != nil {
		before = *key.state
	}
	var textBefore []byte
	if o.expires && !key.isWritten {
		textBefore = o.appendState(nil, key)
	}

	switch {
	case e.cause == firstCause:
		o.first(e.record, c)
	case e.cause == secondCause:
		o.second(e.record, c)
	case e.cause == endCause:
		o.functions.current = subject{"key", key.text()}
		o.end(c)
	case o.timer != nil:
		o.functions.current = subject{"key of the timer", key.text()}
		o.timer(c, Clock(e.cause))
	}

	isReplaced := c.State != key.state
	key.stored = ""
	if c.State == nil {
		key.state = nil
	} else if isPassing && !key.isUsed {
		// Most such keys have one event, so the text that has to be written anyway serves as the copy.
		key.state, key.stored = nil, stringOf(o.state.writePointed(make([]byte, 0, firstTextBytes), c.State))
	} else if isReplaced || !o.state.isInPlace(c.State, before) {
		// A copy, because the function may use the same memory for another key.
		if key.state = o.state.copiedPointed(c.State); key.state == nil {
			key.stored = stringOf(o.state.writePointed(make([]byte, 0, firstTextBytes), c.State))
		}
	}

	// The core would miss a change that a later event of this call undoes.
	isChanged := textBefore != nil && !bytes.Equal(textBefore, o.appendState(nil, key))
	key.isUsed, key.isWritten = true, key.isWritten || isReplaced || isChanged
}

// reread reads what each event needs a new copy of.
func (o *keyedOperator[K, S, U]) reread(key *cachedKey[K, S]) {
	ofEvent := o.functions.current
	o.functions.current = subject{"key of the state", key.text()}

	if !o.hasFlatKeys {
		key.key = o.readKey(key.text())
	}
	if key.stored != "" {
		key.state = o.state.readPointed(bytesOf(key.stored))
	}
	o.functions.current = ofEvent
}

// appendState appends the text of a key's state between two events.
func (o *keyedOperator[K, S, U]) appendState(out []byte, key *cachedKey[K, S]) []byte {
	if key.stored != "" {
		return append(out, key.stored...)
	}
	return o.state.writePointed(out, key.state)
}

// save returns the rows for the used states from a position on.
func (o *keyedOperator[K, S, U]) save(cache *keyCache[K, S], first, kept int) (rows []byte) {
	for _, place := range cache.takeUnsaved(first, kept) {
		key := cache.at(place)
		if !key.isUsed {
			continue
		}

		o.functions.current = subject{"key of the state", key.text()}
		rows = append(writeInt(append(rows, '['), place), ',')
		start := len(rows)
		rows = o.appendState(rows, key)
		if place < kept {
			cache.measure(key, o.state.copier.root, len(rows)-start)
		}

		if key.isWritten {
			rows = append(rows, ",true"...)
		}
		rows = append(rows, "],"...)
		key.isUsed, key.isWritten = false, false
	}
	return rows
}
