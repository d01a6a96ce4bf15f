// Finds what encoding/json would lose of one value, where its type does not tell.

package millrace

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"time"
	"unicode/utf8"
)

var (
	timeType = reflect.TypeFor[time.Time]()
	rawType  = reflect.TypeFor[json.RawMessage]()

	// typesInAny are those that encoding/json puts into an interface.
	typesInAny = map[reflect.Type]bool{
		reflect.TypeFor[bool](): true, reflect.TypeFor[float64](): true, reflect.TypeFor[string](): true,
		reflect.TypeFor[[]any](): true, reflect.TypeFor[map[string]any](): true,
	}
)

func refused(format string, values ...any) *mend {
	return &mend{refusal: fmt.Sprintf(format, values...)}
}

// inspect returns what a value needs besides its JSON, or why it is refused; nil if the JSON is enough.
func (o *outlet) inspect(v reflect.Value) *mend {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		if o.mustComeBack() && isNil(v.Elem()) {
			return refused("points to nil, and would come back as a nil pointer")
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
		if needed := o.inspectMarshalled(v, s); needed != nil || writesItself {
			return needed
		}
	}
	switch v.Kind() {
	case reflect.String:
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

func inspectText(text string) *mend {
	if utf8.ValidString(text) {
		return nil
	}
	return refused("is not valid UTF-8: %.50q; use []byte, or cut strings between runes", text)
}

// inspectDynamic inspects the value in an interface.
func (o *outlet) inspectDynamic(v reflect.Value) *mend {
	switch {
	case !v.IsValid():
		return nil
	case o.mustComeBack() && (!typesInAny[v.Type()] || isNil(v)):
		return refused("is an interface that holds the type %v, and would come back with another; use a struct or a concrete type", v.Type())
	case o.has(asKey) && !typesInAny[v.Type()] && !isBare(v.Type()):
		if flaw := flawOf(v.Type(), false, false); flaw != "" {
			return refused("cannot be a key: %s", flaw)
		}
	}
	return o.inspect(v)
}

// inspectMarshalled inspects a value whose type has methods for JSON or text. What they keep is their author's choice,
// but they have to agree with each other.
func (o *outlet) inspectMarshalled(v reflect.Value, s *shape) *mend {
	if !v.CanInterface() || !o.mustComeBack() && !o.has(asKey) {
		return nil
	}
	if v.Type() == rawType && v.IsNil() && !o.has(asKey) {
		return &mend{IsNil: true}
	}
	text, err := marshalValue(v)
	for _, f := range s.fields {
		if f.Anonymous && f.IsExported() && len(s.fields) > 1 && marshals(reflect.PointerTo(pointee(f.Type))) {
			if alone, _ := marshalValue(v.FieldByIndex(f.Index)); bytes.Equal(alone, text) {
				return refused("has the marshaller of its embedded %v, which drops the other fields; give that field a name", f.Type)
			}
		}
	}
	if !o.mustComeBack() {
		return nil
	}
	back := reflect.New(v.Type()).Elem()
	if err == nil && !isNull(text) {
		err = json.Unmarshal(text, back.Addr().Interface())
	}
	if err != nil {
		return refused("cannot be read from its own JSON: %v", err)
	}
	if !v.CanAddr() {
		back = back.Convert(back.Type())
	}
	if again, _ := marshalValue(back); !bytes.Equal(again, text) {
		return refused("is written as %.100s, but would come back as %.100s; give it a marshaller and an unmarshaller that agree", text, again)
	}
	return nil
}

func (o *outlet) inspectStruct(v reflect.Value, s *shape) (all *mend) {
	for at := range s.fields {
		f := &s.fields[at]
		var needed *mend
		switch value := v.Field(f.Index[0]); {
		case f.isSkipped && o.mustComeBack() && !value.IsZero():
			needed = refused("is set, but would be lost because of its tag `json:\"-\"`")
		case f.isSkipped || f.isHidden:
		case f.omitsEmpty && o.mustComeBack() && !o.has(asKey) && isEmptyButNotNil(value):
			needed = &mend{IsEmpty: true}
		default:
			needed = o.inspect(value)
		}
		if needed != nil {
			all = all.with(f.Name, ".%s", needed)
		}
	}
	return all
}

func isEmptyButNotNil(v reflect.Value) bool {
	return (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0 && !v.IsNil()
}

func (o *outlet) inspectList(v reflect.Value) (all *mend) {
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

func (o *outlet) inspectMap(v reflect.Value) (all *mend) {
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
			return refused("has the key %s, which would not be == to itself when it comes back; a time needs UTC()", nameOf(key))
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
