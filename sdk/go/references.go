// Lists the pointers, slices and maps in a value, with the memory that each refers to.

package millrace

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"sync"
)

// reference is a pointer, a slice or a map that refers to the memory from start to end.
type reference struct {
	value      reflect.Value
	start, end uintptr
	// path leads to the reference, by the names that supplements use.
	path []string
}

// referenceWalk visits a value as encoding/json does: what is shared is visited once for each reference to it.
type referenceWalk struct {
	found []reference
	// hasPaths also makes the order fixed. Both are slow, and only needed once something is known to be shared.
	hasPaths bool
	path     []string
}

// referencesIn must not get a value that contains itself.
func referencesIn(v reflect.Value, hasPaths bool) []reference {
	w := referenceWalk{hasPaths: hasPaths}
	w.visit(v)
	return w.found
}

// referenceTo returns a reference without its path. It is empty if there is no memory to share.
func referenceTo(v reflect.Value) reference {
	size := uintptr(1)
	switch {
	case v.IsNil():
		size = 0
	case v.Kind() == reflect.Pointer:
		size = v.Type().Elem().Size()
	case v.Kind() == reflect.Slice:
		size = v.Type().Elem().Size() * uintptr(v.Len())
	}
	return reference{value: v, start: v.Pointer(), end: v.Pointer() + size}
}

func (w *referenceWalk) visit(v reflect.Value) {
	if !v.IsValid() || referenceCount(v.Type()) == 0 {
		return
	}
	kind := v.Kind()
	if kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map {
		if r := referenceTo(v); r.end > r.start {
			r.path = slices.Clone(w.path)
			w.found = append(w.found, r)
		}
	}
	switch {
	case kind == reflect.Interface:
		w.visit(v.Elem())
	case kind == reflect.Pointer:
		w.enter(v.Elem(), func() string { return pointeeStep })
	case shapeOf(v.Type()).writesItself(v.CanAddr()):
	case kind == reflect.Struct:
		for _, f := range shapeOf(v.Type()).fields {
			if !f.isSkipped && !f.isHidden {
				w.enter(v.Field(f.Index[0]), func() string { return f.Name })
			}
		}
	case referenceCount(v.Type().Elem()) == 0:
	case kind == reflect.Map:
		keys := v.MapKeys()
		if w.hasPaths {
			slices.SortFunc(keys, func(one, other reflect.Value) int { return cmp.Compare(nameOf(one), nameOf(other)) })
		}
		for _, key := range keys {
			w.enter(v.MapIndex(key), func() string { return nameOf(key) })
		}
	default:
		for at := range v.Len() {
			w.enter(v.Index(at), func() string { return strconv.Itoa(at) })
		}
	}
}

// pointeeStep is the step of a path that follows a pointer.
const pointeeStep = "*"

func (w *referenceWalk) enter(part reflect.Value, name func() string) {
	if !w.hasPaths {
		w.visit(part)
		return
	}
	w.path = append(w.path, name())
	w.visit(part)
	w.path = w.path[:len(w.path)-1]
}

// overlapping returns the groups of references that share memory. It sorts the references.
func overlapping(all []reference) (groups [][]reference) {
	slices.SortStableFunc(all, func(one, other reference) int {
		return cmp.Or(cmp.Compare(one.start, other.start), cmp.Compare(other.end, one.end))
	})
	for len(all) > 0 {
		count, end := 1, all[0].end
		for ; count < len(all) && all[count].start < end; count++ {
			end = max(end, all[count].end)
		}
		if count > 1 {
			groups = append(groups, all[:count])
		}
		all = all[count:]
	}
	return groups
}

// manyReferences stands for two or more.
const manyReferences = 2

// referenceCounts has at most one entry for each type of the program.
var referenceCounts sync.Map

// referenceCount returns how many references a value of a type can have in its JSON, up to manyReferences.
func referenceCount(t reflect.Type) int {
	if t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String {
		return 0
	}
	known, ok := referenceCounts.Load(t)
	if !ok {
		known = min(countReferences(t, nil), manyReferences)
		referenceCounts.Store(t, known)
	}
	return known.(int)
}

func countReferences(t reflect.Type, outer []reflect.Type) (count int) {
	kind := t.Kind()
	if kind == reflect.Interface || slices.Contains(outer, t) {
		return manyReferences
	}
	if canBeNil(kind) {
		count = 1
	}
	switch outer = append(outer, t); {
	case kind == reflect.Pointer:
		count += countReferences(t.Elem(), outer)
	case shapeOf(t).marshals:
	case kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map:
		count += manyReferences * countReferences(t.Elem(), outer)
	case kind == reflect.Struct:
		for _, f := range shapeOf(t).fields {
			if !f.isSkipped && !f.isHidden {
				count += countReferences(f.Type, outer)
			}
		}
	}
	return min(count, manyReferences)
}
