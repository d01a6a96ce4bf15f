// Finds out how encoding/json treats a type, and what it would lose of every value of that type.

package millrace

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// shape is what encoding/json makes of a type.
type shape struct {
	marshals, marshalsByPointer, unmarshals bool
	// fields are those of a struct that hold data or have a name in JSON.
	fields []field
}

type field struct {
	reflect.StructField
	// name is the field's name in JSON; empty for an embedded struct whose fields take its place.
	name                                       string
	isHidden, isSkipped, omitsEmpty, omitsZero bool
	// asksIsZero is set if the field's method IsZero decides whether it is left out.
	asksIsZero bool
}

type zeroer interface{ IsZero() bool }

var (
	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
	zeroerType      = reflect.TypeFor[zeroer]()

	kindsWithoutForm = []reflect.Kind{reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer}

	// shapes has at most one entry for each type of the program.
	shapes sync.Map
)

func (s *shape) writesItself(hasAddress bool) bool {
	return s.marshals || hasAddress && s.marshalsByPointer
}

// isOurs reports whether this package declares a type.
func isOurs(t reflect.Type) bool { return t.PkgPath() == reflect.TypeFor[shape]().PkgPath() }

func marshals(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(textMarshaler)
}

func shapeOf(t reflect.Type) *shape {
	if known, ok := shapes.Load(t); ok {
		return known.(*shape)
	}
	s := &shape{}
	// The marshallers of this package only arrange their fields, which need the usual checks.
	if pointer := reflect.PointerTo(t); !isOurs(t) {
		s.marshals, s.marshalsByPointer = marshals(t), marshals(pointer)
		s.unmarshals = pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) || pointer.Implements(textUnmarshaler)
	}
	for at := 0; t.Kind() == reflect.Struct && at < t.NumField(); at++ {
		// A field without data still matters if it takes a name in JSON.
		if declared := t.Field(at); declared.Name != "_" && (declared.Type.Size() > 0 || declared.IsExported() && !declared.Anonymous) {
			s.fields = append(s.fields, fieldOf(declared))
		}
	}
	shapes.Store(t, s)
	return s
}

func fieldOf(declared reflect.StructField) field {
	tag := declared.Tag.Get("json")
	options := strings.Split(tag, ",")
	f := field{StructField: declared, name: options[0], isSkipped: tag == "-"}
	f.omitsEmpty = slices.Contains(options[1:], "omitempty")
	f.omitsZero = slices.Contains(options[1:], "omitzero")
	f.asksIsZero = f.omitsZero && (f.Type.Implements(zeroerType) || reflect.PointerTo(f.Type).Implements(zeroerType))
	if strings.ContainsFunc(f.name, spoilsName) {
		f.name = ""
	}
	isEmbedded := f.Anonymous && pointee(f.Type).Kind() == reflect.Struct
	f.isHidden = !f.IsExported() && !isEmbedded
	if f.name == "" && !isEmbedded {
		f.name = f.Name
	}
	return f
}

// wasNamed reports whether a supplement means this field of a struct by a name. A renamed field has its old name in its tag.
func (f *field) wasNamed(name string, in reflect.Type) bool {
	return f.Name == name || f.name == name && !slices.ContainsFunc(shapeOf(in).fields, func(other field) bool { return other.Name == name })
}

// spoilsName reports whether encoding/json ignores the name in a tag that has this character.
func spoilsName(r rune) bool {
	if r <= unicode.MaxASCII {
		return unicode.IsControl(r) || strings.ContainsRune("\"'`\\", r)
	}
	return !unicode.IsLetter(r) && !unicode.IsDigit(r)
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// flawOf says why values of a type would change, or returns "". Unless isStrict, it looks only for unexported fields.
func flawOf(t reflect.Type, hasAddress, isStrict bool) string {
	return (&typeCheck{isStrict: isStrict, seen: map[typePlace]bool{}}).flaw(t, hasAddress)
}

type typePlace struct {
	of         reflect.Type
	hasAddress bool
}

type typeCheck struct {
	isStrict bool
	seen     map[typePlace]bool
}

func (c *typeCheck) flaw(t reflect.Type, hasAddress bool) string {
	if c.seen[typePlace{t, hasAddress}] {
		return ""
	}
	c.seen[typePlace{t, hasAddress}] = true
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return c.flaw(t.Elem(), true)
	case kind == reflect.Interface && c.isStrict && t.NumMethod() > 0:
		return fmt.Sprintf("JSON does not say which type is in the interface %v; use a struct", t)
	case shapeOf(t).writesItself(hasAddress):
		return ""
	case kind == reflect.Struct:
		return c.flawOfStruct(t, hasAddress && !(isOurs(t) && marshals(t)))
	case kind == reflect.Slice || kind == reflect.Array:
		return c.flaw(t.Elem(), hasAddress || kind == reflect.Slice)
	case kind == reflect.Map && c.isStrict && !canNameFields(t.Key()):
		return fmt.Sprintf("JSON cannot represent the keys of %v; use strings, integers, or a type with MarshalText and UnmarshalText", t)
	case kind == reflect.Map:
		return c.flaw(t.Elem(), false)
	case c.isStrict && slices.Contains(kindsWithoutForm, kind):
		return fmt.Sprintf("JSON cannot represent %v", t)
	}
	return ""
}

func (c *typeCheck) flawOfStruct(t reflect.Type, hasAddress bool) string {
	s := shapeOf(t)
	for _, f := range s.fields {
		switch {
		case f.isSkipped:
			continue
		case f.isHidden && s.marshalsByPointer:
			return fmt.Sprintf("only a pointer to %v has a marshaller; use *%[1]v", t)
		case f.isHidden, c.isStrict && !f.IsExported() && f.Type.Kind() == reflect.Pointer:
			return fmt.Sprintf("the field %s of %v is not exported; export it, or give the type MarshalJSON and UnmarshalJSON", f.Name, t)
		case c.isStrict && f.name == "" && shapeOf(pointee(f.Type)).writesItself(hasAddress || f.Type.Kind() == reflect.Pointer):
			return fmt.Sprintf("the marshaller of %v is not used where it is embedded in %v; give that field a name", f.Type, t)
		}
		if flaw := c.flaw(f.Type, hasAddress); flaw != "" {
			return flaw
		}
	}
	if name := repeatedName(t, map[string]bool{}, nil); c.isStrict && name != "" {
		return fmt.Sprintf("two fields of %v have the name %q in JSON; rename one", t, name)
	}
	return ""
}

// repeatedName returns a name in JSON that two fields of a struct have, counting those of embedded structs.
func repeatedName(t reflect.Type, names map[string]bool, outer []reflect.Type) string {
	for _, f := range shapeOf(t).fields {
		switch {
		case f.isSkipped || f.isHidden:
		case names[f.name]:
			return f.name
		case f.name != "":
			names[f.name] = true
		case !slices.Contains(outer, t):
			if name := repeatedName(pointee(f.Type), names, append(outer, t)); name != "" {
				return name
			}
		}
	}
	return ""
}

// canNameFields reports whether encoding/json writes and reads maps with keys of this type.
func canNameFields(key reflect.Type) bool {
	zero := reflect.Zero(key)
	isSimple := key.Kind() == reflect.String || zero.CanInt() || zero.CanUint()
	return isSimple || key.Implements(textMarshaler) && reflect.PointerTo(key).Implements(textUnmarshaler)
}
