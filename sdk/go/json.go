// Splits the core's nested lists, because encoding/json would scan a value once for each list around it.

package millrace

import (
	"bytes"
	"fmt"
)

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

// separate appends a comma unless the list is still empty.
func separate(out []byte) []byte {
	if out[len(out)-1] == '[' {
		return out
	}
	return append(out, ',')
}
