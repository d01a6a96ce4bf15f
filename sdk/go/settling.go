// Gives a function its state as it would get it in another call, so that it does not matter where a batch ends.

package millrace

import (
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"unicode/utf8"
)

// stateCodec reads and writes a state that a function holds for several records in a row.
type stateCodec[S any] struct {
	read   func([]byte) S
	write  func([]byte, S) []byte
	outlet *outlet
	// isReread is set if an assignment does not copy a state as storing it does.
	isReread bool
	// checked is where isAsStored puts a state, which saves an allocation; nil if there is nothing to check.
	checked *S
}

func newStateCodec[S any](p *plan, uses use) *stateCodec[S] {
	o := newOutlet[S](p, uses|readAgain)
	if flaw := flawOf(o.of, o.isByPointer(), false); flaw != "" {
		fmt.Fprintf(os.Stderr, "warning: the state %v loses data after each record: %s\n", o.of, flaw)
	}
	c := &stateCodec[S]{read: readerOf[S](), write: writerOf[S](o), outlet: o, isReread: !isFlat(o.of)}
	// The kinds up to Uintptr are bool and the integers.
	if o.of.Kind() > reflect.Uintptr {
		c.checked = new(S)
	}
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
		return appendMendedTag(out[:start], null, &mend{})
	}
	if c.isReread && pointsIntoItself(reflect.ValueOf(state)) {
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

// settled returns a state as the next record would get it, or panics if it is refused.
func (c *stateCodec[S]) settled(state S) S {
	if c.isAsStored(state) {
		return state
	}
	return c.read(c.write(nil, state))
}

// mayChange is false for integers. Loops ask once, to spare those a call for each record.
func (c *stateCodec[S]) mayChange() bool { return c.isReread || c.checked != nil }

// isAsStored reports whether storing a state would neither change nor refuse it, and leave nothing shared.
func (c *stateCodec[S]) isAsStored(state S) bool {
	if c.checked == nil || c.isReread {
		return !c.isReread
	}
	*c.checked = state
	return survives(reflect.ValueOf(c.checked).Elem())
}

// survives reports whether a value of a flat type has neither NaN, an infinity, -0 nor invalid UTF-8.
func survives(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Float32, reflect.Float64:
		number := v.Float()
		return !math.IsNaN(number) && !math.IsInf(number, 0) && (number != 0 || !math.Signbit(number))
	case reflect.String:
		return utf8.ValidString(v.String())
	case reflect.Struct:
		for at := range v.NumField() {
			if !survives(v.Field(at)) {
				return false
			}
		}
	case reflect.Array, reflect.Slice:
		for at := 0; v.Type().Elem().Kind() > reflect.Uintptr && at < v.Len(); at++ {
			if !survives(v.Index(at)) {
				return false
			}
		}
	}
	return true
}

// isFlat reports whether an assignment copies the values of a type as well as their JSON does: the type has neither
// references nor marshallers.
func isFlat(t reflect.Type) bool {
	s := shapeOf(t)
	switch {
	case s.writesItself(true) || s.unmarshals || t == numberType:
		return false
	case t.Kind() == reflect.Array:
		return isFlat(t.Elem())
	case t.Kind() == reflect.Struct:
		for _, f := range s.fields {
			if f.isSkipped || f.isHidden || f.asksIsZero || !isFlat(f.Type) {
				return false
			}
		}
		return repeatedName(t, map[string]bool{}, nil) == ""
	}
	return t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
}
