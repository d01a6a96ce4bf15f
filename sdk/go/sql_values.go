// Converts the values of SQL functions. encoding/json alone would read NULL as zero, skip fields, and refuse NaN.

package millrace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// sqlDepthMax is the maximum depth of a result.
const sqlDepthMax = 100

// stringType excludes named strings, of which json.Number is not written as a string.
var stringType = reflect.TypeFor[string]()

func allItems(list []byte) (all [][]byte) {
	rest := itemsOf(list)
	for item := rest.next(); item != nil; item = rest.next() {
		all = append(all, item)
	}
	return all
}

func readSQL(text []byte, v reflect.Value) error {
	switch t, kind := v.Type(), v.Kind(); {
	case kind == reflect.Interface:
		return fmt.Errorf("cannot decode a SQL value into %v; use a concrete type", t)
	case isNull(text):
		if kind != reflect.Pointer && kind != reflect.Slice && kind != reflect.Map {
			return fmt.Errorf("%v cannot hold NULL; use *%[1]v", t)
		}
		return nil
	case kind == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return readSQL(text, v.Elem())
	case t == timeType:
		return readSQLTime(strings.Trim(string(text), `"`), v)
	case t == stringType && text[0] == '"' && bytes.IndexByte(text, '\\') < 0:
		v.SetString(string(text[1 : len(text)-1]))
		return nil
	case shapeOf(t).unmarshals:
	case v.CanInt():
		// encoding/json is much slower, so it only explains what does not fit.
		if number, err := strconv.ParseInt(string(text), 10, t.Bits()); err == nil {
			v.SetInt(number)
			return nil
		}
	case v.CanFloat():
		number, err := strconv.ParseFloat(strings.Trim(string(text), `"`), t.Bits())
		v.SetFloat(number)
		return err
	case kind == reflect.Slice && text[0] == '[':
		all := allItems(text)
		v.Set(reflect.MakeSlice(t, len(all), len(all)))
		for at, item := range all {
			if err := readSQL(item, v.Index(at)); err != nil {
				return err
			}
		}
		return nil
	case kind == reflect.Slice || kind == reflect.Array:
		return fmt.Errorf("%v cannot hold %.100s", t, text)
	case kind == reflect.Map || kind == reflect.Struct:
		var fields map[string]json.RawMessage
		if json.Unmarshal(text, &fields) != nil {
			return fmt.Errorf("%v cannot hold %.100s", t, text)
		}
		if kind == reflect.Map {
			return readSQLMap(fields, v)
		}
		return readSQLRow(fields, v)
	}
	return json.Unmarshal(text, v.Addr().Interface())
}

// readSQLTime reads a date or a timestamp. One without a zone is in UTC.
func readSQLTime(text string, v reflect.Value) error {
	for _, layout := range []string{"2006-01-02T15:04:05", time.RFC3339, time.DateOnly} {
		if parsed, err := time.Parse(layout, text); err == nil {
			v.Set(reflect.ValueOf(parsed))
			return nil
		}
	}
	return fmt.Errorf("time.Time cannot hold %.100s; use a string", text)
}

func readSQLMap(entries map[string]json.RawMessage, v reflect.Value) error {
	v.Set(reflect.MakeMap(v.Type()))
	for name, text := range entries {
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		keyText, _ := json.Marshal(name)
		if name != "" && (key.CanInt() || key.CanUint() || key.Kind() == reflect.Bool) {
			keyText = []byte(name)
		}
		if err := readSQL(keyText, key); err != nil {
			return err
		}
		if err := readSQL(text, value); err != nil {
			return err
		}
		v.SetMapIndex(key, value)
	}
	return nil
}

// columnsOf returns the fields of a struct that are those of a row.
func columnsOf(t reflect.Type) ([]field, error) {
	fields := slices.DeleteFunc(slices.Clone(shapeOf(t).fields), func(f field) bool { return f.isSkipped })
	for _, f := range fields {
		if !f.IsExported() || f.name == "" {
			return nil, fmt.Errorf("the field %s of %v must be exported, and not embedded", f.Name, t)
		}
	}
	return fields, nil
}

func readSQLRow(given map[string]json.RawMessage, v reflect.Value) error {
	fields, err := columnsOf(v.Type())
	for _, f := range fields {
		text, matches := given[f.name], 0
		for name := range given {
			if given[f.name] == nil && strings.EqualFold(name, f.name) {
				text = given[name]
				matches++
			}
		}
		if text == nil || matches > 1 {
			return fmt.Errorf("the row has no field %s; name the right one in a json tag of %v", f.name, v.Type())
		}
		if err := readSQL(text, v.Field(f.Index[0])); err != nil {
			return fmt.Errorf("field %s: %w", f.name, err)
		}
	}
	return err
}

func writeSQL(out []byte, v reflect.Value, depth int) (_ []byte, err error) {
	kind := v.Kind()
	isReference := kind == reflect.Pointer || kind == reflect.Interface
	switch {
	case depth == sqlDepthMax:
		return nil, fmt.Errorf("the result contains itself, or is nested more than %d levels deep", sqlDepthMax)
	case (isReference || kind == reflect.Slice || kind == reflect.Map) && v.IsNil():
		return append(out, null...), nil
	case isReference:
		return writeSQL(out, v.Elem(), depth+1)
	case v.Type() == stringType:
		if quoted := appendString(out, v.String()); quoted != nil {
			return quoted, nil
		}
	case shapeOf(v.Type()).writesItself(v.CanAddr()):
	case v.CanInt():
		return writeInt64(out, v.Int()), nil
	case kind == reflect.Bool:
		return strconv.AppendBool(out, v.Bool()), nil
	case v.CanFloat() && (math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0)):
		return strconv.AppendQuote(out, strings.NewReplacer("+", "", "Inf", "Infinity").Replace(fmt.Sprint(v.Float()))), nil
	case v.CanFloat():
		// A large float may have been rounded. With an exponent, it is not taken for a BIGINT.
		return strconv.AppendFloat(out, v.Float(), 'g', -1, v.Type().Bits()), nil
	case kind == reflect.Slice || kind == reflect.Array:
		out = append(out, '[')
		for at := 0; at < v.Len() && err == nil; at++ {
			out, err = writeSQL(separate(out), v.Index(at), depth+1)
		}
		return append(out, ']'), err
	case kind == reflect.Map:
		out = append(out, '{')
		for entry := v.MapRange(); err == nil && entry.Next(); {
			out, err = writeSQLEntry(out, entry.Key(), entry.Value(), depth+1)
		}
		return append(out, '}'), err
	case kind == reflect.Struct:
		fields, err := columnsOf(v.Type())
		out = append(out, '{')
		for at := 0; at < len(fields) && err == nil; at++ {
			out, err = writeSQLEntry(out, reflect.ValueOf(fields[at].name), v.Field(fields[at].Index[0]), depth+1)
		}
		return append(out, '}'), err
	}
	text, err := marshalValue(v)
	return append(out, text...), err
}

func writeSQLEntry(out []byte, key, value reflect.Value, depth int) ([]byte, error) {
	name, err := writeSQL(nil, key, depth)
	switch {
	case err != nil:
		return nil, err
	case isNull(name):
		return nil, fmt.Errorf("the key of a map cannot be nil")
	case name[0] != '"':
		name, _ = json.Marshal(string(name))
	}
	if out[len(out)-1] != '{' {
		out = append(out, ',')
	}
	return writeSQL(append(append(out, name...), ':'), value, depth)
}
