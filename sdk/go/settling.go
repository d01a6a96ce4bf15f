// Gives a function its state as it would get it in another call, so that it does not matter where a batch ends.

package millrace

import (
	"fmt"
	"math"
	"os"
	"reflect"
	"unicode/utf8"
)

// stateCodec reads and writes a state that a function holds for several records in a row.
type stateCodec[S any] struct {
	read  func([]byte) S
	write func([]byte, S) []byte
	// isLossy is set if storing drops fields, which only values = "json" allows.
	isLossy bool
	// isReread is set if the next record has to get the state from its text.
	isReread bool
	// checked is where check puts a state, which saves an allocation; nil if there is nothing to check.
	checked *S
}

func newStateCodec[S any](p *plan, uses use) *stateCodec[S] {
	o := newOutlet[S](p, uses|readAgain)
	flaw := flawOf(o.of, o.isByPointer(), false)
	if flaw != "" {
		fmt.Fprintf(os.Stderr, "warning: the state %v loses data after each record: %s\n", o.of, flaw)
	}
	c := &stateCodec[S]{read: readerOf[S](), write: writerOf[S](o), isLossy: flaw != ""}
	c.isReread = c.isLossy || o.isExact && !isFlat(o.of)
	// The kinds up to Uintptr are bool and the integers.
	if o.isExact && o.of.Kind() > reflect.Uintptr {
		c.checked = new(S)
	}
	return c
}

// settled returns a state as the next record would get it, or panics if it is refused.
func (c *stateCodec[S]) settled(state S) S {
	if c.isReread {
		return c.read(c.write(nil, state))
	}
	c.check(state)
	return state
}

// check panics if a number or string that the state holds directly is refused. For a flat type, nothing else can be.
func (c *stateCodec[S]) check(state S) {
	if c.checked == nil {
		return
	}
	if *c.checked = state; !looksWritable(reflect.ValueOf(c.checked).Elem()) {
		// Writing finds the message.
		c.write(nil, state)
	}
}

// looksWritable reports whether a value has neither NaN, an infinity nor invalid UTF-8. It does not follow references.
func looksWritable(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Float32, reflect.Float64:
		return !math.IsNaN(v.Float()) && !math.IsInf(v.Float(), 0)
	case reflect.String:
		return utf8.ValidString(v.String())
	case reflect.Struct:
		for at := range v.NumField() {
			if !looksWritable(v.Field(at)) {
				return false
			}
		}
	case reflect.Array:
		for at := 0; v.Type().Elem().Kind() > reflect.Uintptr && at < v.Len(); at++ {
			if !looksWritable(v.Index(at)) {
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
		return true
	}
	return t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
}
