// Named states, whose entries are read and written one by one. Their size does not slow a function down.

package millrace

import (
	"iter"
	"time"
)

// State is a [MapState], a [ListState], a [BroadcastState] or an [OperatorState]. It only describes the state, so it can
// be a package variable. A function lists it in its States, and passes its context to the state's methods.
//
// The methods return copies: to change a value, put it again.
type State interface{ declare(p *plan) declaredState }

// AnyContext is a *[Context] or a *[KeyedContext].
type AnyContext interface{ scope() *stateScope }

// AnyKeyedContext is a *[KeyedContext], whatever its type arguments.
type AnyKeyedContext interface{ keyedScope() *stateScope }

func (c *Context[U]) scope() *stateScope { return &c.states }

func (c *KeyedContext[K, S, U]) keyedScope() *stateScope { return &c.states }

// MapState is a map for each key: Flink's MapState.
type MapState[K, V any] struct {
	// Name identifies the state within its operator, also in savepoints.
	Name string
	// TTL is the time after which an entry expires, counted from its last write; 0: never.
	TTL time.Duration
}

func (s MapState[K, V]) declare(p *plan) declaredState {
	return describeState[K, V](p, s.Name, mapKind, s.TTL)
}

func (s MapState[K, V]) in(c AnyKeyedContext) entries[K, V] {
	return entriesOf[K, V](c.keyedScope(), s.Name, mapKind)
}

// Get returns the value of an entry, or the zero value and false.
func (s MapState[K, V]) Get(c AnyKeyedContext, key K) (V, bool) { return s.in(c).get(key) }

// Put sets an entry.
func (s MapState[K, V]) Put(c AnyKeyedContext, key K, value V) { s.in(c).put(key, value) }

// Delete removes an entry, if there is one.
func (s MapState[K, V]) Delete(c AnyKeyedContext, key K) { s.in(c).remove(key) }

// All iterates over the entries that the map has when the loop begins, in the order of their keys' JSON.
func (s MapState[K, V]) All(c AnyKeyedContext) iter.Seq2[K, V] { return s.in(c).all() }

// IsEmpty reports whether the map has no entries.
func (s MapState[K, V]) IsEmpty(c AnyKeyedContext) bool { return s.in(c).isEmpty() }

// Clear removes all entries.
func (s MapState[K, V]) Clear(c AnyKeyedContext) { s.in(c).clear() }

// ListState is a list for each key: Flink's ListState.
type ListState[V any] struct {
	// Name identifies the state within its operator, also in savepoints.
	Name string
	// TTL is the time after which an element expires, counted from when it was added; 0: never.
	TTL time.Duration
}

func (s ListState[V]) declare(p *plan) declaredState {
	return describeState[int, V](p, s.Name, listKind, s.TTL)
}

func (s ListState[V]) in(c AnyKeyedContext) entries[int, V] {
	return entriesOf[int, V](c.keyedScope(), s.Name, listKind)
}

// Append adds elements, without reading the others.
func (s ListState[V]) Append(c AnyKeyedContext, values ...V) { s.in(c).add(values) }

// Get returns all elements.
func (s ListState[V]) Get(c AnyKeyedContext) []V { return s.in(c).elements() }

// IsEmpty reports whether the list has no elements.
func (s ListState[V]) IsEmpty(c AnyKeyedContext) bool { return s.in(c).isEmpty() }

// Clear removes all elements.
func (s ListState[V]) Clear(c AnyKeyedContext) { s.in(c).clear() }

// BroadcastState is a map that every subtask has. Only the function of a broadcast stream may change it.
type BroadcastState[K, V any] struct {
	// Name identifies the state within its operator, also in savepoints.
	Name string
}

func (s BroadcastState[K, V]) declare(p *plan) declaredState {
	return describeState[K, V](p, s.Name, broadcastKind, 0)
}

func (s BroadcastState[K, V]) in(c AnyContext) entries[K, V] {
	return entriesOf[K, V](c.scope(), s.Name, broadcastKind)
}

func (s BroadcastState[K, V]) toChange(c AnyContext) entries[K, V] {
	if !c.scope().isBroadcast {
		refuse("the broadcast state %q can be changed only by the function of the broadcast stream", s.Name)
	}
	return s.in(c)
}

// Get returns the value of an entry, or the zero value and false.
func (s BroadcastState[K, V]) Get(c AnyContext, key K) (V, bool) { return s.in(c).get(key) }

// Put sets an entry.
func (s BroadcastState[K, V]) Put(c AnyContext, key K, value V) { s.toChange(c).put(key, value) }

// Delete removes an entry, if there is one.
func (s BroadcastState[K, V]) Delete(c AnyContext, key K) { s.toChange(c).remove(key) }

// All iterates over the entries that the map has when the loop begins, in the order of their keys' JSON.
func (s BroadcastState[K, V]) All(c AnyContext) iter.Seq2[K, V] { return s.in(c).all() }

// IsEmpty reports whether the map has no entries.
func (s BroadcastState[K, V]) IsEmpty(c AnyContext) bool { return s.in(c).isEmpty() }

// Clear removes all entries.
func (s BroadcastState[K, V]) Clear(c AnyContext) { s.toChange(c).clear() }

// OperatorState is a list for each subtask: Flink's operator state. A restore spreads the elements of all subtasks over the
// new ones.
type OperatorState[V any] struct {
	// Name identifies the state within its operator, also in savepoints.
	Name string
	// Union gives every subtask the elements of all on a restore.
	Union bool
}

func (s OperatorState[V]) kind() string {
	if s.Union {
		return unionKind
	}
	return operatorKind
}

func (s OperatorState[V]) declare(p *plan) declaredState {
	return describeState[int, V](p, s.Name, s.kind(), 0)
}

func (s OperatorState[V]) in(c AnyContext) entries[int, V] {
	return entriesOf[int, V](c.scope(), s.Name, s.kind())
}

// Append adds elements, without reading the others.
func (s OperatorState[V]) Append(c AnyContext, values ...V) { s.in(c).add(values) }

// Get returns all elements.
func (s OperatorState[V]) Get(c AnyContext) []V { return s.in(c).elements() }

// IsEmpty reports whether the list has no elements.
func (s OperatorState[V]) IsEmpty(c AnyContext) bool { return s.in(c).isEmpty() }

// Clear removes all elements.
func (s OperatorState[V]) Clear(c AnyContext) { s.in(c).clear() }
