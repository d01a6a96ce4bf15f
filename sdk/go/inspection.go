// Finds what encoding/json would lose of one value, where its type does not tell.

package millrace

import (
	"encoding"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"time"
	"unicode/utf8"
)

// typesInAny are those that encoding/json puts into an interface.
var typesInAny = map[reflect.Type]bool{
	reflect.TypeFor[bool](): true, reflect.TypeFor[float64](): true, reflect.TypeFor[string](): true,
	reflect.TypeFor[[]any](): true, reflect.TypeFor[map[string]any](): true,
}

func refused(format string, values ...any) *supplement {
	return &supplement{refusal: fmt.Sprintf(format, values...)}
}

// inspect returns what a value needs besides its JSON, or why it is refused; nil if the JSON is enough.
func (o *outlet) inspect(v reflect.Value) *supplement {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		if o.mustComeBack() && isNil(v.Elem()) {
			return refused("points to nil, and would be deserialized as a nil pointer")
		}
		if o.mustComeBack() && v.CanInterface() && v.Type().Elem() != timeType && marshals(v.Type()) && isWrittenAs(v, null) {
			return o.inspect(v.Elem()).allocated()
		}
		return o.inspect(v.Elem())
	case reflect.Interface:
		return o.inspectDynamic(v.Elem())
	}
	if isBare(v.Type()) {
		return nil
	}
	if v.Type() == timeType && v.CanInterface() {
		return o.inspectTime(v.Interface().(time.Time))
	}
	s := shapeOf(v.Type())
	if writesItself := s.writesItself(v.CanAddr()); writesItself || s.unmarshals {
		if needed := o.inspectMarshalled(v); needed != nil || writesItself {
			return needed
		}
	}
	switch v.Kind() {
	case reflect.String:
		if v.Type() == numberType && v.Len() == 0 && o.keepsSpelling() {
			// It is written as 0.
			return &supplement{IsNil: true}
		}
		return inspectText(v.String())
	case reflect.Struct:
		return o.inspectStruct(v, s)
	case reflect.Slice, reflect.Array:
		return o.inspectList(v)
	case reflect.Map:
		return o.inspectMap(v)
	}
	return nil
}

// isBare reports whether a type is bool or one of Go's own numbers, which need no inspection.
func isBare(t reflect.Type) bool { return t.Kind() <= reflect.Float64 && t.PkgPath() == "" }

func canBeNil(kind reflect.Kind) bool {
	return kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map || kind == reflect.Interface
}

func isNil(v reflect.Value) bool { return canBeNil(v.Kind()) && v.IsNil() }

func inspectText(text string) *supplement {
	if utf8.ValidString(text) {
		return nil
	}
	return refused("is not valid UTF-8: %.50q; use []byte, or cut strings between runes", text)
}

// inspectDynamic inspects the value in an interface.
func (o *outlet) inspectDynamic(v reflect.Value) *supplement {
	switch {
	case !v.IsValid():
		return nil
	case o.mustComeBack() && (!typesInAny[v.Type()] || isNil(v)):
		return refused("is an interface that holds the type %v, which serialization would lose; use a struct or a concrete type", v.Type())
	case o.has(asKey) && !typesInAny[v.Type()] && !isBare(v.Type()):
		if flaw := flawOf(v.Type(), false, false); flaw != "" {
			return refused("cannot be a key: %s", flaw)
		}
	}
	return o.inspect(v)
}

func (o *outlet) inspectStruct(v reflect.Value, s *shape) (all *supplement) {
	for at := range s.fields {
		f := &s.fields[at]
		var needed *supplement
		switch value := v.Field(f.Index[0]); {
		case f.isSkipped && o.mustComeBack() && !value.IsZero():
			needed = refused("is set, but would be lost because of its tag `json:\"-\"`")
		case f.isSkipped || f.isHidden:
		case f.omitsEmpty && o.keepsSpelling() && isEmptyButNotNil(value):
			needed = &supplement{IsEmpty: true}
		case o.keepsSpelling() && (f.omitsZero && !f.asksIsZero || f.omitsEmpty && value.CanFloat()) && value.IsZero():
			needed = negativeZeros(value)
		case f.asksIsZero && o.mustComeBack() && f.Type != timeType && !value.IsZero() && saysIsZero(value):
			needed = refused("is set, but would be lost because of its method IsZero; remove omitzero from its tag")
		case f.name == "" && o.mustComeBack() && value.Kind() == reflect.Pointer && !value.IsNil() && isWrittenAs(value, []byte("{}")):
			// Only one of its fields would make encoding/json allocate an embedded struct.
			needed = o.inspect(value).allocated()
		default:
			needed = o.inspect(value)
		}
		if needed != nil {
			all = all.with(f.Name, ".%s", needed)
		}
	}
	return all
}

// negativeZeros returns the supplement for a value that is left out as zero, although some of its floats may be -0.
func negativeZeros(v reflect.Value) (all *supplement) {
	switch {
	case v.CanFloat() && math.Signbit(v.Float()):
		return &supplement{IsNegativeZero: true}
	case v.Kind() == reflect.Struct:
		for _, f := range shapeOf(v.Type()).fields {
			if needed := negativeZeros(v.Field(f.Index[0])); needed != nil {
				all = all.with(f.Name, ".%s", needed)
			}
		}
	case v.Kind() == reflect.Array:
		for at := range v.Len() {
			if needed := negativeZeros(v.Index(at)); needed != nil {
				all = all.with(strconv.Itoa(at), "[%s]", needed)
			}
		}
	}
	return all
}

// saysIsZero calls the method IsZero of a value, or of a pointer to it.
func saysIsZero(v reflect.Value) bool {
	if !v.CanInterface() {
		return false
	}
	if !v.Type().Implements(zeroerType) {
		pointer := reflect.New(v.Type())
		pointer.Elem().Set(v)
		v = pointer
	}
	return v.Interface().(zeroer).IsZero()
}

func isEmptyButNotNil(v reflect.Value) bool {
	return (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0 && !v.IsNil()
}

func (o *outlet) inspectList(v reflect.Value) (all *supplement) {
	if isBare(v.Type().Elem()) {
		return nil
	}
	for at := range v.Len() {
		if needed := o.inspect(v.Index(at)); needed != nil {
			all = all.with(strconv.Itoa(at), "[%s]", needed)
		}
	}
	return all
}

func (o *outlet) inspectMap(v reflect.Value) (all *supplement) {
	t := v.Type()
	key, hasBareValues := reflect.New(t.Key()).Elem(), isBare(t.Elem())
	if hasBareValues && isBare(t.Key()) {
		return nil
	}
	isParsed := o.mustComeBack() && key.Addr().Type().Implements(textUnmarshaler)
	for entries := v.MapRange(); entries.Next(); {
		key.SetIterKey(entries)
		if key.Kind() == reflect.String && !utf8.ValidString(key.String()) {
			return refused("has a key that %s", inspectText(key.String()).refusal)
		}
		if isParsed && !isEqualWhenParsed(key) {
			return refused("has the key %s, which would not be == to itself after serialization; call UTC() on times", nameOf(key))
		}
		if hasBareValues {
			continue
		}
		if needed := o.inspect(entries.Value()); needed != nil {
			all = all.with(nameOf(key), "[%q]", needed)
		}
	}
	return all
}

func isEqualWhenParsed(key reflect.Value) bool {
	back := reflect.New(key.Type())
	return back.Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(nameOf(key))) == nil && back.Elem().Equal(key)
}

// nameOf returns the name that the key of a map has in JSON.
func nameOf(key reflect.Value) string {
	if key.Kind() == reflect.String {
		return key.String()
	}
	if marshaler, ok := key.Interface().(encoding.TextMarshaler); ok {
		// encoding/json has reported any error.
		text, _ := marshaler.MarshalText()
		return string(text)
	}
	if key.CanInt() {
		return strconv.FormatInt(key.Int(), 10)
	}
	return strconv.FormatUint(key.Uint(), 10)
}
