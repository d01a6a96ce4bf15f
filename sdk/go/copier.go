// Makes the copy of a value that writing and reading it would, without JSON.
//
// The copier gives up on a value that these might change or refuse. Whether it does depends only on the value, never on
// where a batch has ended.

package millrace

import (
	"math"
	"reflect"
	"time"
	"unicode/utf8"
	"unsafe"
)

// copier copies the values of one type.
type copier struct {
	root *codec
	// outlet is where the values would be written; nil if they have just been read or copied, and need no checks.
	outlet *outlet
	// acceptsAny also copies values that cannot be serialized, and shares the parts that their codec cannot see.
	acceptsAny bool
	// sharesGeneral also shares the parts that only encoding/json could copy, instead of giving up.
	sharesGeneral bool
	// keepsCapacity leaves slices their room to grow.
	keepsCapacity bool
	// owned has the maps of flat values that the previous copy had. No other variable holds them, so they are kept. It is
	// nil unless each value derives from the previous one.
	owned, owning map[unsafe.Pointer]bool
	spans         spans
	// heldCodecs has at most one entry for each type of the program.
	heldCodecs codecs
}

// detach replaces the references in a variable by copies. If it gives up, the variable is no longer of use, but what it
// referred to is unchanged.
func (k *copier) detach(p unsafe.Pointer) bool {
	k.spans = k.spans[:0]
	if k.root.isSelfContained {
		return k.passes(k.root) || k.value(k.root, p, 0)
	}

	k.owned, k.owning = k.owning, k.owned
	clear(k.owning)
	return k.value(k.root, p, 0) && !k.spans.overlap()
}

// passes reports whether all values of a type are fine as they are.
func (k *copier) passes(c *codec) bool {
	if k.acceptsAny {
		return c.isFlat
	}
	return c.isAlwaysExact || c.isSelfContained && k.outlet == nil
}

func (k *copier) value(c *codec, p unsafe.Pointer, depth int) bool {
	if k.passes(c) || c.isNil(p) {
		return true
	}

	switch c.form {
	case floatForm:
		return isFinite(c.float(p))
	case stringForm:
		return utf8.ValidString(*(*string)(p))
	case timeForm:
		return k.time((*time.Time)(p))
	case structForm:
		return k.fields(c, p, depth)
	case arrayForm:
		return k.elements(c.element, p, c.length, depth)
	case generalForm:
		return k.sharesGeneral
	}
	return depth < codecDepthMax && k.referred(c, p, depth+1)
}

func isFinite(number float64) bool { return math.Abs(number) <= math.MaxFloat64 }

func (k *copier) referred(c *codec, p unsafe.Pointer, depth int) bool {
	if c.form == anyForm {
		return k.dynamic(c, (*any)(p), depth)
	}

	// A shallow copy would break a struct with unexported fields, such as a strings.Builder.
	if k.acceptsAny && c.form == pointerForm && k.isOpaque(c.element) {
		return true
	}

	k.spans.add(c, p)
	switch c.form {
	case pointerForm:
		target := c.element.allocate(1, *(*unsafe.Pointer)(p), 1)
		*(*unsafe.Pointer)(p) = target
		return (k.acceptsAny || !c.element.isNil(target)) && k.value(c.element, target, depth)
	case mapForm:
		return k.entries(c, p, depth)
	}
	return k.slice(c, p, depth)
}

func (k *copier) isOpaque(c *codec) bool {
	return c.hidesFields || k.sharesGeneral && c.form == generalForm
}

func (k *copier) slice(c *codec, p unsafe.Pointer, depth int) bool {
	slice := (*sliceHeader)(p)
	capacity := slice.length
	if k.keepsCapacity {
		capacity = min(slice.capacity, 2*slice.length)
	}

	slice.data = c.element.allocate(capacity, slice.data, slice.length)
	slice.capacity = capacity
	return k.elements(c.element, slice.data, slice.length, depth)
}

func (k *copier) fields(c *codec, p unsafe.Pointer, depth int) bool {
	isChecked := k.outlet != nil
	if isChecked && c.dropsFields {
		return false
	}

	for at := range c.fields {
		f := &c.fields[at]
		if k.passes(f.codec) {
			continue
		}

		part := unsafe.Add(p, f.offset)
		// An empty slice or map that is left out comes back by its supplement.
		if isChecked && (f.omitsEmpty || f.omitsZero) && !(f.hasReference() && k.outlet.keepsSpelling()) {
			if isOmitted, isLossless := f.omits(part); isOmitted && !isLossless {
				return false
			}
		}
		if !k.value(f.codec, part, depth) {
			return false
		}
	}
	return true
}

func (k *copier) elements(element *codec, first unsafe.Pointer, count, depth int) bool {
	if k.passes(element) {
		return true
	}

	for at := range count {
		if !k.value(element, element.nth(first, at), depth) {
			return false
		}
	}
	return true
}

func (k *copier) entries(c *codec, p unsafe.Pointer, depth int) bool {
	identity := (*unsafe.Pointer)(p)
	canBeKept := k.owning != nil && c.element.isFlat
	isKept := canBeKept && k.owned[*identity]

	if !isKept || !k.passes(c.key) || !k.passes(c.element) {
		table := c.takeTable()
		count := table.load(p)
		keys, values := table.columns()
		if !k.elements(c.key, keys, count, depth) || !k.elements(c.element, values, count, depth) {
			return false
		}
		if !isKept {
			table.store(p)
		}
		c.returnTable(table)
	}

	if canBeKept {
		k.owning[*identity] = true
	}
	return true
}

func (k *copier) dynamic(c *codec, held *any, depth int) (isCopied bool) {
	switch value := (*held).(type) {
	case bool:
		return true
	case float64:
		return k.acceptsAny || isFinite(value)
	case string:
		return k.acceptsAny || utf8.ValidString(value)
	case []any:
		isCopied = (k.acceptsAny || value != nil) && k.value(c.list, unsafe.Pointer(&value), depth)
		*held = value
	case map[string]any:
		isCopied = (k.acceptsAny || value != nil) && k.value(c.object, unsafe.Pointer(&value), depth)
		*held = value
	default:
		return k.acceptsAny && k.held(held, depth)
	}
	return isCopied
}

// held copies a value in an interface that JSON would read back as another type.
func (k *copier) held(held *any, depth int) bool {
	// Errors are compared by identity.
	if _, isError := (*held).(error); isError {
		return true
	}

	if k.heldCodecs == nil {
		k.heldCodecs = codecs{}
	}
	c := k.heldCodecs.of(reflect.TypeOf(*held))
	if c.isSelfContained || c.form == generalForm {
		return true
	}

	variable := reflect.New(c.of)
	variable.Elem().Set(reflect.ValueOf(*held))
	isCopied := k.value(c, variable.UnsafePointer(), depth)
	*held = variable.Elem().Interface()
	return isCopied
}

func (k *copier) time(t *time.Time) bool {
	// This drops the monotonic clock reading.
	*t = t.Round(0)
	if k.acceptsAny {
		return true
	}

	// JSON has years of four digits, and offsets of less than a day.
	const yearMax, daySeconds = 9999, 24 * 60 * 60
	_, offset := t.Zone()
	if year := t.Year(); year < 0 || year > yearMax || max(offset, -offset) >= daySeconds {
		return false
	}

	switch {
	case t.Location() == time.UTC:
		return true
	case !k.outlet.keepsSpelling():
		return false
	case t.Location() == time.Local:
		return true
	}
	needed := k.outlet.inspectTime(*t)
	return needed == nil || needed.refusal == ""
}

// keepsReferences reports whether a variable refers only to what it referred to before, and is otherwise valid. It does
// not follow references, so its cost does not grow with a map or a slice.
func (k *copier) keepsReferences(c *codec, p, before unsafe.Pointer) bool {
	switch c.form {
	case structForm:
		for at := range c.fields {
			f := &c.fields[at]
			if !k.keepsReferences(f.codec, unsafe.Add(p, f.offset), unsafe.Add(before, f.offset)) {
				return false
			}
		}
		return true
	case arrayForm:
		for at := 0; at < c.length && !c.isAlwaysExact; at++ {
			if !k.keepsReferences(c.element, c.element.nth(p, at), c.element.nth(before, at)) {
				return false
			}
		}
		return true
	case bytesForm, sliceForm:
		now, earlier := (*sliceHeader)(p), (*sliceHeader)(before)
		distance := uintptr(now.data) - uintptr(earlier.data)
		return now.capacity == 0 || distance < uintptr(earlier.capacity)*c.element.size
	case pointerForm, mapForm:
		return c.isNil(p) || *(*unsafe.Pointer)(p) == *(*unsafe.Pointer)(before)
	case anyForm:
		return c.isNil(p)
	}
	return k.value(c, p, 0)
}
