// Inspects values whose types have their own form in JSON.

package millrace

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"time"
)

// The types of the standard library whose JSON lacks something.
var (
	timeType   = reflect.TypeFor[time.Time]()
	rawType    = reflect.TypeFor[json.RawMessage]()
	numberType = reflect.TypeFor[json.Number]()
)

// isNamed reports whether a type is this one of the standard library. To import it would enlarge every component.
func isNamed(t reflect.Type, path, name string) bool { return t.PkgPath() == path && t.Name() == name }

func isBigFloat(t reflect.Type) bool { return isNamed(t, "math/big", "Float") }

// binary is a *big.Float, whose binary form also has its precision and rounding mode.
type binary interface {
	GobEncode() ([]byte, error)
	GobDecode([]byte) error
}

// inspectMarshalled inspects a value whose type has methods for JSON or text.
func (o *outlet) inspectMarshalled(v reflect.Value) *supplement {
	if !v.CanInterface() || !o.mustComeBack() && !o.has(asKey) {
		return nil
	}
	text, err := marshalValue(v)
	embedded := o.inspectEmbedded(v, text)
	switch t := v.Type(); {
	case !o.mustComeBack() || embedded != nil && embedded.refusal != "":
		return embedded
	case isBigFloat(t) && o.has(asKey):
		return refused("cannot be a key, because its JSON lacks its precision; use a float64 or a *big.Rat")
	case isBigFloat(t) && v.CanAddr():
		whole, err := v.Addr().Interface().(binary).GobEncode()
		if err != nil {
			return refused("cannot be written: %v", err)
		}
		return &supplement{Bytes: whole}
	case t == rawType && o.keepsSpelling():
		// Behind a pointer, null is not passed to the unmarshaller.
		return bytesSupplement(v, isNull(text) || !bytes.Equal(v.Bytes(), text))
	case isNamed(t, "net", "IP") && o.keepsSpelling():
		const parsedLength = 16
		return bytesSupplement(v, !v.IsNil() && v.Len() != parsedLength)
	}
	if err != nil {
		return refused("cannot be written: %v", err)
	}
	return cmp.Or(disagreement(v, text), embedded)
}

// bytesSupplement returns the supplement that replaces a slice of bytes, if it would change.
func bytesSupplement(v reflect.Value, wouldChange bool) *supplement {
	if !wouldChange {
		return nil
	}
	return &supplement{Bytes: v.Bytes(), IsNil: v.IsNil(), IsEmpty: isEmptyButNotNil(v)}
}

// disagreement refuses a value that its unmarshaller does not restore. What the two methods keep of a struct, a slice or a
// map is their author's choice, since a cache or the like may be left out.
func disagreement(v reflect.Value, text []byte) *supplement {
	back := reflect.New(v.Type()).Elem()
	if !isNull(text) {
		if err := json.Unmarshal(text, back.Addr().Interface()); err != nil {
			return refused("cannot be read from its own JSON: %v", err)
		}
	}
	if !v.CanAddr() {
		back = back.Convert(back.Type())
	}
	const advice = "give it a marshaller and an unmarshaller that agree"
	if again, _ := marshalValue(back); !bytes.Equal(again, text) {
		return refused("is written as %.100s, but would be read back as %.100s; %s", text, again, advice)
	}
	switch t := v.Type(); {
	case (t.Kind() <= reflect.Float64 || t.Kind() == reflect.String) && !back.Equal(v):
		return refused("is %#v, but would be read back as %#v; %s", v, back, advice)
	case isNamed(t, "regexp", "Regexp") && !reflect.DeepEqual(back.Interface(), v.Interface()):
		return refused("would be restored with regexp.Compile, without POSIX or Longest; keep its pattern as a string")
	}
	return nil
}

// inspectEmbedded inspects the embedded field whose marshaller has written a struct, if there is one.
func (o *outlet) inspectEmbedded(v reflect.Value, text []byte) *supplement {
	f := writingField(v, text)
	if f == nil {
		return nil
	}
	var needed *supplement
	switch part := v.Field(f.Index[0]); {
	case len(shapeOf(v.Type()).fields) > 1 && (f.IsExported() || o.mustComeBack()):
		return refused("has the marshaller of its embedded %v, which drops the other fields; give that field a name", f.Type)
	case !o.mustComeBack():
	case f.IsExported():
		needed = o.inspect(part)
	default:
		needed = o.inspectEmbedded(part, text)
	}
	if needed == nil {
		return nil
	}
	return (*supplement)(nil).with(f.Name, ".%s", needed)
}

// writingField returns the embedded field whose JSON is that of the whole value, or nil.
func writingField(v reflect.Value, text []byte) *field {
	for _, f := range shapeOf(v.Type()).fields {
		if !f.Anonymous || !marshals(reflect.PointerTo(pointee(f.Type))) {
			continue
		}
		// Reflection cannot call the methods of an unexported field, but those of its exported fields.
		if part := v.Field(f.Index[0]); f.IsExported() && isWrittenAs(part, text) || !f.IsExported() && writingField(part, text) != nil {
			return &f
		}
	}
	return nil
}

func isWrittenAs(v reflect.Value, text []byte) bool {
	written, _ := marshalValue(v)
	return bytes.Equal(written, text)
}
