// Finds what encoding/json silently drops when it reads a stored value as a changed type.

package millrace

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// comparison walks a stored value and a type that can read it.
type comparison struct {
	// dropped is the path of a stored field with data that the type lacks, and added that of a field that is not stored.
	dropped, added string
}

// refuseLosses panics if a type would lose data of a value by a field that was renamed or moved, or by a narrower type.
func refuseLosses(text []byte, t reflect.Type) {
	var c comparison
	if c.compare(untagged(text), t, t.String()); c.dropped != "" && c.added != "" {
		refuse("the stored field %s was removed, and %s is new: give a renamed field its old name in a json tag, or keep the old field", c.dropped, c.added)
	}
}

func (c *comparison) compare(text []byte, t reflect.Type, path string) {
	switch kind := t.Kind(); {
	case isNull(text) || shapeOf(t).unmarshals:
		// An unmarshaller is how a type takes over older values.
	case kind == reflect.Pointer:
		c.compare(text, t.Elem(), path)
	case text[0] == '[':
		c.compareList(allItems(text), t, path)
	case text[0] == '{':
		var fields map[string]json.RawMessage
		if err := json.Unmarshal(text, &fields); err != nil {
			panic(err)
		}
		if kind == reflect.Struct {
			c.compareStruct(fields, t, path)
			return
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			c.compare(fields[name], elementOf(t), fmt.Sprintf("%s[%q]", path, name))
		}
	case kind == reflect.Float32 || kind == reflect.Float64:
		// A float was stored with its fewest digits, and an integer with all.
		stored := strings.Trim(string(text), `"`)
		number, _ := strconv.ParseFloat(stored, t.Bits())
		if digitsOf(strconv.FormatFloat(number, 'e', -1, t.Bits())) != digitsOf(stored) {
			refuse("%s is a %v, which would round %s", path, t, stored)
		}
	}
}

// elementOf returns the type of the parts of a list, a map or an interface.
func elementOf(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Interface {
		return t
	}
	return t.Elem()
}

// digitsOf returns the significant digits of a number.
func digitsOf(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}

func (c *comparison) compareList(items [][]byte, t reflect.Type, path string) {
	for at, item := range items {
		switch kind := t.Kind(); {
		case kind == reflect.Struct:
			// Such as a Folded, whose list has its fields in order.
			if at < t.NumField() {
				c.compare(item, t.Field(at).Type, path+"."+t.Field(at).Name)
			}
		case kind != reflect.Array || at < t.Len():
			c.compare(item, elementOf(t), fmt.Sprintf("%s[%d]", path, at))
		case !isZero(item):
			refuse("%s has %d elements, but %d are stored", path, t.Len(), len(items))
		}
	}
}

func (c *comparison) compareStruct(stored map[string]json.RawMessage, t reflect.Type, path string) {
	fields, isStored := namedFields(t, nil), map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		// encoding/json prefers the same spelling.
		at := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
		if at < 0 {
			at = slices.IndexFunc(fields, func(f field) bool { return strings.EqualFold(f.name, name) })
		}
		if at >= 0 {
			isStored[fields[at].name] = true
			c.compare(stored[name], fields[at].Type, path+"."+fields[at].Name)
		} else if !isZero(stored[name]) {
			c.dropped = cmp.Or(c.dropped, path+"."+name)
		}
	}
	for _, f := range fields {
		if !isStored[f.name] {
			c.added = cmp.Or(c.added, path+"."+f.Name)
		}
	}
}

// namedFields returns the fields that a struct has in JSON: its own, and then those of embedded structs.
func namedFields(t reflect.Type, outer []reflect.Type) []field {
	var own, embedded []field
	for _, f := range shapeOf(t).fields {
		switch {
		case f.isSkipped || f.isHidden:
		case f.name != "":
			own = append(own, f)
		case !slices.Contains(outer, t):
			embedded = append(embedded, namedFields(pointee(f.Type), append(outer, t))...)
		}
	}
	return append(own, embedded...)
}

// isZero reports whether a text is the JSON of a zero value. Only an empty list or object counts: {"a":0} may be a map.
func isZero(text []byte) bool {
	return slices.Contains([]string{"null", "false", "0", `""`, "[]", "{}", `"0001-01-01T00:00:00Z"`}, string(text))
}
