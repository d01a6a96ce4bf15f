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
	return connect(first, second, f, false)
}

// ConnectBroadcast is like [Connect], but every subtask gets all records of the second stream. Their function may change
// broadcast states.
func ConnectBroadcast[A, B, U any](first Stream[A], broadcast Stream[B], f CoFunction[A, B, U]) Stream[U] {
	return connect(first, broadcast, f, true)
}

func connect[A, B, U any](first Stream[A], second Stream[B], f CoFunction[A, B, U], isBroadcast bool) Stream[U] {
	more := map[string]any{"with": second.in(first.plan), "isBroadcast": isBroadcast}
	return withoutKeys(first, f.First, reading(second.reader(), f.Second), f.States, more)
}

// ProcessWithStates is [Process] for a function that uses [OperatorState].
func ProcessWithStates[T, U any](s Stream[T], f func(record T, c *Context[U]), states ...State) Stream[U] {
	return withoutKeys(s, f, nil, states, map[string]any{})
}

// withoutKeys adds an operator with named states. The map more holds its second input, if it has one.
func withoutKeys[T, U any](s Stream[T], f func(T, *Context[U]), onSecond func([]byte, *Context[U]), states []State, more map[string]any) Stream[U] {
	p, onFirst, isBroadcast := s.plan, reading(s.reader(), f), more["isBroadcast"] == true
	e, named := newEmitter[U](p), declare(p, states)
	for _, state := range named {
		if isKeyed(state.Kind) {
			refuse("the state %q needs a keyed stream: use KeyBy, and then ProcessKeyed or ConnectKeyed", state.Name)
		}
	}
	call := func(input []byte) []byte {
		given, c := readEventCall(input), e.context()
		c.states = named.scope(p, given.States)
		for _, event := range given.Events {
			parts := itemsOf(event)
			_, record, timestamp, isSecond := parts.next(), parts.next(), parts.next(), parts.next() != nil
			c.begin("record", record, timestamp)
			if c.states.isBroadcast = isSecond && isBroadcast; isSecond {
				onSecond(record, &c)
			} else {
				onFirst(record, &c)
			}
		}
		return c.reply()
	}
	more["states"] = named
	return e.add("coProcess", s.in(p), call, more).checkedBy(storedTypes{named: named})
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
	h := handlers[K, S, U]{first: reading(readerOf[A](), f.First), second: reading(readerOf[B](), f.Second), timer: f.Timer}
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
	h := handlers[K, S, U]{first: reading(readerOf[T](), f.Record), broadcast: reading(broadcast.reader(), f.Broadcast), timer: f.Timer}
	return h.addKeyed(keyed.keying, f.TTL, f.States, map[string]any{"broadcast": broadcast.in(keyed.plan)})
}
