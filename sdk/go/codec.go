// Describes a type's memory and JSON once, so that each record is read, written and copied by field offsets.
//
// encoding/json and the inspection define what is correct. A codec either gives their result or gives up, and the caller
// then uses them. It never reports an error of its own.

package millrace

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"unsafe"
)

// codecDepthMax is the nesting beyond which a value is left to encoding/json, which also finds cycles.
const codecDepthMax = 64

// form says how a codec treats the values of its type. The code compares forms by their order.
type form uint8

const (
	boolForm form = iota
	intForm
	uintForm
	floatForm
	stringForm
	timeForm
	structForm
	arrayForm
	bytesForm
	sliceForm
	pointerForm
	mapForm
	anyForm
	// generalForm leaves this part of a value to encoding/json, for example because it has a marshaller.
	generalForm
)

// codec describes one type. It has buffers, so each reader or writer builds its own.
type codec struct {
	form form
	of   reflect.Type
	size uintptr
	// nilPointer is a pointer to the type.
	nilPointer any
	// key is the key type of a map, and element what a map, slice, array or pointer holds.
	key, element *codec
	// length is that of an array.
	length int
	// fields includes those of embedded structs, in the order of their JSON.
	fields []codecField
	// dropsFields is set for a struct with fields that its JSON lacks, and hidesFields if no tag asks for that.
	dropsFields, hidesFields bool
	// isAlwaysExact is set if a value consists of booleans and integers. isFlat also allows floats and strings, and
	// isSelfContained also times and dropped fields.
	isAlwaysExact, isFlat, isSelfContained bool
	// list and object are the codecs of []any and map[string]any, which an interface may hold.
	list, object *codec
	// spare is a map's buffer while it is not in use.
	spare entryTable
	// recent is nil until a codec of strings reads one.
	recent *shortStrings
}

type codecField struct {
	*codec
	offset                uintptr
	name                  string
	label                 label
	omitsEmpty, omitsZero bool
}

// codecs has the codecs of a type's parts, through which a recursive type refers to itself.
type codecs map[reflect.Type]*codec

func codecOf(t reflect.Type) *codec { return codecs{}.of(t) }

func (known codecs) of(t reflect.Type) *codec {
	if c := known[t]; c != nil {
		return c
	}

	c := &codec{form: formOf(t), of: t, size: t.Size(), nilPointer: reflect.Zero(reflect.PointerTo(t)).Interface()}
	known[t] = c

	switch c.form {
	case structForm:
		known.addFields(c, t, 0)
	case arrayForm:
		c.element, c.length = known.of(t.Elem()), t.Len()
	case bytesForm, sliceForm, pointerForm:
		c.element = known.of(t.Elem())
	case mapForm:
		c.key, c.element = known.of(t.Key()), known.of(t.Elem())
	case anyForm:
		c.list, c.object = known.of(reflect.TypeFor[[]any]()), known.of(reflect.TypeFor[map[string]any]())
	}
	c.summarise()
	return c
}

func (known codecs) addFields(c *codec, t reflect.Type, offset uintptr) {
	for _, f := range shapeOf(t).fields {
		switch {
		case f.isSkipped || f.isHidden:
			c.dropsFields = true
			c.hidesFields = c.hidesFields || !f.isSkipped
		case f.name == "":
			known.addFields(c, f.Type, offset+f.Offset)
		default:
			c.fields = append(c.fields, codecField{known.of(f.Type), offset + f.Offset, f.name, labelOf(f.name), f.omitsEmpty, f.omitsZero})
		}
	}
}

// summarise sets the flags that depend on a type's parts. A part that is still incomplete is recursive, and has none.
func (c *codec) summarise() {
	c.isAlwaysExact, c.isFlat, c.isSelfContained = c.form <= uintForm, c.form <= stringForm, c.form <= timeForm

	switch c.form {
	case arrayForm:
		c.isAlwaysExact, c.isFlat, c.isSelfContained = c.element.isAlwaysExact, c.element.isFlat, c.element.isSelfContained
	case structForm:
		c.isAlwaysExact, c.isFlat, c.isSelfContained = !c.dropsFields, !c.dropsFields, true
		for _, f := range c.fields {
			c.isAlwaysExact = c.isAlwaysExact && f.isAlwaysExact
			c.isFlat = c.isFlat && f.isFlat
			c.isSelfContained = c.isSelfContained && f.isSelfContained
		}
	}
}

func (known codecs) have(forms ...form) bool {
	for _, c := range known {
		if slices.Contains(forms, c.form) {
			return true
		}
	}
	return false
}

func (known codecs) dropFields() bool {
	for _, c := range known {
		if c.dropsFields {
			return true
		}
	}
	return false
}

func formOf(t reflect.Type) form {
	switch kind := t.Kind(); {
	case t == timeType:
		return timeForm
	case t == numberType || hasMarshallers(t):
		return generalForm
	case kind == reflect.Bool:
		return boolForm
	case kind <= reflect.Int64:
		return intForm
	case kind <= reflect.Uintptr:
		return uintForm
	case kind <= reflect.Float64:
		return floatForm
	case kind == reflect.String:
		return stringForm
	case kind == reflect.Struct && hasPlainFields(t) && repeatedName(t, map[string]bool{}, nil) == "":
		return structForm
	case kind == reflect.Array:
		return arrayForm
	case kind == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		return sliceForm
	case kind == reflect.Slice && !hasMarshallers(t.Elem()):
		return bytesForm
	case kind == reflect.Pointer && t.Name() == "":
		return pointerForm
	case kind == reflect.Map && slices.Contains([]form{intForm, uintForm, stringForm}, formOf(t.Key())):
		return mapForm
	case kind == reflect.Interface && t.NumMethod() == 0:
		return anyForm
	}
	return generalForm
}

func hasMarshallers(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return marshals(pointer) || pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) || pointer.Implements(textUnmarshaler)
}

// hasPlainFields reports whether a struct does without the rare features of encoding/json.
func hasPlainFields(t reflect.Type) bool {
	for at := range t.NumField() {
		f := fieldOf(t.Field(at))
		options := strings.Split(f.Tag.Get("json"), ",")[1:]

		switch {
		case f.isSkipped || f.isHidden:
		case slices.Contains(options, "string"), f.asksIsZero && f.Type != timeType:
			return false
		case f.Anonymous && f.Type.Size() == 0:
			return false
		case f.name == "" && (formOf(f.Type) != structForm || f.omitsZero):
			return false
		case f.name != "" && !f.IsExported():
			return false
		}
	}
	return true
}

// nth returns the address of an element in an array of the codec's type.
func (c *codec) nth(first unsafe.Pointer, index int) unsafe.Pointer {
	return unsafe.Add(first, uintptr(index)*c.size)
}

// hasReference reports whether the first word of a value is a pointer, which is nil if the value is.
func (c *codec) hasReference() bool { return bytesForm <= c.form && c.form <= anyForm }

func (c *codec) isNil(p unsafe.Pointer) bool { return c.hasReference() && *(*unsafe.Pointer)(p) == nil }

func (c *codec) unsigned(p unsafe.Pointer) uint64 {
	switch c.size {
	case 8:
		return *(*uint64)(p)
	case 4:
		return uint64(*(*uint32)(p))
	case 2:
		return uint64(*(*uint16)(p))
	}
	return uint64(*(*uint8)(p))
}

func (c *codec) signed(p unsafe.Pointer) int64 {
	unused := 64 - 8*c.size
	return int64(c.unsigned(p)<<unused) >> unused
}

func (c *codec) setInteger(p unsafe.Pointer, bits uint64) {
	switch c.size {
	case 8:
		*(*uint64)(p) = bits
	case 4:
		*(*uint32)(p) = uint32(bits)
	case 2:
		*(*uint16)(p) = uint16(bits)
	default:
		*(*uint8)(p) = uint8(bits)
	}
}

func (c *codec) float(p unsafe.Pointer) float64 {
	if c.size == 4 {
		return float64(*(*float32)(p))
	}
	return *(*float64)(p)
}
