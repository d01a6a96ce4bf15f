// Writes the application's values. A type's codec writes most, and encoding/json those on which it gives up.

package millrace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"unicode/utf8"
	"unsafe"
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

	w := &writer{outlet: o, encoder: encoder{root: codecOf(reflect.TypeFor[T]())}}
	// One variable gives each value an address, which saves an allocation.
	var current T
	return func(out []byte, value T) []byte {
		current = value
		return w.write(out, unsafe.Pointer(&current))
	}
}

// writer writes an outlet's values by their codec.
type writer struct {
	outlet *outlet
	encoder
}

func (w *writer) write(out []byte, p unsafe.Pointer) []byte {
	o := w.outlet
	var written []byte
	if w.root.form != generalForm && !o.has(asBytes) {
		written = w.encode(out, p, o.isByPointer())
	}

	switch {
	case written == nil:
		return o.write(out, w.root.variable(p))
	case w.isDoubtful || o.keepsSpelling() && w.spans.overlap():
		return o.supplemented(written, len(out), o.asMarshalled(w.root.variable(p)))
	}
	return written
}

func (o *outlet) writeString(out []byte, value string) []byte {
	if written := appendString(out, value); written != nil {
		return written
	}
	return o.write(out, reflect.ValueOf(value))
}

func (o *outlet) writeRaw(out []byte, value json.RawMessage) []byte {
	// White space needs a supplement to come back.
	isSpaced := o.keepsSpelling() && bytes.ContainsAny(value, " \t\r\n")
	// Line feeds separate the records of a reply.
	line := bytes.Trim(value, " \t\r\n")
	isOneLine := bytes.IndexByte(line, '\n') < 0
	if !isSpaced && isOneLine && json.Valid(line) && utf8.Valid(line) && !bytes.Contains(line, tagStart) {
		return append(out, line...)
	}
	return o.write(out, reflect.ValueOf(value))
}

// write appends a value, or panics if the value would not come back as the outlet's readers need it.
func (o *outlet) write(out []byte, value reflect.Value) []byte {
	value = o.asMarshalled(value)
	text, err := marshalValue(value)
	if err != nil {
		panic(mistake(fmt.Sprintf("a value of the type %v cannot be written: %v", value.Type(), err)))
	}
	text = escaped(text)
	if o.has(asBytes) {
		return appendBytesTag(out, text)
	}
	return o.supplemented(append(out, text...), len(out), value)
}

// asMarshalled returns a value with an address only if the outlet uses methods with a pointer receiver.
func (o *outlet) asMarshalled(value reflect.Value) reflect.Value {
	if value.CanAddr() && !o.isByPointer() {
		return withoutAddress(value)
	}
	return value
}

func withoutAddress(value reflect.Value) reflect.Value { return value.Convert(value.Type()) }

// supplemented inspects the value whose JSON begins at start, and adds its supplement if it needs one.
func (o *outlet) supplemented(out []byte, start int, value reflect.Value) []byte {
	if !o.isExact && !o.has(asKey) {
		return out
	}

	// A value with a cycle could not have been written, so the inspection ends.
	needed := o.inspect(value)
	if o.keepsSpelling() && (needed == nil || needed.refusal == "") {
		needed = needed.withAliases(value)
	}
	switch {
	case needed == nil:
		return out
	case needed.refusal != "":
		panic(mistake(fmt.Sprintf("%v%s %s", value.Type(), needed.path, needed.refusal)))
	}

	if o.writeSupplement == nil {
		o.writeSupplement = writerOf[*supplement](&outlet{isExact: false})
	}
	return appendSupplementedTag(out[:start], bytes.Clone(out[start:]), o.writeSupplement(nil, needed))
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
