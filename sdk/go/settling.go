// Gives a function its state as it would get it in another call, so that it does not matter where a batch ends.
//
// The state is copied after each record. Edition 2027 skips that copy while the state refers only to the maps, slices
// and pointers that it had before the record.

package millrace

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"unsafe"
)

// stateCodec reads, writes and copies a state that a function holds for several records in a row.
type stateCodec[S any] struct {
	read    func([]byte) S
	write   func([]byte, S) []byte
	outlet  *outlet
	copier  copier
	sharing stateCheck
	// staysInPlace is set if changes behind the state's references need no copy.
	staysInPlace bool
	// mayPointInward is set if the type allows a reference to one of the state's own fields.
	mayPointInward bool
	// before and after give the state an address, which saves allocations.
	before, after S
}

func newStateCodec[S any](p *plan, uses use) *stateCodec[S] {
	o := newOutlet[S](p, uses|readAgain)
	if flaw := flawOf(o.of, o.isByPointer(), false); flaw != "" {
		fmt.Fprintf(os.Stderr, "warning: the state %v loses data after each record: %s\n", o.of, flaw)
	}

	parts := codecs{}
	parts.of(o.of)
	c := &stateCodec[S]{read: readerOf[S](), write: writerOf[S](o), outlet: o, sharing: stateCheck{check: newCheck(p)}}
	c.staysInPlace = p.functions.allowsSharing(parts)
	c.mayPointInward = parts.have(pointerForm, arrayForm, generalForm)
	c.copier = copier{root: copiedCodec[S](), outlet: o, keepsCapacity: c.staysInPlace}
	return c
}

// readPointed reads a state that a function gets by a pointer, which is nil if there is none.
func (c *stateCodec[S]) readPointed(text []byte) *S {
	if isNull(text) {
		return nil
	}
	value := c.read(text)
	return &value
}

func (c *stateCodec[S]) writePointed(out []byte, state *S) []byte {
	if state == nil {
		return append(out, null...)
	}
	start := len(out)
	if out = c.write(out, *state); !c.outlet.isExact {
		return out
	}
	if isNull(out[start:]) {
		// To the core, null means that there is no state.
		return appendSupplementedTag(out[:start], null, []byte("{}"))
	}
	if c.mayPointInward && pointsIntoItself(reflect.ValueOf(state)) {
		refuse("the state %v has a pointer to one of its own fields, which would be restored as a copy; make both pointers", c.outlet.of)
	}
	return out
}

func pointsIntoItself(pointer reflect.Value) bool {
	if kind := pointer.Elem().Kind(); kind != reflect.Struct && kind != reflect.Array {
		return false
	}
	whole := referenceTo(pointer)
	return slices.ContainsFunc(referencesIn(pointer.Elem(), false), func(r reference) bool { return r.start < whole.end && whole.start < r.end })
}

// mayChange is false for integers and structs of them. Loops ask once, to spare those a call for each record.
func (c *stateCodec[S]) mayChange() bool { return !c.copier.root.isAlwaysExact }

// foldOwner returns a new identity for the key or window that a fold starts, or nil if it is not checked. The core does
// not say whose state a fold continues.
func (c *stateCodec[S]) foldOwner(stored []byte) any {
	if c.copier.root.isSelfContained || !isNull(stored) {
		return nil
	}
	return new(byte)
}

// copied returns a state as storing it would, if that is possible without JSON.
func (c *stateCodec[S]) copied(state S) (S, bool) {
	c.after = state
	isCopied := c.copier.detach(unsafe.Pointer(&c.after))
	return c.after, isCopied
}

// settled returns a state as storing it would, or panics if it is refused.
func (c *stateCodec[S]) settled(state S) S {
	if copied, ok := c.copied(state); ok {
		return copied
	}
	return c.load(c.write(nil, state))
}

// load reads a state. It is copied too, since the capacity of a slice must not tell which way it has come.
func (c *stateCodec[S]) load(text []byte) S {
	state := c.read(text)
	if c.staysInPlace || c.copier.root.isSelfContained {
		return state
	}

	if copied, ok := c.copied(state); ok {
		return copied
	}
	return state
}

// isInPlace reports whether a function has changed a state only in ways that need no copy.
func (c *stateCodec[S]) isInPlace(state *S, before S) bool {
	if !c.staysInPlace {
		return false
	}
	c.before = before
	return c.copier.keepsReferences(c.copier.root, unsafe.Pointer(state), unsafe.Pointer(&c.before))
}

// renewed returns the state that a fold has made of an earlier one, for the next record.
func (c *stateCodec[S]) renewed(state, before S) S {
	if c.after = state; c.isInPlace(&c.after, before) {
		return c.after
	}
	return c.settled(state)
}

// copiedPointed is copied for a state behind a pointer. It returns nil if the state has to be written.
func (c *stateCodec[S]) copiedPointed(state *S) *S {
	copied := *state
	place := unsafe.Pointer(&copied)
	if c.copier.root.isNil(place) || !c.copier.detach(place) {
		return nil
	}

	if c.mayPointInward {
		start := uintptr(unsafe.Pointer(state))
		if append(c.copier.spans, span{start, start + c.copier.root.size}).overlap() {
			return nil
		}
	}
	return &copied
}
