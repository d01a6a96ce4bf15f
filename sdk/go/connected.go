// Operators that read two streams, or have named states without keys.

package millrace

import "time"

// CoFunction handles the records of two streams without keys: Flink's CoProcessFunction.
type CoFunction[A, B, U any] struct {
	// First handles a record of the first stream.
	First func(record A, c *Context[U])
	// Second handles a record of the second stream.
	Second func(record B, c *Context[U])
	// States lists the broadcast and operator states that the functions use.
	States []State
}

// Connect runs one operator for two streams. Their records arrive in no particular order.
func Connect[A, B, U any](first Stream[A], second Stream[B], f CoFunction[A, B, U]) Stream[U] {
	return ConnectWithEnd(first, second, f, nil)
}

// ConnectWithEnd is [Connect] with an end-of-input hook. See [ProcessWithEnd].
func ConnectWithEnd[A, B, U any](first Stream[A], second Stream[B], f CoFunction[A, B, U], end func(c *Context[U])) Stream[U] {
	return connect(first, second, f, end, false)
}

// ConnectBroadcast is like [Connect], but every subtask gets all records of the second stream. Their function may change
// broadcast states.
func ConnectBroadcast[A, B, U any](first Stream[A], broadcast Stream[B], f CoFunction[A, B, U]) Stream[U] {
	return ConnectBroadcastWithEnd(first, broadcast, f, nil)
}

// ConnectBroadcastWithEnd is [ConnectBroadcast] with an end-of-input hook. See [ProcessWithEnd].
func ConnectBroadcastWithEnd[A, B, U any](first Stream[A], broadcast Stream[B], f CoFunction[A, B, U], end func(c *Context[U])) Stream[U] {
	return connect(first, broadcast, f, end, true)
}

func connect[A, B, U any](first Stream[A], second Stream[B], f CoFunction[A, B, U], end func(*Context[U]), isBroadcast bool) Stream[U] {
	more := map[string]any{"with": second.in(first.plan), "isBroadcast": isBroadcast}
	o := &unkeyedOperator[U]{second: reading(second.reader(), f.Second), end: end, isBroadcast: isBroadcast}
	return withoutKeys(first, f.First, o, f.States, more)
}

// ProcessWithStates is [Process] for a function that uses [OperatorState].
func ProcessWithStates[T, U any](s Stream[T], f func(record T, c *Context[U]), states ...State) Stream[U] {
	return ProcessWithEnd(s, f, nil, states...)
}

// ProcessWithEnd is [ProcessWithStates] with a function that runs once in each subtask, when all input has ended or the
// job is drained. It can emit the records that the states still hold.
func ProcessWithEnd[T, U any](s Stream[T], f func(record T, c *Context[U]), end func(c *Context[U]), states ...State) Stream[U] {
	return withoutKeys(s, f, &unkeyedOperator[U]{end: end}, states, map[string]any{})
}

// withoutKeys completes and adds an operator with named states. The map more holds its second input, if it has one.
func withoutKeys[T, U any](s Stream[T], f func(T, *Context[U]), o *unkeyedOperator[U], states []State, more map[string]any) Stream[U] {
	o.first, o.emitter, o.named = reading(s.reader(), f), newEmitter[U](s.plan), declare(s.plan, states)
	for _, state := range o.named {
		if isKeyed(state.Kind) {
			refuse("the state %q needs a keyed stream: use KeyBy, and then ProcessKeyed or ConnectKeyed", state.Name)
		}
	}

	more["states"] = o.named
	results := o.emitter.add("coProcess", s.in(s.plan), o.call, more)
	results.operator().HasEnd = o.end != nil
	return results.checkedBy(storedTypes{named: o.named})
}

// unkeyedOperator is an operator with a context, but without keys. Its functions get the texts of records.
type unkeyedOperator[U any] struct {
	first, second func([]byte, *Context[U])
	end           func(*Context[U])
	emitter       *emitter[U]
	named         declaredStates
	isBroadcast   bool
}

func (o *unkeyedOperator[U]) call(input []byte) []byte {
	call := readChainCall(input)
	c := o.emitter.context(&call)
	c.states = o.named.scope(o.emitter.plan, call.states)

	var e event
	for e.readFrom(&call.inputs) {
		c.begin("record", e.record, e.timestamp)
		c.states.isBroadcast = false

		switch e.cause {
		case firstCause:
			o.first(e.record, &c)
		case endCause:
			o.emitter.plan.functions.current = subject{}
			o.end(&c)
		default:
			c.states.isBroadcast = o.isBroadcast
			o.second(e.record, &c)
		}
		o.named.endEvent()
	}
	return c.reply()
}

// KeyedCoFunction handles the records of two streams with the same keys: Flink's KeyedCoProcessFunction. Its functions
// share all states and timers.
type KeyedCoFunction[K, A, B, S, U any] struct {
	// First handles a record of the first stream.
	First func(record A, c *KeyedContext[K, S, U])
	// Second handles a record of the second stream.
	Second func(record B, c *KeyedContext[K, S, U])
	// Timer handles a timer that has fired.
	Timer func(c *KeyedContext[K, S, U], clock Clock)
	// TTL is the time after which a state expires, counted from its last write; 0: never.
	TTL time.Duration
	// States lists the named states that the functions use.
	States []State
}

// ConnectKeyed runs one operator for two streams with the same keys. Their records arrive in no particular order.
func ConnectKeyed[K, A, B, S, U any](first KeyedStream[K, A], second KeyedStream[K, B], f KeyedCoFunction[K, A, B, S, U]) Stream[U] {
	return ConnectKeyedWithEnd(first, second, f, nil)
}

// ConnectKeyedWithEnd is [ConnectKeyed] with an end-of-input hook. See [ProcessKeyedWithEnd].
func ConnectKeyedWithEnd[K, A, B, S, U any](first KeyedStream[K, A], second KeyedStream[K, B], f KeyedCoFunction[K, A, B, S, U], end func(c *KeyedContext[K, S, U])) Stream[U] {
	h := handlers[K, S, U]{first: reading(readerOf[A](), f.First), second: reading(readerOf[B](), f.Second), timer: f.Timer, end: end}
	return h.addKeyed(first.sharedWith(second.keying), f.TTL, f.States, map[string]any{"with": second.in(first.plan)})
}

// KeyedBroadcastFunction handles the records of a keyed stream and of a broadcast stream: Flink's
// KeyedBroadcastProcessFunction.
type KeyedBroadcastFunction[K, T, B, S, U any] struct {
	// Record handles a record of the keyed stream.
	Record func(record T, c *KeyedContext[K, S, U])
	// Broadcast handles a broadcast record, which has no key. Only this function may change broadcast states.
	Broadcast func(record B, c *Context[U])
	// Timer handles a timer that has fired.
	Timer func(c *KeyedContext[K, S, U], clock Clock)
	// TTL is the time after which a state expires, counted from its last write; 0: never.
	TTL time.Duration
	// States lists the named states that the functions use.
	States []State
}

// ConnectKeyedBroadcast runs one operator for a keyed stream, and for a stream whose records every subtask gets.
func ConnectKeyedBroadcast[K, T, B, S, U any](keyed KeyedStream[K, T], broadcast Stream[B], f KeyedBroadcastFunction[K, T, B, S, U]) Stream[U] {
	return ConnectKeyedBroadcastWithEnd(keyed, broadcast, f, nil)
}

// ConnectKeyedBroadcastWithEnd is [ConnectKeyedBroadcast] with an end-of-input hook. See [ProcessKeyedWithEnd].
func ConnectKeyedBroadcastWithEnd[K, T, B, S, U any](keyed KeyedStream[K, T], broadcast Stream[B], f KeyedBroadcastFunction[K, T, B, S, U], end func(c *KeyedContext[K, S, U])) Stream[U] {
	h := handlers[K, S, U]{first: reading(readerOf[T](), f.Record), broadcast: reading(broadcast.reader(), f.Broadcast), timer: f.Timer, end: end}
	return h.addKeyed(keyed.keying, f.TTL, f.States, map[string]any{"broadcast": broadcast.in(keyed.plan)})
}
