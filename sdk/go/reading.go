// Reads the application's values. A type's codec reads most, and encoding/json those on which it gives up.

package millrace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"unsafe"
)

// plain returns the text of a JSON string that has no escapes.
func plain(text []byte) (string, bool) {
	if len(text) < 2 || text[0] != '"' {
		return "", false
	}
	if end := plainEnd(text, 1); end < len(text)-1 && bytes.IndexByte(text[end:], '\\') >= 0 {
		return "", false
	}
	return string(text[1 : len(text)-1]), true
}

// readJSON reads a value of the application. It panics if the value has another type.
func readJSON[T any](text []byte) T {
	var value T
	unmarshal(text, reflect.ValueOf(&value).Elem())
	return value
}

func unmarshal(text []byte, whole reflect.Value) {
	kind, inner, more := tagOf(text)
	if kind == supplementedTag {
		text = inner
	} else if kind == bytesTag && more != nil {
		text = null
	}
	if !isNull(text) {
		if err := json.Unmarshal(untagged(text), whole.Addr().Interface()); err != nil {
			panic(mistake(fmt.Sprintf("a value does not fit the type %v: %v", whole.Type(), err)))
		}
	}
	if kind == supplementedTag {
		needed := readJSON[supplement](more)
		needed.apply(whole)
		applyAliases(needed.Aliases, whole)
	}
}

func readString(text []byte) string {
	if value, ok := plain(text); ok {
		return value
	}
	return readJSON[string](text)
}

func readInt(text []byte) int {
	if value, end := digitsAt(text, 0); end == len(text) && end < integerDigitsMax {
		return int(value)
	}
	return readJSON[int](text)
}

func readInt64(text []byte) int64 {
	if value, end := digitsAt(text, 0); end == len(text) && end < integerDigitsMax {
		return int64(value)
	}
	return readJSON[int64](text)
}

func readRaw(text []byte) json.RawMessage {
	if bytes.Contains(text, tagStart) {
		return readJSON[json.RawMessage](text)
	}
	// The text is part of the call's input, which the function must not change.
	return bytes.Clone(text)
}

// readerOf returns the decoder for a type. Callers choose the decoder once, because a type check for each record would
// allocate memory.
func readerOf[T any]() func([]byte) T {
	if reflect.TypeFor[T]() == reflect.TypeFor[string]() {
		return any(new(shortStrings).readWhole).(func([]byte) T)
	}

	readers := []any{readInt, readInt64, readRaw}
	if composite, ok := any((*T)(nil)).(interface{ reader() any }); ok && isOurs(reflect.TypeFor[T]()) {
		readers = append(readers, composite.reader())
	}
	for _, candidate := range readers {
		if reader, ok := candidate.(func([]byte) T); ok {
			return reader
		}
	}

	parts := codecs{}
	root := parts.of(reflect.TypeFor[T]())
	if root.form == generalForm {
		return readJSON[T]
	}
	r := &reader[T]{root: root, hasUnmarshallers: parts.have(generalForm)}
	return r.read
}

// reader reads values by their codec.
type reader[T any] struct {
	root             *codec
	hasUnmarshallers bool
	// value gives each value an address, which saves an allocation.
	value       T
	supplements supplementReader
}

func (r *reader[T]) read(text []byte) T {
	target := &r.value
	if r.hasUnmarshallers {
		// An unmarshaller may keep the address of its value.
		target = new(T)
	}

	var zero T
	*target = zero
	if r.root.decode(text, unsafe.Pointer(target)) {
		return *target
	}

	*target = zero
	if r.supplements.decode(r.root, text, unsafe.Pointer(target)) {
		return *target
	}
	return readJSON[T](text)
}

// supplementReader keeps the last supplement, because most values of a stream have the same, such as the zone of a time.
type supplementReader struct {
	text       string
	supplement supplement
}

// decode reads a value that comes with a supplement, unless that has aliases.
func (r *supplementReader) decode(c *codec, text []byte, p unsafe.Pointer) bool {
	kind, inner, more := tagOf(text)
	if kind != supplementedTag {
		return false
	}

	if r.text != string(more) {
		r.supplement = readJSON[supplement](more)
		r.text = string(more)
	}
	if len(r.supplement.Aliases) > 0 || !c.decode(inner, p) {
		return false
	}
	r.supplement.apply(c.variable(p))
	return true
}

// listOf reads a list.
func listOf[T any](read func([]byte) T, text []byte) []T {
	var records []T
	for items := itemsOf(text); ; {
		record := items.next()
		if record == nil {
			return records
		}
		records = append(records, read(record))
	}
}
