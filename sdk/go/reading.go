// Reads the application's values. The simplest types are read here, and all others by encoding/json.

package millrace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

// plain returns the text of a JSON string that has no escapes.
func plain(text []byte) (string, bool) {
	if len(text) < 2 || text[0] != '"' || bytes.IndexByte(text, '\\') >= 0 {
		return "", false
	}
	return string(text[1 : len(text)-1]), true
}

// columns reads an object of strings without escapes, such as a row of CSV.
func columns(text []byte) (map[string]string, bool) {
	row := map[string]string{}
	if len(text) < 2 || text[0] != '{' {
		return nil, false
	}
	for rest := text[1:]; rest[0] != '}'; {
		if rest[0] == ',' {
			rest = rest[1:]
		}
		key := stringLength(rest)
		if rest[0] != '"' || key+1 >= len(rest) || rest[key] != ':' || rest[key+1] != '"' {
			return nil, false
		}
		value := stringLength(rest[key+1:])
		name, isPlain := plain(rest[:key])
		column, isPlainToo := plain(rest[key+1 : key+1+value])
		if !isPlain || !isPlainToo {
			return nil, false
		}
		row[name] = column
		rest = rest[key+1+value:]
	}
	return row, true
}

// readJSON reads a value of the application. It panics if the value has another type.
func readJSON[T any](text []byte) T {
	var value T
	kind, inner, more := tagOf(text)
	if kind == mendedTag {
		text = inner
	} else if kind == bytesTag && more != nil {
		text = null
	}
	if !isNull(text) {
		if err := json.Unmarshal(untagged(text), &value); err != nil {
			panic(mistake(fmt.Sprintf("a value does not fit the type %v: %v", reflect.TypeFor[T](), err)))
		}
	}
	if kind == mendedTag {
		needed, whole := readJSON[mend](more), reflect.ValueOf(&value).Elem()
		needed.apply(whole)
		applyAliases(needed.Aliases, whole)
	}
	return value
}

func readString(text []byte) string {
	if value, ok := plain(text); ok {
		return value
	}
	return readJSON[string](text)
}

func readColumns(text []byte) map[string]string {
	if value, ok := columns(text); ok {
		return value
	}
	return readJSON[map[string]string](text)
}

func readInt(text []byte) int {
	// Numbers with this many digits fit in 64 bits.
	const digitsMax = 18
	value := 0
	for _, digit := range text {
		if digit < '0' || digit > '9' || len(text) > digitsMax {
			return readJSON[int](text)
		}
		value = 10*value + int(digit-'0')
	}
	return value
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
	readers := []any{readString, readColumns, readInt, readRaw}
	if composite, ok := any((*T)(nil)).(interface{ reader() any }); ok && isOurs(reflect.TypeFor[T]()) {
		readers = append(readers, composite.reader())
	}
	for _, candidate := range readers {
		if reader, ok := candidate.(func([]byte) T); ok {
			return reader
		}
	}
	return readJSON[T]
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
