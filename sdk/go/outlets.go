// Tracks what becomes of the values that a function writes. How strictly they are checked depends on it.

package millrace

import (
	"fmt"
	"reflect"
	"slices"
)

// use is a set of things that happen to values. It is empty for those that only leave the component as JSON.
type use uint8

const (
	// readAgain: a function of the application gets them.
	readAgain use = 1 << iota
	// asKey: their texts are compared.
	asKey
	// asBytes: they are slices of bytes, and a sink writes them as they are.
	asBytes
	// behindPointer: the function holds a pointer to them.
	behindPointer
)

// outlet is a place where values leave Go. Its uses grow while the builder runs, and are final before the first record.
type outlet struct {
	// of is the type of the values; nil if no Go function writes them here.
	of reflect.Type
	// from lists the outlets whose values are passed on here.
	from []*outlet
	uses use
	// checked has the uses for which the type is known to be fit.
	checked use
	isExact bool
	// passesAny is set if the following functions of a chain also get values that cannot be serialized.
	passesAny bool
	// hasForeign is set if values that were written elsewhere pass here too.
	hasForeign bool
	// writeSupplement is nil until a value needs a supplement.
	writeSupplement func([]byte, *supplement) []byte
}

func newOutlet[T any](p *plan, uses use) *outlet {
	o := &outlet{of: reflect.TypeFor[T](), isExact: p.functions.isExact}
	o.demand(uses)
	return o
}

// newChainedOutlet returns the outlet of a function whose results enter a chain.
func newChainedOutlet[T any](p *plan) *outlet {
	o := newOutlet[T](p, 0)
	o.passesAny = o.isExact && p.functions.edition >= edition2027
	return o
}

func (o *outlet) has(uses use) bool { return o.uses&uses == uses }

// isWrittenAs reports whether the application writes all values here from this type. Those of a source may have any fields.
func (o *outlet) isWrittenAs(t reflect.Type) bool {
	if o.of != nil || len(o.from) == 0 {
		return o.of == t && !o.hasForeign
	}
	return !slices.ContainsFunc(o.from, func(earlier *outlet) bool { return !earlier.isWrittenAs(t) })
}

// mustComeBack reports whether values have to come back as they went in.
func (o *outlet) mustComeBack() bool { return o.isExact && o.has(readAgain) }

// keepsSpelling reports whether values that mean the same, such as nil and empty, have to stay different. As keys they do
// not, because they would be two keys.
func (o *outlet) keepsSpelling() bool { return o.mustComeBack() && !o.has(asKey) }

// isByPointer reports whether encoding/json gets a pointer to each value. A key has the same text with either setting,
// because state is stored by that text.
func (o *outlet) isByPointer() bool { return o.has(behindPointer) || o.isExact && !o.has(asKey) }

// demand adds uses, and panics if the type is not fit for them.
func (o *outlet) demand(uses use) {
	if o.checked&uses == uses {
		return
	}
	o.uses |= uses
	o.checked |= uses
	for _, earlier := range o.from {
		earlier.demand(uses)
	}
	if flaw := o.flaw(); flaw != "" {
		panic(mistake(flaw))
	}
}

// flaw says why the type is not fit for its uses, or returns "".
func (o *outlet) flaw() string {
	if o.of == nil || !o.mustComeBack() && !o.has(asKey) {
		return ""
	}

	flaw := flawOf(o.of, o.isByPointer(), o.mustComeBack())
	switch {
	case flaw == "":
		return ""
	case o.has(asKey):
		return fmt.Sprintf("%v cannot be a key: %s", o.of, flaw)
	}
	return fmt.Sprintf("%v would not survive serialization: %s", o.of, flaw)
}

// keyWriter returns the writer for keys of a type.
func keyWriter[K any](p *plan) func([]byte, K) []byte {
	return writerOf[K](newOutlet[K](p, readAgain|asKey))
}
