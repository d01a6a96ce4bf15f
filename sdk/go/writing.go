// Writes the application's values. The simplest types are written here, and all others by encoding/json.

package millrace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"unicode/utf8"
)

// writerOf returns the function that appends the values of an outlet, as readerOf does for reading.
func writerOf[T any](o *outlet) func([]byte, T) []byte {
	writers := []any{o.writeString, writeInt, writeInt64, strconv.AppendBool, o.writeRaw}
	if composite, ok := any((*T)(nil)).(interface{ writer(*outlet) any }); ok && isOurs(reflect.TypeFor[T]()) {
		writers = append(writers, composite.writer(o))
	}
	for _, candidate := range writers {
		if writer, ok := candidate.(func([]byte, T) []byte); ok {
			return writer
		}
	}
	return func(out []byte, value T) []byte { return o.write(out, reflect.ValueOf(&value).Elem()) }
}

func writeInt(out []byte, value int) []byte { return strconv.AppendInt(out, int64(value), 10) }

func writeInt64(out []byte, value int64) []byte { return strconv.AppendInt(out, value, 10) }

func (o *outlet) writeString(out []byte, value string) []byte {
	if isPlainText(value) || isPlainUnicode(value) {
		return append(append(append(out, '"'), value...), '"')
	}
	return o.write(out, reflect.ValueOf(value))
}

func isPlainText(text string) bool {
	for at := range len(text) {
		if c := text[at]; c < ' ' || c == '"' || c == '\\' || c >= 0x80 {
			return false
		}
	}
	return true
}

// isPlainUnicode reports whether a text is valid, and encoding/json would escape none of it.
func isPlainUnicode(text string) bool {
	for _, r := range text {
		if r < ' ' || r == '"' || r == '\\' || r == utf8.RuneError || r == '\u2028' || r == '\u2029' {
			return false
		}
	}
	return true
}

func (o *outlet) writeRaw(out []byte, value json.RawMessage) []byte {
	// White space needs a mend to come back.
	isSpaced := o.keepsSpelling() && bytes.ContainsAny(value, " \t\r\n")
	if !isSpaced && json.Valid(value) && utf8.Valid(value) && !bytes.Contains(value, tagStart) {
		return append(out, value...)
	}
	return o.write(out, reflect.ValueOf(value))
}

// write appends a value, or panics if the value would not come back as the outlet's readers need it.
func (o *outlet) write(out []byte, value reflect.Value) []byte {
	if value.CanAddr() && !o.isByPointer() {
		// A copy has no address, so methods with a pointer receiver do not count.
		value = value.Convert(value.Type())
	}
	text, err := marshalValue(value)
	if err != nil {
		panic(mistake(fmt.Sprintf("a value of the type %v cannot be written: %v", value.Type(), err)))
	}
	text = escaped(text)
	if o.has(asBytes) {
		return appendBytesTag(out, text)
	}
	if !o.isExact && !o.has(asKey) {
		return append(out, text...)
	}
	// encoding/json has refused cycles, so the inspection ends.
	needed := o.inspect(value)
	if o.keepsSpelling() && (needed == nil || needed.refusal == "") {
		needed = needed.withAliases(value)
	}
	switch {
	case needed == nil:
		return append(out, text...)
	case needed.refusal != "":
		panic(mistake(fmt.Sprintf("%v%s %s", value.Type(), needed.path, needed.refusal)))
	}
	return appendMendedTag(out, text, needed)
}

// marshalValue is marshal, with the methods of the value's pointer if it has one.
func marshalValue(value reflect.Value) ([]byte, error) {
	if value.CanAddr() {
		value = value.Addr()
	}
	return marshal(value.Interface())
}

// marshal is json.Marshal, but leaves the characters of HTML as they are.
func marshal(value any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	if !utf8.Valid(text.Bytes()) {
		return nil, mistake("its JSON is not valid UTF-8")
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n")), nil
}

// writeJSON appends a value without the checks of an outlet.
func writeJSON(out []byte, value any) []byte {
	text, err := marshal(value)
	if err != nil {
		panic(mistake(fmt.Sprintf("a value of the type %T cannot be written: %v", value, err)))
	}
	return append(out, text...)
}
