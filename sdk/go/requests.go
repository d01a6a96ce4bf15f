// Declares named states, and sends the requests about them (sdk/services/src/states.rs).

package millrace

import (
	"iter"
	"reflect"
	"slices"
	"time"

	"millrace/internal/component"
)

// The kinds of named states.
const (
	mapKind       = "map"
	listKind      = "list"
	broadcastKind = "broadcast"
	operatorKind  = "operatorList"
	unionKind     = "unionList"
)

func isKeyed(kind string) bool { return kind == mapKind || kind == listKind }

// declaredState is a named state in a plan.
type declaredState struct {
	Name  string `json:"name"`
	Kind  string `json:"kind"`
	TTLMs any    `json:"ttlMs"`
	// codec is a *entryCodec of the state's types.
	codec any
	// keys and values check what is stored.
	keys, values itemCheck
	changes      *changeCheck
}

func describeState[K, V any](p *plan, name, kind string, ttl time.Duration) declaredState {
	changes := &changeCheck{check: newCheck(p), name: name}
	return declaredState{name, kind, ttlMs(ttl), newEntryCodec[K, V](p, changes), keyCheck[K](p), valueCheck[V](true), changes}
}

type declaredStates []declaredState

func declare(p *plan, states []State) declaredStates {
	all := declaredStates{}
	for _, state := range states {
		one := state.declare(p)
		// The core has given this name to KeyedContext.State.
		if one.Name == "" || one.Name == "state" || all.find(one.Name) >= 0 {
			refuse("the state %q needs another name: one that is unique in its operator, and not \"state\"", one.Name)
		}
		all = append(all, one)
	}
	return all
}

func (d declaredStates) find(name string) int {
	return slices.IndexFunc(d, func(state declaredState) bool { return state.Name == name })
}

func (d declaredStates) endEvent() {
	for at := range d {
		d[at].changes.endEvent()
	}
}

// stateScope is the named states that a function can reach while it handles an event.
type stateScope struct {
	declared    declaredStates
	handles     [][]byte
	request     func([]byte) ([]byte, error)
	key         []byte
	isBroadcast bool
}

func (d declaredStates) scope(p *plan, handles []byte) stateScope {
	scope := stateScope{declared: d, request: p.functions.request}
	if handles != nil {
		scope.handles = allItems(handles)
	}
	return scope
}

type entryCodec[K, V any] struct {
	readKey    func([]byte) K
	writeKey   func([]byte, K) []byte
	readValue  func([]byte) V
	writeValue func([]byte, V) []byte
	changes    *changeCheck
	// hasReferences is set if a value can be changed in place.
	hasReferences bool
}

func newEntryCodec[K, V any](p *plan, changes *changeCheck) *entryCodec[K, V] {
	return &entryCodec[K, V]{
		readKey: readerOf[K](), writeKey: keyWriter[K](p),
		readValue: readerOf[V](), writeValue: writerOf[V](newOutlet[V](p, readAgain)),
		changes: changes, hasReferences: !codecOf(reflect.TypeFor[V]()).isSelfContained,
	}
}

// readWatched reads the value of an entry, and watches it for changes.
func (c *entryCodec[K, V]) readWatched(entry, text []byte) V {
	value := c.readValue(text)
	if c.hasReferences && c.changes.canWatch() {
		c.changes.watchValue(entry, value)
	}
	return value
}

// writeWatched writes the value of an entry, and watches it for later changes.
func (c *entryCodec[K, V]) writeWatched(entry []byte, value V) []byte {
	if c.hasReferences && len(c.changes.watched) > 0 {
		c.changes.forgetValue(value)
	}
	if c.hasReferences && c.changes.canWatch() {
		c.changes.watchValue(entry, value)
	}
	return c.writeValue(nil, value)
}

// entries is the contents of one named state for the current key.
type entries[K, V any] struct {
	*entryCodec[K, V]
	scope       *stateScope
	handle, key []byte
}

func entriesOf[K, V any](scope *stateScope, name, kind string) entries[K, V] {
	at := scope.declared.find(name)
	if at < 0 {
		refuse("the state %q is not among the States of this operator", name)
	}
	codec, ok := scope.declared[at].codec.(*entryCodec[K, V])
	if !ok || scope.declared[at].Kind != kind {
		refuse("the state %q has another type among the States of this operator", name)
	}
	if !isKeyed(kind) {
		return entries[K, V]{codec, scope, scope.handles[at], null}
	}
	return entries[K, V]{codec, scope, scope.handles[at], scope.key}
}

// ask sends a request. Only this method refers to the services, so the linker drops them from programs without named
// states.
func (e entries[K, V]) ask(operation string, arguments ...[]byte) []byte {
	request := append(make([]byte, 0, firstTextBytes), `{"`+operation+`":[`...)
	request = append(append(append(request, e.handle...), ','), e.key...)
	for _, argument := range arguments {
		request = append(append(request, ','), argument...)
	}
	send := e.scope.request
	if send == nil {
		send = component.Request
	}
	answer, err := send(append(request, "]}"...))
	if err != nil {
		panic(err)
	}
	return answer
}

func (e entries[K, V]) get(key K) (value V, ok bool) {
	entry := e.writeKey(nil, key)
	found := itemsOf(e.ask("get", entry))
	if text := found.next(); text != nil {
		return e.readWatched(entry, text), true
	}
	return value, false
}

func (e entries[K, V]) put(key K, value V) {
	entry := e.writeKey(nil, key)
	e.changes.forgetEntry(entry)
	e.ask("put", entry, e.writeWatched(entry, value))
}

func (e entries[K, V]) add(values []V) {
	for _, value := range values {
		e.ask("add", e.writeWatched(nil, value))
	}
}

func (e entries[K, V]) elements() []V {
	list := listOf(e.readValue, e.ask("elements"))
	watchList(e.changes, list)
	return list
}

func (e entries[K, V]) remove(key K) {
	entry := e.writeKey(nil, key)
	e.changes.forgetEntry(entry)
	e.ask("remove", entry)
}

func (e entries[K, V]) clear() {
	e.changes.watched = nil
	e.ask("clear")
}

func (e entries[K, V]) isEmpty() bool { return string(e.ask("isEmpty")) == "true" }

func (e entries[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		pairs := itemsOf(e.ask("entries"))
		for pair := pairs.next(); pair != nil; pair = pairs.next() {
			parts := itemsOf(pair)
			entry := parts.next()
			if !yield(e.readKey(entry), e.readWatched(entry, parts.next())) {
				return
			}
		}
	}
}
