// Settles the state of a window without JSON, which would be slow for one that grows with each record.

package millrace

import (
	"reflect"
	"sync"
	"time"
	"unsafe"
)

// copiedDepthMax is the depth beyond which a state is left to encoding/json, which also finds cycles.
const copiedDepthMax = 64

// copier makes the copy of a value that writing and reading it would. It gives up on a value that these might change or
// refuse. Whether it does depends only on the value, never on where a batch has ended.
type copier struct {
	outlet *outlet
	// owned has the maps of flat values that the previous copy had. No other variable holds them, so they are kept.
	owned, owning map[unsafe.Pointer]bool
	found         []reference
}

// load reads a state. It is copied too, since the capacity of a slice must not tell which way it has come.
func (c *stateCodec[S]) load(copies *copier, text []byte) S {
	state := c.read(text)
	if c.isReread {
		state, _ = copyOf(copies, state)
	}
	return state
}

// renewed returns what load would give for the text of a state, or panics if the state is refused.
func (c *stateCodec[S]) renewed(copies *copier, state S) S {
	if copied, ok := copyOf(copies, state); ok {
		return copied
	}
	return c.load(copies, c.write(nil, state))
}

// copyOf returns a copy whose slices have no spare capacity, or the value itself and false.
func copyOf[S any](c *copier, state S) (S, bool) {
	c.owned, c.owning, c.found = c.owning, map[unsafe.Pointer]bool{}, c.found[:0]
	copied := state
	if c.detach(reflect.ValueOf(&copied).Elem(), 0) && overlapping(c.found) == nil {
		return copied, true
	}
	return state, false
}

// detach replaces the references in a variable by copies.
func (c *copier) detach(v reflect.Value, depth int) bool {
	t, kind := v.Type(), v.Kind()
	switch way := wayToCopy(t); {
	case way == byAssignment:
		return survives(v)
	case t == timeType && v.CanSet():
		return c.detachTime(v.Addr().Interface().(*time.Time))
	case way == byJSON || depth > copiedDepthMax:
		return false
	case kind == reflect.Struct:
		for _, f := range shapeOf(t).fields {
			part := v.Field(f.Index[0])
			if f.omitsEmpty && isEmptyButNotNil(part) || !c.detach(part, depth+1) {
				return false
			}
		}
		return true
	case kind == reflect.Array:
		return c.detachElements(v, depth)
	case v.IsNil():
		return true
	}
	if r := referenceTo(v); r.end > r.start {
		c.found = append(c.found, r)
	}
	switch kind {
	case reflect.Pointer:
		copied := reflect.New(t.Elem())
		copied.Elem().Set(v.Elem())
		v.Set(copied)
		return !isNil(copied.Elem()) && c.detach(copied.Elem(), depth+1)
	case reflect.Slice:
		copied := reflect.MakeSlice(t, v.Len(), v.Len())
		reflect.Copy(copied, v)
		v.Set(copied)
		return c.detachElements(v, depth)
	}
	return c.detachMap(v, depth)
}

func (c *copier) detachTime(t *time.Time) bool {
	// JSON has years of four digits, and offsets of less than a day.
	const yearMax, daySeconds = 9999, 24 * 60 * 60
	_, offset := t.Zone()
	if year := t.Year(); year < 0 || year > yearMax || max(offset, -offset) >= daySeconds {
		return false
	}
	// This drops the monotonic clock reading.
	if *t = t.Round(0); t.Location() == time.UTC || !c.outlet.isExact {
		return t.Location() == time.UTC
	}
	needed := c.outlet.inspectTime(*t)
	return needed == nil || needed.refusal == ""
}

func (c *copier) detachElements(v reflect.Value, depth int) bool {
	if wayToCopy(v.Type().Elem()) == byAssignment {
		return survives(v)
	}
	for at := range v.Len() {
		if !c.detach(v.Index(at), depth+1) {
			return false
		}
	}
	return true
}

func (c *copier) detachMap(v reflect.Value, depth int) bool {
	t := v.Type()
	isFlat := wayToCopy(t.Elem()) == byAssignment
	isKept, copied := isFlat && c.owned[v.UnsafePointer()], v
	if !isKept {
		copied = reflect.MakeMapWithSize(t, v.Len())
	}
	if !isKept || t.Key().Kind() == reflect.String || t.Elem().Kind() > reflect.Uintptr && t.Elem().Size() > 0 {
		key, entry := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		for entries := v.MapRange(); entries.Next(); {
			key.SetIterKey(entries)
			entry.SetIterValue(entries)
			if !survives(key) || isFlat && !survives(entry) || !isFlat && !c.detach(entry, depth+1) {
				return false
			}
			if !isKept {
				copied.SetMapIndex(key, entry)
			}
		}
	}
	v.Set(copied)
	c.owning[v.UnsafePointer()] = isFlat
	return true
}

type copying uint8

const (
	byAssignment copying = iota
	byParts
	byJSON
)

// copyings has at most one entry for each type of the program.
var copyings sync.Map

func wayToCopy(t reflect.Type) copying {
	if known, ok := copyings.Load(t); ok {
		return known.(copying)
	}
	way := byJSON
	switch s, kind := shapeOf(t), t.Kind(); {
	case isFlat(t):
		way = byAssignment
	case s.writesItself(true) || s.unmarshals || isOurs(t) && marshals(t):
	case kind == reflect.Map && isFlat(t.Key()) && canNameFields(t.Key()):
		way = byParts
	case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array:
		way = byParts
	case kind == reflect.Struct && repeatedName(t, map[string]bool{}, nil) == "":
		way = byParts
		for _, f := range s.fields {
			isEmbeddedPointer := f.name == "" && f.Type.Kind() == reflect.Pointer
			if f.isSkipped || f.isHidden || f.asksIsZero || isEmbeddedPointer {
				way = byJSON
			}
		}
	}
	copyings.Store(t, way)
	return way
}
