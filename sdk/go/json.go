package millrace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
)

// The core sends nested lists, and encoding/json would scan a value once for each list around it. So this file splits
// the lists and reads the simplest types. encoding/json reads only the other types of the application.

// items iterates over the values of a list.
type items struct{ rest []byte }

func isBetween(c byte) bool { return c == ',' || c == ' ' || c == '\n' || c == '\r' || c == '\t' }

// itemsOf returns an iterator at the first value of a list.
func itemsOf(list []byte) items {
	if len(list) == 0 || list[0] != '[' {
		panic(fmt.Errorf("expected a list, but got %.100s", list))
	}
	return items{list[1:]}
}

// next returns the next value, or nil at the end of the list.
func (i *items) next() []byte {
	at := 0
	for at < len(i.rest) && isBetween(i.rest[at]) {
		at++
	}
	if at == len(i.rest) || i.rest[at] == ']' {
		return nil
	}
	end := at + valueLength(i.rest[at:])
	value := i.rest[at:end]
	i.rest = i.rest[end:]
	return value
}

func stringLength(text []byte) int {
	for at := 1; at < len(text); at++ {
		switch text[at] {
		case '\\':
			at++
		case '"':
			return at + 1
		}
	}
	return len(text)
}

func valueLength(text []byte) int {
	if text[0] == '"' {
		return stringLength(text)
	}
	depth := 0
	for at := 0; at < len(text); at++ {
		switch text[at] {
		case '"':
			at += stringLength(text[at:]) - 1
		case '[', '{':
			depth++
		case ']', '}':
			if depth--; depth < 0 {
				return at
			}
			if depth == 0 {
				return at + 1
			}
		case ',':
			if depth == 0 {
				return at
			}
		}
	}
	return len(text)
}

var null = []byte("null")

func isNull(text []byte) bool { return text == nil || bytes.Equal(text, null) }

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
	if !isNull(text) {
		if err := json.Unmarshal(text, &value); err != nil {
			panic(err)
		}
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

func readRaw(text []byte) json.RawMessage { return text }

// readerOf returns the decoder for a type. Callers choose the decoder once, because a type check for each record would
// allocate memory.
func readerOf[T any]() func([]byte) T {
	for _, simple := range []any{readString, readColumns, readInt, readRaw} {
		if reader, ok := simple.(func([]byte) T); ok {
			return reader
		}
	}
	return readJSON[T]
}

// read reads a single value.
func read[T any](text []byte) T { return readerOf[T]()(text) }

func writeString(out []byte, value string) []byte {
	if isPlainText(value) {
		return append(append(append(out, '"'), value...), '"')
	}
	return writeJSON(out, value)
}

func writeInt(out []byte, value int) []byte { return strconv.AppendInt(out, int64(value), 10) }

func writeRaw(out []byte, value json.RawMessage) []byte { return append(out, value...) }

// writerOf returns the function that writes values of a type, as readerOf does for reading.
func writerOf[T any]() func([]byte, T) []byte {
	for _, simple := range []any{writeString, writeInt, writeRaw} {
		if writer, ok := simple.(func([]byte, T) []byte); ok {
			return writer
		}
	}
	return func(out []byte, value T) []byte { return write(out, value) }
}

// write appends a single value.
func write(out []byte, value any) []byte {
	switch value := value.(type) {
	case string:
		return writeString(out, value)
	case int:
		return writeInt(out, value)
	case json.RawMessage:
		return writeRaw(out, value)
	}
	return writeJSON(out, value)
}

// writeJSON appends a value as JSON. It panics if JSON cannot represent the value.
func writeJSON(out []byte, value any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err)
	}
	return append(out, bytes.TrimSuffix(text.Bytes(), []byte("\n"))...)
}

func isPlainText(text string) bool {
	for at := range len(text) {
		if c := text[at]; c < ' ' || c == '"' || c == '\\' || c >= 0x80 {
			return false
		}
	}
	return true
}

// separate appends a comma unless the list is still empty.
func separate(out []byte) []byte {
	if out[len(out)-1] == '[' {
		return out
	}
	return append(out, ',')
}
