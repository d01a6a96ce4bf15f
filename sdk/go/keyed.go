// Keyed streams, and the running fold.

package millrace

import (
	"encoding/json"
	"reflect"
	"unsafe"
)

// KeyedStream is a stream whose records have keys: Flink's KeyedStream.
type KeyedStream[K, T any] struct{ keying }

// keying is what a step needs of its keyed input.
type keying struct {
	plan      *plan
	step      int
	described map[string]any
	// check reads a stored key, and writes it again.
	check itemCheck
	// isForeign is set if the keys are records that the application has not written, and could not write again.
	isForeign bool
}

// KeyBy gives each record a key: records with the same key go to the same subtask. Two keys are the same if their JSON
// is, so a key's type must not have unexported fields, unless it has its own marshaller.
func KeyBy[T, K any](s Stream[T], f func(T) K) KeyedStream[K, T] {
	write := keyWriter[K](s.plan)
	by := s.chained(link[T]{key: func(out []byte, record T) []byte { return write(out, f(record)) }})
	return KeyedStream[K, T]{keying{s.plan, s.step, map[string]any{"of": s.step, "by": by}, keyCheck[K](s.plan), false}}
}

// KeyBySelf makes each record its own key.
func KeyBySelf[T any](s Stream[T]) KeyedStream[T, T] {
	if formatOf(reflect.TypeFor[T]()) == Bytes {
		// As records, bytes may be in a tag. As keys they never are.
		return KeyBy(s, func(record T) T { return record })
	}
	s.records().demand(readAgain | asKey)
	check, isForeign := valueCheck[T](false), !s.records().isWrittenAs(reflect.TypeFor[T]())
	if !isForeign {
		check = keyCheck[T](s.plan)
	}
	return KeyedStream[T, T]{keying{s.plan, s.step, map[string]any{"of": s.step}, check, isForeign}}
}

// in returns the stream as the input of a step of this plan.
func (k keying) in(p *plan) map[string]any {
	if k.plan != p {
		refuse("the streams of an offered operator cannot be combined with others")
	}
	return k.described
}

// sharedWith returns the keying of an operator that also has the keys of a second input. A stored key may be of either.
func (k keying) sharedWith(other keying) keying {
	if other.isForeign {
		k.check = other.check
	}
	return k
}

func (k keying) records() *outlet { return k.plan.steps[k.step].records }

// Stream returns the records for an operator without keys. One of its subtasks gets all records of a key, in order.
func (k KeyedStream[K, T]) Stream() Stream[T] {
	return Stream[T]{k.plan, k.step, &route{"byKey", map[string]any{"of": k.described}}}
}

// Write writes the records to a sink. One of its subtasks gets all records of a key, in order.
func (k KeyedStream[K, T]) Write(sink Sink[T]) Stream[T] { return k.Stream().Write(sink) }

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
func (f Folded[K, S]) MarshalJSON() ([]byte, error) { return marshal([]any{f.Key, f.State, f.Window}) }

// reader returns the decoder for the results of a fold, whose key and state may each be in a tag.
func (*Folded[K, S]) reader() any {
	readKey, readState := readerOf[K](), readerOf[S]()
	return func(text []byte) Folded[K, S] {
		if len(text) == 0 || text[0] != '[' {
			return readJSON[Folded[K, S]](text)
		}
		parts := itemsOf(text)
		return Folded[K, S]{readKey(parts.next()), readState(parts.next()), readWindow(parts.next())}
	}
}

// foldedProducer writes and copies the key and the state each on its own. No function has seen the window.
func foldedProducer[K, S any](keys producer[K], states producer[S]) producer[Folded[K, S]] {
	write := func(out []byte, f Folded[K, S]) []byte {
		out = keys.write(append(out, '['), f.Key)
		out = states.write(append(out, ','), f.State)
		return append(writeWindow(append(out, ','), f.Window), ']')
	}
	detach := func(p unsafe.Pointer) bool {
		f := (*Folded[K, S])(p)
		return keys.detach(unsafe.Pointer(&f.Key)) && states.detach(unsafe.Pointer(&f.State))
	}
	return producer[Folded[K, S]]{write: write, detach: detach}
}

// Fold folds the records of each key into a state, and emits the key and the state after every record. The state starts
// as its zero value.
func Fold[K, T, S any](keyed KeyedStream[K, T], f func(state S, record T) S) Stream[Folded[K, S]] {
	states, read, current := newStateCodec[S](keyed.plan, 0), readerOf[T](), &keyed.plan.functions.current
	mayChange := states.mayChange()

	// foldGroup appends the state after each record of one key.
	foldGroup := func(out []byte, group *items) []byte {
		*current = subject{"state", group.next()}
		state := states.read(current.text)
		owner := states.foldOwner(current.text)
		current.what = "record"

		var written []byte
		group.enter()
		for record := group.next(); record != nil; record = group.next() {
			if mayChange && written != nil {
				var isCopied bool
				if state, isCopied = states.copied(state); !isCopied {
					state = states.read(written)
				}
			}
			current.text = record
			state = f(state, read(record))
			if owner != nil && states.sharing.isDue() {
				states.sharing.inspect(owner, state)
			}

			// The state is written at once, because the next call may change it in place.
			out = separate(out)
			start := len(out)
			out = states.write(out, state)
			written = out[start:]
		}
		group.leave()
		return out
	}

	call := func(input []byte) []byte {
		out := append(make([]byte, 0, len(input)), '[')
		for groups := itemsOf(input); groups.enter(); groups.leave() {
			out = append(separate(out), '[')
			out = append(foldGroup(out, &groups), ']')
		}
		return append(out, ']')
	}
	return next[Folded[K, S]](keyed.plan, "fold", keyed.described, call, &outlet{}, nil).
		checkedBy(storedTypes{keys: keyed.check, state: valueCheck[S](true)})
}
