// Tags, which carry what JSON lacks through the core. sdk/inspect/src/tags.rs defines them.

package millrace

import (
	"bytes"
	"reflect"
	"slices"
)

// markerName is the name of a tag's only field, and marker its JSON.
const (
	markerName = "\ufdd0"
	marker     = `"` + markerName + `"`
)

var tagStart = []byte("{" + marker + ":")

// The kinds of tags.
const (
	// bytesTag holds base64. A further item means that the slice is nil.
	bytesTag = "bytes"
	// mapTag stands for an object of the application whose only field has the marker's name.
	mapTag = "map"
	// supplementedTag holds a value as encoding/json writes it, and its supplement.
	supplementedTag = "go"
)

// tagOf returns the items of a tag. The kind is empty if the text is no tag.
func tagOf(text []byte) (kind string, value, more []byte) {
	if !bytes.HasPrefix(text, tagStart) {
		return "", nil, nil
	}
	list := markedValue(text)
	if list == nil || list[0] != '[' {
		return "", nil, nil
	}
	parts := itemsOf(list)
	kind, _ = plain(parts.next())
	return kind, parts.next(), parts.next()
}

// markedValue returns the value of an object that begins with tagStart, or nil if it has further fields.
func markedValue(object []byte) []byte {
	rest := object[len(tagStart):]
	if length := valueLength(rest); length > 0 && length < len(rest) && rest[length] == '}' {
		return rest[:length]
	}
	return nil
}

// replaceMarked replaces the outermost objects whose only field is the marker.
func replaceMarked(text []byte, replace func(object []byte) []byte) []byte {
	if !bytes.Contains(text, tagStart) {
		return text
	}
	var out []byte
	for len(text) > 0 {
		length := 1
		if text[0] == '"' {
			length = stringLength(text)
		}
		if bytes.HasPrefix(text, tagStart) && markedValue(text) != nil {
			length = valueLength(text)
			out = append(out, replace(text[:length])...)
		} else {
			out = append(out, text[:length]...)
		}
		text = text[length:]
	}
	return out
}

// escaped returns the application's JSON in a form in which nothing looks like a tag.
func escaped(text []byte) []byte {
	return replaceMarked(text, func(object []byte) []byte {
		return slices.Concat(beginTag(nil, mapTag), []byte("[["+marker+","), escaped(markedValue(object)), []byte("]]]}"))
	})
}

// untagged returns a value as encoding/json would have written it.
func untagged(text []byte) []byte {
	return replaceMarked(text, func(object []byte) []byte {
		switch kind, value, _ := tagOf(object); kind {
		case bytesTag, supplementedTag:
			return untagged(value)
		case mapTag:
			pairs := itemsOf(value)
			pair := itemsOf(pairs.next())
			pair.next()
			return slices.Concat(tagStart, untagged(pair.next()), []byte("}"))
		}
		return object
	})
}

func beginTag(out []byte, kind string) []byte {
	return append(append(append(append(out, tagStart...), `["`...), kind...), `",`...)
}

// appendBytesTag appends the tag for a slice of bytes that encoding/json has written.
func appendBytesTag(out, text []byte) []byte {
	if isNull(text) {
		text = []byte(`"",null`)
	}
	return append(append(beginTag(out, bytesTag), text...), "]}"...)
}

func appendSupplementedTag(out, text, needed []byte) []byte {
	out = append(append(beginTag(out, supplementedTag), text...), ',')
	return append(append(out, needed...), "]}"...)
}

// formatOf returns the format in which a type is the key or the value of a Kafka record.
func formatOf(t reflect.Type) Records {
	t = pointee(t)
	switch s := shapeOf(t); {
	case t.Kind() == reflect.String:
		return Text
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !s.writesItself(true):
		return Bytes
	}
	return JSON
}
